//! Imported roots that read each other with `terraform_remote_state`.

use super::{Applied, SECRETS};
use crate::common::canary;
use formwork_rig::output_of;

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
