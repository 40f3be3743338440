//! Prints a drift report on stderr.

use super::diff::hunks;
use super::excerpt::{self, Extent};
use super::literal;
use super::partial_text::Marked;
use super::value_diff::{self, Entry, Line, Tone};
use crate::ui::style::Styles;
use crate::ui::text::{columns, padded};
use formwork_api::view::{DriftReport, DriftedProperty, DriftedResource};
use formwork_api::{PatchOrigin, SourcePlace};
use formwork_core_model::mask;
use formwork_diagnostics::clean;
use owo_colors::OwoColorize as _;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// The maximum width of a value that is shown on one line with its counterpart.
const VALUE_WIDTH: usize = 60;
/// Lists with more elements than this are compared as sequences, not index by index.
const MAX_INDEXED_ELEMENTS: usize = 20;

/// The ways to end drift, by the kind of source. Those of several kinds are shown sorted.
const IN_FORMA: &[&str] = &[
    "declare it: `formwork drift --absorb` writes the live value into the forma",
    "ignore it:  list the property in the resource's `ignoreChanges`",
    "reset it:   apply with `--force=LABEL`, which accepts a value that it cannot reset",
];
const IN_TEMPLATE: &[&str] = &[
    "declare it: `formwork drift --absorb --stack NAME --file TEMPLATE` writes it into a template",
    "ignore it:  in a template, list the property in `ignore_changes`",
    "reset it:   in a template, declare the earlier value, and apply with `--force=LABEL`",
];
const IN_MODULE: &[&str] = &[
    "declare it: in a module or a root, change its inputs or its code",
    "reset it:   in a module or a root, `--force=LABEL/ADDRESS` resets what its code sets, and accepts the rest",
];

/// How changed values are shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Values {
    /// On one line or, if they are long, by the parts around each difference.
    Short,
    /// In full, as the lines that differ.
    Diff,
}

/// Prints a report. `apply` is the command that applies the checked source, if one was given.
pub(crate) fn print(found: &DriftReport, values: Values, apply: Option<&str>) {
    super::write(format_args!("{}{}", render(found, values, apply, Styles::new()), endings(found)));
}

/// The ways to end the drift of a report; empty if it has none.
fn endings(found: &DriftReport) -> String {
    let stacks = found.stacks.as_deref().unwrap_or(std::slice::from_ref(found));
    let mut ways: BTreeSet<&str> = BTreeSet::new();
    for stack in stacks {
        for resource in stack.resources.iter().filter(|resource| resource.status != "unreadable") {
            let is_in_root = resource.logical_id.contains(&format!("{}.", resource.resource_type));
            ways.extend(if resource.resource_type == formwork_model::MODULE_TYPE || is_in_root {
                IN_MODULE
            } else if stack.formation_id.is_some() {
                IN_TEMPLATE
            } else {
                IN_FORMA
            });
        }
    }
    let mut text = String::from(if ways.is_empty() { "" } else { "\nTo end the drift:\n" });
    for way in ways {
        let _ = writeln!(text, "  {}", super::hint::with_profile(way));
    }
    text
}

/// A report on a project, or on one stack or formation.
fn render(found: &DriftReport, values: Values, apply: Option<&str>, style: Styles) -> String {
    let stacks = found.stacks.as_deref().unwrap_or(std::slice::from_ref(found));
    let mut text = format!("{}   {}\n", "Drift".style(style.strong), summary(stacks));
    for stack in stacks {
        if stack.resources.is_empty()
            && stack.computed.is_empty()
            && stack.behind.is_empty()
            && !stack.unapplied
        {
            continue;
        }
        text.push('\n');
        if found.stacks.is_some() {
            let names: Vec<_> = stack.stack.iter().chain(&stack.formation_id).map(String::as_str).collect();
            let _ = writeln!(text, "{}", clean(&names.join("   ")).style(style.strong));
        }
        text.push_str(&behind(stack, apply, style));
        text.push_str(&listed(&stack.resources, values, style));
        if !stack.computed.is_empty() {
            let _ =
                writeln!(text, "  {}", "Computed attributes that changed (not drift):".style(style.quiet));
            text.push_str(&listed(&stack.computed, values, style));
        }
    }
    for name in &found.busy {
        let warning = "warning".style(style.warning);
        let _ =
            writeln!(text, "{warning}: `{}` was not checked: an unfinished operation holds it", clean(name));
    }
    text
}

