//! Root modules that run as they are: their paths and variables, their own blocks, kills, and the way back.

use super::{Life, fails};
use formwork_rig::{Program, Project, Terraform, or_skip};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

const MAIN: &str = "infra/prod/main.tf";
const IMPORT: &str = "import terraform --as-is --source infra/prod --stack s --out .";

const ROOT: &str = r#"terraform {
  backend "local" { path = "old.tfstate" }
  required_providers {
    local  = { source = "registry.terraform.io/hashicorp/local" }
    random = { source = "registry.terraform.io/hashicorp/random" }
  }
}
provider "local" { alias = "other" }
variable "title" {}
variable "token" { sensitive = true }
module "this" { source = "../modules/page" }
resource "local_file" "index" {
  provider = local.other
  filename = "${path.module}/index.txt"
  content  = "${var.title} ${path.root} ${module.this.path} ${terraform.workspace} ${file("../note.txt")}"
}
resource "terraform_data" "token" { input = var.token }
resource "random_pet" "old" {}
resource "random_pet" "kept" {}
output "text" { value = local_file.index.content }
output "nothing" { value = null }
output "token" {
  value     = var.token
  sensitive = true
}
"#;

const PAGE: &str = r#"resource "terraform_data" "path" { input = path.module }
output "path" { value = terraform_data.path.output }
"#;

const REFACTORED: &str = r#"resource "random_pet" "new" {}
moved {
  from = random_pet.old
  to   = random_pet.new
}
removed {
  from = random_pet.kept
  lifecycle { destroy = false }
}
import {
  to = random_integer.port
  id = "7,1,9"
}
resource "random_integer" "port" {
  min = 1
  max = 9
}
"#;

struct Checkout {
    life: Life,
    terraform: Terraform,
}

impl Checkout {
    fn new(program: Program, root: &str) -> Option<Self> {
        Self::with_environment(program, root, Vec::new())
    }

    fn with_environment(
        program: Program,
        root: &str,
        mut variables: Vec<(&'static str, String)>,
    ) -> Option<Self> {
        let terraform = or_skip(Terraform::preferring(program))?;
        variables.push(("FORMWORK_TERRAFORM", terraform.program().display().to_string()));
        let project =
            Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), &["local", "random"], &variables);
        let checkout = Self { life: Life(or_skip(project)?), terraform };
        let _ = fs::remove_file(checkout.life.0.directory().join("main.pkl"));
        checkout.write(MAIN, root);
        Some(checkout)
    }

    /// A root that the program has applied, and Formwork has imported.
    fn imported(program: Program) -> Option<Self> {
        let checkout = Self::new(program, ROOT)?;
        checkout.write("infra/modules/page/main.tf", PAGE);
        checkout.write("infra/note.txt", "note");
        checkout.write("infra/prod/terraform.tfvars", "title = \"unused\"\ntoken = \"open sesame\"\n");
        checkout.write("infra/prod/a.auto.tfvars", "title = \"Shop\"\n");
        checkout.terraform("init");
        checkout.terraform("apply -auto-approve");
        checkout.life.run(0, &format!("{IMPORT} infra/prod/old.tfstate --yes"));
        Some(checkout)
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.life.0.directory().join(file);
        fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        fs::write(path, text).expect("written");
    }

    fn edit(&self, old: &str, new: &str) {
        let text = self.life.read(MAIN).expect("the root");
        assert!(text.contains(old), "{text}");
        self.write(MAIN, &text.replace(old, new));
    }

    #[track_caller]
    fn terraform(&self, line: &str) {
        let mut command = self.terraform.command(self.life.0.home()).expect("a command");
        command.current_dir(self.life.0.directory().join("infra/prod")).args(line.split(' '));
        let ran = command.output().expect("it runs");
        assert!(ran.status.success(), "{}", String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()));
    }

    /// How often a plan, which must be empty, runs the program on the root.
    fn runs_of_an_empty_plan(&self) -> usize {
        let log = self.life.0.home().join("runs");
        let script = self.life.0.home().join("counting");
        let text = format!(
            "#!/bin/sh\necho \"$1\" >>'{}'\nexec '{}' \"$@\"\n",
            log.display(),
            self.terraform.program().display()
        );
        fs::write(&log, "").expect("written");
        fs::write(&script, text).expect("written");
        fs::set_permissions(&script, fs::Permissions::from_mode(0o700)).expect("set");
        let mut plan = self.life.0.command("plan --detailed-exitcode");
        let ran = plan.env("FORMWORK_TERRAFORM", script).output().expect("it runs");
        assert!(ran.status.success(), "{}", String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()));
        fs::read_to_string(log).expect("the log").matches("-chdir").count()
    }
}

