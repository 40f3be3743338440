//! Runs Cargo from a task.

use crate::{TaskError, process, root};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The profile of sweeps and trials.
pub(crate) const FAST: &str = "fast";

/// `cargo ARGUMENTS` in the workspace's root.
pub(crate) fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new("cargo");
    command.args(arguments).current_dir(root());
    // `cargo xtask` describes this package in the environment. Some build scripts (ring's) watch those variables, so
    // a Cargo that inherited them would rebuild most of the workspace.
    let describes_package =
        |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(describes_package)) {
        command.env_remove(name);
    }
    command
}

/// Runs `cargo ARGUMENTS` with this process's stdout and stderr.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    run_with(arguments, &[])
}

/// Like [`run`], with additional environment variables.
fn run_with(arguments: &[&str], variables: &[(&str, &str)]) -> Result<(), TaskError> {
    eprintln!("xtask: cargo {}", arguments.join(" "));
    process::run(command(arguments).envs(variables.iter().copied()))
}

/// The directory that has `programs`: the `given` one, or else Cargo's, after building them with `profile`.
pub(crate) fn programs(given: Option<&Path>, profile: &str, programs: &[&str]) -> Result<PathBuf, TaskError> {
    let directory = if let Some(given) = given {
        given.to_owned()
    } else {
        let mut build = vec!["build", "--quiet", "--locked", "--profile", profile];
        // The default member alone has only the product's features.
        if programs != ["formwork"] {
            build.push("--workspace");
        }
        build.extend(programs.iter().flat_map(|program| ["--bin", *program]));
        run(&build)?;
        built_in(profile)
    };
    directory
        .canonicalize()
        .map_err(|source| TaskError::File { path: directory.display().to_string(), source })
}

/// The value of `--bin`, and the other arguments.
pub(crate) fn split_bin<'a>(arguments: &[&'a str]) -> (Option<&'a str>, Vec<&'a str>) {
    let mut others = arguments.to_vec();
    let flag = others.windows(2).position(|pair| pair[0] == "--bin");
    let directory = flag.and_then(|at| others.drain(at..at + 2).next_back());
    (directory, others)
}

/// The `formwork` binary in the directory that the user gave, or else that of a build with `profile`.
pub(crate) fn formwork(given: Option<&str>, profile: &str) -> Result<PathBuf, TaskError> {
    let path = programs(given.map(Path::new), profile, &["formwork"])?.join("formwork");
    path.canonicalize().map_err(|source| TaskError::File { path: path.display().to_string(), source })
}

/// Builds a `formwork` binary in which a law (one of its safety checks) can be switched off.
pub(crate) fn formwork_with_law_switches() -> Result<PathBuf, TaskError> {
    let build = ["build", "--quiet", "--locked", "--profile", FAST, "--bin", "formwork"];
    run_with(&build, &[("FORMWORK_TEST_LAW_SWITCHES", "1")])?;
    Ok(programs(Some(&built_in(FAST)), FAST, &[])?.join("formwork"))
}

/// The directory in which Cargo puts the programs of a profile.
fn built_in(profile: &str) -> PathBuf {
    build_directory().join(if profile == "dev" { "debug" } else { profile })
}

/// Cargo's `target`.
pub(crate) fn build_directory() -> PathBuf {
    root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}
