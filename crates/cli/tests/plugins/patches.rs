//! What a patch, or a policy, does not declare stays as it is.

use crate::policies::{ask, write};
use crate::reach::{ELSEWHERE, World, one, resource};
use formwork_plugin_fake_cloud::RESOURCE;
use serde_json::{Map, Value, json};

fn members(object: &Value) -> Map<String, Value> {
    object.as_object().expect("an object").clone()
}

/// A world with the resource `one` of the stack `net`.
fn world() -> World {
    let world = World::new();
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resource("one", ""));
    world.apply("net.pkl", &[]).ok();
    world
}

fn patch(world: &World, stack: &str, resources: &str) {
    world.write("patch.pkl", stack, ELSEWHERE, resources);
    world.home.run(&["apply", "patch.pkl", "--mode", "patch", "--yes"]).ok();
    world.home.run(&["apply", "patch.pkl", "--mode", "patch", "--simulate", "--detailed-exitcode"]).ok();
}

fn assert_net_is_depended_on(world: &World) {
    let refused = world.home.run(&["destroy", "net.pkl", "--yes"]);
    assert!(refused.stderr.contains("STILL_REFERENCED"), "{}", refused.shown());
}

#[test]
fn a_patch_keeps_the_references_secrets_and_changes_by_hand_that_it_does_not_name() {
    let world = world();
    let all = format!("value = {}; password = \"hush-hush\"; region = \"north\"", one());
    world.write("app.pkl", "app", ELSEWHERE, &resource("two", &all));
    world.apply("app.pkl", &[]).ok();
    world.cloud("a").edit(&world.id("a", "two"), &members(&json!({ "region": "south" }))).expect("edited");
    patch(&world, "app", &resource("two", "tier = \"gold\""));
    let there = ["tier", "value", "password", "region"].map(|name| world.value("a", "two", name));
    assert_eq!(there, ["gold", "one", "hush-hush", "south"]);
    assert_net_is_depended_on(&world);
}

#[test]
fn a_patch_that_adopts_keeps_what_the_object_has() {
    let world = world();
    let id = world
        .cloud("a")
        .insert(RESOURCE, members(&json!({ "name": "stray", "value": "its own" })))
        .expect("made");
    world.home.run(&["discover"]).ok();
    patch(&world, "net", &resource("stray", &format!("alias = \"{id}\"; tier = \"gold\"")));
    assert_eq!(["tier", "value"].map(|name| world.value("a", "stray", name)), ["gold", "its own"]);
}

#[test]
fn a_policy_finds_nothing_to_do_about_a_text_that_was_made_of_references() {
    let world = world();
    let text = format!(
        "  new cloud.Texted {{ label = \"two\"; name = \"two\"; value = formae.embed(\"of \\({})\") }}\n",
        one()
    );
    write(&world, "app.pkl", "app", "new formae.AutoReconcilePolicy { interval = 1.h }", ELSEWHERE, &text);
    world.apply("app.pkl", &[]).ok();
    let _agent = world.home.agent();
    assert_eq!(ask(&world, "POST", "/stacks/app/reconcile"), (200, json!({})));
    assert_net_is_depended_on(&world);
}
