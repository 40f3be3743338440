//! Many people at once: previews side by side, waiting for a lock, a cancel through another server, and one file's drift.

use crate::common::{Home, Ran, finish, scrubbed, wait_for};
use crate::planning::reach::{ELSEWHERE, World, resource};
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Pause, Rule, Script};
use formwork_rig::TestPostgres;
use serde_json::json;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::Child;

fn start(home: &Home, line: &str) -> Child {
    home.command(&line.split(' ').collect::<Vec<_>>()).spawn().expect("it starts")
}

fn run(home: &Home, line: &str) -> Ran {
    finish(start(home, line))
}

const PREVIEW: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {
  new formae.Stack { label = "NAME" }
  new formae.Target { label = "NAME"; config = new target.Config { root = "HOME/NAME" } }
  for (name in List("a", "b", "c")) { new fs.File { label = name; path = name; content = "NAME" } }
}
"#;

/// A home whose state is in SQLite, and one whose state is in PostgreSQL if there is a server.
fn homes() -> impl Iterator<Item = Home> {
    let on_postgres = TestPostgres::shared().map(|server| {
        let mut home = Home::new();
        home.set("FORMWORK_DATABASE_URL", server.fresh_url());
        home
    });
    std::iter::once(Home::new()).chain(on_postgres)
}

/// Applies previews with their own targets at once, and then destroys them at once.
fn previews_at_once(count: usize) {
    for home in homes() {
        run(&home, "project init . --include local").ok();
        let _agent = home.agent();
        let names: Vec<String> = (0..count).map(|number| format!("pr-{number}")).collect();
        for name in &names {
            fs::create_dir(home.path().join(name)).expect("made");
            let text = PREVIEW.replace("NAME", name).replace("HOME", &home.path().display().to_string());
            home.write(&format!("{name}.pkl"), text);
        }
        for (verb, files) in [("apply", 3), ("destroy", 0)] {
            let all: Vec<Child> =
                names.iter().map(|name| start(&home, &format!("{verb} {name}.pkl --yes"))).collect();
            for (name, child) in names.iter().zip(all) {
                finish(child).ok();
                assert_eq!(
                    fs::read_dir(home.path().join(name)).expect("it is there").count(),
                    files,
                    "{name}"
                );
            }
        }
    }
}

#[test]
fn previews_with_their_own_targets_are_applied_and_destroyed_at_once() {
    previews_at_once(4);
}

#[test]
#[ignore = "runs 120 commands"]
fn thirty_previews_at_once() {
    previews_at_once(30);
}

/// Starts to apply `net.pkl`, whose create of `one` waits for [`release`].
fn stalled(world: &World) -> Child {
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resource("one", ""));
    let rule = Rule {
        id: "stall".to_owned(),
        before: Pause::WhileScripted,
        ..Rule::on(Operation::Create).label("one")
    };
    world.cloud("a").script(&Script { rules: vec![rule], ..Script::default() }).expect("written");
    let applying = start(&world.home, "apply net.pkl --yes");
    wait_for("the call to stall", || world.cloud("a").look().is_ok_and(|(state, _)| state.used("stall") > 0));
    applying
}

fn release(world: &World) {
    world.cloud("a").script(&Script::default()).expect("written");
}

/// Starts a command, and returns when it says that it waits for a lock.
fn waiting(home: &Home, line: &str) -> Child {
    let mut child = start(home, &format!("{line} --lock-timeout 10m"));
    let mut said = BufReader::new(child.stderr.as_mut().expect("it is piped")).lines().map_while(Result::ok);
    assert!(said.any(|line| line.starts_with("waiting up to 600 s for a lock: The stack `net`")), "{line}");
    child
}

