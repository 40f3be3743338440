//! The short form of a plan with many changes to Kubernetes objects, as the upgrade of a chart has: a line for each
//! changed field, and a difference that many objects share only once.

use super::excerpt::{self, Extent};
use super::literal::{self, members};
use super::value_diff::{self, Entry, Line, Tone};
use formwork_api::PropertyChange;
use formwork_core_model::same;
use serde_json::Value;
use std::collections::HashMap;

/// Fewer updates than this are never condensed.
const MIN_UPDATES: usize = 5;
/// Nor are those whose differences take no more lines than this.
const MAX_PLAIN_LINES: usize = 300;
/// A longer difference of one field is only counted.
const MAX_FIELD_LINES: usize = 5;
/// A difference is shared if this many objects have it.
const MIN_SHARERS: usize = 3;
/// About how many lines the long form adds to a field or an object, for headings and the counts of unchanged members.
const FRAME_LINES: usize = 4;

/// The difference of one field.
pub(super) struct FieldDifference {
    path: String,
    lines: Vec<Line>,
}

impl FieldDifference {
    /// Its text, if that is one line.
    fn one_line(&self) -> Option<&str> {
        if let [line] = self.lines.as_slice() { Some(&line.text) } else { None }
    }

    /// Its lines, or a note in their place if there are more than `most`.
    fn within(&self, most: usize, indent: usize) -> Vec<Line> {
        if self.lines.len() <= most {
            return self.lines.clone();
        }
        // The first line has only the path.
        let hidden = &self.lines[1..];
        let count = hidden.iter().map(|line| line.count).sum();
        let text = hidden.iter().map(|line| line.text.as_str()).collect::<Vec<_>>().join("\n");
        let note = excerpt::note(&format!("{count} lines"), &text);
        vec![Line { count, ..Line::new(Tone::Plain, format!("{:indent$}{}  {note}", "", self.path)) }]
    }
}

/// The innermost fields that differ in an update's properties.
pub(super) fn fields(properties: &[PropertyChange], indent: usize) -> Vec<FieldDifference> {
    let mut found = Vec::new();
    for property in properties {
        let before = property.before.as_ref();
        let after = property.after.as_ref();
        let name = literal::name(&property.name);
        collect(Entry { name: &name, before, after, unordered: property.unordered }, indent, &mut found);
    }
    found
}

/// Descends into the parts of a value that differ, and adds a field for each that has no such parts itself.
fn collect(entry: Entry<'_>, indent: usize, found: &mut Vec<FieldDifference>) {
    let differs =
        |(_, before, after): &Part<'_>| !before.zip(*after).is_some_and(|(old, new)| same(old, new));
    let parts: Vec<Part<'_>> = parts(entry).into_iter().filter(differs).collect();
    if parts.is_empty() {
        let mut lines = value_diff::changed(entry, indent, 0, Extent::Excerpt);
        if entry.after.is_some_and(Value::is_array) {
            lines.retain(|line| !line.counts_elements);
        }
        found.push(FieldDifference { path: entry.name.to_owned(), lines });
    }
    for (step, before, after) in parts {
        let name = format!("{}{step}", entry.name);
        collect(Entry { name: &name, before, after, unordered: false }, indent, found);
    }
}

/// The step that leads to a part of a value, and that part before and after.
type Part<'v> = (String, Option<&'v Value>, Option<&'v Value>);

/// The members of two objects, or the elements of two lists of objects that correspond to each other.
fn parts<'v>(entry: Entry<'v>) -> Vec<Part<'v>> {
    let (Some(old), Some(new)) = (entry.before, entry.after) else { return Vec::new() };
    if let (Some(was), Some(is)) = (members(old), members(new)) {
        let keys = is.keys().chain(was.keys().filter(|key| !is.contains_key(*key)));
        return keys.map(|key| (step_to(key), was.get(key), is.get(key))).collect();
    }
    let (Some(was), Some(is)) = (old.as_array(), new.as_array()) else { return Vec::new() };
    // Lists are compared element by element only if they have objects with the same names in the same order.
    let corresponds = |(old, new): (&Value, &Value)| {
        members(old).is_some() && members(new).is_some() && old["name"] == new["name"]
    };
    if entry.unordered || was.len() != is.len() || !was.iter().zip(is).all(corresponds) {
        return Vec::new();
    }
    let element = |(at, (old, new)): (usize, (&'v Value, &'v Value))| {
        let step = match new["name"].as_str() {
            Some(name) => format!("[name={}]", literal::name(name)),
            None => format!("[{at}]"),
        };
        (step, Some(old), Some(new))
    };
    was.iter().zip(is).enumerate().map(element).collect()
}