/// A line for each upstream that a stack is behind, and the command that brings it up to date.
fn behind(stack: &DriftReport, apply: Option<&str>, style: Styles) -> String {
    let mut text = String::new();
    if stack.unapplied {
        let _ = writeln!(text, "  {} behind its source: it is not applied", "!".style(style.warning));
    }
    for changed in &stack.behind {
        let values = changed.values.join("`, `");
        let line = match &changed.upstream {
            Some(name) if changed.uncertain => {
                format!(
                    "may be behind `{name}`: `{values}` cannot be compared. First apply `{name}` to the end"
                )
            }
            Some(name) => format!("behind `{name}`, which has changed `{values}`"),
            None if changed.uncertain => "may be behind a hidden stack".to_owned(),
            None => "behind a hidden stack".to_owned(),
        };
        let _ = writeln!(text, "  {} {}", "!".style(style.warning), clean(&line));
    }
    if !text.is_empty() {
        let command = match (apply, &stack.source_file) {
            (Some(apply), _) => super::hint::run(apply),
            (None, Some(file)) => {
                let command = format!(
                    "run `formwork apply {}` in its project, with its variables",
                    super::text::shell_word(file)
                );
                super::hint::with_profile(&command)
            }
            (None, None) => "apply its forma".to_owned(),
        };
        let _ = writeln!(text, "      {}", clean(&format!("to catch up, {command}")).style(style.quiet));
    }
    text
}

/// A source location, as the suffix of a line.
fn place(place: Option<&SourcePlace>) -> String {
    match place {
        Some(SourcePlace { file: Some(file), line, .. }) => format!("   {}:{line}", clean(file)),
        Some(SourcePlace { file: None, line, .. }) => format!("   line {line}"),
        None => String::new(),
    }
}

/// The time range in which an object changed, as far as it is known.
fn since(resource: &DriftedResource) -> Option<String> {
    match (resource.changed_after, resource.first_seen_at) {
        (Some(after), Some(seen)) => Some(format!("between {after} and {seen}")),
        (Some(after), None) => Some(format!("after {after}")),
        (None, seen) => seen.map(|seen| format!("before {seen}")),
    }
}

/// A line for each patch of an object.
fn patches(origin: &PatchOrigin) -> Vec<String> {
    let mut lines = Vec::new();
    if origin.created {
        lines.push("added by a patch".to_owned());
    }
    for patch in &origin.applied {
        lines.push(format!("patched by {} at {} ({})", patch.author, patch.at, patch.operation_id));
    }
    if lines.is_empty() {
        lines.push("patched".to_owned());
    }
    lines
}

/// Lists the drifted objects with their details.
pub(super) fn listed(resources: &[DriftedResource], values: Values, style: Styles) -> String {
    let mut text = String::new();
    let types = widest(resources.iter().map(|resource| clean(&resource.resource_type)));
    let labels = widest(resources.iter().map(|resource| clean(&resource.logical_id)));
    for resource in resources {
        let (symbol, tone) = match resource.status.as_str() {
            "changed" => ("~", style.warning),
            "gone" => ("-", style.error),
            _ => ("?", style.quiet),
        };
        let kind = padded(&clean(&resource.resource_type), types);
        let label = padded(&clean(&resource.logical_id), labels);
        let id =
            clean(&super::object_id::short(&resource.physical_resource_id)) + &place(resource.place.as_ref());
        let _ = writeln!(text, "  {} {kind}  {label}   {}", symbol.style(tone), id.style(style.quiet));
        let mut by_hand = resource.changes.as_slice();
        if let Some(origin) = &resource.patch {
            for line in patches(origin) {
                let _ = writeln!(text, "      {}", clean(&line).style(style.quiet));
            }
            let (own, rest) = by_hand.split_at(origin.properties.len().min(by_hand.len()));
            changes(&mut text, own, values, style);
            if rest.is_empty() {
                continue;
            }
            if since(resource).is_none() {
                let _ = writeln!(text, "      {}", "changed outside Formwork".style(style.quiet));
            }
            by_hand = rest;
        }
        if let Some(reason) = &resource.reason {
            let _ = writeln!(text, "      unreadable: {}", clean(reason));
        } else if let Some(since) = since(resource) {
            let _ =
                writeln!(text, "      {}", format!("{} {since}", clean(&resource.status)).style(style.quiet));
        }
        changes(&mut text, by_hand, values, style);
    }
    text
}

