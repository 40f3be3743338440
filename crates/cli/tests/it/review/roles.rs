//! A team with the ready-made roles, on a server.

use crate::common::{Agent, Home, Ran, text};
use crate::formae::{bucket, forma, names, project};
use crate::plugins::real::install;
use formwork_rig::TestPostgres;

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

fn by(home: &Home, token: &str, line: &str) -> Ran {
    home.run_with(&line.split(' ').collect::<Vec<_>>(), &[("FORMWORK_TOKEN", token)])
}

/// Applies and guards a stack, and then adds a bucket to its source.
fn guard(home: &Home) -> Agent {
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    run(home, "apply main.pkl --mode reconcile --yes").ok();
    let agent = home.agent();
    run(home, "review require --stack site").ok();
    home.write("main.pkl", forma(&(bucket("one", "size = 1") + &bucket("two", "size = 1"))));
    agent
}

/// The login of a new user with a role or a policy.
fn user(home: &Home, name: &str, policy: &str) -> String {
    home.run_fed(&["create-user", "--username", name], b"a long password").ok();
    home.run(&["attach-user-policies", name, "--policy", policy]).ok();
    text(&home.run_fed(&["login", "--username", name], b"a long password").ok().json(), "token").to_owned()
}

#[test]
fn a_developer_applies_the_plan_that_an_approver_has_approved() {
    let (home, cloud) = project();
    let _agent = guard(&home);
    let bob = user(&home, "bob", "developer");
    let ada = user(&home, "ada", "approver");
    by(&home, &bob, "rules list").ok();
    assert!(by(&home, &bob, "apply main.pkl --yes").exits(5).stderr.contains("pass `--submit`"));
    let review = by(&home, &bob, "plan main.pkl --submit --output-consumer machine").ok().json();
    let [approve, apply] = ["approve", "apply"].map(|verb| format!("review {verb} {}", text(&review, "id")));
    by(&home, &bob, &apply).exits(5);
    by(&home, &bob, &approve).exits(5);
    by(&home, &ada, &approve).ok();
    by(&home, &bob, &apply).ok();
    assert_eq!(names(&cloud), ["one", "two"]);
    by(&home, &bob, "destroy main.pkl --yes").exits(5);
    by(&home, &bob, "destroy main.pkl --submit").ok();
    by(&home, &bob, "state rm site/two --submit").ok();
    assert!(
        by(&home, &user(&home, "vic", "viewer"), "review list").ok().stdout.contains("that you may plan")
    );

    run(&home, "delete-user bob").ok();
    by(&home, &bob, "whoami").exits(5);
}

#[test]
fn a_freeze_in_a_subfolder_yields_only_to_a_permitted_emergency() {
    let (home, cloud) = project();
    let _agent = guard(&home);
    let document = r#"{"statement":[{"effect":"Allow","action":["stacks:EmergencyApply","stacks:ApplyStack"],"resource":["srn:*:stack:site"]}]}"#;
    home.run(&["create-policy", "--name", "on-call", "--document", document]).ok();
    assert_eq!(home.json(&["get-policy", "on-call"])["name"], "on-call");
    let namesake = home.run(&["create-policy", "--name", "viewer", "--document", document]).ok();
    assert!(namesake.stderr.contains("also a ready-made role"), "{}", namesake.stderr);
    let on_call = user(&home, "olga", "on-call");
    run(&home, "attach-user-policies olga --policy developer --policy on-call").ok();
    let freeze = r#"amends "@formae/rule.pkl"
description = "Frozen."
optionalTypes { "*::Bucket"; "not_installed" }
check = (it) -> if (it.isGuarded && !it.isEmergency) "not today" else null
"#;
    home.write("rules/prod/freeze.pkl", freeze);
    home.write("rules/prod/thaw.plk", freeze);

    let stderr = by(&home, &on_call, "plan main.pkl").exits(1).stderr;
    assert!(
        stderr.contains("not today") && stderr.contains("`rules/prod/thaw.plk` does not run"),
        "{stderr}"
    );
    assert!(!stderr.contains("not_installed"), "{stderr}");
    let emergency = "apply main.pkl --mode reconcile --yes --emergency down";
    let stderr = run(&home, emergency).stderr;
    assert!(stderr.contains("not today"), "{stderr}");
    by(&home, &on_call, emergency).ok();
    assert_eq!(names(&cloud), ["one", "two"]);
}

#[test]
fn a_developer_keeps_and_renews_the_password_of_production_but_stores_no_wrong_one() {
    let Ok(server) = TestPostgres::start_copy().inspect_err(|reason| eprintln!("skipped: {reason}")) else {
        return;
    };
    server.execute("postgres", "CREATE ROLE deployer SUPERUSER LOGIN PASSWORD 'first-secret'");
    server.require_password("deployer");
    let home = Home::new();
    install(&home, "postgres");
    run(&home, "project init . --include postgres --yes").ok();
    let declare = |settings: &str| {
        let source = format!(
            r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@postgres/postgres.pkl"
import "@postgres/server.pkl"
forma {{
  new formae.Stack {{ label = "db" }}
  new formae.Target {{ label = "pg"; config = new postgres.Config {{ host = "{}"; user = "deployer"; {settings} }} }}
  new server.Role {{ label = "app"; name = "app" }}
}}
"#,
            server.directory().display()
        );
        home.write("main.pkl", source);
    };
    declare(r#"password = "first-secret""#);
    run(&home, "apply main.pkl --mode reconcile --yes").ok();
    let _agent = home.agent();
    run(&home, "review require --stack db").ok();
    let bob = user(&home, "bob", "developer");
    let ada = user(&home, "ada", "approver");
    let apply_reviewed = |settings: &str| {
        declare(settings);
        let review = by(&home, &bob, "plan main.pkl --submit --output-consumer machine").ok().json();
        by(&home, &ada, &format!("review approve {}", text(&review, "id"))).ok();
        by(&home, &bob, &format!("apply main.pkl --review {}", text(&review, "id")))
    };

    for (wrong, problem) in [("mistyped", "authentication failed"), ("", "must not be empty")] {
        declare(&format!(r#"password = "{wrong}""#));
        let stderr = by(&home, &bob, "plan main.pkl --submit").exits(1).stderr;
        assert!(stderr.contains(problem), "{stderr}");
    }
    let stderr = apply_reviewed(r#"password = "mistyped"; plaintextPasswords = true"#).exits(1).stderr;
    assert!(stderr.contains("cannot connect with its new settings"), "{stderr}");

    apply_reviewed("lockTimeoutSeconds = 9").ok();
    by(&home, &bob, "plan main.pkl --detailed-exitcode").ok();

    server.execute("postgres", "ALTER ROLE deployer PASSWORD 'second-secret'");
    server.execute(
        "postgres",
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'deployer'",
    );
    apply_reviewed(r#"password = "second-secret"; lockTimeoutSeconds = 9"#).ok();
    declare("lockTimeoutSeconds = 9");
    by(&home, &bob, "plan main.pkl --detailed-exitcode").ok();
}
