//! An object is replaced under the same name, and a real server decides what is lost with it.

use formwork_rig::{Cluster, Project, Terraform, Vault, or_skip};
use std::path::Path;

fn formwork() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_formwork"))
}

fn run(project: &Project, line: &str) -> String {
    project.run(line).unwrap_or_else(|error| panic!("{error}"))
}

const ACCESS: &str = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfvault/tfvault.pkl"
import "@tfvault/auth/backend.pkl" as auth
import "@tfvault/approle/auth_backend_role.pkl" as role
local method = new auth.Backend { label = "method"; type_ = "approle"; path = "machines" }
forma {
  new formae.Stack { label = "access" }
  new formae.Target { label = "vault"; config = new tfvault.Config {} }
  method
  new role.AuthBackendRole { label = "shop"; backend = method.res.path; roleName = "shop" }
}"#;

const KEEP_ROLES: &str = r#"amends "@formae/rule.pkl"
description = "Roles are kept."
level = "warn"
types { "TFVAULT::Approle::AuthBackendRole" }
actions { "replace" }
check = (change) -> "its id would change"
"#;

#[test]
fn a_role_that_is_lost_with_its_auth_method_is_created_again() {
    let Some(vault) = or_skip(Vault::start()) else { return };
    let Some(project) = or_skip(Project::new(formwork(), &["vault"], &vault.variables())) else { return };
    project.declare(ACCESS).unwrap();
    run(&project, "apply --yes");
    std::fs::create_dir(project.directory().join("rules")).unwrap();
    std::fs::write(project.directory().join("rules/keep-roles.pkl"), KEEP_ROLES).unwrap();

    let plan = run(&project, "plan --replace method");
    let about_role: Vec<&str> = plan.lines().filter(|line| line.contains("shop")).map(str::trim).collect();
    insta::assert_snapshot!("conditional_replacement", about_role.join("\n"));
    run(&project, "apply --yes --replace method");

    assert_eq!(vault.list("auth/machines/role").unwrap(), ["shop"]);
    run(&project, "plan --detailed-exitcode");
}

