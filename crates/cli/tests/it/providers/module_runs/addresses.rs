//! Single objects of a call, named as `CALL/ADDRESS`.

use super::super::bridged::Life;
use super::{fails, with_module_in};
use formwork_rig::Program;
use std::fs;

const MODULE: &str = r#"variable "keys" { type = list(string) }
resource "random_password" "key" {
  for_each = toset(var.keys)
  length   = 20
}
output "all" {
  value     = join("\n", [for key in random_password.key : key.result])
  sensitive = true
}
"#;

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/site.pkl"
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"
import "@tfrandom/password/password.pkl"
import "@tfrandom/tfrandom.pkl"

local s = new formae.Stack { label = "s" }
local t = new formae.Stack { label = "t" }
local disk = new formae.Target { label = "disk"; config = new tflocal.Config {} }
local dice = new formae.Target { label = "dice"; config = new tfrandom.Config {} }
local one = new site.Module { label = "one"; stack = s.res; target = disk.res; keys { "a/b.c" } }
local two = new site.Module { label = "two"; stack = t.res; target = disk.res; keys {} }

forma {
  s
  t
  disk
  dice
  one
  two
  new file.File { label = "copy"; stack = s.res; target = disk.res; filename = "copy.txt"; content = one.res.all }
}
"#;

const KEY: &str = r#"one/random_password.key["a/b.c"]"#;
const PLAIN: &str =
    r#"new password.Password { label = "spare"; stack = t.res; target = dice.res; length = 20 }"#;

/// Asserts that a plan changes no object. A call's inputs and outputs may change.
#[track_caller]
fn assert_no_object_changes(life: &Life) {
    let plan = life.run(0, "plan");
    assert!(
        !["in modules", "to create", "to replace", "to delete"].iter().any(|text| plan.contains(text)),
        "{plan}"
    );
}