#[test]
fn a_root_is_adopted_edited_and_given_back_with_opentofu() {
    a_root_is_adopted_edited_and_given_back(Program::OpenTofu);
}

#[test]
fn a_root_is_adopted_edited_and_given_back_with_terraform() {
    a_root_is_adopted_edited_and_given_back(Program::Terraform);
}

fn a_root_is_adopted_edited_and_given_back(program: Program) {
    let Some(checkout) = Checkout::imported(program) else { return };
    let life = &checkout.life;
    let backend = life.read("infra/prod/old.tfstate");
    assert_eq!(checkout.runs_of_an_empty_plan(), 1);

    checkout.edit("resource \"random_pet\" \"old\" {}\nresource \"random_pet\" \"kept\" {}\n", REFACTORED);
    checkout.write("infra/prod/a.auto.tfvars", "title = \"Store\"\n");
    let said = life.run(0, "apply --yes");
    for address in ["random_pet.new", "random_pet.kept", "random_integer.port"] {
        assert!(said.contains(address), "{said}");
    }
    assert!(!said.contains("terraform_data") && !said.contains("open sesame"), "{said}");
    assert!(!life.stores("open sesame"));
    assert_eq!(life.read("infra/prod/index.txt").as_deref(), Some("Store . ../modules/page default note"));
    assert_eq!(checkout.runs_of_an_empty_plan(), 1);
    assert_eq!(life.read("infra/prod/old.tfstate"), backend);

    life.run(0, "export terraform --stack s --out back");
    checkout.terraform("state push ../../back/terraform.tfstate");
    checkout.terraform("plan -detailed-exitcode");
}

#[test]
fn a_root_is_read_without_the_files_of_its_applied_version() {
    let Some(checkout) = Checkout::imported(Program::OpenTofu) else { return };
    let life = &checkout.life;
    fs::remove_dir_all(life.0.home().join(".local/share/formwork/modules")).expect("removed");
    fs::remove_file(life.0.directory().join("infra/note.txt")).expect("removed");
    checkout.edit(r#"${file("../note.txt")}"#, "inline");
    life.run(0, "apply --yes");

    fs::remove_file(life.0.directory().join("infra/prod/index.txt")).expect("removed");
    assert!(life.run(3, "apply --yes").contains("local_file.index"));
    life.run(0, "destroy --yes");
}

#[test]
fn an_object_moves_out_of_a_root_and_back() {
    let Some(Checkout { life, .. }) = Checkout::imported(Program::OpenTofu) else { return };
    life.run(0, "state mv root/random_pet.old pet --yes");
    assert!(life.run(0, "plan").contains("+ random_pet.old"));
    life.run(0, "state mv pet root/random_pet.old --yes");
    life.run(0, "plan --detailed-exitcode");
}

#[test]
fn a_variable_of_the_environment_is_shown_only_where_the_code_uses_it() {
    let root = "variable \"key\" {}\nvariable \"name\" {}\noutput \"name\" { value = var.name }\n";
    let Some(Checkout { life, .. }) = Checkout::new(Program::OpenTofu, root) else { return };
    let run = |line: &str| {
        let variables = [("TF_VAR_key", "open sesame"), ("TF_VAR_name", "storefront")];
        let ran = life.0.command(line).envs(variables).output().expect("it runs");
        let said = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
        assert!(ran.status.success() && !said.contains("open sesame"), "{said}");
        said
    };
    run(IMPORT);
    assert!(run("apply --yes").contains("storefront"));
    run("plan --detailed-exitcode");
    assert!(!life.stores("open sesame"));
}

#[test]
fn a_root_is_not_changed_while_tf_workspace_names_another_workspace() {
    let Some(Checkout { life, .. }) = Checkout::new(Program::OpenTofu, PAGE) else { return };
    life.run(0, IMPORT);
    for line in ["apply --yes", "destroy --yes"] {
        let ran = life.0.command(line).env("TF_WORKSPACE", "dev").output().expect("it runs");
        assert_eq!(ran.status.code(), Some(2));
        assert!(String::from_utf8_lossy(&ran.stderr).contains("TF_WORKSPACE"));
    }
}

const KILLED: &str = r#"resource "local_file" "first" {
  filename = "first.txt"
  content  = "first"
}
resource "terraform_data" "then" {
  depends_on = [local_file.first]
  provisioner "local-exec" { command = "COMMAND" }
}
"#;

