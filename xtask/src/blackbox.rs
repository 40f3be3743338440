//! Random sequences of commands against the real binary.

use crate::{TaskError, cargo};
use std::process::{Command, Stdio};

/// Builds the programs and runs the sequences. `arguments` go to the program `blackbox`.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let bin = cargo::programs(None, cargo::FAST, &["formwork", "fake-cloud", "blackbox"])?;
    let mut command = Command::new(bin.join("blackbox"));
    command.arg("--formwork").arg(bin.join("formwork")).arg("--plugin").arg(bin.join("fake-cloud"));
    command.args(arguments).stdin(Stdio::null());
    let shown = || format!("blackbox {}", arguments.join(" "));
    let status = command.status().map_err(|source| TaskError::Run { command: shown(), source })?;
    if status.success() {
        return Ok(());
    }
    Err(TaskError::Failed { command: shown(), stderr: status.to_string() })
}
