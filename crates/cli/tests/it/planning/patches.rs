//! A patch leaves everything that it does not declare unchanged, and is drift until the source has it.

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

#[test]
fn a_default_of_a_class_is_patched_only_if_it_is_written() {
    let world = world();
    let schema = std::fs::read_to_string(world.home.path().join("generic.pkl")).expect("the schema");
    world.home.write("generic.pkl", schema.replacen("region: String?", "region: String = \"north\"", 1));
    for (written, expected) in
        [("region = \"south\"", "south"), ("tier = \"gold\"", "south"), ("region = \"north\"", "north")]
    {
        world.write("patch.pkl", "net", ELSEWHERE, &resource("one", written));
        world.home.run(&["apply", "patch.pkl", "--mode", "patch", "--yes"]).ok();
        assert_eq!(world.value("a", "one", "region"), expected, "{written}");
    }
}

#[test]
fn a_patch_stops_an_apply_until_it_is_absorbed() {
    let world = world();
    let urgent = "value = \"urgent\"";
    world.write("patch.pkl", "net", ELSEWHERE, &(resource("one", urgent) + &resource("two", urgent)));
    world.home.run(&["apply", "patch.pkl", "--mode", "patch", "--yes"]).ok();
    let report = world.home.run(&["drift", "--file", "net.pkl", "--detailed-exitcode"]).exits(10).stderr;
    assert_eq!(report.matches("patched by ").count(), 2, "{report}");
    world.apply("net.pkl", &[]).exits(3);

    world.home.run(&["drift", "--absorb", "--file", "net.pkl", "--yes"]).ok();
    world.apply("net.pkl", &[]).ok();
    assert_eq!(["one", "two"].map(|name| world.value("a", name, "value")), ["urgent"; 2]);
    world.home.run(&["drift", "--detailed-exitcode"]).ok();
}

#[test]
fn the_rest_of_an_amended_default_is_not_written() {
    let world = world();
    let schema = std::fs::read_to_string(world.home.path().join("generic.pkl")).expect("the schema");
    let nested = "region: Dynamic = new { kept = 1; edited = 1 }";
    world.home.write("generic.pkl", schema.replacen("region: String?", nested, 1));
    world.write("patch.pkl", "net", ELSEWHERE, &resource("one", "region { edited = 2 }"));
    let forma =
        world.home.run(&["eval", "patch.pkl", "--mode", "patch", "--output-consumer", "machine"]).ok().json();
    let defaults = forma["Resources"][0]["Defaults"].to_string();
    assert!(defaults.contains("kept") && !defaults.contains("edited"), "{defaults}");
}

#[test]
fn a_patched_value_that_an_apply_leaves_is_drift_until_it_is_forced_or_absorbed() {
    let world = world();
    let patch_and_apply = |tier: &str| {
        world.write("patch.pkl", "net", ELSEWHERE, &resource("one", &format!("tier = \"{tier}\"")));
        world.home.run(&["apply", "patch.pkl", "--mode", "patch", "--yes"]).ok();
        world.apply("net.pkl", &[]).ok();
        world.home.run(&["drift", "--detailed-exitcode"]).exits(10);
    };
    patch_and_apply("silver");
    world.apply("net.pkl", &["--force=one"]).ok();
    world.home.run(&["drift", "--detailed-exitcode"]).ok();

    patch_and_apply("gold");
    world.home.run(&["drift", "--absorb", "--file", "net.pkl", "--yes"]).ok();
    world.apply("net.pkl", &[]).ok();
    world.home.run(&["drift", "--detailed-exitcode"]).ok();
    assert_eq!(world.value("a", "one", "tier"), "gold");
}

#[test]
fn a_patch_without_its_mode_deletes_nothing() {
    let world = world();
    world.write("patch.pkl", "net", ELSEWHERE, &resource("two", ""));
    let patch = std::fs::read_to_string(world.home.path().join("patch.pkl")).expect("written");
    world.home.write("patch.pkl", patch.replace("formae.Stack", "formae.StackResolvable"));
    let said = world.apply("patch.pkl", &[]).exits(1).stderr;
    assert!(said.contains("`--mode patch`"), "{said}");
    assert_eq!(world.names("a"), ["one"]);
    world.apply("patch.pkl", &["--take-over"]).ok();
    assert_eq!(world.names("a"), ["two"]);
}