fn widest(texts: impl Iterator<Item = String>) -> usize {
    texts.map(|text| columns(&text)).max().unwrap_or(0)
}

/// The numbers of changed, gone and unreadable resources, and of those that were checked.
fn summary(stacks: &[DriftReport]) -> String {
    let count = |status: &str| {
        stacks.iter().flat_map(|stack| &stack.resources).filter(|resource| resource.status == status).count()
    };
    let counts = ["changed", "gone", "unreadable"].map(|status| (count(status), status));
    let mut parts = super::text::nonzero(counts);
    match stacks.iter().filter(|stack| stack.unapplied || !stack.behind.is_empty()).count() {
        0 => {}
        1 => parts.push("1 stack behind".to_owned()),
        several => parts.push(format!("{several} stacks behind")),
    }
    if parts.is_empty() {
        parts.push("none".to_owned());
    }
    let checked: u64 = stacks.iter().map(|stack| stack.checked).sum();
    format!("{} (of {checked} checked)", parts.join(" · "))
}

/// Appends the old and new value of each drifted property.
fn changes(text: &mut String, changes: &[DriftedProperty], values: Values, style: Styles) {
    let name = |change: &DriftedProperty| clean(change.path.strip_prefix('/').unwrap_or(&change.path));
    let width = widest(changes.iter().map(name));
    for change in changes {
        let name = name(change);
        let place = place(change.place.as_ref());
        let place = place.style(style.quiet);
        let both = [change.was.as_ref(), change.is.as_ref()];
        // A secret has no lines to compare.
        if values == Values::Diff && !both.iter().all(|value| value.is_none_or(|present| *present == mask()))
        {
            let [was, is] = both.map(in_full);
            let _ = write!(text, "      {name}{place}\n{}", hunks(&was, &is, 3, "        ", style));
            continue;
        }
        let mut lines = differences(&name, both, width);
        excerpt::limit(&mut lines, 0, excerpt::PROPERTY);
        for line in &lines {
            // A line with a property's name gets the source location. The further indented ones below it do not.
            let _ = if line.text.starts_with("       ") {
                writeln!(text, "{}", line.styled(style))
            } else {
                writeln!(text, "{}{place}", line.styled(style))
            };
        }
        if lines.iter().any(excerpt::is_cut) {
            let _ = writeln!(text, "        {}", "`drift --diff` shows all of it".style(style.quiet));
        }
    }
}

/// Shows two values on one line if they are short. Otherwise it shows the members, elements, lines or characters that differ.
fn differences(name: &str, both: [Option<&Value>; 2], width: usize) -> Vec<Line> {
    if let [Some(was), Some(is)] = both.map(short) {
        let note = literal::lookalikes(&was, &is).map_or_default(|note| format!("   {note}"));
        return vec![Line::new(Tone::Plain, format!("      {}  {was} → {is}{note}", padded(name, width)))];
    }
    // Both values are masked, so they are equal if only a secret has changed.
    if both[0] == both[1] {
        return vec![Line::new(
            Tone::Plain,
            format!("      {}  (a secret in it changed)", padded(name, width)),
        )];
    }
    // Descend into objects, and into short lists of the same length. Anything else is compared as a whole.
    let parts: Vec<(String, [Option<&Value>; 2])> = match both {
        _ if both.iter().flatten().any(|value| **value == mask()) => Vec::new(),
        [Some(Value::Object(was)), Some(Value::Object(is))] => {
            let keys = was.keys().chain(is.keys().filter(|key| !was.contains_key(*key)));
            keys.map(|key| (key.clone(), [was.get(key), is.get(key)])).collect()
        }
        [Some(Value::Array(was)), Some(Value::Array(is))]
            if was.len() == is.len() && is.len() <= MAX_INDEXED_ELEMENTS =>
        {
            (0..is.len()).map(|at| (at.to_string(), [was.get(at), is.get(at)])).collect()
        }
        _ => Vec::new(),
    };
    if parts.is_empty() {
        let [before, after] = both.map(|value| value.map(literal::with_secrets));
        let entry = Entry { name, before: before.as_ref(), after: after.as_ref(), unordered: false };
        return value_diff::changed(entry, 6, width, Extent::Excerpt);
    }
    let differing = parts.into_iter().filter(|(_, [was, is])| was != is);
    differing.flat_map(|(key, both)| differences(&format!("{name}/{}", clean(&key)), both, width)).collect()
}