#[test]
fn a_password_survives_its_moves_between_calls_and_through_a_plain_resource() {
    let Some(life) = with_module_in(Program::OpenTofu, MODULE, FORMA) else { return };
    let mut said = life.run(0, "apply --yes");
    let password = life.read("copy.txt").expect("the file");

    said += &life.run(0, &format!(r#"state mv {KEY} two/random_password.key["x"] --yes"#));
    fails(&life, &format!("state show {KEY}"), "There is no object");
    life.edit("keys {}", r#"keys { "x" }"#);
    life.edit(r#"keys { "a/b.c" }"#, "keys {}");
    life.edit("one.res.all", "two.res.all");
    assert_no_object_changes(&life);

    fails(&life, "state mv two/random_password.key one/random_pet.key --yes", "random_pet");
    said += &life.run(0, r#"state mv two/random_password.key["x"] spare --yes"#);
    life.edit(r#"keys { "x" }"#, "keys { }");
    life.edit("forma {", &format!("local spare = {PLAIN}\nforma {{\n  spare"));
    life.edit("two.res.all", "spare.res.result");
    assert_no_object_changes(&life);

    said += &life.run(0, &format!("state mv spare {KEY} --yes"));
    life.0.declare(FORMA).expect("written");
    life.run(0, "plan --detailed-exitcode");
    said += &life.run(0, &format!("state show {KEY} --json"));
    life.run(0, "apply --yes --replace copy");
    assert_eq!(life.read("copy.txt").as_ref(), Some(&password));
    assert!(!said.contains(&password) && !life.stores(&password), "{said}");
}

#[test]
fn one_object_is_replaced_forgotten_and_imported() {
    let forma = FORMA.replace(r#""a/b.c""#, r#""a/b.c"; "z""#);
    let Some(life) = with_module_in(Program::Terraform, MODULE, &forma) else { return };
    let passwords =
        || life.read("copy.txt").expect("the file").lines().map(str::to_owned).collect::<Vec<_>>();
    life.run(0, "apply --yes");
    let first = passwords();

    fails(&life, r#"plan --replace one/random_password.key["y"]"#, r#"random_password.key["y"]"#);
    life.edit(r#"label = "one""#, r#"label = "one"; formwork { protect = true }"#);
    fails(&life, &format!("plan --replace {KEY}"), "is protected");
    life.edit("; formwork { protect = true }", "");
    life.run(0, &format!("apply --yes --replace {KEY}"));
    let second = passwords();
    assert!(second[0] != first[0] && second[1] == first[1]);

    // The id of a password is its value, so the plan file and the history must not have it.
    let known = "Known-password-12345";
    life.run(0, &format!("state rm {KEY} --yes"));
    let mut said = life.run(0, &format!("plan --adopt {KEY}={known} --out saved.plan"));
    said += &life.read("saved.plan").unwrap_or_default();
    said += &life.run(0, "apply --plan saved.plan --yes");
    assert_eq!(passwords(), [known, first[1].as_str()]);
    assert!(!said.contains(known) && !life.stores(known), "{said}");
    life.run(0, "plan --detailed-exitcode");
}

#[test]
fn an_object_takes_its_prevent_destroy_along() {
    let module = MODULE.replace("length   = 20", "length = 20\n  lifecycle { prevent_destroy = true }");
    let Some(life) = with_module_in(Program::OpenTofu, &module, FORMA) else { return };
    life.run(0, "apply --yes --exclude copy --exclude two");
    fails(&life, &format!("state mv {KEY} typo/ --yes"), "neither a call nor a stack");
    let said = life.run(0, &format!("state mv {KEY} fresh/random_password.key --yes"));
    assert!(said.contains("`fresh` is a new call") && said.contains("`fresh` gets `protect`"), "{said}");
    fails(&life, "state mv fresh/random_password.key one/ --yes", "it has `protect`, and `one` has not");
    fails(&life, "plan", "protected");
}

#[test]
fn the_objects_of_a_failed_run_are_shown_without_digests_and_judged_by_rules() {
    let module = r#"variable "keys" { type = list(string) }
output "all" { value = "" }
resource "local_file" "key" {
  filename = "key.txt"
  content  = sensitive("open sesame")
}
resource "terraform_data" "check" {
  depends_on = [local_file.key]
  provisioner "local-exec" { command = "test -e go" }
}
"#;
    let rule = r#"amends "@formae/rule.pkl"
description = "Keep files."
types { "local_file" }
actions { "delete"; "forget"; "move" }
check = (change) -> change.problem("it stays \(change.before["filePermission"])")
"#;
    let Some(life) = with_module_in(Program::OpenTofu, module, FORMA) else { return };
    let directory = life.0.directory();
    fails(&life, "apply --yes --only one", "test -e go");
    let shown = life.run(0, "state show one/local_file.key");
    fails(&life, "state show module.one.local_file.key", "Did you mean `one/local_file.key`");

    fs::write(directory.join("go"), "").expect("written");
    life.run(0, "apply --yes --only one");
    let destruction = life.run(0, "destroy --dry-run");
    assert!(destruction.contains("- local_file.key\n"), "its id is a checksum: {destruction}");
    let whole = life.run(0, "state show one");
    fs::create_dir(directory.join("rules")).expect("created");
    fs::write(directory.join("rules/keep.pkl"), rule).expect("written");
    fails(&life, "destroy --yes", "rejects `one/local_file.key`");
    fails(&life, "state rm one --yes", "rejects `one/local_file.key`: it stays 0777");
    fails(&life, "state mv one t/ --yes", "rejects `one/local_file.key`");
    fs::write(directory.join("rules/keep.pkl"), rule.replace("filePermission", "content_md5"))
        .expect("written");
    fails(&life, "destroy --yes", "`before.content_md5` is secret");

    fs::remove_file(directory.join("key.txt")).expect("removed");
    let drifted = life.run(3, "apply --yes --only one");
    for said in [shown, whole, drifted] {
        assert!(!said.contains("5bcaff7f22ff533ca099b3408ead876c0ebba9a7"), "{said}");
        assert!(said.contains("content_md5") && !said.contains("54ef36ec71201fdf9d1423fd26f97f6b"), "{said}");
    }
}
