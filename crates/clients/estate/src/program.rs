//! Finds `tofu` or `terraform`, and runs one of its commands.

use crate::root::LOCK_FILE;
use crate::{Failure, failure, invalid};
use formwork_core_model::ErrorCode;
use formwork_hcl::Dialect;
use rustix::process::{Pid, Signal, kill_process_group};
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::watch;

/// The interval at which a running command's output is read.
const POLL: Duration = Duration::from_millis(100);
/// The flags in `TF_CLI_ARGS` that change neither a plan nor the choice of a state.
const HARMLESS_FLAGS: [&str; 6] =
    ["no-color", "input", "parallelism", "lock-timeout", "compact-warnings", "plugin-dir"];

/// `tofu` or `terraform`.
pub struct Program {
    pub(crate) path: OsString,
    /// Which of them it is.
    pub dialect: Dialect,
    /// Its major and minor version.
    pub(crate) version: (u32, u32),
}

/// The end of a command.
pub(crate) struct Ended {
    pub(crate) code: Option<i32>,
    pub(crate) stderr: String,
}

impl Program {
    /// The program in `FORMWORK_TERRAFORM`. Otherwise it is the one that wrote the lock files below a directory, or else the
    /// first on the `PATH`.
    pub fn find(directory: &Path) -> Result<Self, Failure> {
        check_arguments()?;
        let entries = walkdir::WalkDir::new(directory).sort_by_file_name().into_iter();
        let mut entries = entries.filter_entry(|entry| {
            entry.depth() == 0 || !entry.file_name().as_encoded_bytes().starts_with(b".")
        });
        let lock = entries.find_map(|entry| std::fs::read_to_string(entry.ok()?.path().join(LOCK_FILE)).ok());
        let is_terraform = lock.is_some_and(|text| text.contains("\"terraform init\""));
        let names = if is_terraform { ["terraform", "tofu"] } else { ["tofu", "terraform"] };
        let chosen = std::env::var_os("FORMWORK_TERRAFORM").filter(|path| !path.is_empty());
        let paths = chosen.map_or_else(|| names.map(OsString::from).into(), |path| vec![path]);
        paths.into_iter().find_map(|path| Self::identify(path, directory)).ok_or_else(|| {
            let message = "Terraform roots need `tofu` or `terraform`, and neither answers to `version`. Install one, or set \
                           `FORMWORK_TERRAFORM` to its path";
            failure(ErrorCode::PluginUnavailable, message)
        })
    }

    fn identify(path: OsString, directory: &Path) -> Option<Self> {
        // Each root runs it from another directory.
        let path = if Path::new(&path).iter().count() > 1 { directory.join(path).into() } else { path };
        let mut command = std::process::Command::new(&path);
        let output =
            command.arg("version").env("CHECKPOINT_DISABLE", "1").stdin(Stdio::null()).output().ok()?;
        let printed = String::from_utf8_lossy(&output.stdout);
        let kinds = [("OpenTofu v", Dialect::OpenTofu), ("Terraform v", Dialect::Terraform)];
        let (version, dialect) =
            kinds.into_iter().find_map(|(name, dialect)| Some((printed.split_once(name)?.1, dialect)))?;
        let mut numbers = version.split('.').map(|number| number.parse().ok());
        Some(Self { path, dialect, version: (numbers.next()??, numbers.next()??) })
    }

    /// Whether it is OpenTofu 1.`minor` or later.
    pub(crate) fn is_opentofu(&self, minor: u32) -> bool {
        self.dialect == Dialect::OpenTofu && self.version >= (1, minor)
    }

    /// A command with the caller's environment, apart from Formwork's own variables.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.path);
        for (name, _) in std::env::vars_os() {
            if ["FORMWORK_", "SOAT_"].iter().any(|start| name.to_string_lossy().starts_with(start)) {
                command.env_remove(name);
            }
        }
        command.env_remove("TF_WORKSPACE").envs([("CHECKPOINT_DISABLE", "1"), ("TF_IN_AUTOMATION", "1")]);
        command
    }
}

/// Fails if a variable adds a flag to the program's commands that the links and the plan would not know of.
fn check_arguments() -> Result<(), Failure> {
    for name in ["", "_init", "_plan", "_apply"].map(|command| format!("TF_CLI_ARGS{command}")) {
        let value = std::env::var(&name).unwrap_or_default();
        let mut flags =
            value.split_whitespace().filter_map(|word| word.trim_matches(['"', '\'']).strip_prefix('-'));
        let other = flags.find_map(|flag| {
            flag.trim_start_matches('-').split('=').next().filter(|flag| !HARMLESS_FLAGS.contains(flag))
        });
        if let Some(flag) = other {
            return Err(invalid(format!(
                "`{name}` has `-{flag}`, which Formwork cannot follow. Unset it, and use `--var-file`, `-p` or \
                 `--backend-config` for values"
            )));
        }
    }
    Ok(())
}

/// Runs a command, and passes on each line that it prints. Each change of `signals` interrupts its process group, if it leads one.
///
/// Its output goes to files in `scratch`, since a pipe would end it, with its state unsaved, if this process were killed.
pub(crate) async fn run(
    mut command: Command,
    scratch: &Path,
    mut signals: watch::Receiver<usize>,
    mut on_line: impl FnMut(&[u8]),
) -> io::Result<Ended> {
    let [stdout, stderr] = ["stdout", "stderr"].map(|name| scratch.join(name));

    let mut child = command.stdout(File::create(&stdout)?).stderr(File::create(&stderr)?).spawn()?;
    let group = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
    let mut printed = BufReader::new(File::open(stdout)?);
    let mut line = Vec::new();
    loop {
        let status = tokio::select! {
            status = child.wait() => Some(status?),
            Ok(()) = signals.changed() => group.and_then(|group| kill_process_group(group, Signal::INT).ok()).and(None),
            () = tokio::time::sleep(POLL) => None,
        };
        while printed.read_until(b'\n', &mut line)? > 0 && (line.ends_with(b"\n") || status.is_some()) {
            on_line(&std::mem::take(&mut line));
        }
        if let Some(status) = status {
            let stderr = String::from_utf8_lossy(&std::fs::read(stderr)?).into_owned();
            return Ok(Ended { code: status.code(), stderr });
        }
    }
}
