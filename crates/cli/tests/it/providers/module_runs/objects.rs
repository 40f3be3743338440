//! The objects of a call in lists, plans, the history and `--only`.

use super::{Life, PLAIN_CALL, fails, with_providers};
use formwork_rig::Program;
use serde_json::{Value, json};
use std::fs;

const MODULE: &str = r#"resource "terraform_data" "title" {
  input = "old title"
}
resource "local_file" "page" {
  count    = 2
  filename = "page${count.index}.txt"
  content  = terraform_data.title.output
}
resource "local_file" "note" {
  filename = "note.txt"
  content  = "old note"
}
output "note" { value = local_file.note.content }
"#;

fn edit(life: &Life, module: &str) {
    fs::write(life.0.directory().join("site/main.tf"), module).expect("written");
}

fn machine_output(life: &Life, line: &str) -> Value {
    let ran = life.0.command(&format!("{line} --json")).output().expect("it runs");
    serde_json::from_slice(&ran.stdout).unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&ran.stderr)))
}

#[test]
fn an_object_has_its_own_line_history_and_blame_also_after_a_move() {
    let Some(life) = with_providers(Program::OpenTofu, &["local"], MODULE, PLAIN_CALL) else { return };
    let said = life.run(0, "apply --yes");
    assert!(
        said.lines().any(|line| line.contains("+ local_file.page[1]") && line.ends_with(" site/main.tf:4")),
        "{said}"
    );
    let edited = MODULE.replace("old note", "new note");
    edit(&life, &edited);
    life.run(0, "apply --yes");
    let renamed = edited.replace(r#"file" "note""#, r#"file" "memo""#).replace("file.note", "file.memo");
    edit(&life, &format!("{renamed}moved {{\n from = local_file.note\n to = local_file.memo\n}}"));
    life.run(0, "apply --yes");

    assert!(life.run(0, "state list").contains("web/local_file.page[1]"));
    let listed = machine_output(&life, "state list");
    assert_eq!((&listed[0]["objects"][0]["address"], &listed[1]), (&json!("local_file.memo"), &Value::Null));
    assert!(life.run(0, "history").contains("~1 (objects: ±1)"));
    let history = |name: &str| -> Vec<Value> {
        let found = machine_output(&life, &format!("history --resource {name}"));
        found["Commands"]
            .as_array()
            .expect("a list")
            .iter()
            .map(|command| command["CommandId"].clone())
            .collect()
    };
    let all = history("web/local_file.memo");
    assert_eq!((all.len(), history("local_file.page")), (3, vec![all[2].clone()]));

    let blame = machine_output(&life, "blame local_file.memo");
    let origin = |path: &str| {
        let mut properties = blame["properties"].as_array().expect("a list").iter();
        let found = properties.find(|property| property["path"] == path).expect("the attribute");
        json!([found["operation_id"], found["before"], found["line"]])
    };
    assert_eq!(origin("content"), json!([all[1], "old note", 11]));
    assert_eq!(origin("filename"), json!([all[2], null, 10]));

    let rule = r#"amends "@formae/rule.pkl"
description = "Keep the note."
types { "local_file" }
check = (change) -> change.problem("it is edited")
"#;
    fs::create_dir(life.0.directory().join("rules")).expect("created");
    fs::write(life.0.directory().join("rules/keep.pkl"), rule).expect("written");
    fails(&life, "plan --replace web/local_file.memo", "site/main.tf:9:1");
}

#[test]
fn only_applies_one_object_with_opentofu() {
    only_leaves_the_other_objects_with_their_changes_and_drift(Program::OpenTofu);
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_only_applies_one_object_with_terraform() {
    only_leaves_the_other_objects_with_their_changes_and_drift(Program::Terraform);
}

fn only_leaves_the_other_objects_with_their_changes_and_drift(program: Program) {
    let Some(life) = with_providers(program, &["local"], MODULE, PLAIN_CALL) else { return };
    let files = || ["page0.txt", "page1.txt", "note.txt"].map(|name| life.read(name).unwrap_or_default());
    life.run(0, "apply --yes --only local_file.page");
    assert_eq!(files(), ["old title", "old title", ""]);
    life.run(0, "apply --yes --refresh changed");

    edit(&life, &MODULE.replace("old", "new"));
    fails(&life, "plan --only web/local_file.pgae", "no object at `local_file.pgae`");
    fs::write(life.0.directory().join("note.txt"), "by hand").expect("written");
    life.run(0, "plan --only web/local_file.page[1] --out saved.plan");
    life.run(0, "apply --yes --plan saved.plan");
    assert_eq!(files(), ["old title", "new title", "by hand"]);
    assert_eq!(machine_output(&life, "state show web")["attributes"]["outputs"]["note"], "old note");

    assert!(life.run(3, "apply --yes").contains("local_file.note"));
    life.run(0, "apply --yes --force");
    assert_eq!(files(), ["new title", "new title", "new note"]);
}

#[test]
fn a_rotation_waits_until_a_partly_applied_call_is_applied_whole() {
    let module = r#"variable "key" { sensitive = true }
resource "terraform_data" "key" { input = var.key }
resource "terraform_data" "rest" {}
"#;
    let forma = PLAIN_CALL
        .replace(
            "forma {",
            "local generator = new formae.PasswordGenerator { label = \"key\" }\nforma {\n  generator",
        )
        .replace(r#""web""#, r#""web"; key = generator.gen.value"#);
    let Some(life) = with_providers(Program::OpenTofu, &["local"], module, &forma) else { return };
    life.run(0, "apply --yes --only web/terraform_data.key");
    fails(&life, "rotate key --yes", "last applied with `--only`");
    fails(&life, "apply --yes --on-failure restore", "a restore could make the changes");

    // The whole apply counts even if no object is left to change.
    life.run(0, "apply --yes --only web/terraform_data.rest");
    life.run(0, "apply --yes");
    life.run(0, "rotate key --yes");
}
