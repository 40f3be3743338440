//! `--exclude`, `destroy --only` and `graph` on the objects of a root or a call, and equal names in two roots.

use super::{Life, PLAIN_CALL, fails, site, with_providers};
use formwork_rig::Program;
use std::fs;

const CODE: &str = r#"terraform {
  required_providers {
    local = { source = "registry.terraform.io/hashicorp/local" }
  }
}
resource "local_file" "title" {
  filename = "title.txt"
  content  = "old title"
}
resource "local_file" "page" {
  filename = "page.txt"
  content  = "old page, ${local_file.title.content}"
}
resource "local_file" "note" {
  filename = "note.txt"
  content  = "old note"
}
"#;

fn write(life: &Life, code: &str) {
    fs::write(life.0.directory().join("site/main.tf"), code).expect("written");
}

/// A project whose only resource is the root in `site`.
fn root(program: Program, code: &str) -> Option<Life> {
    let life = with_providers(program, &["local"], code, PLAIN_CALL)?;
    fs::remove_file(life.0.directory().join("main.pkl")).expect("removed");
    life.run(0, "import terraform --as-is --source site --stack s --out . --yes");
    Some(life)
}

#[test]
fn the_objects_of_a_root_are_excluded_destroyed_and_drawn_with_opentofu() {
    let Some(life) = root(Program::OpenTofu, CODE) else { return };
    exclude_and_destroy(&life, "site");
    // An object that cannot be planned must not hide a mistyped address.
    let broken = "resource \"terraform_data\" \"broken\" { input = tonumber(local_file.note.filename) }";
    write(&life, &format!("{CODE}{broken}\n"));
    let line = "plan --exclude terraform_data.broken --exclude local_file.titel";
    fails(&life, line, "no object at `local_file.titel`");
    let graph = life.0.command("graph --format dot").output().expect("it runs").stdout;
    let graph = String::from_utf8_lossy(&graph);
    let is_edge =
        |line: &str| line.contains("local_file.page\" -> ") && line.ends_with("local_file.title\";");
    assert!(graph.lines().any(is_edge), "{graph}");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_the_objects_of_a_call_are_excluded_and_destroyed_with_terraform() {
    let Some(life) = with_providers(Program::Terraform, &["local"], CODE, PLAIN_CALL) else { return };
    exclude_and_destroy(&life, ".");
}

#[test]
fn a_destroy_of_objects_neither_strands_a_dependent_nor_edits_a_target() {
    let Some(life) = site() else { return };
    life.run(0, "apply --yes");
    let line = "destroy --yes --only web/local_file.page";
    fails(&life, line, "2 resource(s) depend on `web`");
    life.run(0, "destroy --yes --only link --only key");
    life.edit(r#"label = "disk""#, r#"label = "disk"; discoverable = false"#);
    fails(&life, line, "would also change `disk`");
    assert!(life.read("public/index.txt").is_some());
}

fn exclude_and_destroy(life: &Life, directory: &str) {
    let files = || {
        ["title", "page", "note"]
            .map(|name| life.read(&format!("{directory}/{name}.txt")).unwrap_or_default())
    };
    life.run(0, "apply --yes");
    write(life, &CODE.replace("old", "new"));
    fails(life, "plan --exclude local_file.titel", "no object at `local_file.titel`");
    life.run(0, "apply --yes --exclude local_file.title");
    assert_eq!(files(), ["old title", "old page, old title", "new note"]);

    life.run(0, "destroy --yes --only local_file.title");
    assert_eq!(files(), ["", "", "new note"]);
    life.run(0, "apply --yes");
    assert_eq!(files(), ["new title", "new page, new title", "new note"]);
}

#[test]
fn equal_names_in_two_roots_are_only_a_warning() {
    let Some(life) = root(Program::OpenTofu, CODE) else { return };
    life.run(0, "apply --yes");
    let said = life.run(0, "apply --yes -p rootStack=other");
    for name in ["title", "page", "note"] {
        let clause = format!("has the same name as `local_file.{name}` in `root` of the stack `s`");
        assert!(said.contains(&clause), "{said}");
    }
}
