//! The lines of a plan of several formae that sum up each stack, and those that say how its apply has ended for each.

use super::plan_summary::{self, Summary};
use super::style::Styles;
use super::text::{columns, padded};
use formwork_api::view::{Change, Plan};
use formwork_api::{SettingChange, WaitingForma};
use formwork_core_model::wording::first_few;
use formwork_diagnostics::clean;
use owo_colors::OwoColorize as _;
use std::collections::{BTreeSet, HashMap};
use std::fmt::Write as _;

/// The most resources that the line of a waiting chart names.
const MAX_AWAITED: usize = 3;

/// A stack's name, and the rest of its line.
pub(crate) type StackLine = (String, String);

/// The stacks that a plan changes.
pub(crate) fn changed(planned: &Plan) -> BTreeSet<&str> {
    Summary::from_plan(planned).stacks
}

/// The changes that move a resource to another stack, each after the stack that loses it.
fn moves(planned: &Plan) -> impl Iterator<Item = (&str, &Change)> {
    planned.changes.iter().filter_map(|change| Some((plan_summary::former_stack(change)?, change)))
}

/// A line for each stack in the plan's order, then one for each that waits. None for the plan of a single forma.
pub(super) fn lines(planned: &Plan, summary: &Summary<'_>, style: Styles) -> Vec<StackLine> {
    let mut lines = Vec::new();
    let mut changes: HashMap<Option<&str>, Vec<&Change>> = HashMap::new();
    let mut settings: HashMap<Option<&str>, Vec<&SettingChange>> = HashMap::new();
    for change in &planned.changes {
        changes.entry(change.stack.as_deref()).or_default().push(change);
    }
    for setting in &summary.settings {
        settings.entry(setting.stack.as_deref()).or_default().push(setting);
    }
    let moves: Vec<_> = moves(planned).collect();
    let listed: Vec<&str> = planned.parts.iter().flat_map(|part| &part.stacks).map(String::as_str).collect();
    // A plan may also update the dependents in stacks that are not listed.
    let others = summary.stacks.iter().filter(|stack| !listed.is_empty() && !listed.contains(stack));
    for stack in listed.iter().chain(others).copied() {
        let text = if summary.stacks.contains(stack) {
            let changes = changes.remove(&Some(stack)).unwrap_or_default();
            let settings = settings.remove(&Some(stack)).unwrap_or_default();
            let moved = moves.iter().filter(|(former, _)| *former == stack).count();
            let moved = (moved > 0).then(|| format!("{moved} to move out"));
            let own =
                Some(plan_summary::count(&changes, &settings, style.error)).filter(|own| !own.is_empty());
            moved.into_iter().chain(own).collect::<Vec<_>>().join(" · ")
        } else {
            "no changes".style(style.quiet).to_string()
        };
        lines.push((stack.to_owned(), text));
    }
    for waiting in &planned.waiting {
        let text = waits_for(waiting).style(style.warning).to_string();
        if waiting.chart.is_some() {
            lines.push((format!("chart {}", waiting.source), text));
            continue;
        }
        let names = if waiting.stacks.is_empty() {
            std::slice::from_ref(&waiting.source)
        } else {
            &waiting.stacks[..]
        };
        lines.extend(names.iter().map(|name| (name.clone(), text.clone())));
    }
    lines
}

/// The outputs that a forma waits for, in words.
pub(crate) fn waits_for(waiting: &WaitingForma) -> String {
    let mut awaited = Vec::new();
    for wanted in &waiting.waits_for {
        awaited.push(match (&wanted.output, &wanted.resource) {
            (Some(output), _) => format!("the output `{output}` of {}", wanted.stack),
            (None, Some(resource)) => format!("`{resource}`"),
            (None, None) => wanted.stack.clone(),
        });
    }
    if waiting.chart.is_some() {
        awaited = first_few(awaited, MAX_AWAITED);
    }
    clean(&format!("waits for {}", awaited.join(", ")))
}

/// Each line with its name in a column of its own.
pub(super) fn aligned(lines: &[StackLine]) -> Vec<String> {
    let names: Vec<String> = lines.iter().map(|(name, _)| clean(name)).collect();
    let width = names.iter().map(|name| columns(name)).max().unwrap_or(0);
    let line = |(name, (_, text)): (&String, &StackLine)| format!("{}   {text}", padded(name, width));
    names.iter().zip(lines).map(line).collect()
}

/// The lines under a heading, after an empty one; nothing if there are none.
pub(crate) fn render(heading: &str, lines: &[StackLine], style: Styles) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let mut text = format!("\n{}\n", heading.style(style.strong));
    for line in aligned(lines) {
        let _ = writeln!(text, "  {line}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::plan_summary::Coverage;
    use super::*;
    use anstream::adapter::strip_str;
    use serde_json::{Value, json};

    fn text(planned: &Value) -> String {
        let planned: Plan = crate::ui::sample_plan(planned);
        let summary = Summary::from_plan(&planned);
        let text = summary.heading(Coverage::Everything, Styles::new()) + &summary.closing(Styles::new());
        strip_str(&text).to_string()
    }

    fn change(stack: &str, action: &str) -> Value {
        json!({ "stack": stack, "logical_id": "f", "resource_type": "File", "action": action })
    }

    fn part(stack: &str) -> Value {
        json!({ "source": format!("{stack}.pkl"), "stacks": [stack] })
    }

    #[test]
    fn each_stack_has_a_line_in_the_order_of_the_plan() {
        let planned = json!({
            "changes": [change("app", "delete"), change("database", "update"), change("network", "no-op"), change("other", "update")],
            "settings": [{ "kind": "output", "stack": "database", "name": "port", "before": 1, "after": 2 }],
            "parts": [part("network"), part("database"), part("app")],
            "waiting": [
                { "source": "web.pkl", "stacks": ["web"], "waits_for": [{ "stack": "database", "output": "id" }] },
                { "source": "cdn.pkl", "stacks": [], "waits_for": [{ "stack": "web" }] },
            ],
        });
        insta::assert_snapshot!(text(&planned), @r"
        Plan   2 to update · 1 to delete · 1 output to change · 1 unchanged · 2 formae waiting

        Stacks
          network    no changes
          database   1 to update · 1 output to change
          app        1 to delete
          other      1 to update
          web        waits for the output `id` of database
          cdn.pkl    waits for web

        Summary   2 to update · 1 to delete · 1 output to change · 1 unchanged · 2 formae waiting
          delete  File  app/f
        ");
    }

    #[test]
    fn a_stack_that_loses_a_moved_resource_changes() {
        let mut moved = change("b", "update");
        moved["moved_from"] = json!({ "stack": "a" });
        let planned = json!({ "changes": [moved], "parts": [part("a"), part("b")] });
        assert!(text(&planned).contains("  a   1 to move out\n  b   1 to move\n"), "{}", text(&planned));
        let planned: Plan = crate::ui::sample_plan(&planned);
        assert_eq!(changed(&planned), BTreeSet::from(["a", "b"]));
    }

    #[test]
    fn a_plan_in_which_a_forma_waits_does_not_say_no_changes() {
        let mut planned = json!({ "changes": [], "parts": [part("a")] });
        assert_eq!(text(&planned), "No changes\n\nStacks\n  a   no changes\n");
        planned["waiting"] = json!([{ "source": "b.pkl", "stacks": ["b"], "waits_for": [{ "stack": "c" }] }]);
        assert_eq!(text(&planned), "Plan   1 forma waiting\n\nStacks\n  a   no changes\n  b   waits for c\n");
    }
}
