//! Looking at what there is: asked for, and as an agent does by itself.

use crate::common::{finish, text, wait_for};
use crate::drift::policies::ask;
use crate::formae::inventory;
use crate::planning::reach::{ELSEWHERE, World, resource};
use formwork_plugin::{Operation, OperationErrorCode};
use formwork_plugin_fake_cloud::{Outcome, RESOURCE, Rule, Script, Told};
use serde_json::{Map, Value, json};
use std::fs;

/// A world of the stacks `net` (one, two) and `app` (three).
fn world() -> World {
    let world = World::new();
    let resources = resource("one", "value = \"mine\"") + &resource("two", "");
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    world.apply("net.pkl", &[]).ok();
    world.write("app.pkl", "app", ELSEWHERE, &resource("three", "value = \"mine\""));
    world.apply("app.pkl", &[]).ok();
    world
}

fn edit(world: &World, name: &str, value: &str) {
    let id = world.id("a", name);
    let changes = Map::from_iter([("value".to_owned(), json!(value))]);
    assert!(world.cloud("a").edit(&id, &changes).expect("it can be edited"));
}

fn synced(world: &World, more: &[&str]) -> Value {
    world.home.json(&[&["sync", "--output-consumer", "machine"], more].concat())
}

/// The report of a sync that does not see everything.
fn synced_in_part(world: &World, code: i32) -> Value {
    let report = world.home.run(&["sync", "--output-consumer", "machine"]).exits(code).json();
    assert_eq!(report["incomplete"], true);
    report
}

/// Lets all calls of an operation go so, counted under a name.
fn counted(operation: Operation, outcome: Outcome) -> Script {
    let rule = Rule {
        id: "counted".to_owned(),
        operation: Some(operation),
        times: u32::MAX,
        outcome,
        ..Rule::default()
    };
    Script { rules: vec![rule], ..Script::default() }
}

#[test]
fn what_was_done_behind_our_back_is_seen_and_nothing_is_done_about_it() {
    let world = world();
    let none = world.home.run(&["sync", "--detailed-exitcode"]).ok();
    assert!(none.stderr.contains("Sync   3 unchanged\n"), "{}", none.stderr);
    edit(&world, "one", "by hand");
    let two = world.id("a", "two");
    assert!(world.cloud("a").remove(&two).expect("it can be removed"));
    let before = world.effects("a").len();
    let simulate = ["apply", "app.pkl", "--mode", "reconcile", "--simulate"];
    let planned = world.home.run(&simulate).ok().stderr;

    let found = world.home.run(&["sync", "--detailed-exitcode"]).exits(10);
    assert!(found.stderr.contains("1 unchanged · 1 changed · 1 gone"), "{}", found.stderr);
    assert!(found.stderr.contains("\"mine\" → \"by hand\""), "{}", found.stderr);
    let again = synced(&world, &["--query", "label:one label:three"]);
    assert_eq!([&again["checked"], &again["changed"], &again["gone"]], [&json!(2), &json!(1), &json!(0)]);
    let drift = &again["resources"][0];
    assert_eq!((&drift["stack"], &drift["drift"]["logical_id"]), (&json!("net"), &json!("one")));
    assert_eq!(synced(&world, &["--query", "stack:app"])["drifted"], json!(false));
    assert_eq!(world.effects("a").len(), before, "nothing is done");
    assert_eq!(world.home.run(&simulate).ok().stderr, planned, "a plan is as it was");
    let wrong = world.home.run(&["sync", "--query", "colour:red"]).exits(1);
    assert!(wrong.stderr.contains("colour"), "{}", wrong.stderr);
}

#[test]
fn what_an_operation_changes_is_passed_over_and_the_rest_is_seen() {
    let world = world();
    edit(&world, "three", "by hand");
    let slowly = counted(Operation::Update, Outcome::Later { millis: 3_600_000 });
    world.cloud("a").script(&slowly).expect("written");
    let _agent = world.home.agent();
    let changed = resource("one", "value = \"other\"") + &resource("two", "");
    world.write("net.pkl", "net", &world.target("a", "token-1"), &changed);
    let arguments = ["apply", "net.pkl", "--mode", "reconcile", "--yes"];
    let apply = world.home.command(&arguments).spawn().expect("it starts");
    wait_for("the call to begin", || {
        world.cloud("a").look().is_ok_and(|(state, _)| state.used("counted") > 0)
    });
    let seen = synced_in_part(&world, 4);
    assert_eq!([&seen["checked"], &seen["changed"], &seen["skipped"]], [&json!(1), &json!(1), &json!(2)]);
    assert_eq!(
        seen["unseen"],
        json!([{ "what": "stack", "name": "net", "resources": 2, "reason": "an unfinished operation holds it" }])
    );
    world.home.run(&["cancel", "--force", "--yes", "--query", "stack:net"]).ok();
    finish(apply);
    let after = synced(&world, &["--query", "stack:net"]);
    assert_eq!([&after["as_left"], &after["skipped"]], [&json!(2), &json!(0)]);
}

