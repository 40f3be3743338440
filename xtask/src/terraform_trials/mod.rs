//! Trials of `import terraform` and `export terraform` on public repositories, whose checkouts are only read.
//!
//! - `cargo xtask test --suite translate DIR` translates every root module in `DIR`, with the options of `translate.py`;
//! - `cargo xtask test --suite round-trip DIR` takes those of `roots.py` to Formwork and back, with the options of `round_trip.py`.

use crate::webapp::world::file_error;
use crate::{TaskError, cargo, root};
use formwork_rig::{Moto, Part, Program, Terraform, close_environment};
use std::path::Path;
use std::process::Command;

/// Runs the suite `translate`.
pub(crate) fn translate(arguments: &[&str]) -> Result<(), TaskError> {
    run("translate.py", arguments, &[])
}

/// Runs the suite `round-trip` against the AWS emulator.
pub(crate) fn round_trip(arguments: &[&str]) -> Result<(), TaskError> {
    let moto = Moto::with_managed_policies()?;
    run("round_trip.py", arguments, &moto.variables())
}

/// Runs a script in a closed environment, with the emulator's Python, which has a client for AWS.
fn run(script: &str, arguments: &[&str], variables: &[(&str, String)]) -> Result<(), TaskError> {
    let mut options = arguments.to_vec();
    let flag = options.windows(2).position(|pair| pair[0] == "--bin");
    let directory = flag.and_then(|at| options.drain(at..at + 2).next_back());
    let formwork = cargo::formwork(directory, cargo::FAST)?;
    let tofu = Terraform::exactly(Program::OpenTofu)?;
    let terraform = Terraform::exactly(Program::Terraform)?;
    let home = tempfile::tempdir().map_err(file_error(Path::new("temporary directory")))?;

    let mut python = Command::new(Part::Moto.locate()?.join("bin/python"));
    close_environment(&mut python, home.path()).envs(variables.iter().cloned());
    python.arg("-B").arg(root().join("xtask/src/terraform_trials").join(script));
    python.arg("--formwork").arg(formwork);
    python.arg("--tofu").arg(tofu.program());
    python.arg("--terraform").arg(terraform.program());
    python.arg("--mirror").arg(tofu.mirror());
    let command = format!("python {script}");
    match python.args(options).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(TaskError::Failed { command, stderr: status.to_string() }),
        Err(source) => Err(TaskError::Run { command, source }),
    }
}
