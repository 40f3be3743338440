//! Readiness by `status.conditions`: the conventions of Kubernetes' kstatus library, or the conditions that a user
//! names.

use super::readiness::{Readiness, explained};
use super::{items, text};
use formwork_core_model::Json;

/// Set by users: the conditions that make an object ready, such as `Synced, Degraded=False`.
pub(super) const READY_ANNOTATION: &str = "formwork/ready-when";

/// The types and values of the conditions in a [`READY_ANNOTATION`]; `None` if it is malformed.
pub(super) fn parse(annotation: &str) -> Option<Vec<(&str, &str)>> {
    let is_name = |name: &str| {
        !name.is_empty()
            && name.chars().all(|character| character.is_alphanumeric() || "./-_".contains(character))
    };
    let parts = annotation.split(',').map(|part| {
        let (name, value) = part.split_once('=').unwrap_or((part, "True"));
        let value = ["True", "False"].into_iter().find(|known| known.eq_ignore_ascii_case(value.trim()))?;
        is_name(name.trim()).then_some((name.trim(), value))
    });
    parts.collect()
}

/// Judges an object by the conditions that its annotation names, if it has one.
pub(super) fn declared(live: &Json) -> Option<Readiness> {
    let wanted = parse(live["metadata"]["annotations"][READY_ANNOTATION].as_str()?)?;
    let unmet = || wanted.iter().find_map(|(name, value)| unmet(live, name, value));
    Some(wait_if_outdated(live, &live["status"]).or_else(unmet).unwrap_or(Readiness::Ready))
}

/// Judges a custom resource. One without any of these signs is ready, since nothing says that it has a controller.
pub(super) fn conventional(live: &Json) -> Readiness {
    let reconciling = || {
        let condition = find(live, "Reconciling").filter(|condition| condition["status"] == "True")?;
        Some(Readiness::Waiting(with_reason("waiting for the controller to reconcile it", condition)))
    };
    let unready = || find(live, "Ready").and_then(|_| unmet(live, "Ready", "True"));
    let found = wait_if_outdated(live, &live["status"]).or_else(|| stalled(live));
    found.or_else(reconciling).or_else(unready).unwrap_or(Readiness::Ready)
}

/// The object's condition of a type, ignoring case.
fn find<'a>(live: &'a Json, name: &str) -> Option<&'a Json> {
    items(&live["status"]["conditions"])
        .iter()
        .find(|condition| text(&condition["type"]).eq_ignore_ascii_case(name))
}

/// Waits if a status or a condition says that it is about an earlier generation.
fn wait_if_outdated(live: &Json, part: &Json) -> Option<Readiness> {
    let is_old = part["observedGeneration"].as_i64()? < live["metadata"]["generation"].as_i64()?;
    is_old.then(|| Readiness::Waiting("waiting for the controller to see the change".to_owned()))
}

/// The controller's own statement that it cannot go on. It may pass, as when another step creates what is missing.
fn stalled(live: &Json) -> Option<Readiness> {
    let condition = find(live, "Stalled").filter(|condition| condition["status"] == "True")?;
    wait_if_outdated(live, condition)
        .or_else(|| Some(Readiness::Stalled(with_reason("it is stalled", condition))))
}

/// Waits unless the condition `name` has this value for the current generation; `None` if it is met.
fn unmet(live: &Json, name: &str, value: &str) -> Option<Readiness> {
    let condition = find(live, name).unwrap_or(&Json::Null);
    if text(&condition["status"]).eq_ignore_ascii_case(value) {
        return wait_if_outdated(live, condition);
    }
    Some(Readiness::Waiting(with_reason(&format!("waiting for the condition `{name}={value}`"), condition)))
}

/// Appends a condition's reason and message to a note.
fn with_reason(note: &str, condition: &Json) -> String {
    match explained(condition) {
        reason if reason.is_empty() => note.to_owned(),
        reason => format!("{note}: {reason}"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::readiness::readiness;
    use super::*;
    use serde_json::json;

    fn judged(annotation: Option<&str>, status: &Json) -> String {
        let metadata = json!({"generation": 2, "annotations": {READY_ANNOTATION: annotation}});
        match readiness(
            &json!({"apiVersion": "a.io/v1", "kind": "Box", "metadata": metadata, "status": status}),
        ) {
            Readiness::Ready => "ready".to_owned(),
            Readiness::Waiting(note) => note,
            Readiness::Stalled(reason) | Readiness::Failed(reason) => format!("failing: {reason}"),
        }
    }

    fn having(name: &str, value: &str, generation: u8) -> Json {
        json!({"conditions": [{"type": name, "status": value, "reason": "Why", "observedGeneration": generation}]})
    }

    #[test]
    fn a_custom_resource_is_judged_by_the_conventions() {
        let unseen = "waiting for the controller to see the change";
        for (status, expected) in [
            (Json::Null, "ready"),
            (json!({"observedGeneration": 1}), unseen),
            (json!({"observedGeneration": "5d8f"}), "ready"),
            (having("Ready", "True", 2), "ready"),
            (having("Ready", "True", 1), unseen),
            (having("Ready", "Unknown", 2), "waiting for the condition `Ready=True`: Why"),
            (having("Reconciling", "True", 2), "waiting for the controller to reconcile it: Why"),
            (having("Stalled", "True", 2), "failing: it is stalled: Why"),
            (having("Stalled", "True", 1), unseen),
            (having("Other", "False", 2), "ready"),
        ] {
            assert_eq!(judged(None, &status), expected, "{status}");
        }
    }

    #[test]
    fn declared_conditions_must_appear_and_replace_the_conventions() {
        assert_eq!(judged(Some("Synced"), &Json::Null), "waiting for the condition `Synced=True`");
        assert_eq!(judged(Some("ready=false"), &having("Ready", "False", 2)), "ready");
        assert_eq!(
            judged(Some("A, B=False"), &having("A", "True", 2)),
            "waiting for the condition `B=False`"
        );
        for malformed in ["", "A,", "A=yes", "A B", "{.status.phase}=True"] {
            assert_eq!(parse(malformed), None, "{malformed}");
        }
    }
}
