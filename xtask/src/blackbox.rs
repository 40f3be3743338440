//! The sweeps of `testing/blackbox`. They are programs of that crate, because they use the product's crates.

use crate::{TaskError, cargo, process};
use std::path::Path;
use std::process::Command;

/// Random sequences of commands against the real binary.
pub(crate) fn sequences(arguments: &[&str]) -> Result<(), TaskError> {
    run("blackbox", arguments)
}

/// Three servers on one database under load, with kills and restarts.
pub(crate) fn fleet(arguments: &[&str]) -> Result<(), TaskError> {
    run("fleet", arguments)
}

/// Four writers on one bucket, with kills, pauses and failed requests.
pub(crate) fn bucket(arguments: &[&str]) -> Result<(), TaskError> {
    run("bucket", arguments)
}

/// Builds the programs, unless `--bin` names a directory that has them. The other arguments go to `program`.
fn run(program: &str, arguments: &[&str]) -> Result<(), TaskError> {
    let mut given = None;
    let mut passed_on = Vec::new();
    let mut words = arguments.iter().copied();
    while let Some(word) = words.next() {
        match word {
            "--bin" => given = Some(Path::new(words.next().ok_or(TaskError::Usage)?)),
            _ => passed_on.push(word),
        }
    }
    let bin = cargo::programs(given, cargo::FAST, &["formwork", "fake-cloud", program])?;
    let mut command = Command::new(bin.join(program));
    command.arg("--formwork").arg(bin.join("formwork")).arg("--plugin").arg(bin.join("fake-cloud"));
    process::run(command.args(passed_on))
}