fn with_mount(kind: &str) -> String {
    format!(
        r##"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfvault/tfvault.pkl"
import "@tfvault/mount/mount.pkl"
import "@tfvault/kv/secret_backend_v2.pkl" as settings
import "@tfvault/generic/secret.pkl" as generic
local store = new mount.Mount {{ label = "store"; path = "store"; type_ = "{kind}"; options {{ ["version"] = "2" }} }}
forma {{
  new formae.Stack {{ label = "secrets" }}
  new formae.Target {{ label = "vault"; config = new tfvault.Config {{}} }}
  store
  new settings.SecretBackendV2 {{ label = "settings"; mount = store.res.path; maxVersions = 3 }}
  new generic.Secret {{ label = "key"; path = formae.embed("\(store.res.path)/key"); dataJson = #"{{"a":"b"}}"#; disableRead = true }}
}}"##
    )
}

#[test]
fn the_apply_after_a_failed_replacement_brings_back_a_setting_and_an_unreadable_secret() {
    let Some(vault) = or_skip(Vault::start()) else { return };
    let Some(project) = or_skip(Project::new(formwork(), &["vault"], &vault.variables())) else { return };
    for (kind, code) in [("kv", 0), ("unknown", 1), ("kv", 0)] {
        project.declare(&with_mount(kind)).unwrap();
        project.run_to(code, "apply --yes").unwrap_or_else(|error| panic!("{error}"));
    }
    assert_eq!(vault.read("store/config").unwrap()["max_versions"], 3);
    assert_eq!(vault.list("store/metadata").unwrap(), ["key"]);
}

#[test]
fn a_protected_claim_outlasts_its_storage_class() {
    let Some(cluster) = Cluster::shared(34) else { return };
    let variables = [("KUBE_CONFIG_PATH", cluster.kubeconfig().display().to_string())];
    let Some(project) = or_skip(Project::new(formwork(), &["kubernetes"], &variables)) else { return };
    cluster.kubectl(&["create", "namespace", "same-name"]).unwrap();
    let claim_after_applying = |disk: &str| {
        let forma = format!(
            r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfkubernetes/tfkubernetes.pkl"
import "@tfkubernetes/storage/class_v1.pkl" as storage
import "@tfkubernetes/persistent/volume_claim_v1.pkl" as claim
local fast = new storage.ClassV1 {{
  label = "fast"; metadata {{ name = "same-name" }}; storageProvisioner = "disks.shop.test"; parameters {{ ["type"] = "{disk}" }}
}}
forma {{
  new formae.Stack {{ label = "disks" }}
  new formae.Target {{ label = "cluster"; config = new tfkubernetes.Config {{}} }}
  fast
  new claim.VolumeClaimV1 {{
    label = "data"; waitUntilBound = false; formwork {{ protect = true }}
    metadata {{ name = "data"; namespace = "same-name" }}
    spec {{
      accessModes {{ "ReadWriteOnce" }}; resources {{ requests {{ ["storage"] = "1Gi" }} }}
      storageClassName = fast.res.metadata.at("name")
    }}
  }}
}}"#
        );
        project.declare(&forma).unwrap();
        run(&project, "apply --yes");
        let class = cluster.get("same-name", "storageclass/same-name").unwrap();
        assert_eq!(class["parameters"]["type"], disk);
        cluster.get("same-name", "pvc/data").unwrap()["metadata"]["uid"].as_str().unwrap().to_owned()
    };
    assert_eq!(claim_after_applying("gp2"), claim_after_applying("gp3"));
}

const METHOD_MODULE: &str = r#"variable "is_local" { type = bool }
resource "vault_auth_backend" "this" {
  type  = "approle"
  path  = "machines"
  local = var.is_local
}
output "path" { value = vault_auth_backend.this.path }
"#;

/// Another stack that uses the module's output.
const BILLING: &str = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/method.pkl" as auth
import "@tfvault/approle/auth_backend_role.pkl" as role
local method = new auth.ModuleResolvable { label = "method"; stack = "access" }
forma {
  new formae.Stack { label = "billing" }
  new formae.TargetResolvable { label = "vault" }
  new role.AuthBackendRole { label = "billing"; backend = method.path; roleName = "billing" }
}"#;

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_replacement_inside_a_module_counts_for_a_resource_that_uses_its_output() {
    let (Some(vault), Some(terraform)) = (or_skip(Vault::start()), or_skip(Terraform::locate())) else {
        return;
    };
    let mut variables = vault.variables().to_vec();
    variables.push(("FORMWORK_TERRAFORM", terraform.program().display().to_string()));
    let Some(project) = or_skip(Project::new(formwork(), &["vault"], &variables)) else { return };
    std::fs::create_dir(project.directory().join("method")).unwrap();
    std::fs::write(project.directory().join("method/main.tf"), METHOD_MODULE).unwrap();
    run(&project, "module add ./method");
    let apply = |code: i32, is_local: bool, options: &str| {
        let forma = ACCESS
            .replace("@tfvault/auth/backend.pkl", "@modules/method.pkl")
            .replace("auth.Backend", "auth.Module")
            .replace(r#"type_ = "approle"; path = "machines""#, &format!("isLocal = {is_local}"))
            .replace("roleName", &format!("formwork {{ {options} }}; roleName"));
        project.declare(&forma).unwrap();
        project.run_to(code, "apply --yes").unwrap_or_else(|error| panic!("{error}"))
    };
    apply(0, false, "");

    let refusal = apply(1, true, "protect = true");
    assert!(refusal.contains("`shop` is protected, and may be lost"), "{refusal}");
    apply(0, true, "");

    assert_eq!(vault.read("sys/auth").unwrap()["machines/"]["local"], true);
    assert_eq!(vault.list("auth/machines/role").unwrap(), ["shop"]);

    std::fs::write(project.directory().join("billing.pkl"), BILLING).unwrap();
    run(&project, "apply billing.pkl --yes");
    let refusal = apply(1, false, "");
    assert!(refusal.contains("STILL_REFERENCED"), "{refusal}");
}

#[test]
fn the_retry_of_a_replacement_names_the_lost_dependent_of_another_stack() {
    let Some(vault) = or_skip(Vault::start()) else { return };
    let Some(project) = or_skip(Project::new(formwork(), &["vault"], &vault.variables())) else { return };
    let billing = BILLING
        .replace("@modules/method.pkl", "@tfvault/auth/backend.pkl")
        .replace("ModuleResolvable", "BackendResolvable");
    std::fs::write(project.directory().join("billing.pkl"), billing).unwrap();
    project.declare(ACCESS).unwrap();
    run(&project, "apply --yes");
    run(&project, "apply billing.pkl --yes");
    project.declare(&ACCESS.replace(r#""approle""#, r#""unknown""#)).unwrap();
    project.run_to(1, "apply --yes --on-dependents cascade").unwrap();

    project.declare(ACCESS).unwrap();
    let said = run(&project, "apply --yes --on-dependents cascade");
    assert!(said.contains("does not repair `billing/billing`"), "{said}");
    run(&project, "apply billing.pkl --yes");
    assert_eq!(vault.list("auth/machines/role").unwrap(), ["billing", "shop"]);
}
