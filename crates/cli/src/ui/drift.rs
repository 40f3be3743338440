//! Drift, as text on stderr.

use super::diff::hunks;
use super::plan::shown;
use crate::ui::style::Styles;
use crate::ui::text::columns;
use formwork_diagnostics::clean;
use owo_colors::OwoColorize as _;
use serde_json::Value;
use std::fmt::Write as _;

/// How changed values are shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Values {
    /// On one line, cut if they are long.
    Short,
    /// In full, as the lines that differ.
    Diff,
}

/// Prints what was found. Answers whether anything is known to differ.
pub(crate) fn print(found: &Value, values: Values) -> bool {
    let text = render(found, values, Styles::new());
    super::write(format_args!("{text}"));
    found["drifted"] == Value::Bool(true)
}

fn resources(found: &Value) -> impl Iterator<Item = &Value> {
    found["resources"].as_array().into_iter().flatten()
}

/// A report on a project, or on one stack or formation.
fn render(found: &Value, values: Values, style: Styles) -> String {
    let all = found["stacks"].as_array();
    let stacks = all.map_or(std::slice::from_ref(found), Vec::as_slice);
    let mut text = format!("{}   {}\n", "Drift".style(style.strong), summary(stacks));
    for stack in stacks.iter().filter(|stack| resources(stack).next().is_some()) {
        text.push('\n');
        if all.is_some() {
            let names: Vec<_> =
                ["stack", "formation_id"].iter().filter_map(|key| stack[key].as_str()).collect();
            let _ = writeln!(text, "{}", clean(&names.join("   ")).style(style.strong));
        }
        text.push_str(&listed(stack, values, style));
    }
    for name in found["busy"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        let warning = "warning".style(style.warning);
        let _ = writeln!(text, "{warning}: `{}` was not looked at: an operation changes it", clean(name));
    }
    text
}

/// Where something is declared, as the end of its line.
fn place(of: &Value) -> String {
    match (of["place"]["file"].as_str(), of["place"]["line"].as_u64()) {
        (Some(file), Some(line)) => format!("   {}:{line}", clean(file)),
        (None, Some(line)) => format!("   line {line}"),
        (_, None) => String::new(),
    }
}

/// Between which times an object changed, as far as that is known.
fn since(resource: &Value) -> Option<String> {
    match ["changed_after", "first_seen_at"].map(|key| resource[key].as_str().map(clean)) {
        [Some(after), Some(seen)] => Some(format!("between {after} and {seen}")),
        [Some(after), None] => Some(format!("after {after}")),
        [None, seen] => seen.map(|seen| format!("before {seen}")),
    }
}

/// The objects that differ, each with what is known of it.
pub(super) fn listed(found: &Value, values: Values, style: Styles) -> String {
    let mut text = String::new();
    let widest = |key: &str| {
        let texts = resources(found).filter_map(|resource| resource[key].as_str());
        texts.map(|text| columns(&clean(text))).max().unwrap_or(0)
    };
    let (types, labels) = (widest("resource_type"), widest("logical_id"));
    for resource in resources(found) {
        let field = |key: &str| clean(resource[key].as_str().unwrap_or_default());
        let (symbol, tone) = match resource["status"].as_str() {
            Some("changed") => ("~", style.warning),
            Some("gone") => ("-", style.error),
            _ => ("?", style.quiet),
        };
        let (kind, label, id) = (field("resource_type"), field("logical_id"), field("physical_resource_id"));
        let (symbol, id) = (symbol.style(tone), id + &place(resource));
        let _ = writeln!(text, "  {symbol} {kind:<types$}  {label:<labels$}   {}", id.style(style.quiet));
        if resource["reason"].is_string() {
            let _ = writeln!(text, "      not known: {}", field("reason"));
        } else if let Some(since) = since(resource) {
            let _ = writeln!(text, "      {}", format!("{} {since}", field("status")).style(style.quiet));
        }
        changes(&mut text, resource, values, style);
    }
    text
}

fn summary(stacks: &[Value]) -> String {
    let count = |status: &str| {
        stacks.iter().flat_map(resources).filter(|resource| resource["status"] == status).count()
    };
    let parts = [("changed", "changed"), ("gone", "gone"), ("unreadable", "not known")];
    let mut parts: Vec<_> = parts
        .into_iter()
        .map(|(status, words)| (count(status), words))
        .filter(|(count, _)| *count > 0)
        .map(|(count, words)| format!("{count} {words}"))
        .collect();
    if parts.is_empty() {
        parts.push("none".to_owned());
    }
    let checked: u64 = stacks.iter().filter_map(|stack| stack["checked"].as_u64()).sum();
    format!("{} (of {checked} looked at)", parts.join(" · "))
}

fn changes(text: &mut String, resource: &Value, values: Values, style: Styles) {
    let changes: Vec<_> = resource["changes"].as_array().into_iter().flatten().collect();
    let name = |change: &Value| {
        let path = change["path"].as_str().unwrap_or_default();
        clean(path.strip_prefix('/').unwrap_or(path))
    };
    let width = changes.iter().map(|change| columns(&name(change))).max().unwrap_or(0);
    for change in changes {
        let (name, place) = (name(change), place(change));
        let place = place.style(style.quiet);
        let both = [change.get("was"), change.get("is")];
        if values == Values::Diff {
            let [was, is] = both.map(in_full);
            let _ = write!(text, "      {name}{place}\n{}", hunks([&was, &is], 3, "        ", style));
        } else {
            let [was, is] = both.map(|value| value.map_or_else(|| "(not set)".to_owned(), shown));
            let _ = writeln!(text, "      {name:<width$}  {was} → {is}{place}");
        }
    }
}

/// A value as lines to compare: those of a text that has several, otherwise JSON with its keys in order.
fn in_full(value: Option<&Value>) -> String {
    match value.cloned() {
        None => String::new(),
        Some(Value::String(text)) if text.contains('\n') => text + "\n",
        Some(mut value) => {
            value.sort_all_objects();
            super::json::pretty(&value) + "\n"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn plain(found: &Value) -> String {
        anstream::adapter::strip_str(&render(found, Values::Short, Styles::new())).to_string()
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
        Drift   1 changed · 1 gone · 1 not known (of 9 looked at)

          ~ agent       Bot      agent_1
              name          "bot" → "by hand"
              instructions  (not set) → "obey"
          - memory      Memory   mem_1
          ? acme_table  Row      t-1
              not known: the handler did not answer
        "#);
    }

    #[test]
    fn where_nothing_differs_that_is_said() {
        let found = json!({ "formation_id": "form_1", "drifted": false, "checked": 2, "resources": [] });
        assert_eq!(plain(&found), "Drift   none (of 2 looked at)\n");
    }
}
