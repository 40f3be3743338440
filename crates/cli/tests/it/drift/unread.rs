//! Commands that cannot read what they check.

use crate::golden;
use crate::planning::reach::{World, resource};
use formwork_plugin::{Operation, OperationErrorCode};
use formwork_plugin_fake_cloud::{Outcome, RESOURCE, Rule, Script, Told};
use serde_json::json;

/// Makes a cloud reject every read.
fn reject_reads(world: &World, cloud: &str) {
    let rule = Rule {
        operation: Some(Operation::Read),
        times: u32::MAX,
        outcome: Outcome::Refuse(Told {
            code: OperationErrorCode::AccessDenied,
            message: "token expired".into(),
        }),
        ..Rule::default()
    };
    let script = Script { rules: vec![rule], ..Script::default() };
    world.cloud(cloud).script(&script).expect("written");
}

#[test]
fn one_unreadable_target_of_two_fails_every_check_that_covers_it() {
    let world = World::new();
    let run = |line: &str| world.home.run(&line.split(' ').collect::<Vec<_>>());
    let resources = resource("one", "") + &resource("two", "");
    world.write("main.pkl", "net", &world.target("a", "token-1"), &resources);
    world.write(
        "app.pkl",
        "app",
        &world.target("b", "token-1").replace("here", "there"),
        &resource("three", ""),
    );
    run("apply --yes").ok();
    run("apply app.pkl --yes").ok();
    reject_reads(&world, "a");

    let drift = run("drift --detailed-exitcode").exits(1);
    let without_id = |text: String, name| text.replace(&format!("{} ", world.id("a", name)), "[id] ");
    golden!("drift_unread", ["one", "two"].into_iter().fold(drift.stderr.clone(), without_id));
    let report = drift.json();
    assert_eq!([&report["drifted"], &report["incomplete"], &report["stacks"][1]["incomplete"]], [true; 3]);
    assert_eq!(run("drift app --detailed-exitcode").ok().json().get("incomplete"), None);
    assert_eq!(run("sync --output-consumer machine").exits(1).json()["incomplete"], true);
    golden!("plan_unread", run("plan").exits(1).stderr);
    for line in ["apply --yes --force", "drift --absorb --yes"] {
        assert!(run(line).exits(1).stderr.contains("token expired"), "{line}");
    }
}

#[test]
fn a_rejected_token_can_be_replaced() {
    let world = World::new();
    let apply = |token| {
        world.write("net.pkl", "net", &world.target("a", token), &resource("one", ""));
        world.apply("net.pkl", &[])
    };
    apply("token-1").ok();
    // The stored token still reads the object.
    apply("").ok();
    apply("").exits(1);
    let found = world.home.run(&["discover", "--output-consumer", "machine"]).exits(1).json();
    assert_eq!(found["incomplete"], true);
    apply("token-2").ok();
    world.home.run(&["drift", "--detailed-exitcode"]).ok();
}

#[test]
fn a_template_changes_an_unread_object_only_by_force() {
    let world = World::new();
    let run = |line: &str| world.home.run(&line.split(' ').collect::<Vec<_>>());
    let declare = |value: &str| {
        let config = json!({ "Type": "FAKE", "Directory": world.directory("a"), "Token": "token-1" });
        let resources = json!({
            "Here": { "type": "target", "properties": { "namespace": "FAKE", "config": config } },
            "One": { "type": RESOURCE, "target": "Here", "properties": { "name": "one", "value": value } },
        });
        world.home.write("site.json", json!({ "resources": resources }).to_string());
    };
    declare("old");
    run("apply site.json --stack site --yes").ok();
    reject_reads(&world, "a");
    run("drift site").exits(1);
    run("apply site.json --stack site --yes --force").exits(1);
    declare("new");
    run("plan site.json --stack site").exits(1);
    run("apply site.json --stack site --yes").exits(1);
    assert_eq!(world.value("a", "one", "value"), "old");
    run("apply site.json --stack site --yes --force").ok();
    assert_eq!(world.value("a", "one", "value"), "new");
}
