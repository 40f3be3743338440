//! `cargo xtask test --suite soat-tutorials`: runs the commands of SOAT's tutorials, with any options of `run.py`.
//! SOAT is a platform for AI agents with whose API Formwork is compatible.

use crate::{TaskError, cargo, root};
use std::process::Command;

pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let mut options = arguments.to_vec();
    let flag = options.windows(2).position(|pair| pair[0] == "--bin");
    let directory = flag.and_then(|at| options.drain(at..at + 2).next_back());
    let binary = cargo::formwork(directory, "dev")?;
    let script = root().join("xtask/src/soat_tutorials/run.py");
    let command = format!("python3 {}", script.display());
    match Command::new("python3").arg("-B").arg(script).arg(binary).args(options).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(TaskError::Failed { command, stderr: status.to_string() }),
        Err(source) => Err(TaskError::Run { command, source }),
    }
}
