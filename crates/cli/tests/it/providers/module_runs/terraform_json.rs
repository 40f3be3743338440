//! `plan --terraform-json`: the document for resources and a call in Pkl, and for a root beside the program's own.

use super::{PLAIN_CALL, site, with_module};
use crate::providers::bridged::Life;
use formwork_rig::{Program, Terraform, or_skip};
use serde_json::{Value, json};
use std::fs;

const WITHHELD: &str = "(sensitive value)";

const ROOT: &str = r#"terraform {
  required_providers {
    local = { source = "registry.terraform.io/hashicorp/local" }
  }
}
variable "name" { default = "index" }
variable "token" {
  default   = "open sesame"
  sensitive = true
}
module "inner" { source = "./inner" }
resource "local_file" "page" {
  for_each = toset(["a", "b"])
  filename = "${var.name}-${each.key}.txt"
  content  = module.inner.id
}
resource "local_sensitive_file" "key" {
  filename = "key.txt"
  content  = "written in the clear"
}
resource "terraform_data" "login" { input = { user = "ada", token = upper(var.token) } }
output "name" { value = var.name }
"#;

fn planned(life: &Life, flags: &str) -> Value {
    life.run(0, &format!("plan --terraform-json plan.json{flags}"));
    serde_json::from_str(&life.read("plan.json").expect("the file")).expect("JSON")
}

/// Each object as `ADDRESS ACTIONS`.
fn actions(plan: &Value) -> Vec<String> {
    let all = plan["resource_changes"].as_array().into_iter().flatten();
    all.map(|object| {
        format!("{} {}", object["address"].as_str().unwrap_or_default(), object["change"]["actions"])
            .replace('"', "")
    })
    .collect()
}

fn change<'p>(plan: &'p Value, address: &str) -> &'p Value {
    let mut all = plan["resource_changes"].as_array().into_iter().flatten();
    &all.find(|object| object["address"] == address).expect(address)["change"]
}

#[test]
fn resources_and_a_call_are_written_with_references_and_without_secrets() {
    let Some(life) = site() else { return };
    let plan = planned(&life, "");
    assert_eq!(change(&plan, "local_file.name")["after"]["file_permission"], "0777");
    assert_eq!(change(&plan, "local_file.link")["after_unknown"]["id"], true);
    let root = &plan["configuration"]["root_module"];
    assert_eq!(
        root["module_calls"]["web"]["expressions"]["title"]["references"][0],
        "local_file.name.content"
    );
    assert_eq!(
        root["resources"][1]["expressions"]["content"]["references"],
        json!(["module.web.index", "module.web"])
    );

    life.run(0, "apply --yes");
    life.edit(r#"pages { ["index"] = "Costs ${price}" }"#, r#"pages { ["index"] = "Free" }"#);
    life.edit(r#"new file.File { label = "link"; filename = "link.txt"; content = web.res.index }"#, "");
    let later = planned(&life, "");
    let listed = actions(&later);
    for line in [
        "local_file.link [delete]",
        "local_file.name [no-op]",
        "module.web.local_file.page[index] [delete,create]",
    ] {
        assert!(listed.iter().any(|found| found == line), "{listed:?}");
    }
    let key = &change(&later, "local_file.key")["before"];
    assert_eq!([&key["content"], &key["content_sha1"], &key["id"]], [WITHHELD; 3]);
    let text = format!("{plan}{later}");
    for secret in [life.read("key.txt").expect("the file").as_str(), "open sesame", "b3BlbiBzZXNhbWU="] {
        assert!(!text.contains(secret), "{secret}: {text}");
    }

    // Neither the hash nor the machine output depends on the flag.
    let printed = |line: &str| life.0.command(line).output().expect("it runs").stdout;
    assert_eq!(printed("plan --json"), printed("plan --json --terraform-json plan.json"));

    // A plan that fails leaves no file to check, and a forma is never taken for one.
    printed("plan --terraform-json plan.json missing.pkl");
    assert!(life.read("plan.json").is_none());
    printed("plan --terraform-json main.pkl");
    assert!(life.read("main.pkl").is_some_and(|text| text.contains("Free")));
}

#[test]
fn a_root_has_the_programs_document_apart_from_its_secrets() {
    let Some(life) = with_module("", PLAIN_CALL) else { return };
    let Some(terraform) = or_skip(Terraform::preferring(Program::OpenTofu)) else { return };
    let directory = life.0.directory().join("infra");
    fs::create_dir_all(directory.join("inner")).expect("created");
    fs::write(directory.join("main.tf"), ROOT).expect("written");
    let inner = "resource \"terraform_data\" \"a\" {}\noutput \"id\" { value = terraform_data.a.id }\n";
    fs::write(directory.join("inner/main.tf"), inner).expect("written");
    let run = |line: &str| {
        let mut command = terraform.command(life.0.home()).expect("a command");
        let ran = command.current_dir(&directory).args(line.split(' ')).output().expect("it runs");
        assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
        ran.stdout
    };
    run("init");
    run("plan -out ../theirs");
    let theirs: Value = serde_json::from_slice(&run("show -json ../theirs")).expect("JSON");
    life.run(0, "import terraform --as-is --source infra --stack r --out root --yes");

    let ours = planned(&life, " root/main.pkl");
    assert_eq!(actions(&ours), {
        let mut all = actions(&theirs);
        all.sort();
        all
    });
    for key in ["before", "after", "after_unknown"] {
        let address = r#"local_file.page["a"]"#;
        assert_eq!(change(&ours, address)[key], change(&theirs, address)[key], "{key}");
    }
    assert_eq!(ours["output_changes"], theirs["output_changes"]);
    assert_eq!(ours["variables"], json!({ "name": { "value": "index" }, "token": { "value": WITHHELD } }));
    assert_eq!(ours["planned_values"]["root_module"]["child_modules"][0]["address"], "module.inner");

    life.run(0, "apply root/main.pkl --yes");
    let unchanged = planned(&life, " root/main.pkl");
    assert_eq!([&ours["applyable"], &unchanged["applyable"], &unchanged["complete"]], [true, false, true]);
    assert_eq!(change(&unchanged, "terraform_data.login")["actions"], json!(["no-op"]));
    assert_eq!(
        change(&unchanged, "terraform_data.login")["after"]["output"],
        json!({ "token": WITHHELD, "user": "ada" })
    );
    let text = format!("{ours}{unchanged}").to_lowercase();
    assert!(!text.contains("sesame") && !text.contains("in the clear"), "{text}");
}
