//! Calls behave as they do in Terraform: their outputs, data sources, paths and actions.

use super::super::bridged::Life;
use super::fails;
use formwork_rig::{Program, Project, Terraform, or_skip};
use std::fs;
use std::path::Path;

const NAMES: &str = r#"variable "text" { type = string }
resource "local_file" "setting" {
  filename = "build/setting.txt"
  content  = var.text
}
resource "terraform_data" "bake" {
  provisioner "local-exec" { command = "cp ${local_file.setting.filename} baked.txt" }
}
output "context" { value = { enabled = true, ids = [terraform_data.bake.id, "fixed"] } }
output "own" { value = file("${path.module}/main.tf") }
output "login" { value = { id = terraform_data.bake.id, password = sensitive(upper("open sesame")) } }
"#;

const STORE: &str = r#"variable "context" { type = any }
variable "login" { type = any }
variable "note" { type = string }
data "local_file" "setting" { filename = "build/setting.txt" }
locals { path_after_read = data.local_file.setting.id == "" ? "" : "build/setting.txt" }
resource "local_file" "copy" {
  count    = var.context.enabled ? length(var.context.ids) : 0
  filename = "copy${count.index}.txt"
  content  = "${data.local_file.setting.content} ${file(local.path_after_read)}"
}
resource "terraform_data" "login" { input = var.login }
"#;

const STAMP: &str = r#"variable "after" { type = string }
data "local_file" "clock" { filename = "clock.txt" }
data "local_sensitive_file" "token" { filename = "token.txt" }
resource "local_file" "stamp" {
  filename = "stamp.txt"
  content  = "${data.local_file.clock.content} ${plantimestamp()}"
}
resource "local_sensitive_file" "token" {
  filename = "sent.txt"
  content  = data.local_sensitive_file.token.content
}
resource "terraform_data" "after" { input = var.after }
"#;

const WIPE: &str = r#"terraform {
  required_providers {
    local = { source = "hashicorp/local" }
  }
}
resource "local_file" "kept" {
  filename = "kept.txt"
  content  = "1"
  lifecycle {
    action_trigger {
      events  = [after_create]
      actions = [action.local_command.wipe]
    }
  }
}
action "local_command" "wipe" {
  config {
    command   = "touch"
    arguments = ["ran"]
  }
}
output "id" { value = local_file.kept.id }
"#;

/// A project with these modules, whose forma has the `resources` that `body` declares.
fn project(program: &Path, modules: &[(&str, &str)], body: &str) -> Option<Life> {
    let formwork = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let variables = [("FORMWORK_TERRAFORM", program.display().to_string())];
    let life = Life(or_skip(Project::new(formwork, &["local"], &variables))?);
    let mut imports = vec!["@formae/formae".to_owned(), "@tflocal/file/file".to_owned()];
    for (name, text) in modules {
        fs::create_dir(life.0.directory().join(name)).expect("created");
        write(&life, &format!("{name}/main.tf"), text);
        life.run(0, &format!("module add ./{name}"));
        imports.push(format!("@modules/{name}"));
    }
    let imports = imports.join(".pkl\"\nimport \"");
    let forma = format!(
        r#"extends "@formae/forma.pkl"
import "{imports}.pkl"
import "@tflocal/tflocal.pkl"
{body}
forma {{
  new formae.Stack {{ label = "s" }}
  new formae.Target {{ label = "disk"; config = new tflocal.Config {{}} }}
  ...resources
}}
"#
    );
    life.0.declare(&forma).expect("written");
    Some(life)
}

fn write(life: &Life, file: &str, text: &str) {
    fs::write(life.0.directory().join(file), text).expect("written");
}

