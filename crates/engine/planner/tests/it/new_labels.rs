//! A new label without an alias moves an unnamed object only if its users agree.

use crate::common::Request;
use crate::common::notation::Written;
use crate::common::render::outcome;
use formwork_core_model::{Action, DeletionPolicy, ErrorCode, Json, Matching};
use serde_json::json;

const STOPS: &str = "stops";

/// The type and the properties of `label` or `label>used`. A label that begins with `key` is a secret, one with `disk` is
/// unnamed, and one with `login` is named by its label. `value` writes the reference.
fn parse(text: &str, value: impl Fn(&str) -> Json) -> (&str, &'static str, Json) {
    let (label, used) = text.split_once('>').map_or((text, None), |(label, used)| (label, Some(used)));
    let mut properties = json!({ "must": 1 });
    if let Some(used) = used {
        properties["value"] = value(used);
    }
    if label.starts_with("login") {
        properties["fixed"] = json!(label.trim_end_matches("-new"));
        return (label, "chosen", properties);
    }
    (label, if label.starts_with("key") { "key" } else { "doc" }, properties)
}

fn written(before: &str, after: &str) -> Json {
    let mut rows = vec![json!({ "label": "east", "type": "target", "native_id": "east" })];
    for text in before.split(' ') {
        let (label, type_name, sent) = parse(text, |used| json!({ "$resolved": [used, used] }));
        let references: Vec<&str> = text.split('>').skip(1).chain(["east"]).collect();
        rows.push(json!({
            "label": label, "type": type_name, "native_id": label, "target": "east", "sent": sent, "references": references,
        }));
    }
    let mut resources = vec![json!({ "label": "east", "type": "target" })];
    for text in after.split(' ') {
        let (label, type_name, properties) = parse(text, |used| json!({ "$ref": used }));
        resources
            .push(json!({ "label": label, "type": type_name, "target": "east", "properties": properties }));
    }
    json!({ "about": "", "kind": "update", "rows": rows, "resources": resources })
}

fn request(written: Json) -> Request {
    let mut request = serde_json::from_value::<Written>(written).expect("the notation is sound").request();
    request.desired.stacks[0].matching = Matching::TypeLabelTarget;
    request
}

/// The sorted moves of a plan, each as `old=new`.
fn moves(request: &Request) -> String {
    let plan = match request.plan() {
        Ok(output) => output.plan,
        Err(found) if found.errors().all(|error| error.precise_code == Some(ErrorCode::AmbiguousRename)) => {
            return STOPS.to_owned();
        }
        Err(found) => panic!("{found:?}"),
    };
    let mut moves = Vec::new();
    for step in &plan.steps {
        if let Action::Rename { from } = &step.action {
            moves.push(format!("{from}={}", step.label));
        }
    }
    moves.sort();
    moves.join(" ")
}

/// Checks each edit as a forma and as a template.
fn assert_moves(table: &[(&str, &str, &str)]) {
    for (before, after, expected) in table {
        let mut request = request(written(before, after));
        assert_eq!(moves(&request), *expected, "{before} to {after}");
        request.desired.stacks[0].matching = Matching::Label;
        assert_eq!(moves(&request), *expected, "in a template, {before} to {after}");
    }
}

#[test]
fn an_object_moves_with_all_its_users() {
    assert_moves(&[
        ("diskA", "diskB", "diskA=diskB"),
        ("diskA loginA>diskA", "diskB loginA>diskB", "diskA=diskB"),
        ("keyA loginA>keyA", "keyB loginA>keyB", "keyA=keyB"),
        ("keyA loginA>keyA", "keyB loginA-new>keyB", "keyA=keyB loginA=loginA-new"),
        ("keyA diskA>keyA loginA>diskA", "keyB diskB>keyB loginA>diskB", "diskA=diskB keyA=keyB"),
    ]);
}

#[test]
fn a_named_object_moves_without_its_users() {
    assert_moves(&[("loginA loginB>loginA", "loginA-new", "loginA=loginA-new")]);
}

#[test]
fn users_tell_equal_secrets_apart() {
    let before = "keyA keyB loginA>keyA loginB>keyB";
    assert_moves(&[
        (before, "keyC keyD loginA>keyD loginB>keyC", "keyA=keyD keyB=keyC"),
        (before, "keyC keyD loginA>keyD loginC>keyC", "keyA=keyD"),
    ]);
}

#[test]
fn a_secret_is_drawn_anew_if_all_its_users_are_deleted() {
    assert_moves(&[
        ("keyA loginA>keyA", "keyB loginB>keyB", ""),
        ("keyA loginA>keyA", "keyB keyC loginB>keyB loginC>keyC", ""),
    ]);
}

