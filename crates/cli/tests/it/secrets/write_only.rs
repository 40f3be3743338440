//! Write-only properties: their strings are secret, and otherwise they are properties like any other.

use crate::formae::assert_not_in;
use crate::formae::round_trips::assert_unchanged;
use crate::planning::reach::{World, reference, resource};
use formwork_plugin_fake_cloud::{NAMED, RESOURCE};
use serde_json::json;
use std::fs;

/// A world whose schema, in the plugin and in the project, has these lines replaced.
pub(crate) fn world_with(edits: &[(&str, &str)]) -> World {
    let world = World::new();
    edit_schema(&world, edits);
    world
}

fn edit_schema(world: &World, edits: &[(&str, &str)]) {
    let installed = world.home.data().join("plugins/fake-cloud/v0.1.0/schema/pkl/generic.pkl");
    let schema =
        edits.iter().fold(fs::read_to_string(&installed).expect("it is there"), |schema, (old, new)| {
            assert!(schema.contains(old), "{old}");
            schema.replace(old, new)
        });
    fs::write(installed, &schema).expect("it can be written");
    world.home.write("generic.pkl", schema);
}

const FIELDS: &str = "  password: String?

  @formae.FieldHint { writeOnly = true; createOnly = true }
  force: Boolean?

  @formae.FieldHint { writeOnly = true; createOnly = true }
  seed: Login?

  @formae.FieldHint
  login: Login?
}

class Login extends formae.SubResource {
  attempts: Int

  @formae.FieldHint { writeOnly = true }
  phrase: String
}";

#[test]
fn strings_are_hidden_and_the_rest_is_shown_and_extracted() {
    let old = "  password: (String | formae.SecretValue)?\n}\n\n/// An object in a `Resource`";
    let world = world_with(&[(old, &format!("{FIELDS}\n\n/// An object in a `Resource`"))]);
    let resources = format!(
        "new generic.Resource {{ label = \"one\"; name = \"one\"; password = \"canary-1\"; force = true\n\
         seed {{ attempts = 41; phrase = \"canary-2\" }}; login {{ attempts = 42; phrase = \"canary-3\" }} }}\n\
         new generic.Resource {{ label = \"two\"; name = \"two\"; value = {} }}\n",
        reference(RESOURCE, "one", "net", "password")
    );
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    let mut shown = world.apply("net.pkl", &[]).ok().shown();
    assert_eq!(world.value("a", "two", "value"), json!("canary-1"), "a write-only value can be referred to");
    assert_eq!(world.value("a", "one", "seed"), json!({ "attempts": 41, "phrase": "canary-2" }));
    assert_unchanged(&world.home, "net.pkl", &[]);

    let evaluated = world.home.run(&["eval", "net.pkl"]).ok().stdout;
    let extracted = world.home.run(&["extract", "--secrets", "keep"]).ok().stdout;
    assert!(evaluated.contains("force: true") && evaluated.contains("attempts: 41"), "{evaluated}");
    assert!(extracted.contains("force = true") && extracted.contains("attempts = 41"), "{extracted}");
    world.home.run(&["extract", "out", "--secrets", "keep"]).ok();
    assert_unchanged(&world.home, "out/main.pkl", &[]);

    shown += &(evaluated
        + &extracted
        + &world.home.run(&["inventory", "resources", "--output-consumer", "machine"]).ok().stdout);
    assert!(!shown.contains("canary"), "{shown}");
    assert_not_in(&world.home.data(), "canary-");
}

#[test]
fn the_identifier_may_be_write_only() {
    let old = "/// Its name and its id.\n  @formae.FieldHint { createOnly = true;";
    let world = world_with(&[(old, "@formae.FieldHint { writeOnly = true; createOnly = true;")]);
    let resources = format!(
        "new generic.Named {{ label = \"a\"; name = \"orders-db\" }}\n\
         new generic.Named {{ label = \"b\"; name = \"b\"; value = {} }}\n",
        reference(NAMED, "a", "net", "name")
    );
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    world.apply("net.pkl", &[]).ok();
    assert_eq!(world.value("a", "b", "value"), json!("orders-db"));
    assert!(world.home.run(&["eval", "net.pkl"]).ok().stdout.contains("name: orders-db"));
    world.home.run(&["extract", "out", "--secrets", "keep"]).ok();
    assert_unchanged(&world.home, "net.pkl", &[]);
    assert_unchanged(&world.home, "out/main.pkl", &[]);
}

#[test]
fn a_string_that_is_declared_not_secret_is_shown_and_its_stored_digest_is_no_change() {
    let old =
        "writeOnly = true }\n  password: (String | formae.SecretValue)?\n}\n\n/// An object in a `Resource`";
    let plain = old.replace("(String | formae.SecretValue)?", "String?");
    let world = world_with(&[(old, &format!("createOnly = true; {plain}"))]);
    let write = |resources: &[(&str, &str)]| {
        let declared = |(label, value): &(&str, &str)| resource(label, &format!("password = \"{value}\""));
        let resources: String = resources.iter().map(declared).collect();
        world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    };
    write(&[("one", "first")]);
    assert!(!world.apply("net.pkl", &[]).ok().shown().contains("\"first\""));

    edit_schema(&world, &[(&plain, &format!("notSecret = true; {plain}"))]);
    assert_unchanged(&world.home, "net.pkl", &[]);
    write(&[("one", "first"), ("two", "second")]);
    let applied = world.apply("net.pkl", &[]).ok().shown();
    assert!(applied.contains("1 to create · 1 unchanged") && applied.contains("\"second\""), "{applied}");
    assert_unchanged(&world.home, "net.pkl", &[]);
    assert!(world.home.run(&["eval", "net.pkl"]).ok().stdout.contains("password: second"));
    assert!(world.home.run(&["extract", "--secrets", "keep"]).ok().stdout.contains("password = \"second\""));
}
