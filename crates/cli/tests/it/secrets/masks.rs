//! `eval` masks every secret, and a mask never becomes a value.

use crate::formae::assert_not_in;
use crate::formae::round_trips::assert_unchanged;
use crate::planning::reach::{World, resource};
use serde_json::json;

#[test]
fn eval_masks_secret_settings_and_its_output_cannot_be_applied() {
    let world = World::new();
    world.write(
        "net.pkl",
        "net",
        &world.target("a", "canary-token"),
        &resource("one", "password = \"canary-1\""),
    );
    world.apply("net.pkl", &[]).ok();
    let evaluated = world.home.run(&["eval", "net.pkl", "--output-consumer", "machine"]).ok().stdout;
    assert!(!evaluated.contains("canary"), "{evaluated}");

    world.home.write("net.json", &evaluated);
    let refused = world.apply("net.json", &[]).exits(1).shown();
    for place in ["here.Token", "one.password"] {
        assert!(refused.contains(&format!("`{place}` is the mask of a secret")), "{refused}");
    }
    assert_eq!(world.value("a", "one", "password"), json!("canary-1"));
    world.home.run(&["destroy", "net.json", "--yes"]).ok();
}

#[test]
fn a_setting_that_is_computed_from_a_secret_is_one_whatever_its_name() {
    let world = World::new();
    let installed = world.home.data().join("plugins/fake-cloud/v0.1.0/schema/pkl/target.pkl");
    let login = "  hidden phrase: String | formae.SecretValue = \"canary-phrase\"
  fixed Login: String = \"user:\\(phrase)\"
  fixed Type:";
    for file in [installed, world.home.path().join("target.pkl")] {
        let schema = std::fs::read_to_string(&file).expect("it is there");
        std::fs::write(file, schema.replace("  fixed Type:", login)).expect("it can be written");
    }
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resource("one", ""));
    let shown = world.apply("net.pkl", &[]).ok().shown() + &world.home.run(&["eval", "net.pkl"]).ok().stdout;
    assert!(shown.contains("Login") && !shown.contains("canary"), "{shown}");
    assert_not_in(&world.home.data(), "user:canary");
    assert_unchanged(&world.home, "net.pkl", &[]);
}
