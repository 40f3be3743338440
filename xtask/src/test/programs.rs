//! Builds the test programs, and makes the commands that run them.

use super::runner::Job;
use crate::workspace::{self, Member};
use crate::{TaskError, cargo, process};
use serde::Deserialize;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// The program with the tests of the real binary. It runs longer than all others together.
pub(crate) const BINARY_TESTS: &str = "formwork it";

/// A line of Cargo's `--message-format=json` about a program that it has built.
#[derive(Debug, Deserialize)]
pub(crate) struct Program {
    package_id: String,
    manifest_path: PathBuf,
    target: Target,
    profile: Profile,
    pub(crate) executable: PathBuf,
}

#[derive(Debug, Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Profile {
    test: bool,
}

impl Program {
    /// The name of its package.
    pub(crate) fn package(&self) -> &str {
        // An id is `URL#NAME@VERSION`, or `URL#VERSION` if the package is named after its directory.
        let (url, fragment) = self.package_id.rsplit_once('#').unwrap_or_default();
        let directory = url.rsplit('/').next().unwrap_or_default();
        fragment.split_once('@').map_or(directory, |(name, _)| name)
    }

    /// The package and the target, such as `formwork-store it` or `formwork-store lib`.
    pub(crate) fn name(&self) -> String {
        let kind = self.target.kind.first().filter(|kind| *kind != "test");
        format!("{} {}", self.package(), kind.unwrap_or(&self.target.name))
    }

    /// A run with `arguments`, in the directory and with the variables that `cargo test` gives it.
    pub(crate) fn job(&self, arguments: &[&str]) -> Job {
        let name = self.name();
        let directory = self.manifest_path.parent().unwrap_or(&self.manifest_path);
        let mut command = Command::new(&self.executable);
        command.args(arguments).current_dir(directory).env("CARGO_MANIFEST_DIR", directory);
        // Without this, the first golden of each program runs `cargo metadata`.
        command.env("INSTA_WORKSPACE_ROOT", crate::root());
        if name == BINARY_TESTS && std::env::var_os("RUST_TEST_THREADS").is_none() {
            let processors = std::thread::available_parallelism().map_or(1, usize::from);
            command.env("RUST_TEST_THREADS", (processors + 3).to_string());
        }
        Job { name, command }
    }

    /// The names of the tests that `arguments` select. Ignored tests are among them.
    pub(crate) fn list(&self, arguments: &[&str]) -> Result<BTreeSet<String>, TaskError> {
        let listed = formwork_rig::output_of(self.job(arguments).command.arg("--list"))?;
        Ok(listed.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }

    /// The names of the tests that it runs when it has no arguments.
    pub(crate) fn tests(&self) -> Result<BTreeSet<String>, TaskError> {
        Ok(&self.list(&[])? - &self.list(&["--ignored"])?)
    }
}

/// The result of building the workspace's tests.
pub(crate) struct Build {
    /// The test programs, with the longest first.
    pub(crate) programs: Vec<Program>,
    /// Cargo's messages, one line of JSON each.
    pub(crate) messages: String,
}

/// Builds the workspace's programs and test programs.
pub(crate) fn build() -> Result<Build, TaskError> {
    let mut command = cargo::command(&["build", "--workspace", "--bins", "--tests", "--locked"]);
    command.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit());
    // A `RUSTC_WRAPPER` in the environment takes precedence.
    command.env("CARGO_BUILD_RUSTC_WRAPPER", crate::root().join(".ci/compiler"));
    let shown = process::shown(&command);
    let built = command.output().map_err(|source| TaskError::Run { command: shown.clone(), source })?;
    let messages = String::from_utf8_lossy(&built.stdout).into_owned();
    let mut programs = test_programs(&messages);
    if !built.status.success() {
        return Err(TaskError::Failed { command: shown, stderr: built.status.to_string() });
    } else if !programs.iter().any(|program| program.name() == BINARY_TESTS) {
        // Otherwise a change of Cargo's messages would make a run of no tests succeed.
        return Err(TaskError::Failed {
            command: shown,
            stderr: format!("it did not list `{BINARY_TESTS}`"),
        });
    }
    // Integration tests take longer than unit tests, and a program that links more code tends to run longer.
    programs.sort_by_cached_key(|program| {
        let size = program.executable.metadata().map_or(0, |metadata| metadata.len());
        Reverse((program.name() == BINARY_TESTS, program.target.kind == ["test"], size))
    });
    Ok(Build { programs, messages })
}

/// A run of the doc tests of the selected packages, if any of them has some.
pub(crate) fn doc_tests(
    is_selected: impl Fn(&str) -> bool,
    arguments: &[&str],
) -> Result<Option<Job>, TaskError> {
    // With `--workspace --doc`, Cargo would also start rustdoc for each crate that has `doctest = false`.
    let members = workspace::members()?;
    let packages = members.iter().filter(|member| member.has_doc_tests()).map(Member::name);
    let selection: Vec<&str> =
        packages.filter(|name| is_selected(name)).flat_map(|name| ["--package", name]).collect();
    if selection.is_empty() {
        return Ok(None);
    }
    let mut command = cargo::command(&["test", "--locked", "--doc", "--no-fail-fast"]);
    command.args(selection).arg("--").args(arguments);
    Ok(Some(Job { name: "doc tests".to_owned(), command }))
}

/// The test programs among Cargo's messages. Other messages lack a member of [`Program`], or have no executable.
fn test_programs(messages: &str) -> Vec<Program> {
    let programs = messages.lines().filter_map(|line| serde_json::from_str::<Program>(line).ok());
    programs.filter(|program| program.profile.test).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn message(id: &str, kind: &str, test: bool, executable: Option<&str>) -> String {
        json!({
            "reason": "compiler-artifact", "package_id": id, "manifest_path": "/r/crates/cli/Cargo.toml",
            "target": { "name": "it", "kind": [kind] }, "profile": { "test": test }, "executable": executable,
        })
        .to_string()
    }

    #[test]
    fn only_test_programs_are_selected_and_each_is_named_after_its_package() {
        let messages = [
            message("path+file:///r/crates/cli#formwork@0.1.0", "test", true, Some("/t/it-1")),
            message("path+file:///r/crates/cli#formwork@0.1.0", "bin", false, Some("/t/formwork")),
            message("path+file:///r/crates/base/api#formwork-api@0.1.0", "lib", false, None),
            message("path+file:///r/xtask#0.1.0", "bin", true, Some("/t/xtask-1")),
            json!({ "reason": "build-finished", "success": true }).to_string(),
        ];
        let names: Vec<_> = test_programs(&messages.join("\n")).iter().map(Program::name).collect();
        assert_eq!(names, [BINARY_TESTS, "xtask bin"]);
    }

    #[test]
    fn a_program_runs_in_its_package_with_the_arguments() {
        let built = test_programs(&message("path+file:///r/xtask#0.1.0", "bin", true, Some("/t/xtask-1")));
        let command = built[0].job(&["plan", "--exact"]).command;
        assert_eq!(command.get_current_dir(), Some("/r/crates/cli".as_ref()));
        assert_eq!(command.get_args().collect::<Vec<_>>(), ["plan", "--exact"]);
    }
}