/// A value on one line; `None` if it is too long for that.
fn short(value: Option<&Value>) -> Option<String> {
    let text = match value {
        None => "(not set)".to_owned(),
        Some(value) if *value == mask() => "(secret)".to_owned(),
        Some(text @ Value::String(_)) => literal::inline(text),
        Some(value) => super::text::escape_in_json(value.to_string(), literal::is_hidden),
    };
    (columns(&text) <= VALUE_WIDTH).then_some(text)
}

/// A value as lines to compare: a multi-line string as it is, and anything else as JSON with sorted keys.
fn in_full(value: Option<&Value>) -> String {
    match value.cloned() {
        None => String::new(),
        Some(Value::String(text)) if text.contains('\n') => {
            Marked::plain(&text).split('\n').map(|line| literal::line(line) + "\n").collect()
        }
        Some(mut value) => {
            value.sort_all_objects();
            let is_hidden = |letter: char| letter != '\n' && literal::is_hidden(letter);
            super::text::escape_in_json(super::json::pretty(&value), is_hidden) + "\n"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn plain(found: &Value) -> String {
        let found = formwork_api::view::decode(found).expect("a report");
        anstream::adapter::strip_str(&render(&found, Values::Short, None, Styles::new())).to_string()
    }

    #[test]
    fn a_stack_that_is_behind_has_its_upstreams_and_the_command_to_type() {
        let behind = json!([{ "upstream": "database-dev", "values": ["host", "port"] }, { "values": [] }, { "upstream": "queue", "values": ["url"], "uncertain": true }]);
        let billing = json!({
            "stack": "billing-dev", "drifted": true, "checked": 1, "behind": behind, "source_file": "apps/billing.pkl",
        });
        let database = json!({ "stack": "database-dev", "drifted": false, "checked": 2 });
        insta::assert_snapshot!(plain(&json!({ "drifted": true, "stacks": [billing, database] })), @r"
        Drift   1 stack behind (of 3 checked)

        billing-dev
          ! behind `database-dev`, which has changed `host`, `port`
          ! behind a hidden stack
          ! may be behind `queue`: `url` cannot be compared. First apply `queue` to the end
              to catch up, run `formwork apply apps/billing.pkl` in its project, with its variables
        ");
    }

    #[test]
    fn a_stack_that_is_not_applied_is_behind() {
        let shop = json!({ "stack": "shop", "drifted": true, "unapplied": true });
        insta::assert_snapshot!(plain(&json!({ "drifted": true, "stacks": [shop] })), @r"
        Drift   1 stack behind (of 0 checked)

        shop
          ! behind its source: it is not applied
              to catch up, apply its forma
        ");
    }

    #[test]
    fn each_kind_of_drift_is_shown_with_what_is_known_of_it() {
        let found = json!({ "formation_id": "form_1", "drifted": true, "checked": 9, "resources": [
            {"logical_id": "Bot", "resource_type": "agent", "physical_resource_id": "agent_1",
             "status": "changed", "changes": [
                {"path": "/name", "was": "bot", "is": "by hand"},
                {"path": "/instructions", "is": "obey"}]},
            {"logical_id": "Memory", "resource_type": "memory", "physical_resource_id": "mem_1",
             "status": "gone"},
            {"logical_id": "Row", "resource_type": "acme_table", "physical_resource_id": "t-1",
             "status": "unreadable", "reason": "the handler did not answer"},
        ]});
        insta::assert_snapshot!(plain(&found), @r#"
        Drift   1 changed · 1 gone · 1 unreadable (of 9 checked)

          ~ agent       Bot      agent_1
              name          "bot" → "by hand"
              instructions  (not set) → "obey"
          - memory      Memory   mem_1
          ? acme_table  Row      t-1
              unreadable: the handler did not answer
        "#);
    }

    #[test]
    fn long_values_show_the_parts_that_differ() {
        let long = "x".repeat(5000);
        let ports = |first: u32| (first..100).collect::<Vec<_>>();
        let changes = json!([
            { "path": "/content", "was": long, "is": format!("{long}END") },
            { "path": "/spec", "was": { "ports": ports(0), "size": 1 }, "is": { "ports": ports(1), "size": 2 } },
            { "path": "/name", "was": "pay", "is": "p\u{430}y" },
            { "path": "/notes", "is": long },
        ]);
        let resource = json!({"logical_id": "a", "resource_type": "t", "physical_resource_id": "1", "status": "changed", "changes": changes});
        insta::assert_snapshot!(plain(&json!({ "drifted": true, "checked": 1, "resources": [resource] })));
    }

    #[test]
    fn computed_attributes_are_listed_apart_and_not_counted() {
        let computed = json!({"logical_id": "web", "resource_type": "server", "physical_resource_id": "i-1",
            "status": "changed", "changes": [{"path": "/state", "was": "running", "is": "stopped"}]});
        insta::assert_snapshot!(plain(&json!({ "drifted": false, "checked": 1, "computed": [computed] })), @r#"
        Drift   none (of 1 checked)

          Computed attributes that changed (not drift):
          ~ server  web   i-1
              state  "running" → "stopped"
        "#);
    }

    #[test]
    fn a_patch_is_shown_with_its_author_and_apart_from_manual_changes() {
        let at = "2027-01-02T03:04:05.678Z";
        let applied = json!([{"operation_id": "op_1", "author": "ada", "at": at}]);
        let role = json!({"logical_id": "app", "resource_type": "role", "physical_resource_id": "1", "status": "changed",
            "changed_after": at, "patch": {"created": false, "properties": ["limit"], "applied": applied},
            "changes": [{"path": "/limit", "was": 20, "is": 50}, {"path": "/login", "was": true, "is": false}]});
        insta::assert_snapshot!(plain(&json!({ "drifted": true, "checked": 1, "resources": [role] })), @r"
        Drift   1 changed (of 1 checked)

          ~ role  app   1
              patched by ada at 2027-01-02T03:04:05.678Z (op_1)
              limit  20 → 50
              changed after 2027-01-02T03:04:05.678Z
              login  true → false
        ");
    }

    #[test]
    fn the_ways_to_end_drift_suit_its_source() {
        let report = |resource_type: &str, status: &str| {
            let resource = json!({"logical_id": "a", "resource_type": resource_type, "physical_resource_id": "1", "status": status});
            let found = json!({ "drifted": true, "resources": [resource] });
            endings(&formwork_api::view::decode(&found).expect("a report"))
        };
        insta::assert_snapshot!(report(formwork_model::MODULE_TYPE, "changed").trim_start(), @r"
        To end the drift:
          declare it: in a module or a root, change its inputs or its code
          reset it:   in a module or a root, `--force=LABEL/ADDRESS` resets what its code sets, and accepts the rest
        ");
        assert_eq!(report("t", "unreadable"), "");
    }

    #[test]
    fn wide_characters_stay_aligned() {
        let gone = |label| json!({"logical_id": label, "resource_type": "t", "physical_resource_id": "1", "status": "gone"});
        let text = plain(&json!({ "drifted": true, "resources": [gone("日本"), gone("ab")] }));
        assert!(text.ends_with("  - t  日本   1\n  - t  ab     1\n"), "{text}");
    }

    #[test]
    fn where_nothing_differs_that_is_said() {
        let found = json!({ "formation_id": "form_1", "drifted": false, "checked": 2, "resources": [] });
        assert_eq!(plain(&found), "Drift   none (of 2 checked)\n");
    }
}
