//! Checks the Rust API that users build on against the released ones, with `cargo semver-checks`.

use crate::{TaskError, cargo};
use std::process::Stdio;

/// The commits of the releases.
const RELEASES: [&str; 5] = ["e2f077e5", "e2f171ed", "0dafb350", "3728e5b9c", "2e2c8b9aa"];

/// The crates whose public API may only grow.
const STABLE: [&str; 6] = [
    "formwork-plugin",
    "formwork-model",
    "formwork-secret",
    "formwork-plugin-conformance",
    "formwork-api",
    "pkl-core",
];

/// Fails if a stable crate has a breaking change. `arguments` go to `cargo semver-checks`.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    if crate::output("cargo", &["semver-checks", "--version"]).is_err() {
        return Err(TaskError::NoTool("cargo-semver-checks"));
    }
    RELEASES.iter().try_for_each(|release| compare(release, arguments))
}

/// Checks the stable crates against the commit `release`.
fn compare(release: &str, arguments: &[&str]) -> Result<(), TaskError> {
    let mut command = cargo::command(&[]);
    // Below 1.0 the version numbers would allow any change, so the kind of release is given.
    command.args(["semver-checks", "--baseline-rev", release, "--release-type", "minor"]);
    command.args(STABLE.iter().flat_map(|name| ["--package", name])).args(arguments);
    let shown = || "cargo semver-checks".to_owned();
    let status = command.stdin(Stdio::null()).status();
    match status.map_err(|source| TaskError::Run { command: shown(), source })? {
        status if status.success() => Ok(()),
        status => Err(TaskError::Failed { command: shown(), stderr: status.to_string() }),
    }
}