#[test]
fn a_command_waits_for_a_lock_and_plans_again_unless_its_plan_was_approved() {
    let world = World::new();
    let _agent = world.home.agent();
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resource("zero", ""));
    world.apply("net.pkl", &[]).ok();
    world.write("more.pkl", "net", ELSEWHERE, &resource("two", ""));
    run(&world.home, "apply more.pkl --mode patch --plan-out more.plan").ok();
    let applying = stalled(&world);

    let refused =
        run(&world.home, "apply more.pkl --mode patch --yes --lock-timeout 1s --progress none").exits(4);
    let about_lock = |line: &&str| ["waiting", "error", "hint"].iter().any(|start| line.starts_with(start));
    let mut settings = scrubbed();
    settings.add_filter(r"\bop_\w{16}", "op_[id]");
    settings.add_filter(r"on \S+ \(process \d+\)", "on [host] (process [pid])");
    settings.bind(|| {
        insta::assert_snapshot!(
            "lock_timeout",
            refused.stderr.lines().filter(about_lock).collect::<Vec<_>>().join("\n")
        );
    });

    world.write("last.pkl", "net", ELSEWHERE, &resource("two", "value = \"last\""));
    let replanned = waiting(&world.home, "apply last.pkl --mode patch --yes");
    release(&world);
    finish(applying).ok();
    finish(replanned).ok();
    assert_eq!(world.names("a"), ["one", "two"]);
    run(&world.home, "apply --plan more.plan --yes --lock-timeout 10m").exits(3);
    assert_eq!(world.value("a", "two", "value"), "last");
}

#[test]
fn an_operation_is_canceled_through_another_server() {
    let Some(server) = TestPostgres::shared() else { return };
    let mut world = World::new();
    let mut other = Home::new();
    let url = server.fresh_url();
    for home in [&mut world.home, &mut other] {
        home.set("FORMWORK_DATABASE_URL", url.clone());
        home.set("FORMWORK_INSTANCE_KEY", "ab".repeat(32));
    }
    let _agent = world.home.agent();
    let applying = stalled(&world);
    run(&other, "cancel --query stack:net").ok();
    let listed = run(&other, "command list --output-consumer machine").ok().json();
    assert_eq!(listed["Commands"][0]["State"], "Canceling");
    run(&other, "cancel --query stack:net --force --yes").ok();
    let ran = finish(applying).exits(1);
    assert!(ran.stderr.contains("canceled"), "{}", ran.stderr);
    release(&world);
}

#[test]
fn the_drift_of_a_file_is_that_of_its_own_resources() {
    let world = World::new();
    world.write("mine.pkl", "mine", &world.target("a", "token-1"), &resource("one", "value = \"x\""));
    world.write("theirs.pkl", "theirs", ELSEWHERE, &resource("two", "value = \"x\""));
    world.write("patch.pkl", "mine", ELSEWHERE, &resource("three", "value = \"x\""));
    let both = resource("one", "value = \"x\"") + &resource("three", "value = \"x\"");
    world.write("both.pkl", "mine", &world.target("a", "token-1"), &both);
    world.write("new.pkl", "new", ELSEWHERE, &resource("four", ""));
    for line in ["apply both.pkl --yes", "apply theirs.pkl --yes"] {
        run(&world.home, line).ok();
    }
    let edit = json!({ "value": "by hand" });
    for name in ["two", "three"] {
        let edited = world.cloud("a").edit(&world.id("a", name), edit.as_object().expect("an object"));
        assert!(edited.expect("it can be edited"));
    }
    let mine = run(&world.home, "drift --file mine.pkl --diff --detailed-exitcode").ok();
    assert!(!mine.shown().contains("by hand") && !mine.shown().contains("theirs"), "{}", mine.shown());
    let patched = run(&world.home, "drift patch.pkl --detailed-exitcode").exits(10).json();
    assert_eq!(patched["stacks"][0]["resources"][0]["logical_id"], "three");
    run(&world.home, "drift mine --file mine.pkl --detailed-exitcode").exits(10);
    assert!(run(&world.home, "drift new.pkl").exits(1).stderr.contains("has never seen this project"));
    run(&world.home, "drift new.pkl --project-id proj_mistyped").exits(1);
}
