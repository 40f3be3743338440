//! A handler's reads and refusals, as the commands show them.

use crate::common::text;
use crate::handlers::world::{CANARY, World, one};
use formwork_example_handler::Deed;
use serde_json::{Value, json};

#[test]
fn an_unchanged_resource_is_only_read_and_drift_is_healed() {
    let world = World::new();
    let id = world.deployed(&one("a", "sms"));
    world.update(&id, &one("a", "sms")).ok();
    assert_eq!(world.changes_asked(), ["create"]);
    world.handler.meddle("chan_1", "name", json!("z"));
    world.handler.meddle("chan_1", "colour", json!("red"));
    world.home.write("template.json", one("a", "sms").to_string());
    let plan =
        world.home.json(&["plan-formation", "--formation-id", &id, "--template-file", "template.json"]);
    let change = &plan["changes"][0];
    assert_eq!(change["action"], "update");
    assert_eq!(change["diff"]["current"], json!({ "name": "z", "kind": "sms" }), "only what the type has");
    world.update(&id, &one("a", "sms")).ok();
    assert_eq!(world.handler.channels()["chan_1"].properties["name"], "a");
    world.update(&id, &one("a", "sms")).ok();
    assert_eq!(world.changes_asked(), ["create", "update chan_1"]);
}

#[test]
fn a_refusal_is_relayed_verbatim_and_without_the_credential() {
    let world = World::new();
    let words = format!("“{CANARY}” is\nno token 🤷");
    world.misbehave("create", false, Deed::Fail { status: 422, message: Some(words) });
    let mut template = one("a", "sms");
    template["resources"]["Chan"]["properties"]["access_token"] = json!(CANARY);
    let failed = world.create("s", &template).exits(1);
    let body: Value = failed.json();
    let message = text(&body["error"], "message");
    assert!(message.contains("is\nno token 🤷 (HTTP 422)"), "{message}");
    assert!(!failed.stdout.contains(CANARY) && !failed.stderr.contains(CANARY));
    world.assert_no_canary();
}

#[test]
fn after_a_failed_read_a_plan_compares_with_nothing_and_cannot_be_saved_or_deployed() {
    let world = World::new();
    let id = world.deployed(&one("a", "sms"));
    let fail_read = || world.misbehave("read", false, Deed::Fail { status: 422, message: None });
    fail_read();
    let planned = world.home.run(&["plan-formation", "--formation-id", &id]).exits(1);
    let plan = planned.json();
    assert_eq!(plan["changes"][0]["action"], "update", "{plan}");
    assert_eq!(plan["changes"][0]["diff"].get("current"), Some(&Value::Null), "{plan}");
    assert_eq!(plan["refusals"][0]["code"], "VALIDATION_FAILED", "{plan}");
    crate::golden!("plan_after_failed_read", planned.stderr);

    fail_read();
    let saved = world.home.run(&["plan-formation", "--formation-id", &id, "--save"]).exits(1);
    assert!(!saved.stdout.contains("plan_hash"), "{}", saved.stdout);
    fail_read();
    let deployed = world.update(&id, &one("a", "sms")).exits(1);
    assert!(deployed.stderr.contains("could not be read"), "{}", deployed.stderr);
    assert_eq!(world.changes_asked(), ["create"]);
}