#[test]
fn a_killed_host_loses_nothing_of_a_root() {
    let root = KILLED.replace("COMMAND", "echo ran >>../started; until test -e ../go; do sleep 0.1; done");
    let Some(checkout) = Checkout::new(Program::OpenTofu, &root) else { return };
    let life = &checkout.life;
    life.run(0, &format!("{IMPORT} --yes"));
    let mut command = life.0.command("apply --yes");
    let mut apply = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts");
    let deadline = Instant::now() + Duration::from_secs(300);
    while life.read("infra/started").is_none() {
        assert!(Instant::now() < deadline && apply.try_wait().expect("a status").is_none());
        std::thread::sleep(Duration::from_millis(50));
    }
    apply.kill().expect("killed");
    apply.wait().expect("it ends");
    checkout.write("infra/go", "");
    life.0.expect_no_process().expect("the run ends");

    let said = life.apply("");
    assert!(!said.contains("local_file.first"), "{said}");
    assert_eq!(life.read("infra/started").as_deref(), Some("ran\n"));
}

#[test]
fn a_killed_program_leaves_no_object_of_a_root_unnoticed() {
    let kill = "kill -s KILL $PPID";
    let Some(checkout) = Checkout::new(Program::OpenTofu, &KILLED.replace("COMMAND", kill)) else { return };
    let life = &checkout.life;
    life.run(0, &format!("{IMPORT} --yes"));
    let said = life.run(1, "apply --yes");
    checkout.edit(kill, "true");
    // The program saves only every 20 seconds, and may not have by then.
    if said.contains("without saving them") {
        fails(life, "apply --yes", "local_file.first");
        life.run(0, "apply --yes --discard root");
    } else {
        assert!(!life.run(0, "apply --yes").contains("+ local_file.first"));
    }
    life.run(0, "destroy --yes");
    assert_eq!((life.read("infra/prod/first.txt"), life.0.processes()), (None, Vec::new()));
}

#[test]
fn an_output_may_be_named_default() {
    let Some(checkout) = Checkout::new(Program::OpenTofu, r#"output "default" { value = "plain" }"#) else {
        return;
    };
    let life = &checkout.life;
    life.run(0, IMPORT);
    life.run(0, "apply --yes");
    assert!(life.run(0, "output default").contains("plain"));
}

#[test]
fn a_saved_plan_runs_in_the_next_jobs_checkout_with_its_variables() {
    let root = "resource \"terraform_data\" \"a\" {\n provisioner \"local-exec\" { command = \"sh deploy.sh\" }\n}\n";
    let script = "echo \"$STAGE,$TF_CLI_ARGS,$JWT_SECRET\" >ran\n";
    let Some(checkout) = Checkout::new(Program::OpenTofu, root) else { return };
    let life = &checkout.life;
    checkout.write("infra/prod/deploy.sh", script);
    life.run(0, IMPORT);
    life.run(0, "plan --plan-out saved");
    let first = life.0.directory().display().to_string();
    assert!(!life.read("saved").expect("the plan").contains(&first));

    let next = life.0.home().join("next-job");
    let copied = std::process::Command::new("cp").arg("-R").arg(&first).arg(&next).status();
    assert!(copied.expect("it runs").success());
    let apply = || {
        let variables = [
            ("STAGE", "staging"),
            ("TF_CLI_ARGS", "-destroy"),
            ("JWT_SECRET", "a secret of thirty-two bytes or more"),
        ];
        life.0
            .command("apply --plan saved --yes")
            .current_dir(&next)
            .envs(variables)
            .output()
            .expect("it runs")
    };
    fs::write(next.join("infra/prod/deploy.sh"), "false\n").expect("written");
    let refused = apply();
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("`deploy.sh`"));

    // The next job may have a machine of its own.
    fs::write(next.join("infra/prod/deploy.sh"), script).expect("written");
    fs::remove_dir_all(life.0.home().join(".local/share/formwork/modules")).expect("removed");
    let applied = apply();
    assert!(applied.status.success(), "{}", String::from_utf8_lossy(&applied.stderr));
    // A confined command passes on none of its variables, like a server.
    let expected = if std::env::var_os("FORMWORK_TEST_CONFINED").is_some() { ",,\n" } else { "staging,,\n" };
    assert_eq!(fs::read_to_string(next.join("infra/prod/ran")).expect("it ran"), expected);
    assert_eq!(life.read("infra/prod/ran"), None);
}

