//! Prints on stderr the report of a *sync*, which reads the managed objects and records their live values.

use super::drift;
use super::style::Styles;
use formwork_api::view::SyncReport;
use formwork_diagnostics::clean;
use owo_colors::OwoColorize as _;
use std::fmt::Write as _;

/// Prints the report of a sync.
pub(crate) fn print(seen: &SyncReport) {
    super::write(format_args!("{}", render(seen, Styles::new())));
}

/// The counts, the drifted resources of each stack, and a warning for each stack or target that was not checked.
fn render(seen: &SyncReport, style: Styles) -> String {
    let mut text = String::new();
    let counts = [
        (seen.as_left, "unchanged"),
        (seen.changed, "changed"),
        (seen.gone, "gone"),
        (seen.failed, "unreadable"),
        (seen.skipped, "skipped"),
    ];
    let parts = super::text::nonzero(counts);
    let summary = if parts.is_empty() { "nothing to check".to_owned() } else { parts.join(" · ") };
    let _ = writeln!(text, "{}   {summary}", "Sync".style(style.strong));
    for group in seen.resources.chunk_by(|one, next| one.stack == next.stack) {
        let own: Vec<_> = group.iter().map(|resource| resource.drift.clone()).collect();
        let _ = write!(
            text,
            "\n{}\n{}",
            clean(&group[0].stack).style(style.strong),
            drift::listed(&own, drift::Values::Short, style)
        );
    }
    if let more @ 1.. = seen.resources_not_listed {
        let _ = writeln!(text, "\n… and {more} more: filter with `--query`");
    }
    if !seen.unseen.is_empty() {
        text.push('\n');
    }
    for unseen in &seen.unseen {
        let _ = writeln!(
            text,
            "{}: {} of the {} `{}` not checked: {}",
            "warning".style(style.warning),
            unseen.resources,
            clean(&unseen.what),
            clean(&unseen.name),
            clean(&unseen.reason),
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn plain(seen: &Value) -> String {
        let seen = formwork_api::view::decode(seen).expect("a report");
        anstream::adapter::strip_str(&render(&seen, Styles::new())).to_string()
    }

    #[test]
    fn what_differs_is_shown_by_stack_and_what_was_not_seen_with_its_reason() {
        let seen = json!({
            "drifted": true, "checked": 9, "as_left": 7, "changed": 1, "gone": 1, "failed": 3, "skipped": 2,
            "resources": [
                { "stack": "app", "drift": { "logical_id": "one", "resource_type": "A::B", "physical_resource_id": "b-1",
                  "status": "changed", "changes": [{ "path": "/size", "was": 1, "is": 2 }] } },
                { "stack": "net", "drift": { "logical_id": "two", "resource_type": "A::B", "physical_resource_id": "b-2",
                  "status": "gone" } },
            ],
            "unseen": [
                { "what": "namespace", "name": "ACME", "resources": 3, "reason": "no plugin serves it" },
                { "what": "stack", "name": "web", "resources": 2, "reason": "an unfinished operation holds it" },
            ],
        });
        assert_eq!(
            plain(&seen),
            "Sync   7 unchanged · 1 changed · 1 gone · 3 unreadable · 2 skipped\n\n\
             app\n  ~ A::B  one   b-1\n      size  1 → 2\n\n\
             net\n  - A::B  two   b-2\n\n\
             warning: 3 of the namespace `ACME` not checked: no plugin serves it\n\
             warning: 2 of the stack `web` not checked: an unfinished operation holds it\n"
        );
    }

    #[test]
    fn what_is_not_listed_is_counted() {
        let seen = json!({ "drifted": true, "checked": 9, "changed": 9, "resources": [], "resources_not_listed": 7 });
        assert_eq!(plain(&seen), "Sync   9 changed\n\n… and 7 more: filter with `--query`\n");
    }

    #[test]
    fn where_there_is_nothing_that_is_said() {
        assert_eq!(plain(&json!({ "drifted": false, "checked": 0 })), "Sync   nothing to check\n");
    }
}