#[test]
fn every_other_doubt_stops_the_plan() {
    assert_moves(&[
        ("keyA", "keyB", STOPS),
        ("keyA diskA>keyA loginA>diskA", "keyB diskB>keyB loginB>diskB", STOPS),
        ("keyA", "keyB loginB>keyB", STOPS),
        ("diskA diskB", "diskC diskD", STOPS),
        ("diskA loginA>diskA", "diskB loginB>diskB", STOPS),
        ("keyA loginA>keyA", "keyB loginA loginB>keyB", STOPS),
        ("keyA loginA>keyA loginB>keyA", "keyB loginA>keyB", STOPS),
        ("keyA loginA>keyA loginB>keyA", "keyB keyC loginA>keyB loginB>keyC", STOPS),
        ("keyA diskA>keyA loginA>diskA loginB>diskA", "keyB diskB>keyB loginA>diskB", STOPS),
    ]);
}

#[test]
fn a_retained_user_is_not_deleted() {
    let mut request = request(written("keyA loginA>keyA", "keyB loginB>keyB"));
    request.rows[2].current.as_mut().expect("an object").deletion_policy = DeletionPolicy::Retain;
    assert_eq!(moves(&request), STOPS);
}

#[test]
fn a_user_does_not_pass_a_secret_on_to_another_name() {
    let old = json!({ "$resolved": ["keyA", "keyA"] });
    let new = json!({ "$ref": "keyB" });
    let edits = [
        ("fixed", json!("loginA"), json!("payroll")),
        ("value", json!({ "user": "contractor", "key": old }), json!({ "user": "payroll", "key": new })),
        ("value", json!({ "contractor": old }), json!({ "payroll": new })),
        ("value", json!([{ "user": "contractor", "key": old }]), json!([{ "user": "payroll", "key": new }])),
    ];
    for (property, before, after) in edits {
        let mut written = written("keyA loginA>keyA", "keyB loginA>keyB");
        written["rows"][2]["sent"][property] = before;
        written["resources"][2]["properties"][property] = after.clone();
        assert_eq!(moves(&request(written)), STOPS, "{after}");
    }
}

#[test]
fn a_name_in_a_secret_map_says_whose_the_secret_is() {
    for (name, expected) in [("contractor", "keyA=keyB"), ("payroll", STOPS)] {
        let mut written = written("keyA loginA>keyA", "keyB loginA>keyB");
        written["rows"][2]["sent"]["value"] =
            json!({ "username": { "$digest": "contractor" }, "key": { "$resolved": ["keyA", "keyA"] } });
        written["resources"][2]["properties"]["value"] =
            json!({ "username": { "$secret": name }, "key": { "$ref": "keyB" } });
        assert_eq!(moves(&request(written)), expected, "{name}");
    }
}

#[test]
fn a_secret_follows_its_entry_in_a_list() {
    let mut written = written("keyA loginA>keyA", "keyB loginA>keyB");
    written["rows"][2]["sent"]["value"] =
        json!([{ "user": "app", "key": { "$resolved": ["keyA", "keyA"] } }]);
    written["resources"][2]["properties"]["value"] =
        json!([{ "user": "guest" }, { "user": "app", "key": { "$ref": "keyB" } }]);
    assert_eq!(moves(&request(written)), "keyA=keyB");
}

#[test]
fn an_unnamed_user_with_a_text_is_no_evidence() {
    let mut written = written("keyA diskA>keyA", "keyB diskB>keyB");
    written["rows"][2]["sent"]["value"] = json!({ "$digest": "contractor:keyA" });
    written["resources"][2]["properties"]["value"] =
        json!({ "$sub": [{ "$secret": "payroll:" }, { "$ref": "keyB" }] });
    assert_eq!(moves(&request(written)), STOPS);
}

#[test]
fn a_secret_in_a_block_needs_users_too() {
    let mut written = written("diskA", "diskB");
    written["rows"][1]["echo"] = json!({ "must": 1, "login": { "token": { "$digest": "drawn" } } });
    assert_eq!(moves(&request(written)), STOPS);
}

#[test]
fn a_guess_lifts_no_safeguard() {
    let mut request = request(written("keyA loginA>keyA", "keyB loginA>keyB"));
    request.rows[1].current.as_mut().expect("an object").deletion_policy = DeletionPolicy::Retain;
    assert_eq!(moves(&request), STOPS);
}

#[test]
fn an_explicit_dependency_is_not_a_use() {
    let mut written = written("keyA loginA", "keyB loginA");
    written["rows"][2]["references"] = json!(["keyA"]);
    written["resources"][2]["depends_on"] = json!(["keyB"]);
    assert!(outcome(&request(written).plan()).contains("no resource of this source used `keyA`"));
}

#[test]
fn the_source_or_the_history_settles_a_doubt() {
    for (option, value, expected) in
        [("alias", json!("keyA"), "keyA=keyB"), ("metadata", json!({ "$distinct": true }), "")]
    {
        let mut written = written("keyA", "keyB");
        written["resources"][1][option] = value;
        assert_eq!(moves(&request(written)), expected);
    }
    let mut request = request(written("keyA", "keyB"));
    request.moves.is_from_history = true;
    assert_eq!(moves(&request), "");
}
