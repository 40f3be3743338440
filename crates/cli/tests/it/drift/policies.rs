//! Policies of stacks, which an agent acts on: the end of a stack, and its return to what was declared.

use crate::common::wait_for;
use crate::formae::inventory;
use crate::planning::reach::{ELSEWHERE, World, one, resource};
use formwork_plugin_fake_cloud::RESOURCE;
use serde_json::{Map, Value, json};
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;

/// A forma of one stack with policies.
pub(crate) fn write(world: &World, file: &str, stack: &str, policies: &str, target: &str, resources: &str) {
    world.home.write(
        file,
        format!(
            "extends \"@formae/forma.pkl\"\n\nimport \"@formae/formae.pkl\"\nimport \"generic.pkl\"\nimport \"target.pkl\" as cloud\n\n\
             forma {{\n  new formae.Stack {{ label = \"{stack}\"; policies {{ {policies} }} }}\n{target}\n{resources}}}\n"
        ),
    );
}

/// Changes what is called so behind everybody's back.
fn edit(world: &World, name: &str, value: &str) {
    let mut cloud = world.cloud("a");
    let id = world.id("a", name);
    let changes = Map::from_iter([("value".to_owned(), json!(value))]);
    assert!(cloud.edit(&id, &changes).expect("it can be edited"));
}

fn wait_for_a_refusal(world: &World) {
    wait_for("a policy to be refused", || world.home.agent_log().contains("a stack policy failed"));
}

/// Who began the newest operation of a project.
fn actor(world: &World) -> [String; 2] {
    let newest = ["command", "list", "--max-results", "1", "--output-consumer", "machine"];
    let listed = world.home.json(&newest);
    ["Subject", "Source"].map(|key| listed["Commands"][0][key].as_str().unwrap_or_default().to_owned())
}

#[test]
fn a_stack_ends_when_its_time_is_up() {
    let world = World::new();
    let target = world.target("a", "token-1");
    let ttl = "new formae.TTLPolicy { ttl = 1.s }";
    write(&world, "net.pkl", "net", ttl, &target, &resource("one", ""));
    write(&world, "app.pkl", "app", "", ELSEWHERE, &resource("three", &format!("value = {}", one())));
    world.apply("net.pkl", &[]).ok();
    world.apply("app.pkl", &[]).ok();
    // A dependent resource in another stack blocks the deletion until it is gone.
    let _agent = world.home.ticking_agent(&[]);
    wait_for_a_refusal(&world);
    assert_eq!(world.names("a"), ["one", "three"]);
    world.home.run(&["destroy", "app.pkl", "--yes"]).ok();
    wait_for("the stack to end", || world.names("a").is_empty());
    wait_for("its record to go", || inventory(&world.home, "stacks") == json!([]));
    assert_eq!(actor(&world), ["policy:ttl", "stack-expirer"]);
}

#[test]
fn drift_of_a_stack_is_shown_and_changes_nothing() {
    let world = World::new();
    let resources = resource("one", "value = \"mine\"; region = \"EU-West\"") + &resource("two", "");
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    world.apply("net.pkl", &[]).ok();
    let drift = |more: &[&str]| world.home.run(&[&["drift", "--stack", "net"], more].concat());
    let none = drift(&["--detailed-exitcode"]).ok();
    assert!(none.stderr.contains("none (of 2 checked)"), "{}", none.stderr);
    edit(&world, "one", "by hand");
    let two = world.id("a", "two");
    assert!(world.cloud("a").remove(&two).expect("it can be removed"));
    let before = world.effects("a").len();
    let found = drift(&["--detailed-exitcode"]).exits(10);
    let told: Value = found.json();
    assert_eq!((&told["stack"], &told["checked"]), (&json!("net"), &json!(2)));
    assert_eq!(
        told["resources"][0]["changes"],
        json!([{ "path": "/value", "was": "mine", "is": "by hand" }])
    );
    assert_eq!(told["resources"][1]["status"], "gone");
    assert!(found.stderr.contains("\"mine\" → \"by hand\""), "{}", found.stderr);
    assert_eq!(world.effects("a").len(), before, "nothing is done about it");
    let other = world.home.run(&["drift", "--stack", "other"]).exits(1);
    assert!(other.stderr.contains("Stack 'other' not found"), "{}", other.stderr);
}

