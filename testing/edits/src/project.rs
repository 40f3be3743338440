//! A project in a home of its own, and the commands that run in it.

use crate::Error;
use crate::backend::Variables;
use crate::prompt::Prompt;
use formwork_rig::{close_environment, is_step_progress, output_of};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// A command that takes longer has hung.
const TIME_LIMIT: Duration = Duration::from_secs(240);
/// The entries of a data directory that hold no state, and are slow to make.
const CACHES: [&str; 2] = ["plugin-cache", "built-in-plugins"];
/// The project's copy of the schemas.
const SCHEMAS: &str = ".formwork-schemas";

/// The binary, and the settings that all its commands get.
#[derive(Clone, Copy)]
pub(crate) struct Program<'a> {
    pub(crate) path: &'a Path,
    pub(crate) plugins: &'a Path,
    pub(crate) without_law: Option<&'a str>,
}

/// A signal that a command gets after so many lines of progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Interruption {
    Kill(usize),
    /// The lines are counted from the first failed step.
    KillAfterFailure(usize),
    Terminate(usize),
}

/// A command that has ended.
pub(crate) struct Ran {
    /// `None` if a signal ended it.
    pub(crate) exit_code: Option<i32>,
    /// The lines of standard output and standard error.
    pub(crate) lines: Vec<String>,
}

impl Ran {
    pub(crate) fn printed(&self, text: &str) -> bool {
        self.lines.iter().any(|line| line.contains(text))
    }

    /// Its output and its end, as lines of a story.
    pub(crate) fn transcript(&self) -> impl Iterator<Item = String> {
        let end = self.exit_code.map_or_else(|| "  killed".to_owned(), |code| format!("  exit code {code}"));
        self.lines.iter().filter(|line| !line.is_empty()).map(|line| format!("  | {line}")).chain([end])
    }

    /// The labels of the resources that its plan said it would replace.
    pub(crate) fn replaced(&self) -> impl Iterator<Item = String> {
        self.lines
            .iter()
            .filter_map(|line| Some(line.strip_prefix("  ± ")?.split_whitespace().nth(1)?.to_owned()))
    }
}

/// One job plays all its sequences in one project.
pub(crate) struct Project<'a> {
    program: Program<'a>,
    home: tempfile::TempDir,
}

impl<'a> Project<'a> {
    /// An empty directory.
    pub(crate) fn new(program: Program<'a>) -> Result<Self, Error> {
        let project = Self { program, home: tempfile::tempdir()? };
        fs::create_dir(project.directory())?;
        Ok(project)
    }

    /// Runs a command that must succeed.
    pub(crate) fn prepare(&self, line: &str, path: &Path) -> Result<(), Error> {
        output_of(self.command(line).arg(path))?;
        Ok(())
    }

    /// Makes it a project with these plugins. Commands are in the environment `prod`, unless they name `dev`.
    pub(crate) fn init(&self, plugins: &[&str]) -> Result<(), Error> {
        self.prepare(&format!("project init --include {}", plugins.join(" --include ")), Path::new("."))?;
        let settings = r#"{ "id": "edits", "environments": { "dev": {}, "prod": {} } }"#;
        Ok(fs::write(self.file("formwork.json"), settings)?)
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.directory().join(name)
    }

