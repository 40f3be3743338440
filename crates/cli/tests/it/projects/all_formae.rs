//! `--all` through the binary: one plan, the rounds of an apply, and its end.

use super::named_environments::{project, run, says};
use crate::common::Home;
use crate::golden;
use serde_json::Value;
use std::fs;
use std::path::Path;

/// A forma with one stack and one file, both of this name. Its outputs are the file's content and its checksum, which only
/// the apply reveals.
pub(crate) fn forma(root: &Path, name: &str, content: &str) -> String {
    format!(
        r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/lookup.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
local text = "{content}"
local file = new fs.File {{ label = "{name}"; path = "{name}"; content = text }}
forma {{
  new formae.Stack {{ label = "{name}" }}
  new formae.Target {{ label = "files"; config = new target.Config {{ root = "{}" }} }}
  file
}}
outputs {{ value = text; sum = file.res.sha256 }}
"#,
        root.display()
    )
}

/// Pkl that stands for an output of a stack inside a string.
pub(crate) fn output(stack: &str, name: &str) -> String {
    format!(r#"\(lookup.stack("{stack}").outputs.{name})"#)
}

fn declare(home: &Home, name: &str, content: &str) {
    home.write(&format!("site/stacks/{name}.pkl"), forma(&home.path().join("site/out"), name, content));
}

fn content(home: &Home, name: &str) -> Option<String> {
    fs::read_to_string(home.path().join("site/out").join(name)).ok()
}

/// `app` uses a value of `db` that a plan knows. `audit` waits for `db`, and `report` for `app`.
fn estate() -> Home {
    let home = project(r#"{"id": "site-1", "formae": ["stacks/*.pkl"]}"#);
    fs::create_dir(home.path().join("site/stacks")).expect("created");
    declare(&home, "db", "5432");
    declare(&home, "app", &output("db", "value"));
    declare(&home, "audit", &output("db", "sum"));
    declare(&home, "report", &output("app", "sum"));
    home
}

/// Each stack of a document with its outcome, sorted.
fn outcomes(document: &Value) -> Vec<String> {
    let line = |own: &Value| {
        let name = own["source"].as_str().and_then(|source| Path::new(source).file_stem()?.to_str());
        format!("{} {}", name.expect("a source"), own["outcome"].as_str().expect("an outcome"))
    };
    let mut lines: Vec<String> =
        document["stack_outcomes"].as_array().expect("a list").iter().map(line).collect();
    lines.sort();
    lines
}

#[test]
fn the_result_of_a_restored_apply_says_which_stacks_were_undone() {
    let home = estate();
    fs::create_dir_all(home.path().join("site/out/app")).expect("created");
    let said = run(&home, "apply --all --yes --on-failure restore").exits(1);
    let text = said.stdout + &said.stderr;
    let is_undone = |line: &str| line.starts_with("  db ") && line.ends_with("undone after a failure");
    assert!(text.lines().any(is_undone), "{text}");
}

#[test]
fn a_failure_stops_only_its_dependents_and_the_next_apply_completes_them() {
    let home = estate();
    let validated = run(&home, "validate --all").ok();
    assert!(!validated.stderr.contains("warning"), "{}", validated.stderr);
    assert!(validated.stdout.contains("without its lookups"), "{}", validated.stdout);
    let plan = run(&home, "plan --all --detailed-exitcode").exits(10).stdout;
    // The lines before these have the path of the home.
    golden!("plan_of_all_formae", &plan[plan.find("  ? looked up").expect("a lookup")..]);

    let obstacle = home.path().join("site/out/app");
    fs::create_dir(&obstacle).expect("created");
    let failed = run(&home, "apply --all --yes --json").exits(1);
    assert_eq!(outcomes(&failed.json()), ["app failed", "audit finished", "db finished", "report skipped"]);
    assert!(failed.stderr.contains("then `formwork apply --all`"), "{}", failed.stderr);
    assert!(failed.stderr.contains("failed: create LOCAL::FS::File app/app\n"), "{}", failed.stderr);

    fs::remove_dir(&obstacle).expect("removed");
    let completed = run(&home, "apply --all --yes --json").ok().json();
    assert_eq!(outcomes(&completed), ["app finished", "audit unchanged", "db unchanged", "report finished"]);
    assert_eq!(content(&home, "app").as_deref(), Some("5432"));
    run(&home, "plan --all --detailed-exitcode").ok();

    home.write("site/out/audit", "edited");
    run(&home, "drift --from stacks/app.pkl --detailed-exitcode").ok();
    run(&home, "drift --all --detailed-exitcode").exits(10);

    let audit = home.path().join("site/stacks/audit.pkl");
    fs::rename(&audit, audit.with_extension("old")).expect("renamed");
    says(
        &home,
        "plan --all",
        0,
        "the stack `audit` stays as it is, although its forma `stacks/audit.pkl` is gone",
    );
    fs::rename(audit.with_extension("old"), &audit).expect("renamed");

    run(&home, "destroy --from stacks/app.pkl --yes").ok();
    assert!(content(&home, "report").is_none() && content(&home, "db").is_some());
    run(&home, "destroy --all --yes").ok();
    assert_eq!(fs::read_dir(home.path().join("site/out")).expect("listed").count(), 0);
}

/// A project with two environments, which lists `app` and the inner project `net`. That one has no environments.
fn with_inner_project() -> Home {
    let home = project(
        r#"{"id": "site-1", "formae": ["net", "stacks/*.pkl"], "environments": {"dev": {}, "prod": {}}}"#,
    );
    fs::create_dir(home.path().join("site/stacks")).expect("created");
    home.run(&["init", "site/net"]).ok();
    home.write("site/net/main.pkl", forma(&home.path().join("site/out"), "net", "10.0"));
    declare(&home, "app", &output("net", "value"));
    home
}

#[test]
fn the_destroy_of_one_environment_keeps_a_project_that_has_none() {
    let home = with_inner_project();
    run(&home, "apply --from net --environment dev --yes").ok();
    assert_eq!(content(&home, "app").as_deref(), Some("10.0"));
    says(&home, "destroy --all --environment dev --yes", 0, "`net/main.pkl` is kept");
    assert!(content(&home, "app").is_none() && content(&home, "net").is_some());
}

#[test]
fn a_plan_file_does_not_cover_the_stacks_that_waited() {
    let home = estate();
    run(&home, "plan --all --plan-out first.plan").ok();
    let applied = run(&home, "apply --plan first.plan --yes --progress none").exits(1);
    let (_, ending) = applied.stderr.rsplit_once("\n\nResult\n").expect("the result");
    golden!("end_of_an_apply_with_waiting_stacks", ending);
    assert!(content(&home, "app").is_some() && content(&home, "audit").is_none());
    says(&home, "apply --plan first.plan --yes", 3, "repeat the command that made this one");
}

#[test]
fn validation_warns_of_a_lookup_of_a_stack_that_is_not_listed() {
    let home = estate();
    declare(&home, "audit", &output("other", "value"));
    says(&home, "validate --all", 0, "was checked: the outputs of the stack `other`\n");
}

#[test]
fn a_reference_to_a_resource_that_another_forma_lacks_has_a_remedy() {
    let home = project(r#"{"id": "site-1", "formae": ["db.pkl", "app.pkl"]}"#);
    let out = home.path().join("site/out");
    home.write("site/db.pkl", forma(&out, "db", "5432"));
    let reference = r#"content = new fs.FileResolvable { label = "gone"; stack = "db" }.sha256"#;
    home.write("site/app.pkl", forma(&out, "app", "").replace("content = text", reference));
    let stderr = run(&home, "plan --all").exits(1).stderr;
    assert!(stderr.contains("'db/gone' does not exist in the forma of its stack"), "{stderr}");
    assert!(stderr.contains("remove the reference too"), "{stderr}");
}

#[cfg(feature = "terraform")]
#[test]
fn the_first_command_on_a_new_root_has_the_plugin_that_runs_it() {
    let home = project(r#"{"id": "site-1", "formae": ["main.pkl"]}"#);
    fs::create_dir(home.path().join("site/shop")).expect("created");
    home.write("site/shop/main.tf", r#"resource "terraform_data" "x" {}"#);
    let source = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/terraform.pkl"
local root = new terraform.RootDirectory { path = "shop" }
forma { new formae.Stack { label = "shop" }; new formae.Target { label = "shop"; config = root.config }; root }
"#;
    home.write("site/main.pkl", source);
    says(&home, "FORMWORK_TERRAFORM=/nonexistent validate --all", 0, "its Terraform root was not validated");
}

#[test]
fn a_destroy_by_query_deletes_a_stack_after_the_one_that_looked_it_up() {
    let home = project(r#"{"id": "site-1"}"#);
    fs::create_dir(home.path().join("site/stacks")).expect("created");
    declare(&home, "web", "80");
    declare(&home, "alarm", &output("web", "value"));
    run(&home, "apply stacks/web.pkl --yes").ok();
    run(&home, "apply stacks/alarm.pkl --yes").ok();

    // Each delete has a line for its start and one for its end.
    let progress = run(&home, "destroy --query type:LOCAL::* --yes").ok().stderr;
    let deleted = progress.lines().filter_map(|line| line.split_once("delete LOCAL::FS::File "));
    let labels: Vec<&str> = deleted.filter_map(|(_, rest)| rest.split(' ').next()).collect();
    assert_eq!(labels, ["alarm", "alarm", "web", "web"], "{progress}");
}
