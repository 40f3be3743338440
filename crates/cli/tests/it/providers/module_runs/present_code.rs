//! A root is read with its present code and variables: the number of reads, ephemeral variables, and drift by address.

use super::Life;
use formwork_rig::{Program, Project, Terraform, Vault, or_skip};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

const FILES: &str = r#"terraform {
  required_providers {
    local = { source = "registry.terraform.io/hashicorp/local" }
  }
}
resource "local_file" "a" {
  filename = "a.txt"
  content  = "a"
}
resource "local_file" "b" {
  filename = "b.txt"
  content  = "b"
}
resource "terraform_data" "edited" { input = "first" }
"#;

/// Only the token whose digest is in `~/valid` is accepted, as by a service.
const TOKEN: &str = r#"variable "token" {
  ephemeral = true
  validation {
    condition     = sha256(var.token) == file(pathexpand("~/valid"))
    error_message = "The token has expired."
  }
}
"#;

/// A root in `infra`, whose program copies its output to the file `events`.
struct Root(Life);

impl Root {
    fn new(program: Program, code: &str) -> Option<Self> {
        let terraform = or_skip(Terraform::preferring(program))?;
        let provider = ["time", "vault"]
            .into_iter()
            .find(|name| code.contains(&format!("hashicorp/{name}")))
            .unwrap_or("local");
        let binary = Path::new(env!("CARGO_BIN_EXE_formwork"));
        let root = Self(Life(or_skip(Project::new(binary, &[provider], &[]))?));
        let _ = fs::remove_file(root.0.0.directory().join("main.pkl"));
        fs::create_dir(root.0.0.directory().join("infra")).expect("created");
        root.write("infra/main.tf", code);
        let home = root.0.0.home();
        let script = format!(
            "#!/bin/bash\nset -o pipefail\n'{}' \"$@\" | tee -a '{}'\n",
            terraform.program().display(),
            home.join("events").display()
        );
        fs::write(home.join("program"), script).expect("written");
        fs::set_permissions(home.join("program"), fs::Permissions::from_mode(0o700)).expect("set");
        root.run(0, "import terraform --as-is --source infra --stack s --out .", None);
        Some(root)
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.0.0.directory().join(file), text).expect("written");
    }

    fn edit(&self, old: &str, new: &str) {
        self.write("infra/main.tf", &self.0.read("infra/main.tf").expect("the root").replace(old, new));
    }

    /// Runs a command, with the token as `TF_VAR_token`, and returns what it printed.
    #[track_caller]
    fn run(&self, code: i32, line: &str, token: Option<&str>) -> String {
        let mut command = self.0.0.command(line);
        command.env("FORMWORK_TERRAFORM", self.0.0.home().join("program"));
        let ran = command.envs(token.map(|token| ("TF_VAR_token", token))).output().expect("it runs");
        let said = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
        assert_eq!(ran.status.code(), Some(code), "{line}: {said}");
        assert!(!said.contains("sesame"), "{said}");
        said
    }

    /// How often a command reads `local_file.a`.
    fn reads(&self, code: i32, line: &str) -> usize {
        let events = self.0.0.home().join("events");
        fs::write(&events, "").expect("written");
        self.run(code, line, None);
        fs::read_to_string(events).expect("the events").matches("local_file.a: Refreshing state").count()
    }
}

#[test]
fn a_plan_and_an_apply_read_each_object_once_and_a_saved_plan_is_checked() {
    let Some(root) = Root::new(Program::OpenTofu, FILES) else { return };
    root.run(0, "apply --yes", None);
    root.edit("first", "second");
    assert_eq!([root.reads(0, "plan"), root.reads(0, "apply --yes")], [1, 1]);

    root.edit("second", "third");
    root.run(0, "plan --plan-out saved", None);
    root.write("infra/a.txt", "by hand");
    // The second read is for the plan that a stopped apply shows.
    assert_eq!(root.reads(3, "apply --yes"), 2);
    assert!(root.run(1, "apply --plan saved --yes", None).contains("local_file.a"));
    assert_eq!(root.0.read("infra/a.txt").as_deref(), Some("by hand"));
}

