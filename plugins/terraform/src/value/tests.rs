//! The rules for values, on a schema that has every kind of member.

use super::changes::{changes, with_earlier_spelling, with_earlier_tags};
use super::config::from_declaration;
use super::ignore::Ignored;
use super::paths::SecretPatterns;
use super::properties::{View, render};
use super::proposed::proposed;
use super::{Value, msgpack, state_json};
use crate::schema::{Block, Type};
use formwork_model::{Json, Path};
use serde_json::json;

/// With `is_state`, every attribute can be declared, so that a state can be written as a declaration.
fn block(is_state: bool) -> Block {
    let optional = |value_type: Json| json!({"kind": {"plain": value_type}, "optional": true});
    let computed = json!({"kind": {"plain": "string"}, "computed": true, "optional": is_state});
    let rule = json!({"attributes": {"port": optional(json!("number")), "id": computed, "note": optional(json!("string"))}});
    let block = json!({
        "attributes": {
            "id": computed,
            "size": optional(json!("number")),
            "any": optional(json!("dynamic")),
            "tags": optional(json!(["map", "string"])),
            "zones": optional(json!(["set", "string"])),
            "password": {"kind": {"plain": "string"}, "optional": true, "sensitive": true},
            "limit": {"kind": {"nested": {"nesting": "single", "block": rule}}, "optional": true, "computed": true},
        },
        "blocks": {
            "health_check": {"nesting": "list", "max_items": 1, "block": rule},
            "steps": {"nesting": "list", "block": rule},
            "rules": {"nesting": "set", "block": rule},
        },
    });
    serde_json::from_value(block).expect("a block")
}

fn with_unknown(declared: &Json, unknown: &[Path]) -> Value {
    from_declaration(&block(true), declared, unknown, &|_| false).expect("a valid declaration")
}

fn value(declared: &Json) -> Value {
    with_unknown(declared, &[])
}

fn shown(value: &Value) -> Json {
    render(&block(false), value, &SecretPatterns::default(), View::Declaration).json
}

#[test]
fn values_survive_both_encodings() {
    let declared = json!({
        "size": "123456789012345678901234567890.5",
        "any": {"a": [1, "b", null, {"c": 0.1}], "d": true},
        "zones": ["a", "b"],
        "tags": {},
        "health_check": {"port": -1},
        "rules": [{"port": 2}, {"port": 10}],
    });
    let value = value(&declared);
    let value_type = block(false).value_type();
    assert_eq!(shown(&value), declared);
    assert_eq!(msgpack::decode(&msgpack::encode(&value, &value_type), &value_type), Ok(value.clone()));
    assert_eq!(state_json::decode(&state_json::encode(&value, &value_type), &value_type), Ok(value));
}

#[test]
fn any_extension_is_unknown_and_damaged_bytes_are_errors() {
    assert_eq!(msgpack::encode(&Value::Unknown, &Type::String), [0xd4, 0, 0]);
    assert_eq!(msgpack::decode(&[0xd4, 12, 0x80], &Type::String), Ok(Value::Unknown));
    for bytes in [&[][..], &[0xc3], &[0xa5, b'a'], &vec![0x91; 100_000]] {
        assert!(msgpack::decode(bytes, &Type::String).is_err());
    }
}

#[test]
fn declarations_are_normalised_as_in_terraform() {
    let declared = json!({"size": "1.50", "tags": {"n": 1, "e": "e\u{301}"}, "zones": ["b", "a", "b"], "health_check": [{}]});
    assert_eq!(
        shown(&value(&declared)),
        json!({"size": 1.5, "tags": {"n": "1", "e": "é"}, "zones": ["a", "b"], "health_check": {}})
    );
}

#[test]
fn the_proposed_state_takes_computed_values_from_the_partner() {
    let prior = value(&json!({
        "id": "x",
        "size": 1,
        "limit": {"id": "l"},
        "steps": [{"port": 1, "id": "s1"}],
        "rules": [{"port": 1, "id": "r1"}, {"port": 2, "id": "r2"}],
    }));
    let config = value(&json!({"steps": [{"port": 5}, {"port": 6}], "rules": [{"port": 2}, {"port": 3}]}));
    let expected = json!({
        "id": "x",
        "limit": {"id": "l"},
        "steps": [{"port": 5, "id": "s1"}, {"port": 6}],
        "rules": [{"port": 3}, {"port": 2, "id": "r2"}],
    });
    assert_eq!(shown(&proposed(&block(false), &prior, &config)), expected);
    let configured = value(&json!({"limit": {"id": "l", "port": 1}}));
    assert_eq!(shown(&proposed(&block(false), &configured, &value(&json!({})))), json!({}));
}

#[test]
fn changes_descend_into_objects_but_not_into_sets_or_secrets() {
    let before = value(
        &json!({"tags": {"a": "1"}, "password": "p", "health_check": {"port": 1}, "rules": [{"note": "n"}]}),
    );
    let after = json!({"tags": {"a": "1", "b": "2"}, "password": "q", "health_check": {"port": 2}, "rules": [{"note": "m"}], "steps": [{}]});
    let after = with_unknown(&after, &[Path::of(["steps"]).index(0).key("id")]);
    let hidden = SecretPatterns::from_paths(&[Path::of(["rules"]).index(7).key("note")]);
    let found = changes(&block(false), &before, &after, &hidden).into_iter().map(|found| {
        let change = found.change;
        format!(
            "{} {} {} {}",
            change.path,
            json!([change.before, change.after]),
            change.unknown,
            change.secret
        )
    });
    assert_eq!(
        found.collect::<Vec<_>>(),
        [
            "health_check.port [1,2] false false",
            "password [null,null] false true",
            "rules [null,null] false true",
            "steps[0].id [null,null] true false",
            r#"tags.b [null,"2"] false false"#,
        ]
    );
}

