//! Terraform roots on their own backends, with a real provider and no lock file.

use formwork_rig::{Program, Terraform, close_environment, or_skip};
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

const NETWORK: &str = r#"terraform {
  backend "local" { path = "../../network.tfstate" }
}
resource "terraform_data" "network" {}
output "id" { value = terraform_data.network.id }
output "cidr" { value = "10.0.0.0/16" }
"#;

const APP: &str = r#"terraform {
  backend "local" { path = "../../app.tfstate" }
  required_providers {
    local = { source = "registry.terraform.io/hashicorp/local" }
  }
}
data "terraform_remote_state" "network" {
  backend = "local"
  config  = { path = "../../network.tfstate" }
}
resource "terraform_data" "app" { input = data.terraform_remote_state.network.outputs.id }
resource "local_file" "firewall" {
  filename = "../../firewall"
  content  = "allow ${data.terraform_remote_state.network.outputs.cidr}"
}
"#;

struct Repository {
    home: tempfile::TempDir,
    terraform: Terraform,
}

impl Repository {
    fn new(program: Program) -> Option<Self> {
        let this = Self {
            home: tempfile::tempdir().expect("a directory"),
            terraform: or_skip(Terraform::preferring(program))?,
        };
        for (root, code) in [("network", NETWORK), ("app", APP)] {
            fs::create_dir_all(this.path("repo").join(root)).expect("a directory");
            fs::write(this.path("repo").join(root).join("main.tf"), code).expect("written");
        }
        Some(this)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// Runs a command that must end with this code, and returns all that it printed.
    fn run(&self, code: i32, line: &str) -> String {
        let program = self.terraform.command(self.home.path()).expect("the program");
        let mut command = Command::new(env!("CARGO_BIN_EXE_formwork"));
        close_environment(&mut command, self.home.path()).env("FORMWORK_TERRAFORM", program.get_program());
        command.envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.args(line.split(' ')).args(["--progress", "none"]).current_dir(self.path("repo"));
        let ran = command.stdin(Stdio::null()).output().expect("it starts");
        let output = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
        assert_eq!(ran.status.code(), Some(code), "{line}\n{output}");
        output
    }
}

fn is_planned_applied_and_destroyed(program: Program) {
    let Some(repository) = Repository::new(program) else { return };
    let firewall = repository.path("firewall");
    assert!(
        repository
            .run(10, "plan --all --detailed-exitcode")
            .contains("app       waits for the output `id` of network")
    );
    repository.run(0, "apply --all --yes");

    fs::write(repository.path("repo/network/main.tf"), NETWORK.replace("10.0.", "10.1.")).expect("written");
    let plan = repository.run(0, "plan --all --plan-out ../next.plan");
    insta::allow_duplicates! {
        insta::assert_snapshot!(plan, @r#"
        Plan   1 to replace · 1 output to change · 2 unchanged

          ± local_file  local_file.firewall   in stack app           app/main.tf:12
              content  "allow 10.0.0.0/16" → "allow 10.1.0.0/16"   forces replacement

          ~ output cidr   of stack network
              value  "10.0.0.0/16" → "10.1.0.0/16"

        Stacks
          network   1 output to change · 1 unchanged
          app       1 to replace · 1 unchanged

        Summary   1 to replace · 1 output to change · 2 unchanged
          replace  local_file  app/local_file.firewall
        apply: saved the plan to ../next.plan; to apply it, run `formwork apply --plan ../next.plan`
        "#);
    }
    assert!(!repository.run(0, "apply --plan ../next.plan --yes").contains("already made"));
    assert_eq!(fs::read_to_string(&firewall).expect("the file"), "allow 10.1.0.0/16");
    assert!(repository.run(0, "apply --plan ../next.plan --yes").contains("already made"));

    fs::write(&firewall, "allow all").expect("written");
    assert!(repository.run(10, "drift --all --detailed-exitcode").contains("local_file.firewall"));
    assert!(repository.run(3, "apply --all --yes").contains("--force=app/local_file.firewall"));
    repository.run(0, "apply --all --yes --on-drift keep");
    assert_eq!(fs::read_to_string(&firewall).expect("the file"), "allow all");
    let dependent = r#"resource "terraform_data" "rule" { input = local_file.firewall.id }"#;
    fs::write(repository.path("repo/app/main.tf"), [APP, dependent].concat()).expect("written");
    repository.run(3, "apply --all --yes --on-drift keep");
    repository.run(0, "apply --all --yes --force=app/local_file.firewall");

    assert!(repository.run(2, "plan --all --submit").contains("import terraform"));
    repository.run(2, "destroy --since HEAD --yes");
    repository.run(0, "destroy --all --yes");
    assert!(!firewall.exists());
    // No lock file, and no other, has appeared.
    assert_eq!(fs::read_dir(repository.path("repo/app")).expect("the root").count(), 1);
}

#[test]
fn an_untouched_repository_is_planned_applied_and_destroyed_with_opentofu() {
    is_planned_applied_and_destroyed(Program::OpenTofu);
}

#[test]
fn an_untouched_repository_is_planned_applied_and_destroyed_with_terraform() {
    is_planned_applied_and_destroyed(Program::Terraform);
}
