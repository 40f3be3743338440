//! The annotations with which a chart tells Helm how to treat an object.

use crate::object::text;
use formwork_core_model::Json;

/// The policy of a hook that names none.
pub(crate) const BEFORE_CREATION: &str = "before-hook-creation";

/// With the value `keep`, an object outlives its release.
pub(crate) const RESOURCE_POLICY: &str = "helm.sh/resource-policy";

/// The endings of the events that Formwork has. It runs no tests.
pub(crate) const RUNNING: [&str; 4] = ["-install", "-upgrade", "-delete", "-rollback"];

/// The kinds of hooks that hold no data, and so are deleted with their release.
pub(crate) const DISPOSABLE: [&str; 8] =
    ["ClusterRole", "ClusterRoleBinding", "ConfigMap", "Job", "Pod", "Role", "RoleBinding", "ServiceAccount"];

fn annotation<'o>(object: &'o Json, key: &str) -> Option<&'o str> {
    object["metadata"]["annotations"][key].as_str()
}

/// Splits an annotation's comma-separated value into lower-case words.
fn words(list: &str) -> Vec<String> {
    list.split(',').map(|word| word.trim().to_lowercase()).collect()
}

/// The events that a hook runs at, such as `pre-install`; `None` for an object that is not a hook.
pub(crate) fn events(object: &Json) -> Option<Vec<String>> {
    annotation(object, "helm.sh/hook").map(words)
}

/// Whether an object is a hook with an event that ends in one of these words.
pub(crate) fn runs_at(object: &Json, endings: &[&str]) -> bool {
    events(object).iter().flatten().any(|event| endings.iter().any(|ending| event.ends_with(ending)))
}

/// Whether an object is a hook that only a restore (the rollback of a failed apply) runs.
pub(crate) fn runs_only_at_rollback(object: &Json) -> bool {
    runs_at(object, &["-rollback"]) && !runs_at(object, &["-install", "-upgrade", "-delete"])
}

/// Whether a hook's delete policy names a moment, such as `hook-succeeded`. A CRD is never deleted, because all objects
/// of its kind would be deleted with it.
pub(crate) fn is_deleted_at(hook: &Json, moment: &str) -> bool {
    let policies = annotation(hook, "helm.sh/hook-delete-policy").unwrap_or(BEFORE_CREATION);
    hook["kind"] != "CustomResourceDefinition" && words(policies).iter().any(|policy| policy == moment)
}

/// Whether a hook leaves an object that its manifest describes in full, so that a restore can write it again.
pub(crate) fn is_restorable(hook: &Json) -> bool {
    let runs_or_stores =
        ["CustomResourceDefinition", "Job", "Namespace", "PersistentVolume", "PersistentVolumeClaim", "Pod"];
    runs_at(hook, &["-install", "-upgrade"])
        && !runs_or_stores.contains(&text(&hook["kind"]))
        && !is_deleted_at(hook, "hook-succeeded")
}

/// The hooks of an event in the order in which they run: by weight, then by name, then as they were rendered.
pub(crate) fn hooks_of<'h>(hooks: &'h [Json], event: &str) -> Vec<&'h Json> {
    let mut selected: Vec<&Json> = hooks.iter().filter(|hook| runs_at(hook, &[event])).collect();
    selected.sort_by_key(|hook| {
        let weight = annotation(hook, "helm.sh/hook-weight").and_then(|weight| weight.parse::<i64>().ok());
        (weight.unwrap_or_default(), text(&hook["metadata"]["name"]).to_owned())
    });
    selected
}

/// Whether an object outlives its release.
pub(crate) fn is_kept(object: &Json) -> bool {
    annotation(object, RESOURCE_POLICY).is_some_and(|policy| policy.trim().eq_ignore_ascii_case("keep"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn hooks_run_by_weight_then_by_name_then_as_rendered() {
        let hook = |kind: &str, name: &str, events: &str, weight: &str| {
            let annotations = json!({"helm.sh/hook": events, "helm.sh/hook-weight": weight});
            json!({"kind": kind, "metadata": {"name": name, "annotations": annotations}})
        };
        let hooks = [
            hook("Role", "b", "pre-install", "heavy"),
            hook("Job", "b", "post-install, Pre-Install", "0"),
            hook("Job", "a", "pre-install", "10"),
            hook("Job", "z", "pre-install", "-5"),
            hook("Job", "c", "pre-upgrade", "-9"),
            hook("Job", "d", "pre-install", "2"),
        ];
        let shown = |hook: &Json| format!("{} {}", text(&hook["kind"]), text(&hook["metadata"]["name"]));
        let order: Vec<String> = hooks_of(&hooks, "pre-install").into_iter().map(shown).collect();
        assert_eq!(order, ["Job z", "Role b", "Job b", "Job d", "Job a"]);
        assert!(is_deleted_at(&hooks[0], BEFORE_CREATION) && !is_deleted_at(&hooks[0], "hook-succeeded"));
        assert!(!is_deleted_at(&hook("CustomResourceDefinition", "a", "pre-install", ""), BEFORE_CREATION));
    }
}
