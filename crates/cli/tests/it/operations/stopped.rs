//! Stopped work does not continue behind the user's back (INV-35).

use crate::common::{Home, Ran, finish, signal, text, wait_for};
use crate::planning::reach::{World, one, reference, resource};
use formwork_core_model::OperationErrorCode;
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Pause, Rule, Script};
use rustix::process::Signal;
use std::process::{Child, Command, Stdio};

/// Gives a world a project with two environments. The stack `net` has `one`, and `two`, which refers to it.
fn with_project(world: World) -> World {
    world.home.write("formwork.json", r#"{"id": "shop", "environments": {"dev": {}, "prod": {}}}"#);
    let resources = resource("one", "") + &resource("two", &format!("value = {}", one()));
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    world
}

fn command(world: &World, line: &str) -> Command {
    world.home.command(&line.split(' ').collect::<Vec<_>>())
}

/// The command, started by a program such as `nohup`.
fn wrapped(home: &Home, wrapper: &[&str], command: &Command) -> Command {
    let mut outer = Command::new(wrapper[0]);
    outer.args(&wrapper[1..]).arg(command.get_program()).args(command.get_args());
    outer.current_dir(home.path()).env_clear();
    outer.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    outer.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    outer
}

/// Under `nohup`, the tests would pass an ignored SIGHUP on to the command. Only GNU's `env` can reset it.
pub(crate) fn with_hangups(home: &Home, command: Command) -> Command {
    if cfg!(target_os = "linux") {
        wrapped(home, &["env", "--default-signal=HUP"], &command)
    } else {
        command
    }
}

fn run(world: &World, line: &str) -> Ran {
    finish(command(world, line).spawn().expect("it starts"))
}

/// Starts a command, and returns when its call for `two` waits to be released.
fn stalled(world: &World, call: Rule, mut command: Command) -> Child {
    let stalls = || world.cloud("a").look().map_or(0, |(state, _)| state.used("stall"));
    let earlier = stalls();
    let rule = Rule { id: "stall".to_owned(), ..call.label("two") };
    world.cloud("a").script(&Script { rules: vec![rule], ..Script::default() }).expect("written");
    let child = command.spawn().expect("it starts");
    wait_for("the call to stall", || stalls() > earlier);
    child
}

fn before(call: Operation) -> Rule {
    Rule { before: Pause::WhileScripted, ..Rule::on(call) }
}

fn release(world: &World) {
    world.cloud("a").script(&Script::default()).expect("written");
}

/// Kills a command during its call for `two`. The next command may wait for that call's deadline.
fn kill_during(world: &World, call: Rule, line: &str) {
    world.shorten_deadlines();
    let mut child = stalled(world, call, command(world, line));
    child.kill().expect("it runs");
    drop(finish(child));
    world.restore_deadlines();
    release(world);
}

fn never_arrives(call: Operation) -> Rule {
    Rule { before: Pause::Hang, ..Rule::on(call) }
}

#[test]
fn sigterm_and_sighup_cancel_unless_the_hangup_is_ignored() {
    let world = with_project(World::new());
    for stop in [Signal::TERM, Signal::HUP] {
        run(&world, "apply net.pkl --environment prod --yes").ok();
        let destroy = command(&world, "destroy net.pkl --environment prod --yes");
        let child = stalled(&world, before(Operation::Delete), with_hangups(&world.home, destroy));
        signal(&child, stop);
        wait_for("the cancel", || {
            let listed = run(&world, "command list --output-consumer machine").ok().json();
            listed["Commands"][0]["State"] == "Canceling"
        });
        release(&world);
        finish(child).exits(130);
        assert_eq!(world.names("a"), ["one"]);
    }

    let apply = command(&world, "apply net.pkl --environment prod --yes");
    let child = stalled(&world, before(Operation::Create), wrapped(&world.home, &["nohup"], &apply));
    signal(&child, Signal::HUP);
    release(&world);
    finish(child).ok();
    assert_eq!(world.names("a"), ["one", "two"]);
}

#[test]
fn a_killed_destroy_goes_on_only_in_a_confirmed_destroy() {
    let world = with_project(World::new());
    run(&world, "apply net.pkl --environment prod --yes").ok();
    kill_during(&world, never_arrives(Operation::Delete), "destroy net.pkl --environment prod --yes");

    let other = run(&world, "create-memory --name m --environment dev").ok();
    let report = "is not resumed here: it belongs to the environment `prod` of the project `shop`";
    assert!(other.stderr.contains(report) && !other.stderr.contains("recovering"), "{}", other.stderr);

    let unconfirmed = run(&world, "destroy net.pkl --environment prod").exits(2);
    assert!(unconfirmed.stderr.contains("are left to the next plan"), "{}", unconfirmed.stderr);
    assert_eq!(world.names("a"), ["one", "two"]);

    run(&world, "destroy --stack net --environment prod --yes").ok();
    assert_eq!(world.names("a"), Vec::<String>::new());
}

#[test]
fn one_signal_ends_the_wait_for_a_killed_call_and_cancels_nothing() {
    let world = with_project(World::new());
    run(&world, "apply net.pkl --environment prod --yes").ok();
    let destroy = "destroy net.pkl --environment prod --yes";
    let mut killed = stalled(&world, never_arrives(Operation::Delete), command(&world, destroy));
    killed.kill().expect("it runs");
    drop(finish(killed));
    release(&world);

    let log = world.home.path().join("stderr");
    let stderr = std::fs::File::create(&log).expect("a file");
    let child = command(&world, destroy).stderr(stderr).spawn().expect("it starts");
    wait_for("the wait", || std::fs::read_to_string(&log).is_ok_and(|said| said.contains("waiting until")));
    signal(&child, Signal::TERM);
    finish(child).exits(130);
    let listed = run(&world, "command list --output-consumer machine").ok().json();
    assert_eq!(listed["Commands"][0]["State"], "InProgress");
}

#[test]
fn a_killed_saved_plan_is_resumed_where_it_ran_but_not_in_another_environment() {
    let world = with_project(World::new());
    run(&world, "apply net.pkl --environment prod --plan-out net.plan").ok();
    let job = tempfile::tempdir().expect("a directory");
    std::fs::copy(world.home.path().join("net.plan"), job.path().join("net.plan")).expect("copied");
    let apply_in_job = || {
        let mut apply = command(&world, "apply --plan net.plan --yes");
        apply.current_dir(job.path());
        apply
    };
    let mut child = stalled(&world, never_arrives(Operation::Create), apply_in_job());
    child.kill().expect("it runs");
    drop(finish(child));
    release(&world);

    let other = run(&world, "create-memory --name m --environment dev").ok();
    assert!(other.stderr.contains("run `formwork --environment prod cancel op_"), "{}", other.stderr);
    assert_eq!(world.names("a"), ["one"]);
    finish(apply_in_job().spawn().expect("it starts")).ok();
    assert_eq!(world.names("a"), ["one", "two"]);
    finish(apply_in_job().spawn().expect("it starts")).exits(3);
}

#[test]
fn the_approval_of_a_killed_review_covers_its_remaining_steps_and_nothing_else() {
    let world = with_project(World::new());
    let declare = |value: &str| {
        let after_two = format!("value = {}", reference("FAKE::Test::Resource", "two", "net", "value"));
        let resources = resource("two", &format!("value = \"{value}\"")) + &resource("three", &after_two);
        world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    };
    declare("old");
    run(&world, "apply net.pkl --environment prod --yes").ok();
    let password = "correct horse battery";
    let admin = [("FORMWORK_ADMIN_USERNAME", "ada"), ("FORMWORK_ADMIN_PASSWORD", password)];
    drop(world.home.agent_with(&[], &admin));
    let login = world.home.run_fed(&["login", "--username", "ada"], password.as_bytes()).ok().json();
    run(&world, "review require --stack net").ok();
    declare("approved");
    let review =
        run(&world, "plan net.pkl --environment prod --submit --output-consumer machine").ok().json();
    let review = text(&review, "id");
    let mut approve = command(&world, &format!("review approve {review} --environment prod"));
    finish(approve.env("FORMWORK_TOKEN", text(&login, "token")).spawn().expect("it starts")).ok();
    let apply = format!("review apply {review} --environment prod");
    kill_during(&world, never_arrives(Operation::Update), &apply);

    declare("other");
    let other = run(&world, "apply net.pkl --environment prod --yes");
    assert!(other.stderr.contains("APPROVAL_REQUIRED"), "{}", other.stderr);
    assert_eq!(world.value("a", "three", "value"), "old");
    run(&world, &apply).ok();
    assert_eq!(world.value("a", "three", "value"), "approved");
    assert!(run(&world, &apply).exits(3).stderr.contains("already applied"));
}

#[test]
fn repeating_a_destroy_that_was_killed_in_its_last_delete_succeeds() {
    let world = with_project(World::new());
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resource("two", ""));
    run(&world, "apply net.pkl --environment prod --yes").ok();
    let destroy = "destroy --stack net --environment prod --yes";
    let unanswered = Rule { after: Pause::Hang, ..Rule::on(Operation::Delete) };
    let mut child = stalled(&world, unanswered, command(&world, destroy));
    wait_for("the delete", || world.names("a").is_empty());
    child.kill().expect("it runs");
    drop(finish(child));
    run(&world, destroy).ok();
}

