//! Formats a plan's hooks, such as those of a Helm chart, which run at certain points of the apply.

use formwork_api::PlannedHook;
use formwork_diagnostics::clean;
use std::fmt::Write as _;

/// A list of the hooks that run, and one of those that run only after a failure.
pub(super) fn render(hooks: &[PlannedHook]) -> String {
    let mut text = String::new();
    for (on_failure, heading) in [(false, "Hooks that run"), (true, "Hooks that may run if the apply fails")]
    {
        let listed: Vec<&PlannedHook> = hooks.iter().filter(|hook| hook.on_failure == on_failure).collect();
        let Some(width) = listed.iter().map(|hook| hook.event.len()).max() else { continue };
        let _ = writeln!(text, "\n{heading}:");
        for PlannedHook { event, kind, name, logical_id, .. } in listed {
            let release =
                logical_id.split_once("Phase.helm.formwork/").and_then(|(_, rest)| rest.rsplit_once('.'));
            let owner =
                release.map_or_else(|| logical_id.clone(), |(release, _)| format!("release {release}"));
            let line = format!("{event:width$}  {kind} {name}   of {owner}");
            let _ = writeln!(text, "  ! {}", clean(&line));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_hooks_of_a_failure_have_a_list_of_their_own() {
        let hook = |event: &str, on_failure: bool| json!({"event": event, "kind": "Job", "name": "a", "logical_id": "r", "on_failure": on_failure});
        let hooks =
            json!([hook("pre-upgrade", false), hook("pre-rollback", true), hook("post-upgrade", false)]);
        assert_eq!(
            render(&serde_json::from_value::<Vec<PlannedHook>>(hooks).expect("hooks")),
            "\nHooks that run:\n  ! pre-upgrade   Job a   of r\n  ! post-upgrade  Job a   of r\n\
             \nHooks that may run if the apply fails:\n  ! pre-rollback  Job a   of r\n"
        );
        assert_eq!(render(&[]), "");
    }
}
