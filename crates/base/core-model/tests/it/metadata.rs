//! The stored forms of the metadata of steps and rows.

use crate::released::round_trip;
use formwork_core_model::{Json, Lifecycle, Metadata, RefTarget, Row, TargetRev, read_stored};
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

fn new_row() -> Row {
    Row::new("row".into(), "stack".into(), "a".into(), "thing".into(), 0)
}

#[test]
fn a_row_stores_its_options_and_its_first_target_as_fields() {
    let declared = Metadata::new(Some(json!({ "z": 1 })), ignoring(&["size"]));
    let mut row = new_row();
    for from in ["first", "second"] {
        row.retarget(from, &TargetRev::default());
        row.declare_metadata(declared.clone());
        let stored = json!(row);
        assert_eq!(
            ["annotations", "ignore_changes", "first_target", "metadata"].map(|name| &stored[name]),
            [&json!({ "z": 1 }), &json!(["size"]), &json!("first"), &Json::Null]
        );
        assert_eq!(round_trip::<Row>(&stored.to_string()), row);
    }
}

#[test]
fn an_annotation_does_not_make_a_row_provisional() {
    let mut row = new_row();
    row.declare_metadata(Metadata::new(Some(json!({ "$provisional": true })), Lifecycle::default()));
    assert_eq!(round_trip::<Row>(&json!(row).to_string()), row);
}

#[test]
fn the_row_of_an_earlier_release_has_all_facts_in_one_value() {
    let lifecycle = Lifecycle { depends_on: vec![resource("b")], ..ignoring(&["size"]) };
    let mut declared = Metadata::new(Some(json!({ "z": 1 })), lifecycle);
    declared.files.insert("/source".to_owned(), "digest".to_owned());
    let mut stored = json!(new_row());
    stored["metadata"] = json!(declared);
    stored["metadata"]["$first_target"] = json!("first");
    stored["metadata"]["$provisional"] = json!(true);

    let mut expected = new_row();
    expected.declare_metadata(declared);
    expected.retarget("first", &TargetRev::default());
    expected.mark_provisional();
    assert_eq!(read_stored::<Row>(&stored.to_string()).expect("a row"), expected);
    assert_eq!(round_trip::<Row>(&json!(expected).to_string()), expected);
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
