//! Ctrl-C: once, twice, and with an agent.

use crate::common::{Home, Ran, finish, many, signal, text, wait_for};
use crate::handlers::world::World;
use crate::operations::stopped::with_hangups;
use formwork_example_handler::Deed;
use rustix::process::Signal;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::process::Child;

const CREATE: [&str; 7] =
    ["create-formation", "--name", "s", "--template-file", "many.json", "--progress", "plain"];

/// The resource whose create lasts until the test releases it.
const GATE: &str = "Gate";

/// Writes a template of 400 resources, of which `made` come before the gate and the others after it.
fn write_gated_template(world: &World, made: usize) {
    let mut template: Value = serde_json::from_str(&many(400)).expect("JSON");
    let mut earlier = Vec::new();
    for (label, resource) in template["resources"].as_object_mut().expect("resources") {
        let index: usize = label.trim_start_matches(char::is_alphabetic).parse().expect("a number");
        if index < made {
            earlier.push(label.clone());
        } else if resource.get("depends_on").is_none() {
            resource["depends_on"] = json!([GATE]);
        }
    }
    template["resources"][GATE] =
        json!({ "type": "channel", "depends_on": earlier, "properties": { "name": "gate", "kind": "sms" } });
    world.home.write("many.json", template.to_string());
    world.misbehave("create", false, Deed::Hold(GATE.into()));
}

/// A deploy in a process of its own that has made some objects and waits at the gate, its stderr in a file.
fn begun(world: &World, made: usize) -> Child {
    write_gated_template(world, made);
    let home = &world.home;
    let stderr = File::create(home.path().join("stderr")).expect("a file");
    let child = home.command(&CREATE).stderr(stderr).spawn().expect("it starts");
    wait_for("some of the objects", || said(home).matches('✓').count() >= made);
    wait_for("the gate", || !world.changes_asked().is_empty());
    child
}

/// Presses Ctrl-C, and opens the gate once the deploy has noticed.
fn cancel(world: &World, child: &Child) {
    signal(child, Signal::INT);
    wait_for("the cancellation", || said(&world.home).contains("canceling: "));
    world.handler.release(GATE);
}

fn said(home: &Home) -> String {
    fs::read_to_string(home.path().join("stderr")).unwrap_or_default()
}

fn ended(home: &Home, child: Child) -> Ran {
    let ran = finish(child);
    Ran { stderr: said(home), ..ran }
}

#[test]
fn the_first_ctrl_c_cancels_and_everything_is_rolled_back() {
    let world = World::new();
    let home = &world.home;
    let child = begun(&world, 10);
    cancel(&world, &child);
    let ran = ended(home, child).exits(130);
    for part in [
        "canceling: waiting for the running steps",
        "✓ rollback memory Memory0",
        "canceled after",
        "CANCELED: ",
    ] {
        assert!(ran.stderr.contains(part), "no `{part}` in {}", ran.stderr);
    }
    assert_eq!(ran.json()["status"], "failed");
    assert_eq!(home.objects(), Vec::<Value>::new());
    let id = text(&ran.json(), "id").to_owned();
    assert_eq!(home.json(&["update-formation", &id, "--template-file", "many.json"])["status"], "active");
}