#[test]
fn a_newer_state_is_imported_only_after_the_root_is_forgotten() {
    let Some(checkout) = Checkout::new(Program::OpenTofu, PAGE) else { return };
    let life = &checkout.life;
    let import = format!("{IMPORT} infra/prod/terraform.tfstate --yes");
    checkout.terraform("apply -auto-approve");
    life.run(0, &import);
    life.run(0, "apply --yes --replace root/terraform_data.path");
    checkout.terraform("apply -auto-approve -replace terraform_data.path");
    fails(life, &import, "an earlier version of this state");
    life.run(0, "state rm root --yes");
    assert!(life.run(0, &import).contains("Adopted 1 resource"));
}

#[test]
fn a_rollback_is_incomplete_only_if_files_or_variables_stay() {
    let root = r#"variable "size" {}
variable "team" { sensitive = true }
output "note" { value = [1, var.size, file("note.txt")] }
"#;
    // The secret is also a word of the warning about the files.
    let secret = vec![("TF_VAR_team", "checkout".to_owned())];
    let Some(checkout) = Checkout::with_environment(Program::OpenTofu, root, secret) else { return };
    let life = &checkout.life;
    checkout.write("infra/prod/note.txt", "old");
    checkout.write("infra/prod/terraform.tfvars", "size = 1\n");
    life.run(0, IMPORT);
    life.run(0, "apply --yes");
    let history = life.run(0, "history");
    let first = history.split_whitespace().find(|word| word.starts_with("op_")).expect("an operation");
    let apply_and_roll_back = |exit| {
        life.run(0, "apply --yes");
        life.run(exit, &format!("rollback --stack s --to {first} --yes"))
    };
    checkout.edit("[1,", "[2,");
    apply_and_roll_back(0);

    checkout.edit("[2,", "[1,");
    checkout.write("infra/prod/note.txt", "new");
    let said = apply_and_roll_back(1);
    assert!(said.contains("files that it reads are not rolled back"), "{said}");
    assert!(said.contains("reads its checkout, which has another version of `note.txt`"), "{said}");

    checkout.write("infra/prod/note.txt", "old");
    checkout.write("infra/prod/terraform.tfvars", "size = 2\n");
    let said = apply_and_roll_back(1);
    assert!(said.contains("earlier variables are not stored"), "{said}");
}

#[test]
fn a_plan_warns_if_terraform_has_another_workspace_selected() {
    let Some(checkout) = Checkout::new(Program::OpenTofu, PAGE) else { return };
    let life = &checkout.life;
    life.run(0, IMPORT);
    checkout.terraform("workspace new dev");
    assert!(life.run(0, "plan").contains("has `dev` selected"));
}

#[test]
fn a_bare_address_is_answered_with_its_call() {
    let Some(checkout) = Checkout::new(Program::OpenTofu, PAGE) else { return };
    let life = &checkout.life;
    life.run(0, IMPORT);
    fails(life, "plan --replace terraform_data.path", "Did you mean `root/terraform_data.path`?");
}

#[test]
fn a_root_with_a_backend_is_not_created_from_an_evaluated_forma() {
    let Some(checkout) = Checkout::new(Program::OpenTofu, PAGE) else { return };
    let life = &checkout.life;
    life.run(0, IMPORT);
    checkout.write("infra/prod/backend.tf", "terraform {\n  backend \"local\" {}\n}\n");
    let evaluated = life.0.command("eval --output-consumer machine").output().expect("it runs");
    checkout.write("evaluated.json", &String::from_utf8_lossy(&evaluated.stdout));
    // The backend is found in the package, even without the directory.
    fs::remove_dir_all(life.0.directory().join("infra")).expect("removed");
    fails(life, "apply evaluated.json --yes", "would create its objects again");
}
