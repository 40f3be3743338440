//! Metamorphic tests: checks randomly generated formae (Pkl files of resources) against properties that must hold for
//! any.

use crate::{TaskError, cargo};
use std::process::Stdio;

/// Builds and runs the test of `formwork-metamorphic`: `--formas N`, `--seed FIRST` and `--jobs N` are its variables.
/// With `--refactorings N`, only the law over refactorings runs.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let mut command = cargo::command(&["test", "--quiet", "--locked", "--profile", cargo::FAST]);
    command.args(["-p", "formwork-metamorphic", "--test", "it", "--", "--nocapture"]).stdin(Stdio::null());
    command.envs([("FORMWORK_FORMAS", "40"), ("FORMWORK_DRIFTS", "10"), ("FORMWORK_REFACTORINGS", "25")]);
    let mut rest = arguments;
    while let [name, value, more @ ..] = rest {
        let variable = match *name {
            "--formas" => "FORMWORK_FORMAS",
            "--refactorings" => {
                command.arg("refactor::");
                "FORMWORK_REFACTORINGS"
            }
            "--seed" => "FORMWORK_SEED",
            "--jobs" => "FORMWORK_JOBS",
            _ => return Err(TaskError::Usage),
        };
        command.env(variable, value);
        rest = more;
    }
    if !rest.is_empty() {
        return Err(TaskError::Usage);
    }
    let shown = || format!("metamorphic {}", arguments.join(" "));
    let status = command.status().map_err(|source| TaskError::Run { command: shown(), source })?;
    if status.success() {
        return Ok(());
    }
    Err(TaskError::Failed { command: shown(), stderr: status.to_string() })
}