#[test]
fn the_rollback_of_a_killed_apply_is_shown_and_needs_its_own_confirmation() {
    let apply = "apply net.pkl --environment prod --on-failure rollback --yes";
    for (next, expected) in [("cancel --environment prod --yes", vec![]), (apply, vec!["one", "two"])] {
        let world = with_project(World::new());
        kill_during(&world, never_arrives(Operation::Create), apply);
        let created = world.id("a", "one");

        let elsewhere = run(&world, "cancel --environment dev --yes").exits(1).stderr;
        assert!(elsewhere.contains("is in progress in the environment `dev`"), "{elsewhere}");
        let asked = run(&world, "cancel --environment prod").exits(2);
        let shown = format!("its rollback would delete:\n  - FAKE::Test::Resource net/one ({created})");
        assert!(asked.stderr.contains(&shown), "{}", asked.stderr);
        assert_eq!(world.names("a"), ["one"]);

        run(&world, next).ok();
        assert_eq!(world.names("a"), expected);
        assert_eq!(world.effects("a").contains(&format!("delete {created}")), expected.is_empty());
    }
}

#[test]
fn the_signal_that_cancels_an_apply_is_not_one_for_its_restore() {
    let world = with_project(World::new());
    let after_two = format!("value = {}", reference("FAKE::Test::Resource", "two", "net", "value"));
    let resources = resource("two", "value = \"v\"") + &resource("three", &after_two);
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    let apply = command(&world, "apply net.pkl --environment prod --on-failure restore --yes");
    let child = stalled(&world, before(Operation::Create), apply);
    signal(&child, Signal::INT);
    wait_for("the cancel", || {
        let listed = run(&world, "command list --output-consumer machine").ok().json();
        listed["Commands"][0]["State"] == "Canceling"
    });
    release(&world);

    let said = finish(child).exits(130).stderr;
    let (_, restore) = said.split_once("restoring the state").expect("a restore");
    assert!(restore.contains("done in") && !restore.contains("cancel"), "{said}");
}

