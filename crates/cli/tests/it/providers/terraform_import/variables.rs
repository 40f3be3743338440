//! The variables, workspaces and frozen values of a translated root module.

use super::{Applied, IMPORT, SECRETS};

const PROVIDERS: &str = r#"terraform {
  required_providers {
    random = { source = "registry.terraform.io/hashicorp/random" }
    local  = { source = "registry.terraform.io/hashicorp/local" }
  }
}
"#;

const PET: &str = r#"
variable "size" { default = 2 }
resource "random_pet" "name" {
  length = var.size
  prefix = terraform.workspace
}
"#;

fn imported(code: &str, variables: &str) -> Option<Applied> {
    let applied = Applied::with(&format!("{PROVIDERS}{code}"), variables)?;
    applied.run(&format!("{IMPORT} --source tf")).ok();
    Some(applied)
}

#[track_caller]
fn assert_refused(applied: &Applied, command: &str, reason: &str) {
    let ran = applied.run(command);
    assert!(ran.stderr.contains("error") && ran.stderr.contains(reason), "{}", ran.shown());
}

#[test]
fn workspaces_become_environments_of_one_project() {
    let Some(applied) = imported(PET, "") else { return };
    applied.home.write("tf/large.tfvars", "size = 4\n");
    applied.tofu("workspace new prod");
    applied.tofu("apply -auto-approve -var-file large.tfvars");
    let import = "import terraform tf/terraform.tfstate.d/prod --source tf --stack live --out site --yes --var-file tf/large.tfvars";

    applied.run(&format!("{import} --dry-run")).ok();
    assert_refused(&applied, "apply site --yes --environment prod", "is not complete");
    assert_eq!(applied.changes(), [""; 0]);

    applied.run(import).ok();
    assert_eq!(applied.adopted(), 2);
    assert_refused(&applied, "plan site", "--environment");
    applied.run("plan site --detailed-exitcode --environment prod").ok();
    let first = applied.run("plan site --environment default").ok().shown();
    assert!(first.contains("+ environment of stack site") && first.contains("1 unchanged"), "{first}");
    assert_refused(&applied, &format!("{import} --environment default"), "another stack");
}

#[test]
fn required_and_sensitive_variables_stay_so() {
    let code = r#"
variable "names" { type = list(string) }
variable "token" { sensitive = true }
resource "local_sensitive_file" "token" {
  for_each = toset(var.names)
  filename = each.key
  content  = var.token
}
"#;
    let Some(applied) = imported(code, &format!("names = [\"a\"]\ntoken = \"{}\"\n", SECRETS[1])) else {
        return;
    };
    for file in ["site/main.pkl", "site/environments/default.json"] {
        assert!(!applied.read(file).contains(SECRETS[1]), "{file}");
    }
    applied.assert_stores_no_secret();
    assert_refused(&applied, "plan site", "token");
    applied.run(&format!("plan site --detailed-exitcode -p token={}", SECRETS[1])).ok();
    applied.run("apply site --yes -p token=a-rotated-value").ok();
    assert_eq!(applied.read("tf/a"), "a-rotated-value");

    applied.home.write("site/environments/default.json", "{}");
    assert_refused(&applied, "plan site -p token=a-rotated-value", "-p names=VALUE");
}

#[test]
fn a_translation_that_the_provider_would_apply_is_frozen_and_stays_as_a_comment() {
    let Some(applied) = Applied::with(&format!("{PROVIDERS}{PET}"), "size = 3\n") else { return };
    applied.home.write("tf/terraform.tfvars", "");
    let ran = applied.run(&format!("{IMPORT} --source tf")).ok();
    assert!(
        ran.stderr.contains("[differs-from-state]") && ran.stderr.contains("`--as-is`"),
        "{}",
        ran.shown()
    );
    assert!(applied.read("site/main.pkl").contains("// length = properties.size"));
    assert!(applied.run("plan site").ok().shown().contains("No changes"));
    assert_refused(&applied, "plan site -p size=5", "`size` has changed");
}
