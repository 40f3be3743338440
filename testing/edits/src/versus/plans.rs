//! Compares the plan that Formwork prints with OpenTofu's, and with the steps that its apply then reports.

use serde::Deserialize;
use serde_json::Value;
use std::fmt;

/// The output of `tofu show -json`.
#[derive(Deserialize)]
pub(super) struct TofuPlan {
    #[serde(default)]
    resource_changes: Vec<ResourceChange>,
}

#[derive(Deserialize)]
struct ResourceChange {
    mode: String,
    name: String,
    previous_address: Option<String>,
    change: Sides,
}

/// The attributes before and after a change. Unknown values are left out.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Sides {
    before: Value,
    after: Value,
    before_sensitive: Value,
    after_sensitive: Value,
}

impl Sides {
    /// Whether a text contains the old or the new value of a sensitive attribute. Only Formwork masks such a copy.
    fn reveals_secret(&self, text: &str) -> bool {
        let marked =
            self.after_sensitive.as_object().into_iter().flatten().filter(|(_, mark)| **mark == true);
        let values = marked.flat_map(|(name, _)| [&self.before[name], &self.after[name]]);
        values.filter_map(Value::as_str).any(|secret| !secret.is_empty() && text.contains(secret))
    }
}

/// A new value that OpenTofu's plan shows, or a new line of one.
pub(super) struct ChangedValue {
    label: String,
    attribute: String,
    text: String,
    pub(super) is_argument: bool,
    /// Whether OpenTofu moves its resource.
    is_moved: bool,
}

impl fmt::Display for ChangedValue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} in `{}.{}`", self.text, self.label, self.attribute)
    }
}

/// The known values that a plan sets or changes, apart from sensitive and empty ones.
pub(super) fn changed_values(plan: &TofuPlan) -> Vec<ChangedValue> {
    let mut values = Vec::new();
    for ResourceChange { mode, name, previous_address, change } in &plan.resource_changes {
        for (attribute, after) in change.after.as_object().into_iter().flatten() {
            // OpenTofu prints neither side if the old one is sensitive.
            if change.before_sensitive[attribute] == true {
                continue;
            }
            let old = texts(&change.before[attribute], &Value::Null);
            for text in texts(after, &change.after_sensitive[attribute]) {
                if !old.contains(&text) && !change.reveals_secret(&text) {
                    let attribute = attribute.clone();
                    values.push(ChangedValue {
                        label: name.clone(),
                        attribute,
                        text,
                        is_argument: mode == "data",
                        is_moved: previous_address.is_some(),
                    });
                }
            }
        }
    }
    values
}

/// The innermost values as a plan writes them. A string of several lines gives each line.
fn texts(value: &Value, sensitive: &Value) -> Vec<String> {
    match value {
        _ if *sensitive == true || value.is_null() || *value == "" => Vec::new(),
        Value::Array(items) => {
            items.iter().enumerate().flat_map(|(at, item)| texts(item, &sensitive[at])).collect()
        }
        Value::Object(members) => {
            members.iter().flat_map(|(key, member)| texts(member, &sensitive[key])).collect()
        }
        Value::String(text) if text.contains('\n') => {
            text.lines().map(|line| line.trim().to_owned()).collect()
        }
        _ => vec![value.to_string()],
    }
}

/// One change of Formwork's plan.
struct PrintedChange<'a> {
    symbol: &'a str,
    type_name: &'a str,
    label: &'a str,
    /// Each property or remark below its title, with the lines that continue it.
    entries: Vec<String>,
}

/// The output of an apply.
pub(super) struct PrintedPlan<'a> {
    changes: Vec<PrintedChange<'a>>,
    lines: &'a [String],
}

impl<'a> PrintedPlan<'a> {
    pub(super) fn read(lines: &'a [String]) -> Self {
        let mut changes: Vec<PrintedChange<'a>> = Vec::new();
        for line in lines.iter().take_while(|line| !line.starts_with("plan hash")) {
            if let Some(text) = line.strip_prefix("      ") {
                let Some(change) = changes.last_mut() else { continue };
                match change.entries.last_mut() {
                    Some(entry) if text.starts_with(' ') => entry.extend(["\n", text]),
                    _ => change.entries.push(text.to_owned()),
                }
            } else if let [symbol, type_name, label, ..] = line.split_whitespace().collect::<Vec<_>>()[..] {
                changes.push(PrintedChange { symbol, type_name, label, entries: Vec::new() });
            }
        }
        Self { changes, lines }
    }

