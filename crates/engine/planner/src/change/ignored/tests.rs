use super::*;
use formwork_core_model::{IndexBy, InstanceKey, Kind, NestedHints, PropertySchema, UpdateMethod, digest_of};
use serde_json::json;

fn schema() -> Schema {
    let plain = || PropertySchema { within: Some(Box::default()), ..PropertySchema::new(Kind::Any, "") };
    let mut ports = plain();
    ports.hint.update_method = UpdateMethod::EntitySet(IndexBy(Path::of(["port"])));
    let mut within = NestedHints::default();
    within.insert(["token"], formwork_core_model::FieldHint { write_only: true, ..Default::default() });
    let login = PropertySchema { within: Some(Box::new(within)), ..plain() };
    let named = [("a", plain()), ("b", plain()), ("ports", ports), ("login", login)];
    let properties = named.into_iter().map(|(name, property)| (name.into(), property)).collect();
    Schema { type_name: "A::B::C".into(), doc: "".into(), properties }
}

fn ignoring(paths: &[&str]) -> IgnoredChanges {
    IgnoredChanges::new(paths.iter().map(|path| path.parse().expect("a path")).collect(), false)
        .expect("paths")
}

/// Checks rows of a path, a declaration, the sent properties and the declaration as it is compared.
fn compares(rows: &Json) {
    for row in rows.as_array().expect("rows") {
        let ignored = ignoring(&[row[0].as_str().expect("a path")]);
        let compared = ignored.planned_as_sent(&schema(), &row[1].clone().into(), &row[2].clone().into());
        assert_eq!(compared.into_plain().as_ref(), Some(&row[3]), "{row}");
    }
}

#[test]
fn a_property_or_an_entry_keeps_its_value_or_its_absence() {
    compares(&json!([
        ["a", { "a": 2, "b": 2 }, { "a": 1, "b": 1 }, { "a": 1, "b": 2 }],
        ["a", { "b": 2 }, { "a": 1 }, { "a": 1, "b": 2 }],
        ["a", { "a": 2 }, {}, {}],
        ["*", { "a": 2 }, { "b": 1, "output": 1 }, { "b": 1 }],
        ["a[\"x.y\"]", { "a": { "x.y": 2, "z": 2 } }, { "a": { "x.y": 1 } }, { "a": { "x.y": 1, "z": 2 } }],
        ["a[\"x\"]", {}, { "a": { "x": 1, "z": 1 } }, { "a": { "x": 1 } }],
        ["a[\"x\"]", { "a": { "x": 2 } }, {}, {}],
    ]));
}

#[test]
fn an_object_or_an_element_that_comes_or_goes_does_so_whole() {
    compares(&json!([
        ["a.x", { "a": { "x": 2, "z": 2 } }, {}, { "a": { "x": 2, "z": 2 } }],
        ["a.x", {}, { "a": { "x": 1, "z": 1 } }, {}],
        ["a[*].x", { "a": { "new": { "x": 2 } } }, { "a": { "old": { "x": 1 } } }, { "a": { "new": { "x": 2 } } }],
        ["a[*].x", { "a": [{ "x": 2 }, { "x": 3 }] }, { "a": [{ "x": 1 }] }, { "a": [{ "x": 1 }, { "x": 3 }] }],
    ]));
}

#[test]
fn elements_are_paired_by_their_name_their_index_field_or_their_other_members() {
    for (list, key) in [("a", "name"), ("ports", "port"), ("b", "other")] {
        let of = |items: &[(&str, u8)]| json!({ list: items.iter().map(|(id, x)| json!({ key: id, "x": x })).collect::<Json>() });
        let declared = of(&[("new", 9), ("q", 9), ("p", 9)]);
        let sent = of(&[("p", 1), ("q", 2)]);
        compares(&json!([[format!("{list}[*].x"), declared, sent, of(&[("new", 9), ("q", 2), ("p", 1)])]]));
    }
    let [p, q, edited] = [("p", 1), ("q", 1), ("p", 2)].map(|(name, x)| json!({ "name": name, "x": x }));
    compares(&json!([
        ["a[\"p\"].x", { "a": [q, edited] }, { "a": [p] }, { "a": [q, p] }],
        ["a[\"p\"]", { "a": [q] }, { "a": [p, q] }, { "a": [q, p] }],
        ["a[\"p\"]", { "a": [p, q] }, { "a": [q] }, { "a": [q] }],
        ["a[1]", { "a": [7, 8] }, { "a": [1, 2] }, { "a": [7, 2] }],
    ]));
}