#[test]
fn a_restore_ends_with_its_report_also_after_a_kill() {
    let world = with_project(World::new());
    let declare = |resources: &str| world.write("net.pkl", "net", &world.target("a", "token-1"), resources);
    declare(&resource("two", "value = \"old\""));
    run(&world, "apply net.pkl --environment prod --yes").ok();
    let after_two = format!("value = {}", reference("FAKE::Test::Resource", "two", "net", "value"));
    declare(&(resource("one", "") + &resource("two", "value = \"new\"") + &resource("bad", &after_two)));
    let refusal = Rule::on(Operation::Create).label("bad").refuse(OperationErrorCode::InvalidRequest, "no");
    let script = |rules| world.cloud("a").script(&Script { rules, ..Script::default() }).expect("written");
    let assert_restored = || {
        assert_eq!(world.names("a"), ["two"]);
        assert_eq!(world.value("a", "two", "value"), "old");
    };
    let apply = "apply net.pkl --environment prod --on-failure restore --yes";

    script(vec![refusal.clone()]);
    let report = run(&world, &format!("{apply} --output-consumer machine")).exits(1).json();
    assert_eq!(report["restore"]["status"], "restored", "{report}");
    assert_restored();

    let stall = Rule { id: "stall".to_owned(), ..never_arrives(Operation::Delete) };
    script(vec![refusal, stall]);
    world.shorten_deadlines();
    let mut child = command(&world, apply).spawn().expect("it starts");
    wait_for("the restore's delete", || {
        world.cloud("a").look().is_ok_and(|(state, _)| state.used("stall") > 0)
    });
    child.kill().expect("it runs");
    drop(finish(child));
    world.restore_deadlines();
    release(&world);
    let asked = run(&world, "destroy net.pkl --environment prod").exits(2).stderr;
    assert!(asked.contains("its restore would delete:\n  - FAKE::Test::Resource net/one"), "{asked}");
    let id = asked.split_whitespace().find(|word| word.starts_with("op_")).expect("the apply's id");
    let finished = run(&world, &format!("cancel {id} --environment prod --yes")).ok().stderr;
    assert!(finished.contains("restore: everything is restored\n  deleted `one`"), "{finished}");
    assert_restored();
}
