//! A team with the ready-made roles, on a server.

use crate::common::{Agent, Home, Ran, text};
use crate::formae::{bucket, forma, names, project};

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
    let review = by(&home, &bob, "plan main.pkl --submit --output-consumer machine").ok().json();
    let [approve, apply] = ["approve", "apply"].map(|verb| format!("review {verb} {}", text(&review, "id")));
    by(&home, &bob, &apply).exits(5);
    by(&home, &bob, &approve).exits(5);
    by(&home, &ada, &approve).ok();
    by(&home, &bob, &apply).ok();
    assert_eq!(names(&cloud), ["one", "two"]);
    run(&home, "delete-user bob").ok();
    by(&home, &bob, "whoami").exits(5);
}

#[test]
fn a_freeze_in_a_subfolder_yields_only_to_a_permitted_emergency() {
    let (home, cloud) = project();
    let _agent = guard(&home);
    let document = r#"{"statement":[{"effect":"Allow","action":["stacks:*","stacks:EmergencyApply"]}]}"#;
    home.run(&["create-policy", "--name", "on-call", "--document", document]).ok();
    assert_eq!(home.json(&["get-policy", "on-call"])["name"], "on-call");
    let on_call = user(&home, "olga", "on-call");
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