#[test]
fn the_second_ctrl_c_leaves_now_and_the_rest_of_the_rollback_needs_confirmation() {
    // On a busy machine the rollback may be over before the second signal comes.
    for _ in 0..8 {
        let world = World::new();
        let home = &world.home;
        let child = begun(&world, 200);
        cancel(&world, &child);
        wait_for("the rollback to begin", || said(home).contains("✓ rollback channel Gate"));
        // The process may be gone already.
        let pid = i32::try_from(child.id()).ok().and_then(rustix::process::Pid::from_raw).expect("a pid");
        let _ = rustix::process::kill_process(pid, Signal::INT);
        let ran = ended(home, child).exits(130);
        let Some((_, rest)) = ran.stderr.split_once("exiting: operation ") else { continue };
        assert_eq!(ran.stdout, "");
        let operation = rest.split(' ').next().expect("an id").to_owned();
        assert!(rest.contains("to end it, repeat the command or run `cancel`"), "{rest}");

        let left = home.objects().len();
        if left == 0 {
            continue;
        }
        let next = home.run(&["create-document", "--title", "t", "--content", "c"]).ok();
        assert!(next.stderr.contains("was interrupted, and its rollback would delete:"), "{}", next.stderr);
        assert_eq!(home.objects().len(), left + 1);
        home.run(&["cancel", &operation, "--yes"]).ok();
        assert_eq!(home.objects().len(), 1, "the document alone");
        assert_eq!(home.json(&["get-operation", &operation])["error"]["code"], "CANCELED");
        return;
    }
    panic!("the rollback was always faster than the second signal");
}

#[test]
fn ctrl_c_and_sigterm_cancel_on_a_server_too() {
    for stop in [Signal::INT, Signal::TERM] {
        let world = World::new();
        let home = &world.home;
        let _agent = home.agent();
        let child = begun(&world, 10);
        signal(&child, stop);
        wait_for("the cancel", || {
            let formation = text(&home.json(&["list-formations"])["data"][0], "id").to_owned();
            let operation =
                text(&home.json(&["list-formation-events", &formation])["data"][0], "id").to_owned();
            let listed = home.json(&["list-audit-entries", "--limit", "100"]).to_string();
            listed.contains(&operation) && listed.contains(r#""cancel":true"#)
        });
        world.handler.release(GATE);
        assert_eq!(ended(home, child).exits(130).json()["error"]["code"], "CANCELED");
        assert_eq!(home.objects(), Vec::<Value>::new());
    }
}

#[test]
fn a_hangup_and_ctrl_c_in_a_watcher_leave_the_deploy_to_its_server() {
    let world = World::new();
    let home = &world.home;
    let _agent = home.agent();
    write_gated_template(&world, 10);
    let stderr = || File::create(home.path().join("stderr")).expect("a file");
    let mut create = with_hangups(home, home.command(&CREATE));
    let child = create.stderr(stderr()).spawn().expect("it starts");
    wait_for("some of the objects", || said(home).matches('✓').count() >= 10);
    signal(&child, Signal::HUP);
    let ran = ended(home, child).exits(130);
    let (_, rest) = ran.stderr.split_once("detached: operation ").expect("it says so");
    let operation = rest.split(' ').next().expect("an id");
    assert!(rest.contains(&format!("follow it:  formwork watch-operation {operation}\n")), "{rest}");
    assert!(rest.contains(&format!("stop it:    formwork cancel-operation {operation}\n")), "{rest}");
    let mut watch = home.command(&["watch-operation", operation, "--progress", "plain"]);
    let watcher = watch.stderr(stderr()).spawn().expect("it starts");
    wait_for("the watcher", || said(home).contains('✓'));
    signal(&watcher, Signal::INT);
    assert!(ended(home, watcher).exits(130).stderr.contains("detached: "));
    world.handler.release(GATE);
    home.run(&["watch-operation", operation]).ok();
    assert_eq!(home.json(&["list-formations"])["data"][0]["status"], "active");
}

#[test]
fn a_deploy_in_the_agent_is_canceled_by_command() {
    let world = World::new();
    let home = &world.home;
    let _agent = home.agent();
    write_gated_template(&world, 10);
    let begun = home.json(&["create-formation", "--name", "s", "--template-file", "many.json", "--no-wait"]);
    let operation = text(&begun, "operation_id");
    home.run(&["cancel-operation", operation]).ok();
    world.handler.release(GATE);
    let watched = home.run(&["watch-operation", operation]).exits(1);
    assert_eq!(watched.json()["error"]["code"], "CANCELED");
    assert_eq!(home.objects(), Vec::<Value>::new());
}
