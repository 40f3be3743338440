//! Tells edits from the changes that only drift causes.

use crate::{changes, drift};
use serde_json::{Value, json};

fn entry(address: &str, before: &Value, after: &Value) -> Value {
    let unknown = json!({ "id": true, "peer": true, "groups": [true, false] });
    let change = json!({ "before": before, "after": after, "after_unknown": unknown });
    json!({ "address": address, "mode": "managed", "change": change })
}

#[test]
fn a_change_is_an_edit_unless_it_undoes_drift_or_follows_an_unknown_value() {
    let applied = json!({ "id": "1", "peer": "2", "port": 80 });
    let opened = json!({ "id": "1", "peer": "2", "port": 22 });
    let unedited = json!({ "port": 80 });
    let other = json!({ "port": 81 });
    let mut plan = json!({
        "resource_drift": [
            entry("x.reverted", &applied, &opened),
            entry("x.gone", &applied, &Value::Null),
            entry("x.drifted_and_edited", &applied, &opened),
        ],
        "resource_changes": [
            entry("x.reverted", &opened, &unedited),
            entry("x.gone", &Value::Null, &unedited),
            entry("x.follower", &applied, &unedited),
            entry("x.drifted_and_edited", &opened, &other),
            entry("x.edited", &applied, &other),
            entry("x.list_follower", &json!({ "groups": ["1", "a"] }), &json!({ "groups": [null, "a"] })),
            entry("x.list_edited", &json!({ "groups": ["1", "a"] }), &json!({ "groups": [null, "b"] })),
            entry("x.new", &Value::Null, &json!({})),
            entry("x.removed", &applied, &Value::Null),
        ],
    });
    let entries = changes::entries(&mut plan);
    let edited = Vec::from_iter(drift::edited(&plan, &entries));
    assert_eq!(edited, ["x.drifted_and_edited", "x.edited", "x.list_edited", "x.new", "x.removed"]);
}
