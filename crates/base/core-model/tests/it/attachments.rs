//! The facts of an operation, against the slots in which the releases stored them.

use formwork_core_model::{Json, PlanAttachments, RowId, Secret, SecretSlots, SlotId, StepId};
use serde_json::json;
use std::num::NonZeroU16;

fn released_slots() -> SecretSlots {
    let object = json!({
        "native_id": "id", "type_name": "A::B::C", "target": { "name": "here", "revision": 0 },
        "deletion_policy": "delete", "sent": { "p": {} }, "echo": { "p": {} }, "certainty": "certain",
    });
    let slots = [
        ("$parallelism", json!(3)),
        ("8b94", json!("a password")),
        ("private:decided:row_1", json!({ "adopted": {}, "discards": true })),
        ("private:edited:2", json!(object.to_string())),
        ("private:reads:stk_1/A::B::C/a/b:c", json!({ "zone": 1 })),
        ("private:requested:1", json!({ "replace": ["a.b"], "import": { "a.c": "canary" } })),
        ("private:step:2", json!("\u{0}\u{ff}")),
        ("private:texts:8b94", json!([])),
    ];
    slots.into_iter().map(|(name, value)| (name.into(), Secret::new(value))).collect()
}

fn exposed(slots: &SecretSlots) -> Vec<(&SlotId, &Json)> {
    slots.iter().map(|(slot, value)| (slot, value.expose())).collect()
}

#[test]
fn released_slots_are_split_into_facts_and_secrets() {
    let mut slots = released_slots();
    let attachments = PlanAttachments::take_from(&mut slots);
    assert_eq!(slots.keys().map(SlotId::as_str).collect::<Vec<_>>(), ["8b94", "private:texts:8b94"]);
    assert_eq!(attachments.parallelism, NonZeroU16::new(3));
    assert!(attachments.decided[&RowId::from("row_1")].discards);
    assert_eq!(attachments.requested[&StepId(1)].replace, ["a.b"]);
    assert!(attachments.group_reads.contains_key(&("stk_1".into(), "A::B::C".into(), "a/b:c".into())));
    assert_eq!(attachments.edited[&StepId(2)].native_id.as_str(), "id");
    assert_eq!(*attachments.private_bytes[&StepId(2)].expose(), [0, 255]);
}

#[test]
fn facts_are_stored_in_the_released_slots() {
    let mut secrets = released_slots();
    let attachments = PlanAttachments::take_from(&mut secrets);
    assert_eq!(exposed(&attachments.stored_with(&secrets)), exposed(&released_slots()));
}

/// INV-9.
#[test]
fn the_id_of_an_import_is_not_logged() {
    let attachments = PlanAttachments::take_from(&mut released_slots());
    assert!(!format!("{attachments:?}").contains("canary"));
}
