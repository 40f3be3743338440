//! The two steps of the GitHub Action.

use super::spellings::both;
use crate::common::Home;
use formwork_rig::has_programs;
use formwork_test_server::{Response, Server};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

/// Bash with these options, about to run one of the action's scripts as a runner would.
fn step(home: &Home, options: &[&str], script: &str) -> Command {
    let programs = Path::new(env!("CARGO_BIN_EXE_formwork")).parent().expect("a directory");
    let mut command = Command::new("bash");
    command
        .args(options)
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.github/actions/plan").join(script))
        .current_dir(home.path())
        .env_clear()
        .envs(home.command(&[]).get_envs().filter_map(|(name, value)| Some((name, value?))))
        .env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").expect("a search path")))
        .env("RUNNER_TEMP", home.path())
        .envs([("PLAN_STACK", ""), ("PLAN_ENVIRONMENT", ""), ("PLAN_COMMIT", "c0ffee")])
        .envs([("GITHUB_SERVER_URL", "https://example.org"), ("GITHUB_REPOSITORY", "a/b")])
        .envs([("GITHUB_RUN_ID", "1"), ("GITHUB_WORKFLOW", "ci"), ("GITHUB_JOB", "plan")])
        .env("GITHUB_OUTPUT", "outputs");
    command
}

/// The results of the planning step.
struct Planned {
    code: Option<i32>,
    log: String,
    outputs: String,
    comment: String,
}

fn planned(home: &Home, step: &mut Command) -> Planned {
    home.write("outputs", "");
    let ended = step.output().expect("bash runs");
    let outputs = std::fs::read_to_string(home.path().join("outputs")).expect("the outputs");
    let comment = outputs.lines().find_map(|line| line.strip_prefix("comment=")).expect("a comment");
    let comment = std::fs::read_to_string(comment).expect("the comment");
    let log = String::from_utf8_lossy(&ended.stdout).into_owned();
    Planned { code: ended.status.code(), log, outputs, comment }
}

/// The planning step's exit code, its outputs, and the comment.
fn plan(home: &Home, file: &str, stack: &str) -> (Option<i32>, String, String) {
    let ended = planned(home, step(home, &[], "plan.sh").envs([("PLAN_FILE", file), ("PLAN_STACK", stack)]));
    (ended.code, ended.outputs, ended.comment)
}

#[test]
fn the_comment_has_the_plan_or_says_that_it_failed() {
    if !has_programs(&["jq"]) {
        return;
    }
    let home = both();
    let (code, outputs, unchanged) = plan(&home, "pages.yaml", "pages");
    assert!(code == Some(0) && outputs.contains("changes=false"), "{outputs}");
    let source = std::fs::read_to_string(home.path().join("main.pkl")).expect("the forma");
    home.write("other.pkl", source.replace("\"site\"", "\"other\"").replace("a.txt", "c.txt"));
    let (code, outputs, changed) = plan(&home, "other.pkl", "");
    assert!(code == Some(0) && outputs.contains("changes=true") && changed.contains("c.txt"), "{changed}");
    home.write("other.pkl", "not Pkl {");
    let (code, outputs, failed) = plan(&home, "other.pkl", "");
    assert!(
        code == Some(1) && !outputs.contains("changes=") && failed.contains("The plan failed"),
        "{failed}"
    );
    assert!(
        failed.lines().next() == changed.lines().next() && failed.lines().next() != unchanged.lines().next()
    );
}

#[test]
fn a_pull_request_cannot_write_commands_into_the_log_or_credentials_into_the_comment() {
    if !has_programs(&["jq"]) {
        return;
    }
    let home = Home::new();
    let script = "formwork() { printf 'a\\r::error::b\\n' >&2; echo \"$SHOWN\"; return 10; }; . \"$0\"";
    let plan = |shown: &str| {
        let mut step = step(&home, &["-c", script], "plan.sh");
        step.envs([("SHOWN", shown), ("FORMWORK_TOKEN", "sk_canary"), ("PLAN_FILE", "a`@all")]);
        planned(&home, &mut step)
    };
    let shown = plan("::stop-commands::c");
    assert_eq!(shown.log, "| a\n| ::error::b\n| ::stop-commands::c\n");
    assert!(shown.code == Some(0) && shown.comment.contains("`a??all` at c0ffee"), "{}", shown.comment);
    let withheld = plan("content sk_canary");
    assert!(withheld.code == Some(1) && withheld.comment.contains("The plan failed"), "{}", withheld.comment);
    assert!(!withheld.comment.contains("canary") && !withheld.log.contains("canary"), "{}", withheld.log);
}

const MARKER: &str = "<!-- formwork plan 1 -->";

/// Runs the commenting step against these responses. Returns its exit code, its log, and its last request's line.
fn comment(responses: Vec<Response>, from_fork: &str) -> (Option<i32>, String, String) {
    let home = Home::new();
    let github = Server::scripted(responses);
    let body = format!("{MARKER}\n````diff\n{}````\n", "``` $(false) \"é…\" \\\n".repeat(2_500));
    home.write("comment", &body);
    let ended = step(&home, &[], "comment.sh")
        .envs([("GITHUB_API_URL", github.url()), ("GH_TOKEN", "t"), ("FROM_FORK", from_fork)])
        .envs([("PULL_REQUEST", "7"), ("COMMENT_FILE", "comment")])
        .output()
        .expect("bash runs");
    let last = github.requests().pop().expect("a request");
    assert_eq!(last.header("authorization"), Some("Bearer t"));
    if !last.line().starts_with("GET") {
        assert_eq!(serde_json::from_slice::<Value>(&last.body).expect("JSON"), json!({ "body": body }));
    }
    (ended.status.code(), String::from_utf8_lossy(&ended.stdout).into_owned(), last.line().to_owned())
}

#[test]
fn only_the_tokens_own_comment_is_replaced() {
    if !has_programs(&["curl", "jq"]) {
        return;
    }
    let status = |code: u16| Response::new(code, "{}");
    let page = |kind: &str, count: usize| {
        let comment = json!({ "id": count, "user": { "type": kind, "login": kind }, "body": MARKER });
        Response::json(Value::from(vec![comment; count]).to_string())
    };
    let user = Response::json(json!({ "login": "User" }).to_string());
    let add = "POST /repos/a/b/issues/7/comments";
    let replace = "PATCH /repos/a/b/issues/comments/1";
    let second_page = "GET /repos/a/b/issues/7/comments?per_page=100&page=2";
    for (responses, from_fork, code, logged, last) in [
        (vec![status(403), page("User", 1), status(201)], "false", 0, "", add),
        (vec![status(403), page("User", 100), page("Bot", 1), status(200)], "false", 0, "", replace),
        (vec![user, page("User", 1), status(200)], "false", 0, "", replace),
        (vec![status(403), page("User", 100), status(502)], "false", 1, "status 502", second_page),
        (vec![status(403), page("User", 0), status(403)], "false", 1, "pull-requests: write", add),
        (vec![status(403), page("User", 0), status(403)], "true", 0, "::warning::", add),
    ] {
        let (ended, log, line) = comment(responses, from_fork);
        assert!(ended == Some(code) && log.contains(logged) && line == last, "{ended:?}, {line}: {log}");
    }
}
