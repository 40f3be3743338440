//! Builds the test programs, and decides their order and their numbers of threads.

use crate::{TaskError, cargo};
use serde::Deserialize;
use std::cmp::Reverse;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// The number of programs that run at once.
pub(super) const SIDE_BY_SIDE: usize = 3;

/// The program with the tests of the real binary. It runs longer than all others together.
const LONGEST: &str = "formwork it";

/// A test program, ready to start.
pub(super) struct Program {
    pub(super) name: String,
    pub(super) command: Command,
}

/// A line of Cargo's `--message-format=json` about a program that it has built.
#[derive(Debug, Deserialize)]
struct Artifact {
    package_id: String,
    manifest_path: PathBuf,
    target: Target,
    profile: Profile,
    executable: PathBuf,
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

impl Artifact {
    /// The package and the target, such as `formwork-store it` or `formwork-store lib`.
    fn name(&self) -> String {
        // An id is `URL#NAME@VERSION`, or `URL#VERSION` if the package is named after its directory.
        let (url, fragment) = self.package_id.rsplit_once('#').unwrap_or_default();
        let directory = url.rsplit('/').next().unwrap_or_default();
        let package = fragment.split_once('@').map_or(directory, |(name, _)| name);
        let kind = self.target.kind.first().filter(|kind| *kind != "test");
        format!("{package} {}", kind.unwrap_or(&self.target.name))
    }

    /// The program in the directory and with the variables that `cargo test` gives it.
    fn program(&self, arguments: &[&str], processors: usize) -> Program {
        let name = self.name();
        let directory = self.manifest_path.parent().unwrap_or(&self.manifest_path);
        let mut command = Command::new(&self.executable);
        command.args(arguments).current_dir(directory).env("CARGO_MANIFEST_DIR", directory);
        // Without this, the first golden of each program runs `cargo metadata`.
        command.env("INSTA_WORKSPACE_ROOT", crate::root());
        if name == LONGEST && std::env::var_os("RUST_TEST_THREADS").is_none() {
            command.env("RUST_TEST_THREADS", (processors + 3).to_string());
        }
        Program { name, command }
    }
}

/// Builds the workspace's test programs, and returns them with the longest first. The last one runs the doc tests.
pub(super) fn build(arguments: &[&str], processors: usize) -> Result<Vec<Program>, TaskError> {
    let build = ["test", "--workspace", "--locked", "--no-run", "--message-format=json-render-diagnostics"];
    let shown = || format!("cargo {}", build.join(" "));
    let built = cargo::command(&build).stderr(Stdio::inherit()).output();
    let built = built.map_err(|source| TaskError::Run { command: shown(), source })?;
    let mut artifacts = test_artifacts(&String::from_utf8_lossy(&built.stdout));
    if !built.status.success() {
        return Err(TaskError::Failed { command: shown(), stderr: built.status.to_string() });
    } else if !artifacts.iter().any(|artifact| artifact.name() == LONGEST) {
        // Otherwise a change of Cargo's messages would make a run of no tests succeed.
        return Err(TaskError::Failed { command: shown(), stderr: format!("it did not list `{LONGEST}`") });
    }
    // Integration tests take longer than unit tests, and a program that links more code tends to run longer.
    artifacts.sort_by_cached_key(|artifact| {
        let size = artifact.executable.metadata().map_or(0, |metadata| metadata.len());
        Reverse((artifact.name() == LONGEST, artifact.target.kind == ["test"], size))
    });
    let mut programs: Vec<_> =
        artifacts.iter().map(|artifact| artifact.program(arguments, processors)).collect();
    let mut doc_tests = cargo::command(&["test", "--workspace", "--locked", "--doc", "--no-fail-fast", "--"]);
    doc_tests.args(arguments);
    programs.push(Program { name: "doc tests".to_owned(), command: doc_tests });
    Ok(programs)
}

/// The test programs among Cargo's messages. Other messages lack a member of [`Artifact`], or have no executable.
fn test_artifacts(messages: &str) -> Vec<Artifact> {
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    artifacts.filter(|artifact| artifact.profile.test).collect()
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
            message("path+file:///r/crates/api#formwork-api@0.1.0", "lib", false, None),
            message("path+file:///r/xtask#0.1.0", "bin", true, Some("/t/xtask-1")),
            json!({ "reason": "build-finished", "success": true }).to_string(),
        ];
        let names: Vec<_> = test_artifacts(&messages.join("\n")).iter().map(Artifact::name).collect();
        assert_eq!(names, [LONGEST, "xtask bin"]);
    }

    #[test]
    fn a_program_runs_in_its_package_with_the_arguments() {
        let built = test_artifacts(&message("path+file:///r/xtask#0.1.0", "bin", true, Some("/t/xtask-1")));
        let command = built[0].program(&["plan", "--exact"], 2).command;
        assert_eq!(command.get_current_dir(), Some("/r/crates/cli".as_ref()));
        assert_eq!(command.get_args().collect::<Vec<_>>(), ["plan", "--exact"]);
    }
}
