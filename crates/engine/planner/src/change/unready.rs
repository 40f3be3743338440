//! The change rule for an object that was not seen to become ready.

use super::ChangeDecision;
use formwork_core_model::{Object, PatchOp};

/// Adjusts the decision on an object that is not yet ready. It is updated even if nothing differs, because
/// only a write makes its plugin wait for it.
pub fn until_ready(decision: ChangeDecision, object: &Object) -> ChangeDecision {
    // A create that never finished has no response. The provider's own spellings then look like drift, which must not
    // replace the object.
    let is_spelling = |change: &PatchOp| change.immutable && change.drift && object.echo == object.sent;
    match decision {
        ChangeDecision::NoOp | ChangeDecision::Record => ChangeDecision::Update { patch: Vec::new() },
        ChangeDecision::Undetermined { patch, .. } => ChangeDecision::Update { patch },
        ChangeDecision::Replace { mut patch, .. }
            if patch.iter().any(is_spelling)
                && patch.iter().all(|change| !change.immutable || is_spelling(change)) =>
        {
            patch.retain(|change| !change.immutable);
            ChangeDecision::Update { patch }
        }
        ChangeDecision::Update { .. } | ChangeDecision::Replace { .. } => decision,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Certainty, DeletionPolicy, Path, TargetRev};
    use serde_json::json;

    #[test]
    fn only_a_changed_declaration_replaces_an_object_whose_create_never_answered() {
        let object = Object {
            native_id: "a".into(),
            type_name: "thing".into(),
            target: TargetRev::default(),
            deletion_policy: DeletionPolicy::Delete,
            sent: json!({ "zone": "A" }).into(),
            echo: json!({ "zone": "A" }).into(),
            observed: None,
            drifted_since: None,
            kept_marks: std::collections::BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Uncertain,
        };
        let replace = |drift| {
            let path = Path::of(["zone"]);
            let change = PatchOp {
                path: path.clone(),
                before: None,
                after: None,
                drift,
                immutable: true,
                place: None,
            };
            ChangeDecision::Replace { patch: vec![change], because: vec![path] }
        };
        assert_eq!(until_ready(replace(true), &object), ChangeDecision::Update { patch: Vec::new() });
        assert_eq!(until_ready(replace(false), &object), replace(false));
    }
}
