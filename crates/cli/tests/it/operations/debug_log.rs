//! `FORMWORK_LOG=debug` explains an apply.

use crate::common::Home;
use crate::planning::reach::World;
use crate::plugins::real::targets;
use formwork_plugin::{Operation, OperationErrorCode};
use formwork_plugin_fake_cloud::{Rule, Script};
use formwork_rig::TestPostgres;
use serde_json::json;

#[test]
fn the_log_explains_a_replacement_and_its_delay_without_values() {
    let world = World::new();
    let declare = |name: &str| {
        let resource = format!("  new cloud.Linked {{ label = \"db\"; name = \"{name}\" }}\n");
        world.write("net.pkl", "net", &world.target("a", "canary-token"), &resource);
    };
    declare("canary-one");
    world.apply("net.pkl", &[]).ok();
    declare("canary-two");
    let throttle = Rule::on(Operation::Create).refuse(OperationErrorCode::Throttling, "canary-message");
    let rules = vec![Rule { id: "throttle".to_owned(), times: 1, ..throttle }];
    world.cloud("a").script(&Script { rules, ..Script::default() }).expect("written");

    let ran = world.home.run_with(&["apply", "net.pkl", "--yes"], &[("FORMWORK_LOG", "debug")]).ok();

    let lines: Vec<&str> = ran.stderr.lines().filter(|line| line.contains(" DEBUG ")).collect();
    let log = lines.join("\n").replace('"', "");
    let expected: [&[&str]; 9] = [
        &["formwork::process", "started a plugin", "elapsed_ms="],
        &["formwork::call", "resource=db", "call=read", "outcome=ok", "elapsed_ms="],
        &["formwork::stage", "stage=consult", "net", "elapsed_ms="],
        &["formwork::plan", "stack=net resource=db", "action=replace", "`db.name` changed"],
        &["formwork::guard", "guard=drift", "net", "elapsed_ms="],
        &["formwork::call", "stack=net resource=db", "call=create", "outcome=throttled"],
        &["formwork::limit", "reason=throttled"],
        &["formwork::wait", "stack=net resource=db", "wait_ms="],
        &["formwork::step", "stack=net resource=db", "status=Succeeded"],
    ];
    for parts in expected {
        assert!(log.lines().any(|line| parts.iter().all(|part| line.contains(part))), "{parts:?}\n{log}");
    }
    for phase in ["select", "declare", "load", "complete", "plan", "record", "prepare"] {
        assert!(log.contains(&format!("stage={phase} stacks=")), "{phase}\n{log}");
    }
    assert!(!log.contains("canary"), "{log}");
}

#[test]
fn a_retry_inside_a_plugin_is_logged_with_its_resource() {
    let Some(server) = TestPostgres::shared() else { return };
    server.execute("postgres", "CREATE DATABASE logged_retry");
    // Only the first statement fails, because a sequence is not rolled back.
    server.execute(
        "logged_retry",
        "CREATE SEQUENCE attempts;
         CREATE FUNCTION block() RETURNS event_trigger LANGUAGE plpgsql AS
           $$ BEGIN IF nextval('public.attempts') = 1 THEN RAISE lock_not_available; END IF; END $$;
         CREATE EVENT TRIGGER block ON ddl_command_start EXECUTE FUNCTION block()",
    );
    let home = Home::new();
    let mut resources = targets(home.path(), server);
    resources["App"] = json!({
        "type": "POSTGRES::Database::Schema", "target": "Server",
        "properties": { "database": "logged_retry", "name": "app" },
    });
    home.write("app.json", json!({ "resources": resources }).to_string());

    let apply = ["apply", "app.json", "--stack", "shop", "--yes"];
    let log = home.run_with(&apply, &[("FORMWORK_LOG", "debug")]).ok().stderr.replace(['"', '\\'], "");

    let parts = ["formwork::wait", "stack=", "resource=App", "55P03", "wait_ms=500"];
    assert!(log.lines().any(|line| parts.iter().all(|part| line.contains(part))), "{log}");
}