#[test]
fn an_output_that_copies_a_secret_is_secret_and_a_failed_run_reports_its_objects() {
    let code = r#"resource "terraform_data" "copy" { input = sensitive(upper("hidden-word")) }
output "copy" { value = terraform_data.copy.output }
"#;
    let Some(root) = Root::new(Program::OpenTofu, code) else { return };
    let said = root.run(0, "apply --yes", None);
    assert!(!said.contains("has no value") && !said.contains("HIDDEN-WORD"), "{said}");
    assert!(root.run(0, "output copy --reveal", None).contains("HIDDEN-WORD"));

    let failing =
        "resource \"terraform_data\" \"f\" {\n  provisioner \"local-exec\" { command = \"false\" }\n}\n";
    root.write("infra/failing.tf", failing);
    root.run(1, "apply --yes", None);
    let listed = root.run(0, "state list", None);
    assert!(listed.contains("the last run of `root` did not finish"), "{listed}");
    assert!(listed.contains("root/terraform_data.f"), "{listed}");
    let status = root.run(0, "command status", None);
    let object = status.lines().find(|line| line.contains("root/terraform_data.f"));
    assert!(object.is_some_and(|line| line.starts_with("create") && line.contains("Failed")), "{status}");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_drift_is_forced_and_kept_by_address() {
    let Some(root) = Root::new(Program::OpenTofu, FILES) else { return };
    let files = || ["infra/a.txt", "infra/b.txt"].map(|file| root.0.read(file).expect("it exists"));
    root.run(0, "apply --yes", None);
    root.write("infra/a.txt", "by hand");
    root.write("infra/b.txt", "by hand");
    root.edit("first", "second");
    root.write("infra/outputs.tf", "output \"b\" { value = local_file.b.filename }\n");
    let said = root.run(3, "apply --yes --force=root/local_file.a", None);
    assert!(said.contains("`--force=root/local_file.b` overwrites"), "{said}");

    let said = root.run(0, "apply --yes --force=root/local_file.a --on-drift keep", None);
    assert!(said.contains("terraform_data.edited") && said.contains("the output `b`"), "{said}");
    assert_eq!(files(), ["a", "by hand"]);
    let said = root.run(0, "plan --on-drift keep", None);
    assert!(said.contains("applies no edit to it"), "{said}");

    // An edit of the drifted object stops the apply.
    root.edit("= \"b\"", "= \"edited\"");
    root.run(3, "apply --yes --on-drift keep", None);
    root.edit("= \"edited\"", "= \"b\"");
    // An edit that needs the drifted object cannot be applied without it.
    root.edit("\"second\"", "\"third\"\n  depends_on = [local_file.b]\n");
    root.edit("{ input", "{\n  input");
    root.run(3, "apply --yes --on-drift keep", None);
    assert_eq!(files(), ["a", "by hand"]);
}

#[test]
fn an_ephemeral_variable_is_taken_anew_by_each_command() {
    let Some(root) = Root::new(Program::Terraform, FILES) else { return };
    root.write("infra/main.tf", &format!("{FILES}{TOKEN}"));
    let log_in = |token: &'static str| {
        fs::write(root.0.0.home().join("valid"), formwork_model::sha256_hex(token.as_bytes()))
            .expect("written");
        Some(token)
    };
    root.run(0, "apply --yes", log_in("sesame one"));
    log_in("sesame two");
    root.write("infra/a.auto.tfvars", "token = \"sesame two\"\n");
    root.run(0, "plan --detailed-exitcode", None);
    fs::remove_file(root.0.0.directory().join("infra/a.auto.tfvars")).expect("removed");

    // The last token is still valid, and so would work if it were stored.
    root.edit("first", "second");
    root.run(0, "plan --plan-out saved", Some("sesame two"));
    assert!(root.run(1, "apply --plan saved --yes", None).contains("TF_VAR_token"));
    log_in("sesame-three");
    root.run(0, "apply --plan saved --yes -p token=sesame-three", None);
    assert!(root.run(1, "drift s", None).contains("TF_VAR_token"));
    root.run(0, "drift s", log_in("sesame four"));

    // The applied code no longer plans.
    root.edit("~/valid", "~/accepted");
    fs::rename(root.0.0.home().join("valid"), root.0.0.home().join("accepted")).expect("renamed");
    root.run(0, "drift --file main.pkl", Some("sesame four"));
    root.run(0, "destroy --plan-out last", Some("sesame four"));
    assert!(root.run(1, "apply --plan last --yes", None).contains("TF_VAR_token"));
    root.edit("second", "unplanned");
    assert!(root.run(1, "apply --plan last --yes", Some("sesame four")).contains("`main.tf`"));
    root.edit("unplanned", "second");
    root.run(0, "apply --plan last --yes", Some("sesame four"));
    assert_eq!(root.0.read("infra/a.txt"), None);
}

#[test]
fn a_destroy_whose_code_leads_to_another_server_forgets_nothing() {
    let (Some(prod), Some(dev)) = (or_skip(Vault::start()), or_skip(Vault::start())) else { return };
    let [(_, address), (_, token)] = prod.variables();
    let code = format!(
        r#"terraform {{
  required_providers {{
    vault = {{ source = "registry.terraform.io/hashicorp/vault" }}
  }}
}}
provider "vault" {{
  address = "{address}"
  token   = "{token}"
}}
resource "vault_mount" "notes" {{
  path = "notes"
  type = "kv"
}}
"#
    );
    let Some(root) = Root::new(Program::OpenTofu, &code) else { return };
    let has_mount = || prod.read("sys/mounts").expect("read").get("notes/").is_some();
    root.run(0, "apply --yes", None);
    root.edit(&prod.url(), &dev.url());
    let said = root.run(1, "destroy --yes", None);
    assert!(said.contains("`vault_mount.notes` was not found, and the code is not as"), "{said}");
    assert!(has_mount());
    root.run(0, "destroy --stack s --yes", None);
    assert!(!has_mount());
}

#[test]
fn a_rotation_that_is_due_is_not_drift() {
    let code = r#"terraform {
  required_providers {
    time = { source = "registry.terraform.io/hashicorp/time" }
  }
}
resource "time_rotating" "daily" {
  rfc3339       = "2020-01-01T00:00:00Z"
  rotation_days = 1
}
"#;
    let Some(root) = Root::new(Program::OpenTofu, code) else { return };
    root.run(0, "apply --yes", None);
    assert!(root.run(0, "apply --yes", None).contains("time_rotating.daily"));
}