    fn changes_of(&self, label: &str) -> impl Iterator<Item = &PrintedChange<'a>> {
        self.changes.iter().filter(move |change| change.label == label)
    }

    fn has_line_with(&self, text: &str) -> bool {
        self.lines.iter().any(|line| line.contains(text))
    }

    /// Whether a value is new for Formwork too. It moves an object that OpenTofu creates again under another label, and
    /// can then read a data source while planning. The listings judge the results of both.
    pub(super) fn must_show(&self, value: &ChangedValue) -> bool {
        let has = |symbol: &str| self.changes_of(&value.label).any(|change| change.symbol == symbol);
        if value.is_argument {
            return has("<=") || self.has_line_with(&format!("/{}.", value.label));
        }
        value.is_moved || !has(">")
    }

    pub(super) fn shows(&self, value: &ChangedValue) -> bool {
        let name = format!("{} ", value.attribute);
        let mut entries = self.changes_of(&value.label).flat_map(|change| &change.entries);
        entries.any(|entry| {
            entry.starts_with(&name)
                && (entry.replace("\\\"", "\"").contains(&value.text) || diff_results_in(entry, &value.text))
        })
    }

    /// The faults of the replacements that were shown as certain, and not made.
    pub(super) fn idle_replacements(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for PrintedChange { symbol, type_name, label, entries } in &self.changes {
            let condition = format!("`{label}` must be replaced if");
            let is_condition =
                |entry: &String| entry.starts_with(&condition) || entry.contains("only if it is lost");
            let is_certain = *symbol == "±" && !entries.iter().any(is_condition);
            if is_certain && !self.has_line_with(&format!("✓ replace {type_name} {label} ")) {
                faults.push(format!("the plan replaces `{label}`, and the apply did not"));
            }
        }
        faults
    }
}

/// Whether an entry is a line diff whose new side is exactly this string. A diff has no quotes.
fn diff_results_in(entry: &str, quoted: &str) -> bool {
    let Ok(text) = serde_json::from_str::<String>(quoted) else { return false };
    let remaining: Vec<&str> = entry.lines().skip(1).filter(|line| !line.starts_with("  -")).collect();
    remaining == [format!("  + {text}")]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn lines(text: &str) -> Vec<String> {
        text.lines().map(str::to_owned).collect()
    }

    #[test]
    fn the_arguments_behind_an_unknown_value_must_be_shown() {
        let read = json!({ "mode": "data", "name": "d", "change": { "after": { "allow": ["pass", null] } } });
        let plan = serde_json::from_value(json!({ "resource_changes": [read] })).expect("a plan");
        let [value] = &changed_values(&plan)[..] else { panic!("one value is known") };
        let hidden = lines("  ~ T  a\n      policy  (known after apply: s/d.json)");
        assert!(PrintedPlan::read(&hidden).must_show(value) && !PrintedPlan::read(&hidden).shows(value));
        assert!(PrintedPlan::read(&lines(" <= T  d\n      allow  [\n        \"pass\"")).shows(value));
    }

    #[test]
    fn a_line_diff_shows_a_string_only_as_its_whole_new_side() {
        let update = json!({ "mode": "managed", "name": "a", "change": { "after": { "content": "v-1" } } });
        let plan = serde_json::from_value(json!({ "resource_changes": [update] })).expect("a plan");
        let [value] = &changed_values(&plan)[..] else { panic!("one value is known") };
        let shows = |last: &str| {
            let output =
                lines(&format!("  ~ T  a\n      content  main.pkl:1\n        - old\n        {last}"));
            PrintedPlan::read(&output).shows(value)
        };
        assert!(shows("+ v-1"));
        assert!(!shows("- v-1") && !shows("+ v-11") && !shows("+ v-1\n        + more"));
    }

    #[test]
    fn only_a_conditional_replacement_may_be_left_out() {
        let output = lines(
            "  ± T  a\n  ± T  b\n      `b` must be replaced if\n  ± T  c\n  ± T  d\n      only if it is lost\n\
             plan hash: 1\n✓ replace T c  id",
        );
        assert_eq!(
            PrintedPlan::read(&output).idle_replacements(),
            ["the plan replaces `a`, and the apply did not"]
        );
    }
}