#[test]
fn a_read_that_respells_null_shows_the_same_properties() {
    let earlier = value(&json!({"health_check": {"port": 1}, "rules": [{"port": 1}]}));
    let fresh = value(
        &json!({"tags": {}, "health_check": {"port": 1, "note": ""}, "rules": [{"port": 2, "note": ""}]}),
    );
    let properties = render(
        &block(false),
        &with_earlier_spelling(&earlier, &fresh),
        &SecretPatterns::default(),
        View::Redacted,
    )
    .json;
    assert_eq!(properties, json!({"health_check": {"port": 1}, "rules": [{"port": 2, "note": ""}]}));
}

#[test]
fn a_former_default_tag_is_not_an_added_one() {
    let tags =
        |keys: &str| Value::Map(keys.split(' ').map(|key| (key.to_owned(), Value::text("1"))).collect());
    let state =
        |own, all| Value::Map([("tags".to_owned(), tags(own)), ("tags_all".to_owned(), tags(all))].into());
    let earlier = state("own", "own default");
    assert_eq!(with_earlier_tags(&earlier, state("own default", "own default")), earlier);
    let added = with_earlier_tags(&earlier, state("own default new", "own default new"));
    assert_eq!(added, state("own new", "own default new"));
}

#[test]
fn ignored_paths_take_their_prior_values() {
    let prior =
        value(&json!({"id": "x", "size": 1, "tags": {"a.b": "1"}, "health_check": {"port": 1, "id": "h"}}));
    let ignoring = |paths: &[&str], config: Json| {
        let mut ignored = Ignored::default();
        paths.iter().try_for_each(|path| ignored.add(&block(false), path))?;
        Ok::<_, String>(shown(&ignored.apply(&block(false), &prior, &value(&config))))
    };
    let config = json!({"size": 2, "tags": {"a.b": "2", "c": "2"}, "health_check": {"port": 2}});
    assert_eq!(
        ignoring(&["tags[\"a.b\"]", "tags.c", "healthCheck.port"], config.clone()),
        Ok(json!({"size": 2, "tags": {"a.b": "1"}, "health_check": {"port": 1}}))
    );
    assert_eq!(
        ignoring(&["all"], config),
        Ok(json!({"size": 1, "tags": {"a.b": "1"}, "health_check": {"port": 1}}))
    );
    assert_eq!(
        ignoring(&["tags[\"a.b\"]", "health_check"], json!({})),
        Ok(json!({"tags": {"a.b": "1"}, "health_check": {"port": 1}}))
    );
    let steps = |ports: [u8; 2]| json!({"steps": ports.map(|port| json!({"port": port}))});
    for path in ["steps[*].port", "steps.port"] {
        let mut ignored = Ignored::default();
        ignored.add(&block(false), path).expect(path);
        let kept = ignored.apply(&block(false), &value(&steps([1, 2])), &value(&steps([3, 4])));
        assert_eq!(shown(&kept), steps([1, 2]), "{path}");
    }
    let named = |items: [(&str, u8); 2]| json!({"any": items.map(|(name, port)| json!({"name": name, "port": port}))});
    let mut ignored = Ignored::default();
    ignored.add(&block(false), "any[\"b\"].port").expect("a path");
    let [before, declared] = [[("b", 1), ("c", 2)], [("a", 3), ("b", 4)]].map(|items| value(&named(items)));
    assert_eq!(shown(&ignored.apply(&block(false), &before, &declared)), named([("a", 3), ("b", 1)]));
    for path in ["", "tags..a", "steps.prot", "rules[0].port", "steps[x]"] {
        assert!(ignoring(&[path], json!({})).is_err(), "{path}");
    }
}

#[test]
fn a_path_that_no_value_can_match_is_refused_with_its_spelling() {
    let problem = |path| Ignored::default().add(&block(false), path).expect_err(path);
    assert_eq!(
        problem("tags.example.com/build"),
        r#"leads into a value of `tags` that has no parts; a key with dots goes in brackets: `tags["example.com/build"]`"#
    );
    assert_eq!(problem("size.bytes"), "leads into a value of `size` that has no parts");
    assert!(Ignored::default().add(&block(false), "any.example.com/build").is_ok());
}

/// The planner has the same table for drift.
#[test]
fn a_path_ignores_the_same_values_as_in_drift() {
    let state = |at: &str| {
        let value = |name: &str| i32::from(name == at) + 1;
        json!({
            "size": value("size"),
            "tags": {"Owner": value("Owner"), "owner": value("owner")},
            "health_check": {"port": value("port"), "note": value("note")},
            "steps": [{"port": value("step")}],
            "any": [{"to_port": value("first")}, {"to_port": value("second")}],
        })
    };
    for (path, expected) in [
        ("size_", "size"),
        ("tags.Owner", "Owner"),
        ("tags.owner", "owner"),
        ("healthCheck[*].port", "port"),
        ("health_check.0.port", "port"),
        ("healthCheck[0]", "port note"),
        ("steps.0.port", "step"),
        ("any.1.toPort", "second"),
        ("any.toPort", "first second"),
    ] {
        let mut ignored = Ignored::default();
        let declared = value(&state(""));
        ignored.add(&block(false), path).expect(path);
        let is_ignored = |at: &&str| {
            let live = value(&state(at));
            shown(&ignored.apply(&block(false), &live, &declared)) == shown(&live)
        };
        let all = ["size", "Owner", "owner", "port", "note", "step", "first", "second"];
        assert_eq!(all.into_iter().filter(is_ignored).collect::<Vec<_>>().join(" "), expected, "{path}");
    }
}
