//! An apply's resources and module calls have one process of their provider, and so one login and one set of locks.

use formwork_rig::{Program, Project, Terraform, Vault, or_skip, output_of};
use serde_json::json;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// The provider reads the group's list, adds to it and writes it back.
const MODULE: &str = r#"variable "policy" { type = string }
resource "vault_identity_group_policies" "this" {
  group_id  = "GROUP"
  policies  = [var.policy]
  exclusive = false
}
"#;

const FORMA: &str = r##"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/access.pkl"
import "@tftime/sleep/sleep.pkl"
import "@tftime/tftime.pkl"
import "@tfvault/policy/policy.pkl" as acl
import "@tfvault/tfvault.pkl"

local first = new acl.Policy { label = "first"; name = "first"; policy = "# none" }
local slow = new sleep.Sleep { label = "slow"; createDuration = "2s"; dependsOn { first } }

forma {
  new formae.Stack { label = "apps" }
  new formae.Target {
    label = "vault"
    config = new tfvault.Config {
      authLogin { new { path = "auth/approle/login"; parameters { ["role_id"] = "ci-role"; ["secret_id"] = "open-sesame" } } }
    }
  }
  new formae.Target { label = "time"; config = new tftime.Config {} }
  first
  slow
  for (app in List("blog", "shop")) { new access.Module { label = app; policy = app; dependsOn { slow } } }
}
"##;

#[test]
fn module_calls_after_a_slow_step_use_the_first_login_and_lose_no_write() {
    let Some(terraform) = or_skip(Terraform::preferring(Program::OpenTofu)) else { return };
    let Some(vault) = or_skip(Vault::start()) else { return };
    let variables =
        [("VAULT_ADDR", vault.url()), ("FORMWORK_TERRAFORM", terraform.program().display().to_string())];
    let formwork = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let Some(project) = or_skip(Project::new(formwork, &["vault", "time"], &variables)) else { return };
    let everything = r#"path "*" { capabilities = ["create", "read", "update", "sudo"] }"#;
    let credential = json!({"secret_id": "open-sesame"});
    vault.write("sys/auth/approle", &json!({"type": "approle"})).unwrap();
    vault.write("sys/policies/acl/ci", &json!({"policy": everything})).unwrap();
    vault.write("auth/approle/role/ci", &json!({"role_id": "ci-role", "token_policies": "ci"})).unwrap();
    vault.write("auth/approle/role/ci/custom-secret-id", &credential).unwrap();
    vault.write("identity/group", &json!({"name": "operators"})).unwrap();
    let group = || vault.read("identity/group/name/operators").unwrap();
    let module = project.directory().join("access");
    fs::create_dir(&module).unwrap();
    fs::write(module.join("main.tf"), MODULE.replace("GROUP", group()["id"].as_str().unwrap())).unwrap();
    project.run("module add ./access").unwrap();
    project.declare(FORMA).unwrap();
    let settings = project.home().join("plugins.json");
    fs::write(&settings, r#"{"tfvault": {"settings": {"idleSeconds": 1}}}"#).unwrap();

    let mut command = project.command("apply --yes");
    command.env("FORMWORK_PLUGIN_CONFIG", settings);
    let apply = std::thread::spawn(move || output_of(&mut command).map_err(|error| error.to_string()));
    while !apply.is_finished() && vault.read("sys/policies/acl/first").unwrap().is_null() {
        std::thread::sleep(Duration::from_millis(50));
    }
    vault.write("auth/approle/role/ci/secret-id/destroy", &credential).unwrap();
    apply.join().unwrap().unwrap();

    let mut policies: Vec<String> = serde_json::from_value(group()["policies"].take()).unwrap();
    policies.sort();
    assert_eq!(policies, ["blog", "shop"]);
    project.expect_no_process().unwrap();
}
