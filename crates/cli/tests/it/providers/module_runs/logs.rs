//! What the user sees of a root's run, and how Ctrl-C stops it.

use super::Life;
use formwork_rig::{Program, Project, Terraform, or_skip};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// A project whose root has this code and a sensitive variable `user`, and has not been applied.
fn root(code: &str) -> Option<Life> {
    let terraform = or_skip(Terraform::preferring(Program::OpenTofu))?;
    let variables = [
        ("FORMWORK_TERRAFORM", terraform.program().display().to_string()),
        ("TF_VAR_user", "postgres".to_owned()),
    ];
    let life =
        Life(or_skip(Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), &["random"], &variables))?);
    let _ = fs::remove_file(life.0.directory().join("main.pkl"));
    fs::create_dir(life.0.directory().join("infra")).expect("created");
    let code = format!("variable \"user\" {{ sensitive = true }}\n{code}");
    fs::write(life.0.directory().join("infra/main.tf"), code).expect("written");
    life.run(0, "import terraform --as-is --source infra --stack s --out . --yes");
    Some(life)
}

fn edit(life: &Life, old: &str, new: &str) {
    let code = life.read("infra/main.tf").expect("the root");
    assert!(code.contains(old), "{code}");
    fs::write(life.0.directory().join("infra/main.tf"), code.replace(old, new)).expect("written");
}

#[track_caller]
fn assert_has(said: &str, parts: &[&str]) {
    for part in parts {
        assert!(said.contains(part), "no `{part}` in:\n{said}");
    }
}

const SERVICE: &str = r#"resource "random_password" "key" {
  length  = 20
  special = false
}
resource "terraform_data" "copy" { input = random_password.key.result }
resource "terraform_data" "service" {
  triggers_replace = { host = "orders-prod", user = var.user }
  provisioner "local-exec" { command = "echo $((6 * 7)) rows; echo key ${terraform_data.copy.output}." }
}
check "health" {
  assert {
    condition     = terraform_data.service.id == ""
    error_message = "The service does not answer."
  }
}
output "endpoint" { value = "shop-postgres.internal" }
"#;

#[test]
fn a_root_shows_what_its_program_shows_without_secrets() {
    let Some(life) = root(SERVICE) else { return };
    let said = life.run(0, "apply --yes");
    let service = "root/terraform_data.service";
    assert_has(
        &said,
        &[
            &format!("✓ create {service}"),
            &format!("{service}: 42 rows"),
            ": key (secret).",
            "does not answer",
        ],
    );
    assert_has(&life.run(0, "output endpoint"), &["shop-postgres.internal"]);

    edit(&life, "check ", "# A comment.\ncheck ");
    assert_has(&life.run(0, "plan --detailed-exitcode"), &["changes no object and no output"]);
    life.run(0, "apply");
    assert_has(&life.run(0, "plan"), &["No changes", "does not answer"]);

    edit(&life, "orders-prod", "orders-test");
    edit(&life, "rows;", "rows; seq 3000; exit 3;");
    let said = life.run(1, "apply --yes --progress none");
    assert_has(
        &said,
        &[r#""orders-prod" → "orders-test""#, &format!("| {service}: 3000\n"), "exit status 3"],
    );
    assert_has(&life.run(0, "destroy --simulate"), &["length", "(secret)"]);

    edit(&life, "var.user", "var.missing");
    let ran = life.0.command("validate").output().expect("it runs");
    assert!(!ran.status.success());
    assert_has(&String::from_utf8_lossy(&ran.stderr), &["undeclared input variable", "infra/main.tf:8"]);
}

const CHAIN: &str = r#"resource "terraform_data" "first" {}
resource "terraform_data" "slow" {
  depends_on = [terraform_data.first]
  provisioner "local-exec" { command = "touch ../started; until test -e ../go; do sleep 0.1; done" }
}
resource "terraform_data" "last" {
  depends_on = [terraform_data.slow]
  provisioner "local-exec" { command = "touch ../last" }
}
"#;

#[test]
fn ctrl_c_stops_a_root_and_the_next_apply_continues() {
    let Some(life) = root(CHAIN) else { return };
    let mut command = life.0.command("apply --yes");
    let mut apply = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("it starts");
    let deadline = Instant::now() + Duration::from_secs(300);
    while life.read("started").is_none() {
        assert!(Instant::now() < deadline && apply.try_wait().expect("a status").is_none());
        std::thread::sleep(Duration::from_millis(50));
    }
    let signal = Command::new("/bin/sh").args(["-c", &format!("kill -s INT {}", apply.id())]).status();
    assert!(signal.expect("it runs").success());
    let ended = apply.wait_with_output().expect("it ends");
    assert_has(
        &String::from_utf8_lossy(&ended.stderr),
        &["interrupted, and has saved its state", "canceled after"],
    );
    assert_eq!(life.read("last"), None);

    fs::write(life.0.directory().join("go"), "").expect("written");
    let said = life.apply("terraform_data.last");
    assert!(!said.contains("terraform_data.first"), "{said}");
}
