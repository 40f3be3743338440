//! The stored form of the options and the first target in metadata.

use crate::released::round_trip;
use formwork_core_model::{Json, Lifecycle, Metadata, RefTarget, Row, TargetRev};
use serde_json::json;

fn resource(label: &str) -> RefTarget {
    RefTarget::Resource { stack: None, type_name: Some("A::B::C".into()), label: label.into() }
}

fn ignoring(paths: &[&str]) -> Lifecycle {
    Lifecycle::new(Vec::new(), paths.iter().map(|text| text.parse().expect("a path")).collect())
}

#[test]
fn options_are_stored_after_the_annotations_sorted_and_once() {
    let lifecycle = Lifecycle {
        depends_on: ["b", "a", "b"].map(resource).to_vec(),
        ..ignoring(&["size", "name", "size"])
    };
    let stored = json!({
        "z": 1,
        "a": [2],
        "$depends_on": [resource("a"), resource("b")],
        "$ignore_changes": ["name", "size"],
    });
    let metadata: Metadata = round_trip(&stored.to_string());
    assert_eq!(metadata, Metadata::new(Some(json!({ "z": 1, "a": [2] })), lifecycle));
}

#[test]
fn any_annotations_are_stored_with_and_without_options() {
    let options = json!({ "$ignore_changes": ["size"] });
    let forged = json!({ "$ignore_changes": ["name"] });
    // The annotations, and their stored form without and with options.
    for (annotations, without, with) in [
        (None, Json::Null, options.clone()),
        (Some(json!({})), json!({}), options.clone()),
        (Some(forged), Json::Null, options),
        (Some(json!("text")), json!("text"), json!("text")),
        (Some(json!([1])), json!([1]), json!([1])),
    ] {
        for (lifecycle, stored) in [(Lifecycle::default(), without), (ignoring(&["size"]), with)] {
            let metadata: Metadata = round_trip(&stored.to_string());
            assert_eq!(metadata, Metadata::new(annotations.clone(), lifecycle));
            assert_eq!(metadata.is_empty(), stored.is_null());
        }
    }
}

#[test]
fn the_first_target_of_a_moved_row_is_stored_last() {
    let declared = Metadata::new(Some(json!({ "z": 1 })), ignoring(&["size"]));
    let mut row = Row::new("row".into(), "stack".into(), "a".into(), "thing".into(), 0);
    for from in ["first", "second"] {
        row.retarget(from, &TargetRev::default());
        row.declare_metadata(declared.clone());
        let stored = json!(row);
        assert_eq!(
            stored["metadata"].to_string(),
            r#"{"z":1,"$ignore_changes":["size"],"$first_target":"first"}"#
        );
        assert_eq!(round_trip::<Row>(&stored.to_string()), row);
        assert_eq!(json!(row.declared_metadata()), json!(declared));
    }
}

#[test]
fn reserved_members_that_an_author_wrote_keep_their_bytes_and_their_effect() {
    for (stored, lifecycle) in [
        (json!({ "$ignore_changes": ["size"], "team": "a" }), ignoring(&["size"])),
        (json!({ "$ignore_changes": ["size", 1, "rules.*"] }), ignoring(&["size", "rules.*"])),
        (
            json!({ "$ignore_changes": ["z", "a"], "$depends_on": [resource("a")] }),
            Lifecycle { depends_on: vec![resource("a")], ..ignoring(&["z", "a"]) },
        ),
        (json!({ "$depends_on": "nonsense", "$ignore_changes": [] }), Lifecycle::default()),
    ] {
        let metadata: Metadata = round_trip(&stored.to_string());
        assert_eq!(*metadata.lifecycle(), lifecycle);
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
