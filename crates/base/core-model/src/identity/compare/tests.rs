use crate::{InstanceKey, Json, Place, PluginHints, Stored, StoredLeaf, TargetAddress, digest_of};
use serde_json::json;

/// A configuration in which a text that starts with `!` is a secret.
fn sealed(value: &Json) -> Stored {
    match value {
        Json::String(text) if text.starts_with('!') => {
            Stored::Leaf(StoredLeaf::Digest(digest_of(&InstanceKey::from_bytes([1; 32]), value)))
        }
        Json::Object(members) => Stored::object(
            members.iter().map(|(key, member)| (key.as_str().into(), sealed(member))).collect(),
        ),
        other => Stored::Plain(other.clone()),
    }
}

fn target(properties: &Json) -> Place {
    let mut hints = PluginHints::default();
    hints.add_nested_targets("MODULES");
    Place::of_stored(&sealed(properties), &hints)
}

fn place(config: &Json) -> Place {
    target(&json!({ "namespace": "A", "config": config }))
}

/// The plugin marks `root` as create-only.
fn is_address(_: &str, key: &str) -> bool {
    key == "root"
}

/// The answer and its evidence, which must not depend on the order of the two.
fn answer(one: &Place, other: &Place) -> String {
    let found = one.compare(other, &is_address);
    assert_eq!(found, other.compare(one, &is_address));
    format!("{:?} {:?}", found.sameness, found.evidence)
}

fn variables(url: &str, config: &Json) -> TargetAddress {
    TargetAddress::of_variables([("HTTP_ADDR", url), ("TOKEN", "t")].into_iter(), &place(config).address())
}

#[test]
fn without_scopes_the_address_decides_and_other_settings_only_suggest() {
    let cases = json!([
        [{ "address": "http://a:8200" }, { "address": "http://a:8202" }, "Different Address"],
        [{ "base_url": "https://a/x" }, { "base_url": "https://b/x" }, "Different Address"],
        [{ "update": [{ "server": "a", "port": 53 }] }, { "update": [{ "server": "a", "port": 54 }] }, "Different Address"],
        [{ "endpoints": [{ "iam": "a", "sns": "a" }] }, { "endpoints": [{ "iam": "b" }] }, "Different Address"],
        [{ "server": { "host": "a", "wait": 5 } }, { "server": { "host": "b", "wait": 5 } }, "Different Address"],
        [{ "address": "a", "namespace": "dev" }, { "address": "a", "namespace": "prod" }, "Different Address"],
        [{ "root": "/srv/prod" }, { "root": "/srv/production" }, "Different Address"],
        [{ "root": "/srv/prod" }, { "root": "/srv/prod/logs" }, "Unknown Part"],
        [{ "root": "/srv/a/../b//c/." }, { "root": "/srv/b/c" }, "Same Settings"],
        [{ "address": "https://u:p@A:443/", "token": "!1" }, { "address": "a", "token": "!2" }, "Same Address"],
        [{ "Host": "127.0.0.1:5432" }, { "Host": "localhost", "Port": 5432 }, "Same Address"],
        [{ "host": "http://[::1]:3000" }, { "host": "LOCALHOST:3000" }, "Same Settings"],
        [{ "host": "a", "proxy_url": "p" }, { "host": "a", "proxy_url": "q" }, "Same Address"],
        [{ "url": "a", "auth_login": { "namespace": "x" } }, { "url": "a", "auth_login": { "namespace": "y" } }, "Same Address"],
        [{ "host": "a", "root": "/srv" }, { "host": "a" }, "Unknown Address"],
        [{ "host": "a", "database": "x" }, { "host": "a", "database": "y" }, "Unknown Address"],
        [{ "host": "a", "port": 5432 }, { "host": "a" }, "Unknown Address"],
        [{ "host": "!a" }, { "host": "a" }, "Unknown Address"],
        [{ "region": "eu", "token": "!a" }, { "region": "eu", "token": "!a" }, "Same Settings"],
        [{ "region": "eu", "token": "!a" }, { "region": "eu", "token": "!a", "retries": 3 }, "Unknown Guess"],
        [{ "region": "eu", "token": "!a" }, { "region": "eu", "token": "!b" }, "Different Guess"],
        [{ "region": "eu", "profile": "prod" }, { "region": "eu" }, "Different Guess"],
        [{ "default_labels": { "host": "a" } }, { "default_labels": { "host": "b" } }, "Different Guess"],
        [{ "profile": "prod" }, { "profile": "prod" }, "Unknown Settings"],
        [{}, {}, "Unknown Settings"],
    ]);
    for case in cases.as_array().expect("a list") {
        assert_eq!(answer(&place(&case[0]), &place(&case[1])), case[2], "{case}");
    }
}

#[test]
fn a_scope_wins_over_a_name_and_a_name_over_the_address() {
    let at = |host: &str, name: &str, scope: &str| {
        target(&json!({ "namespace": "A", "place": name, "config": { "host": host } })).with_scope(scope)
    };
    assert_eq!(answer(&at("a", "x", "a:1"), &at("b", "y", "a:1")), "Same Scope");
    assert_eq!(answer(&at("a", "x", "a:1"), &at("a", "x", "a:2")), "Different Scope");
    assert_eq!(answer(&at("a", "x", "a:1 > east"), &at("a", "x", "a:1 > west")), "Unknown Part");
    assert_eq!(answer(&at("a", "x", "a:1"), &at("b", "x", "")), "Same Name");
    assert_eq!(answer(&at("a", "x", ""), &at("a", "y", "")), "Different Name");
    let other_plugin = target(&json!({ "namespace": "B" })).with_scope("b:1");
    assert_eq!(answer(&at("a", "x", "a:1"), &other_plugin), "Same Scope");
}