/// Auto-reconcile restores the latest declaration, even if applying it changed no resource.
#[test]
fn a_stack_goes_back_to_what_was_declared_last() {
    let world = World::new();
    let target = world.target("a", "token-1");
    let often = "new formae.AutoReconcilePolicy { interval = 1.s }";
    let resources = |value: &str| {
        let one = resource("one", &format!("value = \"{value}\""));
        let kept = resource("kept", &format!("value = \"{value}\""));
        one + &kept
    };
    // Live values that a later reconcile accepted count as the latest declaration.
    write(&world, "net.pkl", "net", "", &target, &resources("first"));
    world.apply("net.pkl", &[]).ok();
    edit(&world, "one", "second");
    edit(&world, "kept", "second");
    write(&world, "net.pkl", "net", often, &target, &resources("second"));
    world.apply("net.pkl", &[]).ok();
    let before = world.effects("a").len();

    let _agent = world.home.ticking_agent(&[]);
    world.home.wait_for_ticks();
    assert_eq!(world.value("a", "one", "value"), json!("second"));
    assert_eq!(world.effects("a").len(), before, "it is as it was declared");

    edit(&world, "one", "by hand");
    let kept = world.id("a", "kept");
    assert!(world.cloud("a").remove(&kept).expect("it can be removed"));
    wait_for("it to be as declared", || {
        world.value("a", "one", "value") == json!("second") && world.names("a") == ["kept", "one"]
    });
    assert_eq!(actor(&world), ["policy:auto-reconcile", "auto-reconciler"]);

    // A resource that a user destroyed is not recreated.
    let kept = format!("stack:net type:{RESOURCE} label:kept");
    wait_for("the policy's operation to make way", || {
        world.home.run(&["destroy", "--query", &kept, "--yes"]).code == Some(0)
    });
    world.home.wait_for_ticks();
    assert_eq!(world.names("a"), ["one"]);
    assert_eq!(world.value("a", "one", "value"), Value::from("second"));
}

fn post(world: &World, path: &str) -> (u16, Value) {
    ask(world, "POST", path)
}

/// Asks the agent as its administrator; answers with the status and the body.
pub(crate) fn ask(world: &World, method: &str, path: &str) -> (u16, Value) {
    let mut agent = UnixStream::connect(world.home.data().join("agent.sock")).expect("an agent");
    let token = std::fs::read_to_string(world.home.data().join("admin.token")).expect("a token");
    let head = format!(
        "{method} /api/v1{path} HTTP/1.0\r\nhost: agent\r\nauthorization: Bearer {}\r\ncontent-length: 0\r\n\r\n",
        token.trim()
    );
    agent.write_all(head.as_bytes()).expect("written");
    let mut answer = String::new();
    agent.read_to_string(&mut answer).expect("answered");
    let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
    let (_, body) = answer.split_once("\r\n\r\n").expect("a body");
    (status, serde_json::from_str(body).unwrap_or_else(|error| panic!("{error}: {answer}")))
}

#[test]
fn policies_act_when_they_are_asked_to() {
    let world = World::new();
    let rarely = "new formae.AutoReconcilePolicy { interval = 1.h }";
    let value = |value: &str| resource("one", &format!("value = \"{value}\""));
    write(&world, "net.pkl", "net", rarely, &world.target("a", "token-1"), &value("first"));
    world.apply("net.pkl", &[]).ok();
    let soon = "new formae.TTLPolicy { ttl = 1.s }";
    write(&world, "app.pkl", "app", soon, ELSEWHERE, &resource("three", ""));
    world.apply("app.pkl", &[]).ok();
    edit(&world, "one", "by hand");
    // The TTL is over after this, however busy the machine is.
    std::thread::sleep(std::time::Duration::from_secs(1));

    let _agent = world.home.agent();
    let (status, ended) = post(&world, "/admin/check-ttl");
    // The agent may have been first.
    assert!(status == 200 && (ended[0]["stack"] == "app" || ended == json!([])), "{status} {ended}");
    wait_for("the stack to end", || inventory(&world.home, "stacks")[0]["Label"] == "net");
    assert_eq!(world.names("a"), ["one"]);

    let (status, begun) = post(&world, "/stacks/net/reconcile");
    assert!(status == 202 && begun["command_id"].is_string(), "{status} {begun}");
    wait_for("it to be as declared", || world.value("a", "one", "value") == json!("first"));
    wait_for("the command to end", || post(&world, "/stacks/net/reconcile") == (200, json!({})));
    let (status, missing) = post(&world, "/stacks/other/reconcile");
    assert_eq!((status, &missing["error"]["code"]), (404, &json!("RESOURCE_NOT_FOUND")));
    write(&world, "app.pkl", "app", "", ELSEWHERE, &resource("three", ""));
    world.apply("app.pkl", &[]).ok();
    let (status, refused) = post(&world, "/stacks/app/reconcile");
    assert_eq!((status, &refused["error"]["code"]), (403, &json!("FORBIDDEN")));
}