#[test]
fn an_observation_hides_ignored_changes_with_their_outputs_and_shows_the_others() {
    let echo = Stored::Plain(json!({ "a": 1, "b": 1, "size": 1 }));
    let seen = |live: Json| ignoring(&["a"]).as_answered(Some(&schema()), &live.into(), &echo).comparable();
    assert_eq!(seen(json!({ "a": 2, "b": 2, "size": 2 })), json!({ "a": 1, "b": 2, "size": 1 }));
    assert_eq!(seen(json!({ "a": 1, "b": 1, "size": 2 })), json!({ "a": 1, "b": 1, "size": 2 }));
}

#[test]
fn a_guard_accepts_changes_to_ignored_values_only() {
    let ignored = ignoring(&["a[\"x y\"]"]);
    let sent = Stored::Plain(json!({ "a": { "x y": 1 }, "b": 1 }));
    let baseline = Some(ignored.baseline(&sent, &sent));
    let guard = Guard::Unchanged {
        native_id: "id".into(),
        generation: formwork_core_model::Generation(0),
        baseline: baseline.clone(),
    };
    let holds = |live: Json| {
        IgnoredChanges::of_guard(&guard).map(|ignored| ignored.baseline(&live.into(), &sent)) == baseline
    };
    assert!(holds(json!({ "a": { "x y": 2 }, "b": 1, "size": 2 })));
    assert!(!holds(json!({ "a": { "x y": 1 }, "b": 2 })));
}

#[test]
fn an_update_gets_the_live_values_and_keeps_those_that_no_read_shows() {
    let mut sent = Stored::Plain(json!({ "a": 1, "b": 1, "login": { "user": "a", "token": 1, "key": "k" } }));
    let key = Path::of(["login", "key"]);
    sent.replace_plain(&key, |value| {
        StoredLeaf::Digest(digest_of(&InstanceKey::from_bytes([7; 32]), &value))
    });
    let ignored = ignoring(&["a", "login"]);
    let (merged, _) =
        ignored.with_live(&schema(), &sent, &json!({ "b": 2, "login": { "user": "b" } }).into());
    assert_eq!(
        merged.masked(),
        json!({ "b": 1, "login": { "user": "b", "token": 1, "key": { "no_echo": true } } })
    );
    assert_eq!(ignored.secrets_in(&schema(), &merged), [key]);
}

#[test]
fn absorbing_a_property_edits_none_of_its_ignored_paths() {
    let stored = |tags: Json| Stored::Plain(json!({ "a": tags }));
    let object = Object {
        native_id: formwork_core_model::NativeId::new("id"),
        type_name: "A::B::C".into(),
        target: formwork_core_model::TargetRev { name: "t".into(), revision: 0 },
        deletion_policy: formwork_core_model::DeletionPolicy::Delete,
        sent: stored(json!({ "owner": "declared", "x": 1 })),
        echo: stored(json!({ "owner": "answered", "x": 1 })),
        observed: None,
        drifted_since: None,
        kept_marks: std::collections::BTreeMap::new(),
        unset: Vec::new(),
        dropped: Vec::new(),
        certainty: formwork_core_model::Certainty::Certain,
    };
    let declared = json!({ "a": { "owner": "edited", "x": 1 } }).into();
    let edited_paths = |live: Json| -> Vec<String> {
        let capabilities = TypeCapabilities::of_plugin();
        let open =
            ignoring(&["a.owner"]).unabsorbed(&schema(), &capabilities, &object, &stored(live), &declared);
        assert!(open.iter().all(|property| !property.conflict));
        open.iter()
            .flat_map(|property| &property.amendments)
            .map(|amendment| amendment.path.to_string())
            .collect()
    };
    assert_eq!(edited_paths(json!({ "owner": "live", "x": 2 })), ["a.x"]);
    assert_eq!(edited_paths(json!({ "owner": "live", "x": 1 })), [""; 0]);
}

fn co_owned_schema() -> Schema {
    let mut schema = schema();
    for keys in [&["a"][..], &["ports"], &["b", "labels"]] {
        let keys: Vec<String> = keys.iter().map(ToString::to_string).collect();
        let property = &mut schema.properties[keys[0].as_str()];
        formwork_core_model::CoOwned { keys, system_patterns: vec!["system:*".to_owned()] }.add_to(property);
    }
    schema
}

