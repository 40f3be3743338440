//! A patch leaves everything that it does not declare unchanged.

use crate::planning::reach::{ELSEWHERE, World, resource};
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
