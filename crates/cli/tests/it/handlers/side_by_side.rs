//! Commands without a server, side by side: none depends on another's process (INV-34).

use crate::common::{finish, wait_for};
use crate::handlers::world::{World, one};
use formwork_example_handler::Deed;
use serde_json::json;
use std::process::Child;

/// Begins a deploy of one channel, and waits until its handler has been asked for it.
fn deploying(world: &World, name: &str, deed: Deed) -> Child {
    let before = world.asked().iter().filter(|asked| asked.starts_with("create")).count();
    world.misbehave("create", true, deed);
    let file = format!("{name}.json");
    world.home.write(&file, one(name, "sms").to_string());
    let create = ["create-formation", "--name", name, "--template-file", &file];
    let child = world.home.command(&create).spawn().expect("it starts");
    wait_for("the handler to be asked", || {
        world.asked().iter().filter(|asked| asked.starts_with("create")).count() > before
    });
    child
}

#[test]
fn a_command_ends_while_one_that_began_later_still_runs() {
    let world = World::new();
    let first = deploying(&world, "h", Deed::Hold("h".into()));
    let second = deploying(&world, "g", Deed::Hold("g".into()));
    world.handler.release("h");
    finish(first).ok();
    world.handler.release("g");
    finish(second).ok();
    assert_eq!(world.channels().len(), 2);
}

#[test]
fn a_killed_command_takes_no_other_with_it() {
    let world = World::new();
    let mut first = deploying(&world, "h", Deed::Hang);
    let second = deploying(&world, "g", Deed::Hold("g".into()));
    first.kill().expect("it runs");
    finish(first);
    let statuses = || {
        let all = world.home.json(&["list-formations"]);
        json!([all["data"][0]["status"], all["data"][1]["status"]])
    };
    assert_eq!(statuses(), json!(["creating", "creating"]));
    for (name, state) in [("h", "That process is gone"), ("g", "Wait for it")] {
        let locked = world.home.run(&["drift", "--stack", name]).exits(4);
        assert!(locked.stderr.contains(state), "{}", locked.stderr);
    }
    world.handler.release("g");
    finish(second).ok();
    assert_eq!(statuses(), json!(["creating", "active"]));
    assert_eq!(world.changes_asked(), ["create", "create"]);
}
