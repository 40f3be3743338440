//! An import on a target that its own apply creates is judged by the place that this target leads to.

use crate::planning::reach::{World, resource};

#[test]
fn a_saved_plan_imports_through_a_new_target_with_a_secret() {
    let world = World::new();
    let target = |label: &str, cloud: &str| {
        let secret =
            world.target(cloud, "token-1").replace("\"token-1\"", "formae.value(\"token-1\").opaque");
        secret.replace("\"here\"", &format!("\"{label}\""))
    };
    for cloud in ["a", "b"] {
        world.write("main.pkl", cloud, &target(cloud, cloud), &resource("one", ""));
        world.apply("main.pkl", &[]).ok();
    }
    let id = world.id("b", "one");
    assert_eq!(id, world.id("a", "one"), "both clouds count from the same number");
    world.home.run(&["state", "rm", "b/one", "--yes"]).ok();

    let importing = resource("one", &format!("formwork {{ importId = \"{id}\" }}"));
    world.write("main.pkl", "new", &target("new", "b"), &importing);
    world.home.run(&["apply", "main.pkl", "--plan-out", "new.plan"]).ok();
    world.home.run(&["apply", "--plan", "new.plan", "--yes"]).ok();
    assert_eq!(world.effects("b"), ["create one"]);
}
