//! The drift of formae: shown with its time and its line, and written into the source.

use crate::golden;
use crate::planning::reach::{World, one, resource};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};

const TAGGED: &str = r#"  new generic.Resource {
    label = "one"
    name = "one"
    value   =   "mine" // as agreed
    tags {
      // Who pays.
      new { key = "team"; value = "web" }
      new { key = "old"; value = "yes" }
    }
  }
"#;

fn applied(resources: &str) -> World {
    let world = World::new();
    world.write("main.pkl", "net", &world.target("a", "token-1"), resources);
    world.apply("main.pkl", &[]).ok();
    world
}

fn edit(world: &World, name: &str, changes: &Value) {
    let changes = changes.as_object().expect("an object");
    assert!(world.cloud("a").edit(&world.id("a", name), changes).expect("it can be edited"));
}

fn retagged() -> Value {
    json!({ "value": "by hand", "tags": [{ "key": "new", "value": "1" }, { "key": "team", "value": "ops" }] })
}

fn read(world: &World, file: &str) -> String {
    fs::read_to_string(world.home.path().join(file)).expect("it is there")
}

#[test]
fn drift_is_shown_with_its_time_and_its_line() {
    let world = applied(TAGGED);
    edit(&world, "one", &retagged());
    golden!("drift_of_all", world.home.run(&["drift", "--detailed-exitcode"]).exits(10).stderr);
    let first_seen = || {
        world.home.run(&["sync"]).ok();
        let time = world.home.json(&["drift", "net"])["resources"][0]["first_seen_at"].clone();
        time.as_str().expect("a time").parse::<jiff::Timestamp>().expect("a time")
    };
    let before = first_seen();
    assert_eq!(first_seen(), before);
    golden!("drift_as_diff", world.home.run(&["drift", "net", "--diff", "--file", "main.pkl"]).ok().stderr);
}

#[test]
fn absorbed_drift_leaves_nothing_to_do() {
    let gone = resource("two", "password = \"canary-password\"");
    let world = applied(&format!("{TAGGED}{gone}"));
    edit(&world, "one", &retagged());
    world.cloud("a").remove(&world.id("a", "two")).expect("it can be removed");
    let before = read(&world, "main.pkl");
    let effects = world.effects("a");
    let unasked = world.home.run(&["drift", "--absorb"]).exits(2);
    assert!(unasked.stderr.contains("\"by hand\" // as agreed"), "{}", unasked.stderr);
    assert_eq!(read(&world, "main.pkl"), before);

    golden!("drift_absorbed", world.home.run(&["drift", "net", "--absorb", "--yes"]).ok().stderr);
    let after = (before.replace(&gone, "").replace("\"mine\"", "\"by hand\"").replace("\"web\"", "\"ops\""))
        .replace(
            "{ key = \"old\"; value = \"yes\" }",
            "{\n        key = \"new\"\n        value = \"1\"\n      }",
        );
    assert_eq!(read(&world, "main.pkl"), after);
    assert_eq!(
        world.home.json(&["drift", "--absorb"]),
        json!({ "drifted": false, "files": [], "changes": [] })
    );
    world.apply("main.pkl", &[]).ok();
    assert_eq!(world.effects("a"), effects);
    world.home.run(&["drift", "--detailed-exitcode"]).ok();
}

#[test]
fn what_cannot_be_edited_is_told_and_the_rest_is_absorbed() {
    let values = [
        ("one", "shared; tier = shared"),
        ("two", &one()),
        ("three", "label.reverse()"),
        ("four", "\"applied\""),
        ("five", "\"mine\"; password = \"canary-password\""),
    ];
    let resources = values.map(|(label, value)| resource(label, &format!("value = {value}"))).concat();
    let world = applied(&format!("  local shared = \"x\"\n{resources}"));
    for (label, _) in values {
        edit(&world, label, &json!({ "value": "by hand" }));
    }
    let before = read(&world, "main.pkl").replace("\"applied\"", "\"pending\"");
    world.home.write("main.pkl", &before);
    golden!("drift_left", world.home.run(&["drift", "--absorb", "--yes"]).exits(3).stderr);
    assert_eq!(read(&world, "main.pkl"), before.replace("\"mine\"", "\"by hand\""));
}

#[test]
fn an_imported_module_is_edited_behind_its_link_and_keeps_its_mode() {
    let world = World::new();
    let before = format!("import \"generic.pkl\"\n\nit ={TAGGED}").replace('\n', "\r\n");
    world.home.write("real.pkl", &before);
    let real = world.home.path().join("real.pkl");
    symlink(&real, world.home.path().join("my part.pkl")).expect("a link");
    world.write("net.pkl", "net", &world.target("a", "token-1"), "  import(\"my part.pkl\").it\n");
    world.apply("net.pkl", &[]).ok();
    edit(&world, "one", &json!({ "value": "by hand" }));
    let absorb = |mode| {
        fs::set_permissions(&real, fs::Permissions::from_mode(mode)).expect("it is ours");
        world.home.run(&["drift", "--absorb", "--yes", "--file", "net.pkl", "--detailed-exitcode"])
    };
    assert!(absorb(0o440).exits(1).stderr.contains("read-only"));
    absorb(0o640).exits(10);
    assert_eq!(read(&world, "real.pkl"), before.replace("mine", "by hand"));
    assert_eq!(real.metadata().expect("it is there").permissions().mode() & 0o777, 0o640);
    world.home.run(&["drift", "other", "--absorb", "--file", "net.pkl"]).exits(2);
}

#[test]
fn a_set_that_was_absorbed_in_another_order_is_not_in_the_way_of_an_update() {
    let world = applied(TAGGED);
    edit(&world, "one", &retagged());
    world.home.run(&["drift", "--absorb", "--yes"]).ok();
    world.home.write("main.pkl", read(&world, "main.pkl").replace("tags {", "tier = \"gold\"\n    tags {"));
    world.apply("main.pkl", &[]).ok();
    assert_eq!(world.value("a", "one", "tier"), "gold");
}

#[test]
fn a_value_that_the_source_omits_is_reset_by_name_or_absorbed() {
    let world = applied(TAGGED);
    let default = world.value("a", "one", "tier");
    edit(&world, "one", &json!({ "tier": "gold" }));
    world.apply("main.pkl", &["--force"]).ok();
    world.home.run(&["drift", "--detailed-exitcode"]).exits(10);
    world.apply("main.pkl", &["--force=one"]).ok();
    assert_eq!(world.value("a", "one", "tier"), default);

    edit(&world, "one", &json!({ "tier": "gold" }));
    world.home.run(&["drift", "--absorb", "--yes"]).ok();
    assert!(read(&world, "main.pkl").contains("tier = \"gold\""));
    world.apply("main.pkl", &[]).ok();
    world.home.run(&["drift", "--detailed-exitcode"]).ok();
}