    /// The files of the state and of the project that have a text.
    pub(crate) fn files_with(&self, text: &str) -> io::Result<Vec<PathBuf>> {
        let mut found = Vec::new();
        let mut directories = vec![self.home.path().to_owned()];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(directory)? {
                let entry = entry?;
                let kind = entry.file_type()?;
                let is_cache = CACHES.iter().chain(&[SCHEMAS]).any(|cache| entry.file_name() == *cache);
                if kind.is_dir() && !is_cache {
                    directories.push(entry.path());
                } else if kind.is_file() {
                    // The plugin of a killed command may still be removing its files.
                    let bytes = match fs::read(entry.path()) {
                        Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                        bytes => bytes?,
                    };
                    if String::from_utf8_lossy(&bytes).contains(text) {
                        found.push(entry.path());
                    }
                }
            }
        }
        Ok(found)
    }

    /// Starts a command on a terminal, and returns when it asks for confirmation.
    pub(crate) fn wait_at_prompt(&self, line: &str, variables: &Variables) -> Result<Prompt, Error> {
        let mut command = self.command(line);
        command.envs(variables.iter().cloned());
        Prompt::reach(command)
    }

    /// Removes the state that an earlier sequence left.
    pub(crate) fn reset(&self) -> io::Result<()> {
        for entry in fs::read_dir(self.data()).into_iter().flatten() {
            let entry = entry?;
            if !entry.file_type()?.is_dir() {
                fs::remove_file(entry.path())?;
            } else if !CACHES.iter().any(|cache| entry.file_name() == *cache) {
                fs::remove_dir_all(entry.path())?;
            }
        }
        Ok(())
    }

    /// Runs a command to its end.
    pub(crate) fn run(
        &self,
        line: &str,
        variables: &Variables,
        mut interruption: Option<Interruption>,
    ) -> io::Result<Ran> {
        let (reader, writer) = io::pipe()?;
        let mut child = self
            .command(line)
            .envs(variables.iter().cloned())
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()?;
        let (sender, printed) = mpsc::channel();
        std::thread::spawn(move || {
            BufReader::new(reader).lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        let started = Instant::now();
        let mut lines = Vec::new();
        let mut progress = 0;
        let mut progress_at_failure = None;
        let must_be_killed = loop {
            match printed.recv_timeout(TIME_LIMIT.saturating_sub(started.elapsed())) {
                Ok(line) => {
                    progress += usize::from(is_step_progress(&line));
                    if line.starts_with('✗') {
                        progress_at_failure.get_or_insert(progress);
                    }
                    lines.push(line);
                    if interruption == Some(Interruption::Kill(progress)) {
                        break true;
                    }
                    if let Some(earlier) = progress_at_failure
                        && interruption == Some(Interruption::KillAfterFailure(progress - earlier))
                    {
                        break true;
                    }
                    if interruption == Some(Interruption::Terminate(progress)) {
                        interruption = None;
                        kill_process(Pid::from_child(&child), Signal::TERM)?;
                    }
                }
                Err(ended) => break ended == RecvTimeoutError::Timeout,
            }
        };
        if must_be_killed {
            child.kill()?;
        }
        Ok(Ran { exit_code: child.wait()?.code(), lines })
    }

    fn directory(&self) -> PathBuf {
        self.home.path().join("project")
    }

    fn data(&self) -> PathBuf {
        self.home.path().join("data")
    }

    fn command(&self, line: &str) -> Command {
        let Program { path, plugins, without_law } = self.program;
        let mut command = Command::new(path);
        close_environment(&mut command, self.home.path())
            .env("FORMWORK_DATA_DIR", self.data())
            .env("FORMWORK_PLUGIN_DIR", plugins)
            .env("FORMWORK_ENVIRONMENT", "prod")
            .envs(without_law.map(|law| ("FORMWORK_TEST_WITHOUT_LAW", law)));
        command.args(line.split(' ')).current_dir(self.directory()).stdin(Stdio::null());
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plans_replacements_are_read() {
        let lines =
            ["  ± LOCAL::FS::File  config   at target here", "  ~ LOCAL::FS::File  index", "      ± a b"];
        let ran = Ran { exit_code: Some(0), lines: lines.map(str::to_owned).into() };
        assert_eq!(ran.replaced().collect::<Vec<_>>(), ["config"]);
    }

    #[test]
    fn the_status_line_of_a_plan_is_not_a_step() {
        assert!(is_step_progress("… create LOCAL::FS::File a"));
        assert!(is_step_progress("✓ create LOCAL::FS::File a  a.txt"));
        assert!(!is_step_progress("… 15s  reading 560/1000"));
        assert!(!is_step_progress("Plan for stack site   1 to create"));
    }
}
