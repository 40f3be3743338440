//! The planning step of the GitHub Action.

use super::spellings::both;
use crate::common::Home;
use std::path::Path;
use std::process::Command;

/// The step's exit code, its outputs, and the comment.
fn plan(home: &Home, file: &str, stack: &str) -> (Option<i32>, String, String) {
    let programs = Path::new(env!("CARGO_BIN_EXE_formwork")).parent().expect("a directory");
    home.write("outputs", "");
    let ended = Command::new("bash")
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../../.github/actions/plan/plan.sh"))
        .current_dir(home.path())
        .env_clear()
        .envs(home.command(&[]).get_envs().filter_map(|(name, value)| Some((name, value?))))
        .env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").expect("a search path")))
        .env("RUNNER_TEMP", home.path())
        .envs([
            ("PLAN_FILE", file),
            ("PLAN_STACK", stack),
            ("PLAN_ENVIRONMENT", ""),
            ("GITHUB_OUTPUT", "outputs"),
        ])
        .envs([
            ("GITHUB_SERVER_URL", "https://example.org"),
            ("GITHUB_REPOSITORY", "a/b"),
            ("GITHUB_RUN_ID", "1"),
        ])
        .output()
        .expect("bash runs");
    let outputs = std::fs::read_to_string(home.path().join("outputs")).expect("the outputs");
    let comment = outputs.lines().find_map(|line| line.strip_prefix("comment=")).expect("a comment");
    let comment = std::fs::read_to_string(comment).expect("the comment");
    (ended.status.code(), outputs, comment)
}

#[test]
fn the_comment_has_the_plan_or_says_that_it_failed() {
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