#[test]
fn a_missing_plugin_is_said_once() {
    let world = world();
    fs::remove_dir_all(world.home.data().join("plugins/fake-cloud")).expect("removed");
    let listed = world.home.run(&["discover"]).exits(1).stderr;
    assert!(listed.contains("cannot list anything on the target `here`: no plugin serves it"), "{listed}");
    let seen = synced_in_part(&world, 1);
    assert_eq!([&seen["checked"], &seen["failed"]], [&json!(0), &json!(3)]);
    assert_eq!(
        seen["unseen"],
        json!([{ "what": "namespace", "name": "FAKE", "resources": 3, "reason": "no plugin serves it" }])
    );
}

#[test]
fn an_agent_looks_by_itself_as_often_as_it_is_told() {
    let world = world();
    edit(&world, "one", "by hand");
    let looks = || world.home.agent_log().matches("an object has drifted").count();
    let off = world.home.ticking_agent(&[("FORMWORK_SYNC_INTERVAL", "off")]);
    world.home.wait_for_ticks();
    assert_eq!(looks(), 0);
    off.kill();
    let _agent = world.home.ticking_agent(&[("FORMWORK_SYNC_INTERVAL", "1s")]);
    wait_for("it to be seen", || looks() >= 1);
    wait_for("it to be seen again", || looks() >= 2);
}

#[test]
fn what_is_discovered_is_in_the_inventory_until_a_filter_of_the_operator_matches() {
    let mut world = world();
    for name in ["stray", "system"] {
        world.cloud("a").insert(RESOURCE, Map::from_iter([("name".to_owned(), json!(name))])).expect("made");
    }
    world.home.set("FORMWORK_PLUGIN_CONFIG", world.home.path().join("plugins.json").display().to_string());
    let unmanaged = |mut settings: Value| {
        settings["labelConfig"] = json!({ "defaultQuery": "$.name" });
        world.home.write("plugins.json", json!({ "fake-cloud": settings }).to_string());
        world.home.run(&["discover"]).ok();
        let found = world.home.json(&[
            "inventory",
            "resources",
            "--query",
            "managed:false",
            "--output-consumer",
            "machine",
        ]);
        let told = |resource: &Value| format!("{}/{}", text(resource, "Stack"), text(resource, "Label"));
        found.as_array().expect("a list").iter().map(told).collect::<Vec<_>>()
    };
    assert_eq!(unmanaged(json!({})), ["$unmanaged/stray", "$unmanaged/system"]);
    let filter = json!({ "resourceTypes": [RESOURCE], "conditions": [{ "propertyPath": "$.name", "propertyValue": "system" }] });
    assert_eq!(unmanaged(json!({ "discoveryFilters": [filter] })), ["$unmanaged/stray"]);
    assert!(unmanaged(json!({ "resourceTypesToDiscover": ["FAKE::Test::Named"] })).is_empty());
}

#[test]
fn what_there_is_is_told_by_routes() {
    let world = world();
    let _agent = world.home.agent();
    let get = |path: &str| ask(&world, "GET", path);
    let (_, summary) = get("/resources/summary?query=label:one");
    assert_eq!(summary[0].get("Properties"), None);
    let (_, one) = get(&format!("/resources/by-ksuid/{}", text(&summary[0], "Id")));
    assert_eq!(one["Properties"]["value"], "mine");
    let (_, stats) = get("/stats");
    assert_eq!(
        [&stats["Stacks"], &stats["ManagedResources"][RESOURCE], &stats["Targets"]["unknown"]],
        [2, 3, 1]
    );
    let (_, plugin) = get("/plugins/fake-cloud");
    assert_eq!(plugin["Namespace"], "FAKE");
    assert_eq!(
        get("/plugins").1,
        json!([plugin, get("/plugins/k8s").1, get("/plugins/local").1, get("/plugins/postgres").1])
    );
    assert_eq!([get("/plugins/other").0, get("/resources/by-ksuid/other").0], [404, 404]);
}

#[test]
fn a_target_that_stays_out_of_reach_is_reaped_and_comes_back_whole() {
    let world = world();
    let reap = "reap = new formae.ReapAfter { maxUnreachable = 1.s }\n    config";
    world.write("here.pkl", "net", &world.target("a", "token-1").replace("config", reap), "");
    world.apply("here.pkl", &[]).ok();
    let without_read_times = || {
        let mut listed = inventory(&world.home, "resources");
        for resource in listed.as_array_mut().expect("a list") {
            resource["ReadAt"] = json!(null);
        }
        listed
    };
    let before = (without_read_times(), world.effects("a"));
    let down = Told { code: OperationErrorCode::ServiceUnavailable, message: "no route".to_owned() };
    world.cloud("a").script(&counted(Operation::Read, Outcome::Refuse(down))).expect("written");
    let health = || inventory(&world.home, "targets")[0]["Health"].clone();
    synced_in_part(&world, 1);
    assert_eq!(health(), "unreachable");

    let _agent = world.home.agent();
    wait_for("it to be reaped", || {
        ask(&world, "POST", "/admin/reap");
        health() == "reaped"
    });
    assert_eq!(inventory(&world.home, "resources"), json!([]));
    crate::golden!("at a reaped target", world.apply("app.pkl", &[]).shown());
    crate::golden!(
        "destroy at a reaped target",
        world.home.run(&["destroy", "app.pkl", "--simulate"]).shown()
    );

    world.cloud("a").script(&Script::default()).expect("written");
    wait_for("the reaper to make way", || world.apply("net.pkl", &[]).code == Some(0));
    assert_eq!((without_read_times(), world.effects("a")), before);
}