/// Each row has what was sent, the live properties, and their part that is compared.
#[test]
fn only_the_sent_members_of_a_co_owned_collection_count() {
    let rows = json!([
        [{ "a": { "x": 1 } }, { "a": { "x": 2, "y": 2 } }, { "a": { "x": 2 } }],
        [{ "a": ["x", "z"] }, { "a": ["y", "x"] }, { "a": ["x"] }],
        [{ "a": {} }, {}, { "a": {} }],
        [{}, { "a": { "y": 2 }, "b": { "labels": { "y": 2 } }, "login": {} }, { "login": {} }],
        [{ "ports": [{ "port": 1 }] }, { "ports": [{ "port": 2 }, { "port": 1, "x": 1 }] }, { "ports": [{ "port": 1, "x": 1 }] }],
        [
            { "b": [{ "name": "n", "labels": { "x": 1 } }] },
            { "b": [{ "name": "m" }, { "name": "n", "labels": { "x": 1, "y": 2 } }] },
            { "b": [{ "name": "m" }, { "name": "n", "labels": { "x": 1 } }] },
        ],
    ]);
    for row in rows.as_array().expect("rows") {
        let [sent, live] = [0, 1].map(|column| Stored::Plain(row[column].clone()));
        assert_eq!(
            co_owned::without_foreign(&co_owned_schema(), &live, &[&sent]).comparable(),
            row[2],
            "{row}"
        );
    }
}

/// Each row has what was sent, the live properties, the declaration, and what the plugin gets.
#[test]
fn an_update_keeps_foreign_members_and_removes_those_that_were_sent() {
    let rows = json!([
        [{ "a": { "x": 1 } }, { "a": { "x": 1, "y": 2 } }, { "a": { "z": 3 } }, { "a": { "z": 3, "y": 2 } }],
        [{ "a": ["x"] }, { "a": ["y", "x", "z"] }, { "a": ["z"] }, { "a": ["z", "y"] }],
        [{ "a": ["x"] }, { "a": ["x", "y"] }, { "a": [] }, { "a": ["y"] }],
        [{}, { "a": ["y"] }, {}, {}],
        [{}, { "ports": [{ "port": 1, "x": 1 }, { "port": 2 }] }, { "ports": [{ "port": 1 }] }, { "ports": [{ "port": 1 }, { "port": 2 }] }],
    ]);
    for row in rows.as_array().expect("rows") {
        let [sent, live, desired] = [0, 1, 2].map(|column| Stored::Plain(row[column].clone()));
        let whole = co_owned::with_foreign(&co_owned_schema(), &desired, &live, &sent).expect("no secret");
        assert_eq!(whole.comparable(), row[3], "{row}");
    }
}

#[test]
fn a_foreign_member_that_cannot_be_sent_again_stops_the_update() {
    let digest = digest_of(&InstanceKey::from_bytes([7; 32]), &json!("secret"));
    let list = Stored::array(vec![Stored::Leaf(StoredLeaf::Digest(digest))]);
    let live = Stored::object([("a".into(), list)].into());
    let desired = Stored::Plain(json!({ "a": ["x"] }));
    assert_eq!(co_owned::with_foreign(&co_owned_schema(), &desired, &live, &desired), Err("a".to_owned()));
}

#[test]
fn a_guard_ignores_foreign_members_only() {
    let labels = |labels: Json| Stored::Plain(json!({ "a": labels }));
    let sent = labels(json!({ "x": 1 }));
    let passes =
        |schema: Schema, now: Json| co_owned::differ_only_in_foreign(&schema, &sent, &sent, &labels(now));
    assert!(passes(co_owned_schema(), json!({ "x": 1, "y": 2 })));
    assert!(!passes(co_owned_schema(), json!({ "x": 2 })));
    assert!(!passes(schema(), json!({ "x": 1, "y": 2 })));
}

#[test]
fn system_members_are_found_by_key_or_value() {
    let live = Stored::Plain(json!({ "a": ["system:a", "x"], "b": { "labels": { "system:b": 1, "y": 2 } } }));
    let own = co_owned::without_system_members(&co_owned_schema(), &live);
    assert_eq!(own.comparable(), json!({ "a": ["x"], "b": { "labels": { "y": 2 } } }));
}
