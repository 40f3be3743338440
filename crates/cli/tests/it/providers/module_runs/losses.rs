//! Edits and commands that would lose a module's objects, or show its secrets.

use super::{Life, fails, with_module, with_module_in};
use formwork_rig::Program;
use std::fs;

fn forma(resources: &str) -> String {
    format!(
        r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/site.pkl"
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"

local web = new site.Module {{ label = "web" }}

forma {{
  new formae.Stack {{ label = "s" }}
  new formae.Target {{ label = "disk"; config = new tflocal.Config {{}} }}
  web
  {resources}
}}
"#
    )
}

fn update(life: &Life, module: &str) {
    fs::write(life.0.directory().join("site/main.tf"), module).expect("written");
    life.run(0, "module update");
}

const FILE: &str = r#"
variable "text" { default = "x" }
resource "terraform_data" "name" { input = "f.txt" }
resource "local_file" "f" {
  filename = terraform_data.name.output
  content  = var.text
  lifecycle { prevent_destroy = false }
}
"#;

#[test]
fn a_file_is_not_lost_by_a_rename_another_directory_or_a_safeguard_that_is_not_applied() {
    let Some(life) = with_module(FILE, &forma("")) else { return };
    life.edit(r#""web" }"#, r#""web"; formwork { retain = true } }"#);
    life.run(0, "apply --yes");
    fails(&life, "plan --replace web", "retains its objects");
    life.edit("formwork { retain = true }", r#"text = "y""#);
    fails(&life, "plan", "`retain = false` takes effect once it is applied");
    life.edit(r#"; text = "y""#, "");
    life.run(0, "apply --yes");

    life.edit(r#"label = "web""#, r#"label = "www""#);
    life.run(0, "plan");
    // A mistaken alias prevents the move.
    life.edit(r#"label = "www""#, r#"label = "www"; alias = "misspelt""#);
    fails(&life, "plan", "creates an object that may be the same");
    life.edit(r#"label = "www"; alias = "misspelt""#, r#"label = "web""#);

    let sub = life.0.directory().join("sub");
    fs::create_dir(&sub).expect("created");
    let ran = life.0.command("destroy --yes ../main.pkl").current_dir(sub).output().expect("it runs");
    let said = [ran.stdout, ran.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).concat();
    assert!(!ran.status.success() && said.contains("the relative path of `local_file.f`"), "{said}");

    update(&life, &FILE.replace(r#""local_file" "f""#, r#""local_file" "g""#));
    fails(&life, "plan", "add a `moved` block");

    let prevented = "its module sets `prevent_destroy` on `local_file.f`";
    update(&life, &FILE.replace("false", "true"));
    fails(&life, "destroy --yes", prevented);
    life.run(0, "apply --yes");
    update(&life, FILE);
    fails(&life, "destroy --simulate", prevented);
    fails(&life, "plan --replace web", prevented);
    assert_eq!(life.read("f.txt").as_deref(), Some("x"));
}

const LISTS: &str = r#"
variable "names" { default = ["a", "b"] }
variable "pw" { sensitive = true }
resource "terraform_data" "names" { input = var.names }
resource "terraform_data" "pw" { input = upper(var.pw) }
output "early" { value = var.names }
output "late" { value = terraform_data.names.output }
output "pw" { value = terraform_data.pw.output }
"#;

#[test]
fn a_reference_to_a_vanished_element_fails_and_a_copied_secret_stays_one() {
    let file = r#"new file.File { label = "f"; filename = "f.txt"; content = web.res.early.at(1) }"#;
    let Some(life) = with_module_in(Program::Terraform, LISTS, &forma(file)) else { return };
    life.edit(r#""web" }"#, r#""web"; pw = "open sesame" }"#);
    let said = life.apply("") + &life.run(0, "state show web");
    assert!(!said.contains("OPEN SESAME") && !life.stores("OPEN SESAME"), "{said}");
    life.edit("early.at(1)", "pw");
    fails(&life, "plan", "add `.opaque`");

    life.edit("res.pw", "res.early.at(1)");
    life.edit(r#"pw = "open sesame""#, r#"pw = "shut sesame"; names = new Listing { "a" }"#);
    fails(&life, "plan", "the list has 1 element\n  --> main.pkl:13:");
    life.edit("res.early", "res.late");
    let said = life.run(1, "apply --yes");
    assert!(said.contains("Unresolved ref") && !said.contains("secretInputs  (not set)"), "{said}");
    assert_eq!(life.read("f.txt").as_deref(), Some("b"));
    fails(&life, "plan", "the list has 1 element");
}
