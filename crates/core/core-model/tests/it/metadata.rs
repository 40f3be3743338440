//! The options and the first target in metadata, against the released encoding.

use crate::released::round_trip;
use formwork_core_model::{Json, Lifecycle, Metadata, RefTarget, Row, TargetRev};
use serde_json::json;

fn all_annotations() -> [Option<Json>; 6] {
    let forged = json!({ "$ignore_changes": ["size"] });
    [
        None,
        Some(json!({})),
        Some(json!({ "z": 1, "a": [2] })),
        Some(json!("text")),
        Some(json!([1])),
        Some(forged),
    ]
}

/// Options that are out of order and repeat themselves.
fn all_lifecycles() -> [Lifecycle; 4] {
    let resource = |label: &str| RefTarget::Resource {
        stack: None,
        type_name: Some("A::B::C".into()),
        label: label.into(),
    };
    let depends_on = ["b", "a", "b"].map(resource).to_vec();
    let paths = ["tags[\"a.b\"]", "rules.*.port", "*", "rules[*].port"];
    let ignore_changes = paths.map(|text| text.parse().expect("a path")).to_vec();
    [
        Lifecycle::default(),
        Lifecycle::new(depends_on.clone(), Vec::new()),
        Lifecycle::new(Vec::new(), ignore_changes.clone()),
        Lifecycle::new(depends_on, ignore_changes),
    ]
}

fn released_form(annotations: Option<Json>, lifecycle: Lifecycle) -> Option<Json> {
    formwork_model::Lifecycle::new(lifecycle.depends_on, lifecycle.ignore_changes).put_into(annotations)
}

fn assert_has_released_options(metadata: &Metadata, stored: Option<&Json>) {
    let released = formwork_model::Lifecycle::of(stored);
    assert_eq!(*metadata.lifecycle(), Lifecycle::new(released.depends_on, released.ignore_changes));
}

#[test]
fn options_are_stored_as_the_released_type_stores_them() {
    for annotations in all_annotations() {
        for lifecycle in all_lifecycles() {
            let stored = released_form(annotations.clone(), lifecycle.clone());
            let metadata: Metadata = round_trip(&json!(stored).to_string());
            assert_eq!(metadata, Metadata::new(annotations.clone(), lifecycle));
            assert_eq!(metadata.is_empty(), stored.is_none());
            assert_has_released_options(&metadata, stored.as_ref());
            assert_eq!(metadata.annotations().cloned(), formwork_model::Lifecycle::taken_from(stored));
        }
    }
}

#[test]
fn a_moved_row_is_stored_as_the_released_type_stores_it() {
    for annotations in all_annotations() {
        for lifecycle in all_lifecycles() {
            let mut released =
                formwork_model::Row::new("row".into(), "stack".into(), "a".into(), "thing".into(), 0);
            let mut row = Row::new("row".into(), "stack".into(), "a".into(), "thing".into(), 0);
            for from in ["first", "second"] {
                released.retarget(from, &formwork_model::TargetRev::default());
                row.retarget(from, &TargetRev::default());
                assert_eq!(round_trip::<Row>(&json!(released).to_string()), row);

                released.declare_metadata(released_form(annotations.clone(), lifecycle.clone()));
                row.declare_metadata(Metadata::new(annotations.clone(), lifecycle.clone()));
                assert_eq!(round_trip::<Row>(&json!(released).to_string()), row);
                assert_eq!(json!(row.declared_metadata()), json!(released.declared_metadata()));
            }
        }
    }
}

#[test]
fn reserved_members_that_an_author_wrote_keep_their_bytes_and_their_effect() {
    for stored in [
        json!({ "$ignore_changes": ["size"], "team": "a" }),
        json!({ "$ignore_changes": ["size", 1, "rules.*"] }),
        json!({ "$ignore_changes": ["z", "a"], "$depends_on": [{ "resource": { "label": "a" } }] }),
        json!({ "$depends_on": "nonsense", "$ignore_changes": [] }),
    ] {
        let metadata: Metadata = round_trip(&stored.to_string());
        assert_has_released_options(&metadata, Some(&stored));
    }
}

#[test]
fn the_digest_of_texts_is_a_field_that_is_stored_before_the_options() {
    let digest = "8b94c3acb251380f4a2ee42e609b9954";
    let stored = json!({ "Group": "a", "SecretTexts": digest, "$ignore_changes": ["size"] });
    let metadata: Metadata = round_trip(&stored.to_string());
    assert_eq!(metadata.annotations(), Some(&json!({ "Group": "a" })));
    assert_eq!(metadata.texts_slot(), Some(format!("private:texts:{digest}").into()));
    assert_eq!(
        json!(metadata.with_lifecycle(Lifecycle::default())),
        json!({ "Group": "a", "SecretTexts": digest })
    );
}

#[test]
fn an_author_may_have_an_annotation_named_like_the_texts() {
    let stored = json!({ "SecretTexts": "none" });
    let metadata: Metadata = round_trip(&stored.to_string());
    assert_eq!(metadata.annotations(), Some(&stored));
    assert_eq!(metadata.texts_slot(), None);
}
