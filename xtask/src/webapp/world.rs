//! A home directory in which `formwork` and `tofu` run the web application against an emulator of its own.

use crate::{TaskError, root};
use formwork_rig::{Moto, Terraform, close_environment};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The end of a failed command's output that is shown, in lines.
const SHOWN_LINES: usize = 60;

/// Returns a converter for `map_err`, which adds a path to an I/O error.
pub(crate) fn file_error(path: &Path) -> impl FnOnce(std::io::Error) -> TaskError + use<> {
    let path = path.display().to_string();
    move |source| TaskError::File { path, source }
}

/// A command's output, and how long it took.
pub(crate) struct Ran {
    pub(crate) stdout: String,
    pub(crate) stderr: String,
    pub(crate) took: Duration,
}

/// Runs a command that must end with this exit code.
pub(crate) fn expect(code: i32, command: &mut Command) -> Result<Ran, TaskError> {
    let words = [command.get_program()].into_iter().chain(command.get_args());
    let shown = words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ");
    let started = Instant::now();
    let ran = command
        .stdin(Stdio::null())
        .output()
        .map_err(|source| TaskError::Run { command: shown.clone(), source })?;
    let took = started.elapsed();
    let [stdout, stderr] =
        [&ran.stdout, &ran.stderr].map(|bytes| String::from_utf8_lossy(bytes).into_owned());
    if ran.status.code() == Some(code) {
        return Ok(Ran { stdout, stderr, took });
    }
    let lines: Vec<&str> = stdout.lines().chain(stderr.lines()).collect();
    let end = lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n");
    Err(TaskError::Failed { command: shown, stderr: format!("{}, expected {code}\n{end}", ran.status) })
}

pub(crate) struct World {
    pub(crate) moto: Moto,
    terraform: Terraform,
    formwork: PathBuf,
    home: tempfile::TempDir,
}

impl World {
    /// An empty account, and a copy of the example in `shop`.
    pub(crate) fn new(formwork: &Path) -> Result<Self, TaskError> {
        let home = tempfile::tempdir().map_err(file_error(Path::new("temporary directory")))?;
        let world = Self {
            moto: Moto::start()?,
            terraform: Terraform::locate()?,
            formwork: formwork.to_owned(),
            home,
        };
        let files = [
            "main.pkl",
            "network.pkl",
            "front.pkl",
            "compute.pkl",
            "data.pkl",
            "index.py",
            "terraform/main.tf",
        ];
        for name in files {
            let source = root().join("examples/aws-webapp").join(name);
            let text = std::fs::read_to_string(&source).map_err(file_error(&source))?;
            world.write(&format!("shop/{name}"), &text)?;
        }
        // Both the Pkl and the HCL version need the function's code as an archive.
        for archive in ["worker.zip", "terraform/worker.zip"] {
            let arguments = ["-m", "zipfile", "-c", archive, "index.py"];
            expect(0, Command::new("python3").args(arguments).current_dir(world.path("shop")))?;
        }
        Ok(world)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    pub(crate) fn read(&self, name: &str) -> Result<String, TaskError> {
        std::fs::read_to_string(self.path(name)).map_err(file_error(&self.path(name)))
    }

    pub(crate) fn write(&self, name: &str, text: &str) -> Result<(), TaskError> {
        let path = self.path(name);
        let created = std::fs::create_dir_all(path.parent().unwrap_or(self.home.path()));
        created.and_then(|()| std::fs::write(&path, text)).map_err(file_error(&path))
    }

    /// `formwork` in a directory of the home, with arguments that are separated by spaces.
    pub(crate) fn formwork(&self, directory: &str, arguments: &str) -> Command {
        let mut command = Command::new(&self.formwork);
        close_environment(&mut command, self.home.path()).envs(self.moto.variables());
        command.current_dir(self.path(directory)).args(arguments.split(' '));
        command
    }

    /// The same for `tofu`.
    pub(crate) fn tofu(&self, directory: &str, arguments: &str) -> Result<Command, TaskError> {
        let mut command = self.terraform.tofu(&self.path(directory))?;
        command.envs(self.moto.variables()).args(arguments.split(' ')).arg("-no-color");
        Ok(command)
    }

    /// Installs a provider, such as `aws`.
    pub(crate) fn add_provider(&self, name: &str) -> Result<(), TaskError> {
        let mut add = self.formwork("", &format!("provider add hashicorp/{name} --mirror"));
        expect(0, add.arg(self.terraform.mirror())).map(drop)
    }

    /// Creates the application with `formwork`.
    pub(crate) fn apply_forma(&self) -> Result<Ran, TaskError> {
        self.add_provider("aws")?;
        self.add_provider("random")?;
        expect(0, &mut self.formwork("shop", "init --include tfaws --include tfrandom"))?;
        expect(0, &mut self.formwork("shop", "apply --yes"))
    }

    /// Creates the application with `tofu`.
    pub(crate) fn apply_hcl(&self) -> Result<Ran, TaskError> {
        expect(0, &mut self.tofu("shop/terraform", "init")?)?;
        expect(0, &mut self.tofu("shop/terraform", "apply -auto-approve")?)
    }
}
