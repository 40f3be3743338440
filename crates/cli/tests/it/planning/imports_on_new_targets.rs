//! An import on a target that its own apply creates is judged by the place that this target leads to.

use crate::common::Home;
use crate::planning::reach::{World, resource};
use std::fs;

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {
  new formae.Stack { label = "NAME" }
  new formae.Target { label = "NAME"; config = new target.Config { root = "ROOT" } }
  new fs.File { label = "note"; path = "note.txt"; content = "NAME"; formwork { importId = "note.txt" } }
}
"#;

#[test]
fn the_same_id_is_imported_from_another_place_but_not_from_the_same_one() {
    let home = Home::new();
    home.run(&["project", "init", ".", "--include", "local"]).ok();
    for (name, root) in [("first", "a"), ("second", "b"), ("third", "a/.")] {
        let root = home.path().join(root);
        fs::create_dir_all(&root).expect("made");
        fs::write(root.join("note.txt"), "by hand").expect("written");
        home.write(
            &format!("{name}.pkl"),
            FORMA.replace("NAME", name).replace("ROOT", &root.display().to_string()),
        );
    }
    home.run(&["apply", "first.pkl", "--yes"]).ok();
    home.run(&["apply", "second.pkl", "--yes"]).ok();
    let refused = home.run(&["apply", "third.pkl", "--yes"]).exits(1);
    assert!(refused.stderr.contains("it is owned by stack `first`, as `note`"), "{}", refused.stderr);
    let notes =
        ["a", "b"].map(|root| fs::read_to_string(home.path().join(root).join("note.txt")).expect("read"));
    assert_eq!(notes, ["first", "second"]);
}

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