#[test]
fn a_call_counts_the_outputs_of_a_new_one_and_reads_its_files_after_it() {
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    let body = r#"
local first = new names.Module { label = "first"; text = "one" }
local second = new store.Module {
  label = "second"
  context = first.res.context
  login = first.res.login.opaque
  note = formae.embed("after \(first.res.context.at("enabled"))")
  dependsOn { first }
}
local own = new file.File { label = "own"; filename = "own.txt"; content = first.res.own }
local resources = List(first, second, own)"#;
    let Some(life) = project(&terraform.program(), &[("names", NAMES), ("store", STORE)], body) else {
        return;
    };
    life.edit("login.opaque", "login");
    fails(&life, "plan", "add `.opaque`");
    life.edit("res.login", "res.login.opaque");
    let said = life.apply("in modules: 5 to create");
    assert!(!said.contains("OPEN SESAME") && !life.stores("OPEN SESAME"), "{said}");
    assert_eq!(life.read("copy1.txt").as_deref(), Some("one one"));
    assert_eq!(life.read("baked.txt").as_deref(), Some("one"));
    assert_eq!(life.read("own.txt").as_deref(), Some(NAMES), "the module does not see the edits of its code");

    life.edit(r#"text = "one""#, r#"text = "two""#);
    life.run(0, "apply --yes");
    assert_eq!(life.read("copy1.txt").as_deref(), Some("two two"));
}

#[test]
fn a_plan_file_applies_the_answers_that_its_data_sources_gave() {
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    // The unknown input keeps the program's own plan from being the one that is applied.
    let body = r#"
local first = new file.File { label = "first"; filename = "first.txt"; content = "1" }
local resources = List(first, new stamp.Module { label = "job"; after = first.res.contentMd5 })"#;
    let Some(life) = project(&terraform.program(), &[("stamp", STAMP)], body) else { return };
    write(&life, "clock.txt", "noon");
    write(&life, "token.txt", "open sesame");
    let shown = life.run(0, "plan --out saved.plan");
    assert!(!life.read("saved.plan").expect("the file").contains("open sesame"));

    write(&life, "clock.txt", "dusk");
    write(&life, "token.txt", "another");
    life.run(0, "apply --plan saved.plan --yes");
    let stamp = life.read("stamp.txt").expect("the file");
    assert!(stamp.starts_with("noon 2") && shown.contains(&stamp), "{stamp}: {shown}");
    assert_eq!(life.read("sent.txt").as_deref(), Some("open sesame"));
    assert!(!life.stores("open sesame"));
}

#[test]
fn plans_and_rules_see_the_data_sources_that_the_apply_reads() {
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    let module = r#"resource "terraform_data" "first" {}
resource "terraform_data" "list" { input = ["known-element", terraform_data.first.id] }
data "local_file" "late" {
  filename   = file("choice.txt")
  depends_on = [terraform_data.first]
}
"#;
    let body = r#"import "@tflocal/data_source/file.pkl" as data
local first = new file.File { label = "first"; filename = "first.txt"; content = "1" }
local late = new data.File { label = "late"; filename = "outer.txt"; dependsOn { first.res } }
local resources = List(first, late, new reader.Module { label = "job" })"#;
    let rule = r#"amends "@formae/rule.pkl"
description = "Name the files."
level = "warn"
types { "TFLOCAL::DataSource::File"; "data.local_file" }
check = (change) -> "it would \(change.action) \(change.get("filename"))"
"#;
    let Some(life) = project(&terraform.program(), &[("reader", module)], body) else { return };
    for (file, text) in
        [("choice.txt", "inner.txt"), ("inner.txt", ""), ("outer.txt", ""), ("files.pkl", rule)]
    {
        write(&life, file, text);
    }
    life.run(0, "rules add files.pkl");
    let said = life.run(0, "plan --out saved.plan");
    for expected in [
        "1 to read · in modules: 2 to create, 1 to read",
        "<= TFLOCAL::DataSource::File  late",
        "depends on `s/first`",
        r#"filename  "outer.txt""#,
        "<= data.local_file.late",
        r#"filename  "inner.txt""#,
        r#"["known-element", (known after apply)]"#,
        "it would read outer.txt",
        "it would read inner.txt",
    ] {
        assert!(said.contains(expected), "{expected}: {said}");
    }

    write(&life, "choice.txt", "outer.txt");
    fails(&life, "apply --plan saved.plan --yes", "with another `filename`");
    life.run(0, "apply --yes");
}

#[test]
fn a_read_that_waits_for_the_calls_inputs_shows_its_changes_and_is_bound_by_the_plan() {
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    let module = r#"variable "after" { type = string }
resource "terraform_data" "after" { input = var.after }
data "local_file" "early" { filename = file("choice.txt") }
data "local_file" "late" {
  filename   = "./${data.local_file.early.filename}"
  depends_on = [terraform_data.after]
}
data "local_file" "hidden" { filename = file("choice.txt") == "one.txt" ? sensitive("private.txt") : "two.txt" }
"#;
    let body = r#"local first = new file.File { label = "first"; filename = "first.txt"; content = read("choice.txt").text }
local resources = List(first, new reader.Module { label = "job"; after = first.res.id; dependsOn { first.res } })"#;
    let Some(life) = project(&terraform.program(), &[("reader", module)], body) else { return };
    for file in ["choice.txt", "one.txt", "two.txt", "three.txt", "private.txt"] {
        write(&life, file, "one.txt");
    }
    life.run(0, "apply --yes");

    write(&life, "choice.txt", "two.txt");
    let said = life.run(0, "plan --out saved.plan");
    for expected in
        ["changed since the last read:", r#"filename  "one.txt" → "two.txt""#, r#""./one.txt" → "./two.txt""#]
    {
        assert!(said.contains(expected), "{expected}: {said}");
    }
    assert!(!said.contains("private.txt"), "{said}");

    write(&life, "choice.txt", "three.txt");
    fails(&life, "apply --plan saved.plan --yes", "read `data.local_file.early` with another `filename`");
    life.run(0, "apply --yes");
}

#[test]
fn a_failed_read_is_called_a_read_and_an_output_names_the_type_of_a_shared_label() {
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    let body = r#"import "@tflocal/data_source/file.pkl" as data
local first = new file.File { label = "page"; filename = "first.txt"; content = "1" }
local resources = List(first, new data.File { label = "page"; filename = "missing.txt"; dependsOn { first.res } })
outputs { id = first.res.id }"#;
    let Some(life) = project(&terraform.program(), &[], body) else { return };
    let said = life.run(0, "plan");
    assert!(said.contains("::File/page.id)"), "{said}");
    fails(&life, "apply --yes", "failed: read TFLOCAL::DataSource::File page");
}

#[test]
fn a_module_lists_the_files_of_a_directory_whose_name_has_wildcards() {
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    let module = r#"resource "terraform_data" "page" {
  for_each = setunion(fileset("pages", "*.html"), fileset("..", "*.html"))
}
"#;
    let body = r#"local resources = List(new pages.Module { label = "pages" })"#;
    let Some(life) = project(&terraform.program(), &[("pages", module)], body) else { return };
    fs::create_dir_all(life.0.directory().join("shop [eu]/pages")).expect("created");
    write(&life, "shop [eu]/pages/inner.html", "");
    write(&life, "outer.html", "");
    life.edit("tflocal.Config {}", r#"tflocal.Config { workingDirectory = "shop [eu]" }"#);
    let said = life.run(0, "plan");
    assert!(said.contains(r#"page["inner.html"]"#) && said.contains(r#"page["outer.html"]"#), "{said}");
}

#[test]
fn terraform_behind_a_version_manager_shows_actions_forgets_and_errors() {
    let Some(terraform) = or_skip(Terraform::exactly(Program::Terraform)) else { return };
    let shims = tempfile::tempdir().expect("a directory");
    let shim = shims.path().join("terraform");
    let script = format!(
        "#!/bin/sh\ntest -e .tool-versions || {{ echo no version is set >&2; exit 126; }}\nexec '{}' \"$@\"\n",
        terraform.program().display()
    );
    // Another process writes the script: a descriptor of ours could leak into a child and make the file busy.
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#"printf %s "$1" >"$0" && chmod 700 "$0""#]).arg(&shim).arg(script);
    assert!(shell.status().expect("a shell").success());
    let body = r#"local resources = List(new wipe.Module { label = "job" })"#;
    let Some(life) = project(&shim, &[("wipe", WIPE)], body) else { return };
    fails(&life, "plan", "no version is set");

    write(&life, ".tool-versions", "");
    let said = life.apply("in modules: 1 to create, 1 to invoke");
    assert!(said.contains("! action.local_command.wipe (after_create of local_file.kept)"), "{said}");
    assert!(life.read("ran").is_some());

    let removed = "removed {\n  from = local_file.kept\n  lifecycle { destroy = false }\n}\n";
    write(&life, "wipe/main.tf", removed);
    let said = life.run(0, "plan");
    assert!(said.contains("code has changed: edited `main.tf`"), "{said}");
    assert!(said.contains("- local_file.kept   leaves the state; the object is kept"), "{said}");

    let mistaken = "resource \"terraform_data\" \"a\" {\n  provisioner \"local-exec\" { command = \"true\" }\n  input = var.b\n}\n";
    write(&life, "wipe/main.tf", mistaken);
    life.run(0, "module update");
    fails(&life, "plan", "(wipe/main.tf:3)");
}
