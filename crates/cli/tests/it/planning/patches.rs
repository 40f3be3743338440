//! A patch or a policy leaves everything that it does not declare unchanged.

use crate::drift::policies::{ask, write};
use crate::planning::reach::{ELSEWHERE, World, one, resource};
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

fn patch(world: &World, stack: &str, resources: &str) -> String {
    world.write("patch.pkl", stack, ELSEWHERE, resources);
    let applied = world.home.run(&["apply", "patch.pkl", "--mode", "patch", "--yes"]).ok();
    world.home.run(&["apply", "patch.pkl", "--mode", "patch", "--simulate", "--detailed-exitcode"]).ok();
    applied.stderr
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
    let told = patch(&world, "app", &resource("two", "tier = \"gold\""));
    assert!(told.contains("`two.region` was changed out of band; this patch keeps the change"), "{told}");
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
    let declared = resource("stray", &format!("alias = \"{id}\"; tier = \"gold\""));
    world.write("patch.pkl", "net", ELSEWHERE, &declared);
    let apply =
        |more: &[&str]| world.home.run(&[&["apply", "patch.pkl", "--mode", "patch", "--yes"], more].concat());
    insta::assert_snapshot!("adoption_by_label", apply(&[]).exits(1).stderr.replace(&id.to_string(), "[id]"));
    apply(&["--update-adopted"]).ok();
    assert_eq!(["tier", "value"].map(|name| world.value("a", "stray", name)), ["gold", "its own"]);
}

#[test]
fn a_text_stays_made_of_references_through_a_rename_a_patch_and_a_policy() {
    let world = world();
    let text = format!(
        "  new cloud.Texted {{ label = \"two\"; name = \"two\"; value = formae.embed(\"of \\({})\") }}\n",
        one()
    );
    write(&world, "app.pkl", "app", "new formae.AutoReconcilePolicy { interval = 1.h }", ELSEWHERE, &text);
    world.apply("app.pkl", &[]).ok();
    let renamed = resource("one", "alias = \"one\"").replacen("one", "first", 1);
    world.write("net.pkl", "net", ELSEWHERE, &renamed);
    world.apply("net.pkl", &[]).ok();
    patch(&world, "app", &resource("two", "tier = \"gold\""));
    let _agent = world.home.agent();
    assert_eq!(ask(&world, "POST", "/stacks/app/reconcile"), (200, json!({})));
    assert_net_is_depended_on(&world);
}

#[test]
fn a_secret_that_nobody_holds_does_not_keep_a_policy_from_restoring_the_rest() {
    let world = world();
    let lost = format!(
        "  new cloud.Texted {{ label = \"lost\"; name = \"lost\"; value = formae.embed(\"of \\({}.opaque)\") }}\n",
        one()
    );
    let rarely = "new formae.AutoReconcilePolicy { interval = 1.h }";
    write(&world, "app.pkl", "app", rarely, ELSEWHERE, &(lost + &resource("two", "")));
    world.apply("app.pkl", &[]).ok();
    for name in ["lost", "two"] {
        world.cloud("a").remove(&world.id("a", name)).expect("removed");
    }
    let _agent = world.home.agent();
    let (status, answer) = ask(&world, "POST", "/stacks/app/reconcile");
    assert_eq!(status, 202, "{answer}");
    crate::common::wait_for("the other to be restored", || world.names("a") == ["one", "two"]);
}
