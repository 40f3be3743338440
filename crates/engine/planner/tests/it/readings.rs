//! Edits whose labels and names suggest different readings (INV-36).

use crate::common::Request;
use crate::common::notation::Written;
use formwork_core_model::{Action, DeletionPolicy, ErrorCode, Json, Matching, StackKey};
use serde_json::json;

const AMBIGUOUS: &str = "ambiguous";

/// An edit of resources of one type, each written as `label=name`.
fn edit(type_name: &str, before: &str, after: &str) -> Request {
    let property = if type_name == "chosen" { "fixed" } else { "name" };
    let pairs = |text: &str| -> Vec<(String, String)> {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(label, name)| (label.to_owned(), name.to_owned())).collect()
    };
    let rows: Vec<Json> = pairs(before)
        .iter()
        .map(|(label, name)| json!({ "label": label, "type": type_name, "native_id": name, "sent": { property: name } }))
        .collect();
    let resources: Vec<Json> = pairs(after)
        .iter()
        .map(|(label, name)| json!({ "label": label, "type": type_name, "properties": { property: name } }))
        .collect();
    let written = json!({ "about": "", "kind": "update", "rows": rows, "resources": resources });
    let mut request = serde_json::from_value::<Written>(written).expect("the notation is sound").request();
    request.desired.stacks[0].matching = Matching::TypeLabelTarget;
    request
}

/// The calls of a plan, by the labels of their steps.
fn calls(request: &Request) -> String {
    let plan = match request.plan() {
        Ok(output) => output.plan,
        Err(found) if found.errors().all(|error| error.precise_code == Some(ErrorCode::AmbiguousRename)) => {
            return AMBIGUOUS.to_owned();
        }
        Err(found) => panic!("{found:?}"),
    };
    let is_call = |action: &Action| {
        matches!(action, Action::Create | Action::Update | Action::Replace | Action::Delete { .. })
    };
    let steps = plan.steps.iter().filter(|step| is_call(&step.action));
    steps.map(|step| format!("{} {}", step.action.name(), step.label)).collect::<Vec<_>>().join(", ")
}

#[test]
fn an_object_that_can_be_renamed_is_paired_by_name_only_in_a_shifted_list() {
    let table = [
        ("old=a next=b", "old=z next=a", AMBIGUOUS),
        ("old=a next=b", "old=b next=a", AMBIGUOUS),
        ("old=a next=b", "next=a", AMBIGUOUS),
        ("old=a", "old=z next=a", AMBIGUOUS),
        ("v1=a", "v1=z v2=a", AMBIGUOUS),
        ("t0=a t1=b", "t0=z t1=a", AMBIGUOUS),
        ("t0=a t1=b", "t0=b t1=a", AMBIGUOUS),
        ("t0=a t1=b", "t1=a", AMBIGUOUS),
        ("old=a next=b", "old=z next=b", "update old"),
        ("old=a next=b", "one=b two=a", ""),
        ("t0=a t1=b t2=c", "t0=b t1=c", "delete t0"),
        ("t1=a t2=b t3=c", "t1=a t2=c", "delete t2"),
        ("t-0-eu-1=a t-1-eu-1=b", "t-0-eu-1=z t-1-eu-1=a t-2-eu-1=b", "create t-0-eu-1"),
    ];
    // The first type says that it renames, and only a plan shows that the second does.
    for type_name in ["table", "known"] {
        for (before, after, expected) in table {
            assert_eq!(calls(&edit(type_name, before, after)), expected, "{type_name}: {before} to {after}");
        }
    }
}

#[test]
fn an_object_that_would_be_replaced_stays_with_its_name() {
    assert_eq!(calls(&edit("chosen", "old=a next=b", "old=b next=a")), "");
    assert_eq!(calls(&edit("chosen", "old=a next=b", "old=z next=a")), "create old, delete next");
}

#[test]
fn an_alias_decides_between_the_readings() {
    for (alias, expected) in
        [("main/old", "create old, delete next"), ("main/next", "update old, update next")]
    {
        let mut request = edit("table", "old=a next=b", "old=z next=a");
        request.desired.stacks[0].resources[1].alias = Some(alias.into());
        assert_eq!(calls(&request), expected, "{alias}");
    }
}

#[test]
fn a_list_is_not_shifted_if_the_other_properties_stay_with_their_labels() {
    let mut request = edit("table", "t0=a t1=b", "t0=b");
    let own = json!({ "name": "a", "value": "migrated" });
    request.rows[0].current.as_mut().expect("an object").sent = own.into();
    request.desired.stacks[0].resources[0].properties = json!({ "name": "b", "value": "migrated" }).into();
    assert_eq!(calls(&request), AMBIGUOUS);
}

#[test]
fn a_rename_along_with_a_move_to_another_stack_needs_an_alias() {
    let moved = |before: &str, after: &str| {
        let mut request = edit("table", before, after);
        let mut other = request.desired.stacks[0].clone();
        other.id = "stack-2".into();
        other.key = StackKey::new("proj".into(), "other");
        request.desired.stacks[0].resources.clear();
        request.desired.stacks.push(other);
        request
    };
    assert_eq!(calls(&moved("old=a next=b", "old=a next=b")), "");
    assert_eq!(calls(&moved("old=a next=b", "old=z next=a")), AMBIGUOUS);
    let mut request = moved("orders=a", "orders=z");
    assert_eq!(calls(&request), AMBIGUOUS);
    request.desired.stacks[1].resources[0].alias = Some("main/orders".into());
    assert_eq!(calls(&request), "update orders");
}

/// INV-37.
#[test]
fn a_label_that_gains_protection_does_not_lose_its_object_to_a_name() {
    let mut request = edit("chosen", "old=a next=b", "next=a");
    request.desired.stacks[0].resources[0].deletion_policy = DeletionPolicy::Protect;
    let found = request.plan().expect_err("`b` would be deleted");
    assert!(found.errors().all(|error| error.code == ErrorCode::ProtectedResource), "{found:?}");
}
