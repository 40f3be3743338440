//! A Formwork project with providers, in a home of its own and a closed environment.

use crate::installed_providers::{DATA_DIRECTORY, PLUGINS};
use crate::prepared::{Prepared, renew_project_id};
use crate::project_server::{CONFINED, LANDLOCK_LIMIT, ProjectServer, is_confined};
use crate::{RigError, Terraform, close_environment, copy_provider};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// A project directory, and the `formwork` that works on it.
#[derive(Debug)]
pub struct Project {
    home: tempfile::TempDir,
    formwork: PathBuf,
    variables: Vec<(&'static str, String)>,
}

impl Project {
    /// Makes a project that has these providers, such as `random`. Commands also get `variables`.
    pub fn new(
        formwork: &Path,
        providers: &[&str],
        variables: &[(&'static str, String)],
    ) -> Result<Self, RigError> {
        Terraform::locate()?;
        let formwork = formwork.canonicalize()?;
        let name = format!("project with {providers:?} of {}", formwork.display());
        let prepared = Prepared::shared(&name, |directory| Self::prepare(&formwork, providers, directory))?;
        let project = Self { home: tempfile::tempdir()?, formwork, variables: variables.to_vec() };
        prepared.copy("home/.", project.home())?;
        renew_project_id(&project.directory())?;
        for name in providers {
            copy_provider(&project.formwork, name, project.home())?;
        }
        Ok(project)
    }

    /// Makes the folder `home` in a directory, with a project that has these providers, but without their plugins.
    fn prepare(formwork: &Path, providers: &[&str], directory: &Path) -> Result<(), RigError> {
        let project =
            Self { home: tempfile::tempdir()?, formwork: formwork.to_owned(), variables: Vec::new() };
        std::fs::create_dir(project.directory())?;
        project.run("init .")?;
        for name in providers {
            copy_provider(formwork, name, project.home())?;
            project.add_provider(name)?;
        }
        if !providers.is_empty() {
            std::fs::remove_dir_all(project.home().join(DATA_DIRECTORY).join(PLUGINS))?;
        }
        Ok(std::fs::rename(project.home.keep(), directory.join("home"))?)
    }

    /// Adds a provider of the rig's mirror to the project, and installs it unless the home has it.
    pub(crate) fn add_provider(&self, name: &str) -> Result<(), RigError> {
        let mut add = self.command(&format!("provider add hashicorp/{name} --mirror"));
        crate::output_of(add.arg(Terraform::locate()?.mirror_with(name)?)).map(drop)
    }

    /// The home directory, which also has the state.
    pub fn home(&self) -> &Path {
        self.home.path()
    }

    /// The project's directory.
    pub fn directory(&self) -> PathBuf {
        self.home().join("project")
    }

    /// Writes `main.pkl`.
    pub fn declare(&self, forma: &str) -> Result<(), RigError> {
        Ok(std::fs::write(self.directory().join("main.pkl"), forma)?)
    }

    /// `formwork` with the words of `line`.
    pub fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.formwork);
        close_environment(&mut command, self.home()).envs(self.variables.iter().cloned());
        command.envs(std::env::var_os(LANDLOCK_LIMIT).map(|version| (LANDLOCK_LIMIT, version)));
        if is_confined() {
            command.envs([(CONFINED, "1"), ("FORMWORK_CONFINEMENT", "required")]);
        }
        command.args(line.split(' ')).current_dir(self.directory()).stdin(Stdio::null());
        command
    }

    /// Starts a server if tests are [confined](CONFINED), the command calls providers, and nothing else is running.
    pub(crate) fn server_for(&self, line: &str) -> Result<Option<ProjectServer>, RigError> {
        let calls_providers = ["apply", "destroy", "drift", "plan", "rollback", "rotate", "state", "sync"];
        if !is_confined() || !calls_providers.iter().any(|verb| line.starts_with(verb)) || self.is_in_use() {
            return Ok(None);
        }
        ProjectServer::start(&mut self.command("server start")).map(Some)
    }

    /// Whether a server or a command has the data directory.
    fn is_in_use(&self) -> bool {
        let lock = std::fs::File::open(self.home().join(".local/share/formwork/agent.lock"));
        lock.is_ok_and(|lock| lock.try_lock().is_err())
    }

    /// Runs a command that must succeed, and returns all that it printed.
    pub fn run(&self, line: &str) -> Result<String, RigError> {
        self.run_to(0, line)
    }

    /// Runs a command that must end with this exit code, and returns all that it printed.
    pub fn run_to(&self, code: i32, line: &str) -> Result<String, RigError> {
        let mut command = self.command(line);
        let server = self.server_for(line)?;
        if server.as_ref().is_some_and(ProjectServer::has_resumed) {
            command.args(["--lock-timeout", "5m"]);
        }
        let ran = command.output()?;
        let output = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
        if ran.status.code() == Some(code) {
            return Ok(output);
        }
        Err(RigError::Failed {
            program: format!("formwork {line}"),
            output: format!("{output}({})", ran.status),
        })
    }

    /// The ids of the processes that work in the home directory: commands, plugins and providers. Only Linux shows them.
    pub fn processes(&self) -> Vec<u32> {
        let home = self.home().canonicalize().unwrap_or_default();
        let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let here = entries
            .filter(|entry| entry.path().join("cwd").read_link().is_ok_and(|cwd| cwd.starts_with(&home)));
        here.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
    }

    /// Waits until no such process is left. A bridge whose host was killed first finishes its changes.
    pub fn expect_no_process(&self) -> Result<(), RigError> {
        let deadline = Instant::now() + Duration::from_secs(120);
        loop {
            let left = self.processes();
            if left.is_empty() {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(RigError::Failed {
                    program: "formwork".to_owned(),
                    output: format!("it left the processes {left:?}"),
                });
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}
