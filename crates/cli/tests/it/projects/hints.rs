//! The commands that the CLI suggests work when they are pasted.

use super::all_formae::{forma, output};
use super::named_environments::{project, run};
use crate::common::Home;
use std::fs;

/// Runs a line in the environment `dev`, and returns the commands that it suggests.
#[track_caller]
fn suggested(home: &Home, line: &str, code: i32) -> Vec<String> {
    let ran = run(home, &format!("--environment dev {line}")).exits(code);
    let quoted = ran.stderr.split('`').filter_map(|code| code.strip_prefix("formwork "));
    let mut commands: Vec<String> = quoted.map(str::to_owned).collect();
    commands.dedup();
    assert!(!commands.is_empty(), "{}", ran.shown());
    commands
}

/// Runs commands, and confirms their plans.
#[track_caller]
fn paste(home: &Home, commands: &[String]) {
    for command in commands {
        run(home, &format!("{command} --yes")).ok();
    }
}

#[test]
fn suggested_commands_succeed() {
    let home =
        project(r#"{"id": "site-1", "formae": ["a.pkl", "b.pkl"], "environments": {"dev": {}, "prod": {}}}"#);
    let out = home.path().join("site/out");
    let upstream =
        |path: &str| forma(&out, "a", path).replace(r#"path = "a""#, &format!(r#"path = "{path}""#));
    home.write("site/a.pkl", upstream("a"));
    home.write("site/b.pkl", forma(&out, "b", &output("a", "sum")));
    run(&home, "--environment dev apply --all --yes").ok();

    // A failed replacement leaves `b` with an output of nothing, so `a` must be applied first.
    home.write("site/a.pkl", upstream("missing/a"));
    let retry = suggested(&home, "apply --all --yes", 1);
    let catch_up = suggested(&home, "drift --all", 0);
    assert!(run(&home, "--environment dev drift").ok().stderr.contains("First apply `a` to the end"));
    fs::create_dir(out.join("missing")).expect("created");
    paste(&home, &[catch_up, retry].concat());

    // A saved plan, and the stack that it leaves behind its upstream.
    home.write("site/a.pkl", upstream("c"));
    let mut saved = suggested(&home, "plan a.pkl --plan-out a.plan", 0);
    saved.reverse();
    paste(&home, &saved);
    run(&home, "--environment dev drift --all --detailed-exitcode").ok();

    // A stack whose label has gone.
    home.write("site/b.pkl", forma(&out, "relabelled", "1"));
    paste(&home, &suggested(&home, "destroy b.pkl --yes", 1));
    assert!(!out.join("b").exists());
}