/// The path segment for a key: `.key`, or `["key"]` if it needs quotes or contains a dot.
fn step_to(key: &str) -> String {
    match literal::key(key) {
        quoted if quoted.starts_with('"') => format!("[{quoted}]"),
        word if word.contains('.') => format!("[\"{word}\"]"),
        word => format!(".{word}"),
    }
}

/// The differences that several objects have. The first has the number 1.
pub(super) struct SharedDifferences(Vec<String>);

impl SharedDifferences {
    /// Finds the one-line differences that several updates share. `None` if the plan is too short to be condensed.
    pub(super) fn among(updates: &[&[FieldDifference]]) -> Option<Self> {
        let all = || updates.iter().copied().flatten();
        let lines: usize = all().map(|field| field.lines.len() + FRAME_LINES).sum();
        if updates.len() < MIN_UPDATES || lines + updates.len() * FRAME_LINES <= MAX_PLAIN_LINES {
            return None;
        }
        let mut counts = HashMap::<&str, usize>::new();
        let mut shared = Vec::new();
        for text in all().filter_map(FieldDifference::one_line) {
            let count = counts.entry(text).or_default();
            *count += 1;
            if *count == MIN_SHARERS {
                shared.push(text.to_owned());
            }
        }
        Some(Self(shared))
    }

    /// The marks of an object's shared differences, and the lines of its own.
    pub(super) fn split(&self, fields: &[FieldDifference], indent: usize) -> (String, Vec<Line>) {
        let mut marks = Vec::new();
        let mut own = Vec::new();
        for field in fields {
            match field.one_line().and_then(|text| self.0.iter().position(|shared| shared == text)) {
                Some(at) => marks.push(format!("({})", at + 1)),
                None => own.push(field),
            }
        }
        let within = |most| own.iter().flat_map(|field| field.within(most, indent)).collect::<Vec<_>>();
        // Naming every field matters more than the details of the first ones.
        let mut lines = within(MAX_FIELD_LINES);
        if lines.len() > excerpt::OBJECT.lines {
            lines = within(1);
        }
        excerpt::limit(&mut lines, 0, excerpt::OBJECT);
        (marks.join(" "), lines)
    }

    /// The text that explains the marks.
    pub(super) fn legend(&self) -> String {
        let line = |(at, text): (usize, &String)| format!("  ({}) {}\n", at + 1, text.trim_start());
        let lines: String = self.0.iter().enumerate().map(line).collect();
        if lines.is_empty() { lines } else { format!("\nChanges that several objects share:\n{lines}") }
    }
}

#[cfg(test)]
mod tests {
    use crate::ui::plan::{Options, render};
    use crate::ui::style::Styles;
    use serde_json::{Value, json};

    fn update(label: &str, properties: &[(&str, &dyn Fn(u32) -> Value)]) -> Value {
        let metadata =
            |release: u32| json!({"name": label, "labels": {"a.io/version": format!("v{release}")}});
        let mut changes = vec![json!({"name": "metadata", "before": metadata(1), "after": metadata(2)})];
        changes.extend(
            properties.iter().map(|(name, of)| json!({"name": name, "before": of(1), "after": of(2)})),
        );
        json!({"logical_id": label, "resource_type": "K8S::A::B", "action": "update", "properties": changes})
    }

    fn shown(dashboards: u32, all_properties: bool) -> String {
        let text =
            |release: u32| (0..100).map(|line| format!("{line} of {release}")).collect::<Vec<_>>().join("\n");
        let data = |release: u32| json!({"a.json": text(release)});
        let spec = |release: u32| {
            let password = if release == 1 { json!("canary") } else { json!({"$secret": 0}) };
            let web = json!({"name": "web", "image": format!("web:{release}"), "args": ["-a", format!("-{release}")]});
            json!({"containers": [web], "password": password})
        };
        let mut changes =
            vec![update("role", &[]), update("account", &[]), update("web", &[("spec", &spec)])];
        changes[2]["warnings"] = json!(["resets `spec.replicas`"]);
        changes.extend((0..dashboards).map(|at| update(&format!("board{at}"), &[("data", &data)])));
        let planned = crate::ui::sample_plan(&json!({ "changes": changes }));
        let (text, _) = render(&planned, Options { source: None, all_properties }, Styles::new(), None);
        anstream::adapter::strip_str(&text).to_string()
    }

    #[test]
    fn a_long_plan_has_a_line_for_each_field_and_shared_changes_once() {
        let text = shown(2, false);
        assert!(!text.contains("canary"), "{text}");
        insta::assert_snapshot!(text);
    }

    #[test]
    fn a_plan_is_not_condensed_if_it_has_few_updates_or_all_is_asked_for() {
        for text in [shown(1, false), shown(2, true)] {
            assert!(text.contains("+ 50 of 2") && !text.contains("(1)"), "{text}");
        }
    }
}
