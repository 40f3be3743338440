//! Without a server, a cancel ends an operation whose process was killed. It starts no step, and resumes no other operation.

use crate::common::{finish, text, wait_for};
use crate::planning::reach::{ELSEWHERE, World, one, resource};
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Pause, Rule, Script};
use serde_json::Value;

/// A world whose stack `net` declares `one`, and `two`, which refers to it.
fn world() -> World {
    let world = World::new();
    let resources = resource("one", "") + &resource("two", &format!("value = {}", one()));
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    world
}

/// Kills a command during its first call of a kind. A cancel may wait for that call's deadline.
fn kill_during(world: &World, call: Operation, arguments: &[&str]) {
    let rule = Rule { id: "stall".to_owned(), before: Pause::WhileScripted, ..Rule::on(call) };
    world.cloud("a").script(&Script { rules: vec![rule], ..Script::default() }).expect("written");
    world.shorten_deadlines();
    let mut child = world.home.command(arguments).spawn().expect("it starts");
    wait_for("the call to stall", || world.cloud("a").look().is_ok_and(|(state, _)| state.used("stall") > 0));
    child.kill().expect("it runs");
    drop(finish(child));
    world.restore_deadlines();
    world.cloud("a").script(&Script::default()).expect("written");
}

fn last_command(world: &World, stack: &str) -> Value {
    world.home.json(&["command", "list", "--stack", stack, "--output-consumer", "machine"])["Commands"][0]
        .clone()
}

#[test]
fn a_killed_apply_is_reported_as_gone_and_creates_nothing_more() {
    let world = world();
    kill_during(&world, Operation::Create, &["apply", "net.pkl", "--yes"]);
    let locked = world.home.run(&["drift", "--stack", "net"]).exits(4);
    assert!(
        locked.stderr.contains("That process is gone. A server or the next `apply`"),
        "{}",
        locked.stderr
    );
    let said = world.home.run(&["drift"]).exits(4).stderr;
    assert!(said.contains("was interrupted. To end it, repeat its command, or run `formwork"), "{said}");

    world.home.run(&["cancel", "--stack", "other"]).exits(1);
    let canceled = world.home.run(&["cancel", "--stack", "net", "--yes"]).ok();
    assert!(canceled.stderr.contains("has stopped"), "{}", canceled.stderr);
    assert_eq!(last_command(&world, "net")["State"], "Canceled");
    assert!(!world.effects("a").contains(&"create two".to_owned()), "{:?}", world.effects("a"));
}

#[test]
fn a_killed_destroy_deletes_nothing_more() {
    let world = world();
    world.apply("net.pkl", &[]).ok();
    kill_during(&world, Operation::Delete, &["destroy", "net.pkl", "--yes"]);
    world.home.run(&["cancel-operation", text(&last_command(&world, "net"), "CommandId")]).ok();
    assert_eq!(last_command(&world, "net")["State"], "Canceled");
    assert!(world.names("a").contains(&"one".to_owned()));
}

#[test]
fn another_killed_operation_is_left_alone() {
    let world = world();
    world.apply("net.pkl", &[]).ok();
    world.write("app.pkl", "app", ELSEWHERE, &resource("three", ""));
    world.write("web.pkl", "web", ELSEWHERE, &resource("four", ""));
    let rule = Rule { id: "stall".to_owned(), before: Pause::WhileScripted, ..Rule::on(Operation::Create) };
    world.cloud("a").script(&Script { rules: vec![rule], ..Script::default() }).expect("written");
    world.shorten_deadlines();
    let agent = world.home.agent();
    let applying = ["app.pkl", "web.pkl"].map(|file| world.home.command(&["apply", file, "--yes"]).spawn());
    wait_for("both calls to stall", || {
        world.cloud("a").look().is_ok_and(|(state, _)| state.used("stall") > 1)
    });
    // The clients go first, or one of them would take the server's place.
    for child in applying {
        let mut child = child.expect("it starts");
        child.kill().expect("it runs");
        drop(finish(child));
    }
    agent.kill();
    world.restore_deadlines();
    world.cloud("a").script(&Script::default()).expect("written");

    world.home.run(&["cancel", "--stack", "app", "--force", "--yes", "--watch"]).ok();
    assert_eq!(last_command(&world, "app")["State"], "Canceled");
    assert_eq!(last_command(&world, "web")["State"], "InProgress");
}
