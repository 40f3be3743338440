//! Imported roots that read each other with `terraform_remote_state`, or are applied together.

use super::{Applied, SECRETS};
use crate::common::{Home, canary, finish};
use formwork_rig::{Part, Terraform, close_environment, or_skip, output_of};
use serde_json::json;

const BASE: &str = r#"
variable "token" { sensitive = true }
resource "terraform_data" "database" { input = "host-one" }
output "host" { value = terraform_data.database.output }
output "zones" { value = toset(["a", "b"]) }
output "token" {
  value     = var.token
  sensitive = true
}
"#;

const APP: &str = r#"
variable "base" { default = "tf" }
data "terraform_remote_state" "base" {
  backend  = "local"
  config   = { path = "${path.module}/../${var.base}/terraform.tfstate" }
  defaults = { port = 80 }
}
locals { base = data.terraform_remote_state.base.outputs }
resource "terraform_data" "app" {
  for_each         = local.base.zones
  input            = "${local.base.host}:${local.base.port}"
  triggers_replace = sensitive(local.base.token)
}
output "address" { value = terraform_data.app["a"].output }
"#;

#[test]
fn a_root_follows_the_outputs_of_the_stack_that_has_its_remote_state() {
    let Some(applied) = Applied::with(BASE, &format!("token = \"{}\"\n", SECRETS[1])) else { return };
    applied.home.write("app/main.tf", APP);
    for arguments in [&["init"][..], &["apply", "-auto-approve"]] {
        let mut tofu = applied.terraform.command(&applied.home.path().join("app")).expect("a command");
        output_of(tofu.args(arguments)).expect("it succeeds");
    }
    let import = |directory: &str, stack: &str| {
        let paths = format!("{directory} --as-is --source {directory} --out {directory}");
        applied.run(&format!("import terraform {paths} --stack {stack} --yes")).ok().shown()
    };
    let unlinked = import("app", "app");
    assert!(unlinked.contains("No changes") && !unlinked.contains("outdated values"), "{unlinked}");

    import("tf", "base");
    std::fs::remove_file(applied.home.path().join("tf/terraform.tfstate")).expect("removed");
    applied.home.write("tf/main.tf", BASE.replace("host-one", "host-two"));
    applied.run("apply tf/main.pkl --yes").ok();
    let followed = applied.run("apply app/main.pkl --yes").ok().shown();
    assert_eq!(applied.run("output address --stack app").ok().stdout.trim(), "host-two:80");
    assert!(!followed.contains("replace"), "{followed}");
    assert_eq!(canary::found(&SECRETS, followed.as_bytes()), [""; 0]);
    applied.assert_stores_no_secret();

    // Together they need only a list, and each can still be applied alone.
    applied.home.write("formwork.json", r#"{"project": "both", "formae": ["app", "tf"]}"#);
    applied.home.write("tf/main.tf", BASE.replace("terraform_data.database.output", "\"host-three\""));
    applied.run("apply --all --yes").ok();
    assert_eq!(applied.run("output address --stack app").ok().stdout.trim(), "host-three:80");
    applied.run("plan app/main.pkl --detailed-exitcode").ok();

    // A saved plan reads the root before its first change, when the new secret does not exist yet.
    let output = "output \"key\" {\n  value = terraform_data.key.input\n  sensitive = true\n}\n";
    applied.home.write(
        "tf/key.tf",
        format!("resource \"terraform_data\" \"key\" {{ input = sensitive(\"a later secret\") }}\n{output}"),
    );
    applied.home.write("app/key.tf", "resource \"terraform_data\" \"key\" { input = local.base.key }\n");
    applied.run("plan --all --plan-out both.plan").ok();
    applied.run("apply --plan both.plan --yes").ok();
    assert!(applied.run("state list").ok().stdout.matches("terraform_data.key").count() >= 2);
}

/// A home with these roots, none of which was applied, and a project that lists them.
fn estate(roots: &[(&str, String)]) -> Option<Applied> {
    let estate = Applied { terraform: or_skip(Terraform::locate())?, home: Home::new() };
    for (name, code) in roots {
        estate.home.write(&format!("{name}/main.tf"), code);
    }
    let names: Vec<&str> = roots.iter().map(|(name, _)| *name).collect();
    estate.home.write("formwork.json", json!({ "project": "all", "formae": names }).to_string());
    Some(estate)
}

fn import_new(estate: &Applied, name: &str) {
    estate
        .run(&format!("import terraform --new --as-is --source {name} --out {name} --stack {name} --yes"))
        .ok();
}

#[test]
fn a_new_or_destroyed_root_is_applied_before_the_one_that_reads_its_backend() {
    let backend =
        |name: &str| format!("terraform {{\n  backend \"local\" {{ path = \"../{name}.tfstate\" }}\n}}\n");
    let network = "resource \"terraform_data\" \"net\" {}\noutput \"id\" { value = terraform_data.net.id }\n";
    let app = r#"
data "terraform_remote_state" "network" {
  backend = "local"
  config  = { path = "../network.tfstate" }
}
resource "terraform_data" "app" { input = data.terraform_remote_state.network.outputs.id }
output "id" { value = terraform_data.app.output }
"#;
    let roots = [("app", backend("app") + app), ("network", backend("network") + network)];
    let Some(estate) = estate(&roots) else { return };
    import_new(&estate, "network");
    import_new(&estate, "app");
    let apply = || {
        estate.run("apply --all --yes").ok();
        let ids =
            ["app", "network"].map(|stack| estate.run(&format!("output id --stack {stack}")).ok().stdout);
        assert_eq!(ids[0], ids[1]);
    };
    apply();

    // Only one of the backends is retired, and its state stays behind.
    let state = json!({ "version": 4, "outputs": { "id": { "value": "retired", "type": "string" } } });
    estate.home.write("network.tfstate", state.to_string());
    estate.home.write("network/main.tf", network);
    estate.run("destroy --all --yes").ok();
    assert!(estate.run("plan app/main.pkl").exits(1).stderr.contains("`network`"));
    apply();

    // The link also follows an edit of both roots.
    estate.home.write("network/main.tf", backend("moved") + network);
    estate.home.write("app/main.tf", app.replace("network.tfstate", "moved.tfstate"));
    apply();

    // A root that is only forgotten gives its state back to Terraform, and may not be created again.
    estate.run("destroy app/main.pkl --yes").ok();
    estate.run("state rm network/root --yes --take-over").ok();
    assert!(estate.run("apply network/main.pkl --yes").exits(1).stderr.contains("would create again"));
}

#[test]
fn each_root_runs_the_providers_of_its_own_lock_file() {
    let Some(estate) = estate(&[("new", String::new()), ("old", String::new())]) else { return };
    let mut mirrors = Vec::new();
    for minor in [7, 8] {
        let Some(prefix) = or_skip(Part::Archive(minor).locate()) else { return };
        mirrors.push(format!("filesystem_mirror {{ path = \"{}/plugins\" }}\n", prefix.display()));
    }
    estate.home.write(".tofurc", format!("provider_installation {{\n{}}}\n", mirrors.concat()));
    // The program refuses any other version than the required one.
    let lock = |name: &str, version: &str| {
        let source = "registry.terraform.io/hashicorp/archive";
        let code = json!({
            "terraform": { "required_providers": { "archive": { "source": source, "version": version } } },
            "resource": { "archive_file": { "it": {
                "type": "zip", "source_content": version, "source_content_filename": "a",
                "output_path": format!("../{name}.zip"),
            } } },
        });
        estate.home.write(&format!("{name}/archive.tf.json"), code.to_string());
        let pin = format!("provider \"{source}\" {{\n  version = \"{version}\"\n}}\n");
        estate.home.write(&format!("{name}/.terraform.lock.hcl"), pin);
    };
    for (name, version) in [("new", "2.8.0"), ("old", "2.7.1")] {
        lock(name, version);
        import_new(&estate, name);
    }
    estate.run("plan --all --plan-out both.plan").ok();
    estate.run("apply --plan both.plan --yes").ok();
    estate.run("drift --all --detailed-exitcode").ok();

    // The state of a root is also imported with its own version, although its project has a newer one.
    lock("second", "2.7.1");
    estate.home.write("second.tfstate", r#"{"version": 4, "serial": 1, "lineage": "a", "resources": []}"#);
    let forma = estate.read("new/main.pkl").replace(r#"path = ".""#, r#"path = "../second""#);
    estate.home.write("new/main.pkl", forma.replace(r#""new""#, r#""second""#));
    estate.run("import terraform second.tfstate --as-is --source second --out new --stack second --yes").ok();

    // The job that applies an upgrade has the earlier `formwork.lock`, and no provider.
    let committed = estate.read("old/formwork.lock");
    lock("old", "2.8.0");
    estate.run("plan old/main.pkl --plan-out old.plan").ok();
    estate.home.write("old/formwork.lock", committed);
    std::fs::remove_dir_all(estate.home.data().join("plugins/tfarchive")).expect("removed");
    let mut install = estate.home.command(&["plugin", "install"]);
    close_environment(&mut install, estate.home.path()).current_dir(estate.home.path().join("old"));
    finish(install.spawn().expect("it starts")).ok();
    estate.run("apply --plan old.plan --yes").ok();
}
