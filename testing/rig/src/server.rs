//! Server processes and their directory, which end with the process that started them.

use crate::RigError;
use std::fs::File;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

const START_TIMEOUT: Duration = Duration::from_secs(180);

/// Runs the arguments in a process group that is killed when they end or when standard input is closed.
const SUPERVISE: &str = r#"{ "$@" </dev/null; kill -KILL 0; } & read _; kill -KILL 0"#;
/// Removes a directory when standard input is closed, after its servers have had time to end.
const REMOVE: &str = r#"read _; { sleep 1; rm -rf "$0"; } &"#;

/// A shell that waits for its standard input to be closed, which happens however this process ends.
#[derive(Debug)]
struct Guard(Child);

impl Guard {
    /// In a group of its own, so that a signal to the tests does not reach it.
    fn spawn(command: &mut Command) -> Result<Self, RigError> {
        Ok(Self(command.stdin(Stdio::piped()).process_group(0).spawn()?))
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

/// Servers that share a temporary directory. Each writes its output to `NAME.log` there.
#[derive(Debug)]
pub(crate) struct Servers {
    running: Vec<(String, Guard)>,
    directory: PathBuf,
    _removal: Guard,
}

impl Servers {
    pub(crate) fn new() -> Result<Self, RigError> {
        let directory = tempfile::Builder::new().prefix("formwork-rig-").tempdir()?.keep();
        let mut removal = Command::new("sh");
        removal.args(["-c", REMOVE]).arg(&directory).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Self { running: Vec::new(), _removal: Guard::spawn(&mut removal)?, directory })
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Starts `PREFIX/bin/NAME` in the directory, with a closed environment and arguments that are separated by spaces.
    pub(crate) fn start(&mut self, prefix: &Path, name: &str, arguments: &str) -> Result<(), RigError> {
        self.start_with(prefix, name, arguments, &[])
    }

    /// Like [`start`](Self::start), with environment variables.
    pub(crate) fn start_with(
        &mut self,
        prefix: &Path,
        name: &str,
        arguments: &str,
        variables: &[(&str, &str)],
    ) -> Result<(), RigError> {
        self.start_program(&prefix.join("bin").join(name), arguments, variables)
    }

    /// Like [`start_with`](Self::start_with), for a program in any directory.
    pub(crate) fn start_program(
        &mut self,
        program: &Path,
        arguments: &str,
        variables: &[(&str, &str)],
    ) -> Result<(), RigError> {
        let name = program.file_name().unwrap_or_default().display().to_string();
        let log = File::create(self.directory.join(format!("{name}.log")))?;
        let mut command = Command::new("sh");
        crate::close_environment(&mut command, &self.directory).current_dir(&self.directory);
        command.envs(variables.iter().copied());
        command.args(["-c", SUPERVISE, "sh"]).arg(program);
        command.args(arguments.split_whitespace()).stdout(log.try_clone()?).stderr(log);
        self.running.push((name, Guard::spawn(&mut command)?));
        Ok(())
    }

    pub(crate) fn log(&self, name: &str) -> String {
        let bytes = std::fs::read(self.directory.join(format!("{name}.log"))).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Waits for a condition. Fails with the end of a server's log if it ends, or with that of the last one after a timeout.
    pub(crate) fn wait_until(&mut self, mut ready: impl FnMut() -> bool) -> Result<(), RigError> {
        let started = Instant::now();
        while !ready() {
            let ended =
                self.running.iter_mut().position(|(_, guard)| !matches!(guard.0.try_wait(), Ok(None)));
            let overdue =
                if started.elapsed() > START_TIMEOUT { self.running.len().checked_sub(1) } else { None };
            if let Some(index) = ended.or(overdue) {
                let program = self.running[index].0.clone();
                let log = self.log(&program);
                let lines: Vec<&str> = log.lines().collect();
                let output = lines[lines.len().saturating_sub(20)..].join("\n");
                return Err(RigError::Failed { program, output });
            }
            std::thread::sleep(Duration::from_millis(400));
        }
        Ok(())
    }
}

/// Distinct ports that are free now.
pub(crate) fn free_ports<const N: usize>() -> Result<[u16; N], RigError> {
    let mut held = Vec::new();
    let mut ports = [0; N];
    for port in &mut ports {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        *port = listener.local_addr()?.port();
        held.push(listener);
    }
    Ok(ports)
}

pub(crate) fn listens(port: u16) -> bool {
    TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok()
}

/// Tries again if a server fails, since another process can take a port before the server binds it.
pub(crate) fn with_retry<T>(start: impl Fn() -> Result<T, RigError>) -> Result<T, RigError> {
    match start() {
        Err(RigError::Failed { .. }) => start(),
        result => result,
    }
}
