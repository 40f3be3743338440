//! Providers on real servers, whose own listings show which object a command has changed.

use formwork_edits::versus::{Comparison, Provider, Report};
use formwork_rig::{Bind, Cluster, Part, Project, Terraform, Vault, or_skip, output_of};
use std::ops::ControlFlow;
use std::path::Path;

const HEADER: &str = "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"";
const ROLE: &str =
    r#"new role.AuthBackendRole { label = "shop"; backend = method.res.path; roleName = "shop" }"#;
const POLICY: &str = r##"new acl.Policy { label = "app"; name = "app"; policy = #"path "app" { capabilities = ["read"] }"# }"##;

fn formwork() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_formwork"))
}

fn run(project: &Project, line: &str) -> String {
    project.run(line).unwrap_or_else(|error| panic!("{error}"))
}

/// A stack with an auth method and a target of its own.
struct VaultStack<'a> {
    project: &'a Project,
    name: &'a str,
    settings: String,
    /// The server that the provider's variables name.
    in_variables: &'a Vault,
}

impl<'a> VaultStack<'a> {
    fn new(project: &'a Project, name: &'a str, in_variables: &'a Vault) -> Self {
        Self { project, name, settings: String::new(), in_variables }
    }

    fn with_address_of(self, server: &Vault) -> Self {
        Self { settings: format!(r#"address = "{}""#, server.url()), ..self }
    }

    fn apply(&self, method_path: &str, resources: &[&str]) {
        self.try_apply(method_path, resources).unwrap_or_else(|error| panic!("{error}"));
    }

    fn try_apply(&self, method_path: &str, resources: &[&str]) -> Result<String, String> {
        let Self { project, name, settings, in_variables } = self;
        let resources = resources.join("\n");
        let forma = format!(
            r#"{HEADER}
import "@tfvault/tfvault.pkl"
import "@tfvault/auth/backend.pkl" as auth
import "@tfvault/approle/auth_backend_role.pkl" as role
import "@tfvault/token/auth_backend_role.pkl" as token
import "@tfvault/policy/policy.pkl" as acl
import "@tfvault/mount/mount.pkl"
import "@tfvault/kv/secret.pkl" as kv
import "@tfvault/generic/secret.pkl" as generic
local method = new auth.Backend {{ label = "method"; type_ = "approle"; path = "{method_path}" }}
forma {{
  new formae.Stack {{ label = "{name}" }}
  new formae.Target {{ label = "{name}"; config = new tfvault.Config {{ {settings} }} }}
  method
  {resources}
}}"#
        );
        std::fs::write(project.directory().join(format!("{name}.pkl")), forma).expect("a forma");
        let mut apply = project.command(&format!("apply {name}.pkl --yes"));
        output_of(apply.envs(in_variables.variables())).map_err(|error| format!("{error:#}"))
    }
}

fn project_with_vault() -> Option<(Project, Vault)> {
    let vault = or_skip(Vault::start())?;
    Some((or_skip(Project::new(formwork(), &["vault"], &vault.variables()))?, vault))
}

fn roles(server: &Vault, method_path: &str) -> Vec<String> {
    server.list(&format!("auth/{method_path}/role")).expect("a listing")
}

#[test]
fn objects_of_one_name_at_two_addresses_are_created_and_deleted_apart() {
    let Some((project, dev_server)) = project_with_vault() else { return };
    let prod_server = Vault::start().unwrap();
    let dev = VaultStack::new(&project, "dev", &dev_server).with_address_of(&dev_server);
    let prod = VaultStack::new(&project, "prod", &dev_server).with_address_of(&prod_server);
    dev.apply("approle", &[ROLE, POLICY]);
    prod.apply("approle", &[ROLE]);

    prod.apply("approle", &[ROLE, POLICY]);
    dev.apply("approle", &[]);

    assert!(dev_server.read("sys/policies/acl/app").unwrap().is_null());
    assert_eq!(prod_server.read("sys/policies/acl/app").unwrap()["name"], "app");
    assert_eq!(roles(&dev_server, "approle"), [""; 0]);
    assert_eq!(roles(&prod_server, "approle"), ["shop"]);
}

#[test]
fn a_removed_login_is_deleted_where_only_a_variable_distinguishes_the_servers() {
    let Some((project, dev_server)) = project_with_vault() else { return };
    let prod_server = Vault::start().unwrap();
    let prod = VaultStack::new(&project, "prod", &prod_server);
    VaultStack::new(&project, "dev", &dev_server).apply("approle", &[ROLE]);
    prod.apply("approle", &[ROLE]);
    assert_eq!(roles(&prod_server, "approle"), ["shop"]);

    prod.apply("approle", &[]);

    assert_eq!(roles(&prod_server, "approle"), [""; 0]);
    assert_eq!(roles(&dev_server, "approle"), ["shop"]);
}

#[test]
fn a_replaced_child_is_deleted_before_its_parent_is_renamed_in_place() {
    let Some((project, server)) = project_with_vault() else { return };
    let stack = VaultStack::new(&project, "access", &server);
    stack.apply("approle", &[ROLE]);
    let before = server.read("sys/auth").unwrap();

    stack.apply("machines", &[ROLE]);

    assert_eq!(roles(&server, "machines"), ["shop"]);
    assert_eq!(server.read("sys/auth").unwrap()["machines/"]["uuid"], before["approle/"]["uuid"]);
    run(&project, "plan access.pkl --detailed-exitcode");
}

#[test]
fn a_record_is_removed_from_one_of_two_servers_whose_addresses_are_nested_settings() {
    let Some(dev) = or_skip(Bind::start()) else { return };
    let prod = Bind::start().unwrap();
    let Some(project) = or_skip(Project::new(formwork(), &["dns"], &dev.variables())) else { return };
    let forma = format!(
        r#"{HEADER}
import "@tfdns/tfdns.pkl"
import "@tfdns/a/record_set.pkl"
class Settings {{ without: String = "" }}
properties: Settings
local function at(stage, number) = new formae.Target {{
  label = stage
  config = new tfdns.Config {{ update {{ new {{ server = "127.0.0.1"; port = number }} }} }}
}}
forma {{
  new formae.Stack {{ label = "names" }}
  for (place in List(at("dev", {}), at("prod", {}))) {{
    place
    when (place.label != properties.without) {{
      new record_set.RecordSet {{
        label = place.label; target = place.res; zone = "shop.test."; name = "www"; ttl = 60; addresses {{ "192.0.2.1" }}
      }}
    }}
  }}
}}"#,
        dev.port(),
        prod.port()
    );
    project.declare(&forma).unwrap();
    run(&project, "apply --yes");
    assert_eq!(prod.records().unwrap(), dev.records().unwrap());

    run(&project, "apply --yes --property without=prod");

    assert_eq!(prod.records().unwrap(), [""; 0]);
    assert_eq!(dev.records().unwrap(), ["www.shop.test. 60 IN A 192.0.2.1"]);
}

#[test]
fn the_hint_after_a_failed_create_works_although_its_remains_cannot_be_read() {
    let Some(bind) = or_skip(Bind::start()) else { return };
    let Some(project) = or_skip(Project::new(formwork(), &["dns"], &bind.variables())) else { return };
    let declare = |record: &str| {
        let forma = format!(
            r#"{HEADER}
import "@tfdns/tfdns.pkl"
import "@tfdns/a/record_set.pkl"
import "@tfdns/cname/record.pkl" as cname_record
forma {{
  new formae.Stack {{ label = "names" }}
  new formae.Target {{ label = "dns"; config = new tfdns.Config {{ update {{ new {{ server = "127.0.0.1"; port = {} }} }} }} }}
  ({record}) {{ zone = "shop.test."; name = "www"; ttl = 60 }}
}}"#,
            bind.port()
        );
        project.declare(&forma).unwrap();
    };
    declare(r#"new cname_record.Record { label = "old"; cname = "web.corp.test." }"#);
    run(&project, "apply --yes");
    declare(r#"new record_set.RecordSet { label = "new"; addresses { "192.0.2.1" } }"#);
    assert!(project.run_to(1, "apply --yes").unwrap().contains("`--delete-first old`"));

    run(&project, "apply --yes --delete-first old");

    assert_eq!(bind.records().unwrap(), ["www.shop.test. 60 IN A 192.0.2.1"]);
}

const SECRET_MAPS: &str = r#"
terraform {
  required_providers {
    kubernetes = { source = "registry.terraform.io/hashicorp/kubernetes" }
  }
}
variable "password" {
  type      = string
  sensitive = true
}
resource "kubernetes_secret_v1" "literal" {
  metadata {
    name      = "literal"
    namespace = "imported-maps"
  }
  data = { password = "first-value" }
}
resource "kubernetes_secret_v1" "variable" {
  metadata {
    name      = "variable"
    namespace = "imported-maps"
  }
  data = { user = "shop", password = var.password }
}
"#;

#[test]
fn the_first_apply_after_an_import_keeps_the_secrets_in_a_map() {
    let (Some(terraform), Some(cluster)) = (or_skip(Terraform::locate()), Cluster::shared(34)) else {
        return;
    };
    cluster.kubectl(&["create", "namespace", "imported-maps"]).unwrap();
    let variables = [
        ("KUBE_CONFIG_PATH", cluster.kubeconfig().display().to_string()),
        ("TF_VAR_password", "second-value".to_owned()),
        ("FORMWORK_VAR_password", "second-value".to_owned()),
    ];
    let project = Project::new(formwork(), &["kubernetes"], &variables).unwrap();
    std::fs::remove_file(project.directory().join("main.pkl")).unwrap();
    let module = project.home().join("old");
    std::fs::create_dir(&module).unwrap();
    std::fs::write(module.join("main.tf"), SECRET_MAPS).unwrap();
    for line in ["init", "apply -auto-approve"] {
        output_of(terraform.command(&module).unwrap().envs(variables.clone()).args(line.split(' '))).unwrap();
    }
    let before = cluster.get("imported-maps", "secrets").unwrap();
    assert_eq!(before["items"][1]["data"]["user"], "c2hvcA==");

    let import = "import terraform ../old/terraform.tfstate --source ../old --stack shop --out . --yes";
    run(&project, &format!("{import} --mirror {}", terraform.mirror().display()));
    let applied = run(&project, "apply --yes");

    assert_eq!(cluster.get("imported-maps", "secrets").unwrap(), before);
    assert!(applied.contains("No changes"), "{applied}");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_the_same_edits_on_two_servers_end_as_with_opentofu() {
    if or_skip(Terraform::locate().and_then(|_| Part::Vault.locate())).is_none() {
        return;
    }
    let plugins = tempfile::tempdir().unwrap();
    let check = |report: Report| {
        assert!(report.faults.is_empty() && report.compared > 1, "{report}");
        ControlFlow::Continue(())
    };
    let comparison = Comparison { formwork: formwork(), plugins: plugins.path(), jobs: 1 };
    comparison.run_on_servers(&[Provider::Vault], &[1], &check).unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn a_secret_is_not_deleted_once_another_type_has_its_path() {
    let Some((project, server)) = project_with_vault() else { return };
    let stack = VaultStack::new(&project, "shop", &server);
    let mount = r#"new mount.Mount { label = "store"; path = "store"; type_ = "kv" }"#;
    let secret = |module: &str| {
        format!(
            r#"new {module}.Secret {{ label = "key"; path = "store/key"; dataJson = "{{\"a\":\"b\"}}" }}"#
        )
    };
    stack.apply("approle", &[mount]);
    stack.apply("approle", &[mount, &secret("kv")]);
    let error = stack.try_apply("approle", &[mount, &secret("generic")]).expect_err("a refusal");
    assert!(error.contains("Cannot tell whether"), "{error}");
    assert_eq!(server.list("store").expect("a listing"), ["key"]);
}

#[test]
fn one_id_is_imported_once_on_each_server() {
    let Some((project, dev_server)) = project_with_vault() else { return };
    let prod_server = Vault::start().unwrap();
    let imported = POLICY
        .replace("label", r#"formwork { importId = "default" }; label"#)
        .replace(r#"name = "app""#, r#"name = "default""#);
    VaultStack::new(&project, "dev", &dev_server).apply("approle", &[&imported]);
    VaultStack::new(&project, "prod", &prod_server).apply("approle", &[&imported]);
    let error =
        VaultStack::new(&project, "again", &prod_server).try_apply("other", &[&imported]).unwrap_err();
    assert!(error.contains("is owned by stack `prod`"), "{error}");
}

#[test]
fn a_rollback_deletes_a_new_role_and_no_create_takes_over_a_forgotten_one() {
    let Some((project, server)) = project_with_vault() else { return };
    let role = r#"new token.AuthBackendRole { label = "ci"; roleName = "ci" }"#;
    let stack = VaultStack::new(&project, "access", &server);
    stack.apply("approle", &[]);
    let history = run(&project, "history");
    let first = history.split_whitespace().find(|word| word.starts_with("op_")).expect("an operation");
    let rollback = format!("rollback --stack access --to {first} --yes");
    stack.apply("approle", &[role]);
    run(&project, &rollback);
    assert_eq!(server.list("auth/token/roles").unwrap(), [""; 0]);

    // The reverted source ends the protection of the rollback.
    stack.apply("approle", &[]);
    stack.apply("approle", &[role]);
    run(&project, "state rm ci --yes");
    let error = stack.try_apply("approle", &[role]).expect_err("it is refused");
    assert!(error.contains(r#"importId = "auth/token/roles/ci""#), "{error}");
    assert_eq!(server.list("auth/token/roles").unwrap(), ["ci"]);
}