#[test]
fn a_setting_wins_over_a_variable() {
    let from_variable = |url| place(&json!({})).with_scope(&variables(url, &json!({})).to_scope());
    let configured = place(&json!({ "address": "a" })).with_variables(variables("b", &json!({})));
    assert_eq!(answer(&configured, &from_variable("http://a")), "Same Address");
    assert_eq!(answer(&configured, &from_variable("b")), "Different Address");
    assert!(variables("b:8200", &json!({ "address": "a" })).is_empty());
}

#[test]
fn the_digests_of_an_address_are_those_that_objects_have_recorded() {
    let recorded = json!({ "$address": { "host": ["49960de5880e8c68"], "port": ["5fd9b6333fae74ea"] } });
    assert_eq!(
        TargetAddress::reported_in(&Stored::Plain(recorded)),
        Some(variables("http://127.0.0.1:8200/", &json!({})))
    );
}

#[test]
fn the_stored_form_of_a_place_has_neither_its_name_nor_its_variables() {
    let place =
        target(&json!({ "namespace": "a", "place": "x", "config": { "Type": "A", "tls": { "on": true } } }));
    assert_eq!(
        json!(place.with_variables(variables("b", &json!({})))).to_string(),
        r#"{"namespace":"A","scope":null,"settings":{"tls.on":{"text":"true"}},"nested":[]}"#
    );
}

#[test]
fn a_global_object_has_one_place_for_each_account() {
    let mut hints = PluginHints::default();
    hints.set_global("a_iam", true);
    let global = |config: Json, scope: &str, arn: &str| {
        let properties = Stored::Plain(json!({ "arn": arn }));
        place(&config).with_scope(scope).of_object("A::Iam::User", Some(&properties), &hints)
    };
    let scoped = |scope| global(json!({}), scope, "");
    assert_eq!(answer(&scoped("aws:1 > east"), &scoped("aws:1 > west")), "Same Scope");
    assert_eq!(answer(&scoped("aws:1 > east"), &scoped("aws:2 > east")), "Different Scope");

    let at = |region, key, arn| global(json!({ "region": region, "endpoint": "e", "key": key }), "", arn);
    assert_eq!(answer(&at("east", "!a", ""), &at("west", "!a", "")), "Same Settings");
    assert_eq!(answer(&at("east", "!a", ""), &at("west", "!b", "")), "Unknown Address");
    assert_eq!(answer(&at("east", "!a", "arn:1"), &at("west", "!b", "arn:1")), "Same Id");
    assert_eq!(answer(&at("east", "!a", "arn:1"), &at("west", "!b", "arn:2")), "Different Id");
    // Emulators give every account the same number.
    let emulated = |endpoint| global(json!({ "endpoint": endpoint }), "", "arn:1");
    assert_eq!(answer(&emulated("a"), &emulated("b")), "Different Address");
}

#[test]
fn targets_for_modules_differ_if_one_of_their_providers_does() {
    let modules = |vault: &str| {
        let targets = json!({
            "local": { "Namespace": "LOCAL", "Config": { "root": "/srv" } },
            "vault": { "Namespace": "A", "Config": { "address": vault } },
        });
        target(&json!({ "namespace": "MODULES", "config": { "Targets": targets } }))
    };
    assert_eq!(answer(&modules("a"), &modules("b")), "Different Address");
    assert_eq!(answer(&modules("a"), &place(&json!({ "address": "a" }))), "Same Settings");
    assert!(modules("b").has_left(&modules("a")));
    assert!(!modules("A/").has_left(&modules("a")));
}

#[test]
fn a_target_leaves_its_place_only_with_another_address() {
    let cases = json!([
        [{ "address": "https://dev" }, { "address": "https://prod" }, true],
        [{ "address": "a" }, { "address": "a", "namespace": "prod" }, true],
        [{ "address": "a" }, {}, true],
        [{ "url": "!a" }, { "url": "!b" }, true],
        [{ "address": "https://vault" }, { "address": "https://VAULT:443/" }, false],
        [{ "host": "db" }, { "host": "db", "port": 5432 }, false],
        [{ "address": "https://a:1@vault" }, { "address": "https://b:2@vault" }, false],
        [{ "address": "a", "token": "!1" }, { "address": "a", "token": "!2", "retries": 3 }, false],
        [{ "token": "!1" }, { "token": "!2" }, false],
    ]);
    for case in cases.as_array().expect("a list") {
        assert_eq!(place(&case[1]).has_left(&place(&case[0])), case[2], "{case}");
    }
    let named = |name: &str, host: &str| {
        target(&json!({ "namespace": "A", "place": name, "config": { "host": host } }))
    };
    assert!(!named("x", "tunnel").has_left(&named("x", "db")));
    assert!(!named("y", "db").has_left(&named("x", "db")));
    assert!(named("y", "other").has_left(&named("x", "db")));
}
