//! Finds and runs `tofu` or `terraform`.

use super::as_is::addresses;
use super::providers::HOSTS;
use super::proxy::Proxy;
use super::root::Root;
use super::watchdog::Watchdog;
use super::workspace::Workspace;
use super::{inner_address, messages};
use crate::confinement;
use crate::failure::Failure;
use crate::provider::usage::UNSENT;
use crate::provider::{ProviderLog, SocketDirectory, printable};
use formwork_model::Json;
use formwork_plugin::wire::variable;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use std::convert::Infallible;
use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::process::{ChildStdout, Command};

/// The most that a run may print, in bytes.
const MAX_OUTPUT: u64 = 1 << 30;
/// The most of its standard error that is kept, in bytes.
const MAX_ERROR_TEXT: u64 = 64 << 10;
/// The most errors, and warnings, that are collected before repeats are removed. Many repeat each other.
const MAX_DIAGNOSTICS: usize = 200;
/// The errors for a provider that died during a call, which may have had an effect.
const PROVIDER_DIED: [&str; 3] = ["Plugin did not respond", "Plugin error", "Request cancelled"];
/// The errors that only say that the program was interrupted.
const HALTED: [&str; 3] = ["execution halted", "Operation cancelled", "operation canceled"];
/// A shell command that passes the program's lines on, and writes the [tally](super::journal) to the file `$1`.
const RELAY: &str = r#"trap '' PIPE
while IFS= read -r line; do
  case $line in *'"type":"apply_start"'*) printf . >>"$1" || failed=1;; esac
  printf '%s\n' "$line"
done
[ -n "$failed" ] || echo >>"$1""#;

/// `tofu` or `terraform`.
pub(super) struct Program {
    path: OsString,
    /// The registry that it takes providers without a host from.
    pub(super) host: &'static str,
    /// Whether its `plan` has the flag `-exclude`.
    pub(super) has_exclude: bool,
}

/// One command of the program.
#[derive(Clone, Copy)]
pub(super) struct Invocation<'a> {
    pub(super) arguments: &'a [&'a str],
    /// The file in which the changes that it begins are counted.
    pub(super) tally: Option<&'a Path>,
    /// The providers that it attaches to. Without a proxy it starts them.
    pub(super) proxy: Option<&'a Proxy>,
}

/// How a run ended. Its messages are as the program printed them, with any secrets.
#[derive(Default)]
pub(super) struct Report {
    errors: Vec<Json>,
    warnings: Vec<Json>,
    /// Why it failed, if it printed no error.
    failure: Option<String>,
    /// Whether the program and its providers ended by themselves, so that the state has all that they created.
    pub(super) is_orderly: bool,
    was_interrupted: bool,
}

impl Report {
    pub(super) fn is_success(&self) -> bool {
        self.errors.is_empty() && self.failure.is_none()
    }

    /// The report of a run that was killed because it did not stop.
    pub(super) fn of_kill() -> Self {
        Self {
            failure: Some("it did not stop when it was asked to, and was killed".to_owned()),
            ..Self::default()
        }
    }

    /// Its warnings. Here and below, the root's secrets must include those that the run itself has generated.
    pub(super) fn warnings(&self, root: &Root) -> Vec<String> {
        messages::listed(&self.warnings, root)
    }

    /// The address and the redacted output of each script that has failed.
    pub(super) fn failed_scripts(&self, root: &Root) -> Vec<(String, String)> {
        let of_script = |error: &Json| {
            let detail = root.secrets.redact(error["detail"].as_str()?);
            let (_, output) = messages::script_failure(&detail)?;
            let address = error["address"].as_str().unwrap_or_default();
            let address = if root.as_is.is_some() { address } else { inner_address(address) };
            Some((address.to_owned(), output.to_owned()))
        };
        self.errors.iter().filter_map(of_script).collect()
    }

    /// The warnings of a run that succeeded, or else its errors.
    pub(super) fn into_result(self, root: &Root) -> Result<Vec<String>, Failure> {
        if self.is_success() {
            return Ok(self.warnings(root));
        }
        let mut texts = Vec::new();
        if self.was_interrupted {
            let saved = if self.is_orderly { ", and has saved its state" } else { "" };
            texts.push(format!("the run was interrupted{saved}"));
        }
        let is_news = |error: &&Json| {
            !(self.was_interrupted && HALTED.iter().any(|summary| error["summary"] == *summary))
        };
        texts.extend(messages::listed(self.errors.iter().filter(is_news), root));
        texts.extend(self.failure.iter().map(|text| printable(&root.secrets.redact(text))));
        Err(Failure::rejected(texts.join("; ")))
    }

    /// Adds an error or a warning.
    fn add(&mut self, diagnostic: Json) {
        let all = if diagnostic["severity"] == "error" { &mut self.errors } else { &mut self.warnings };
        if all.len() < MAX_DIAGNOSTICS
            || diagnostic["summary"] == messages::FAILED_CHECK && all.len() < 2 * MAX_DIAGNOSTICS
        {
            all.push(diagnostic);
        }
    }
}

/// Whether an error says that a provider died during a call, which may have had an effect.
fn is_lost_call(error: &Json) -> bool {
    PROVIDER_DIED.iter().any(|summary| error["summary"] == *summary)
        && !error["detail"].as_str().is_some_and(|detail| detail.contains(UNSENT))
}

impl Program {
    /// The program that the user chose, or else the first on the `PATH` that works. A version manager's shim chooses by the
    /// `directory` that it is started in.
    pub(super) async fn find(chosen: Option<&OsStr>, directory: &Path) -> Result<Self, Failure> {
        let candidates =
            chosen.map_or_else(|| vec![OsStr::new("tofu"), OsStr::new("terraform")], |path| vec![path]);
        let mut first_failure = None;
        for path in candidates {
            let mut command = Command::new(path);
            // A version manager must choose as it does for a run.
            command.envs(super::caller::variables());
            command.arg("version").env("CHECKPOINT_DISABLE", "1").current_dir(directory).stdin(Stdio::null());
            match output_of(command, path).await {
                Ok(output) if output.status.success() => {
                    return Self::from_version_output(path, &String::from_utf8_lossy(&output.stdout));
                }
                Ok(output) => {
                    let printed =
                        printable(&String::from_utf8_lossy(&[output.stderr, output.stdout].concat()));
                    first_failure.get_or_insert(format!(
                        "`{} version` fails in `{}` with {}: {}. Make it work there, or set `FORMWORK_TERRAFORM` to \
                         another program",
                        path.to_string_lossy(),
                        directory.display(),
                        output.status,
                        printed.trim_end_matches('.')
                    ));
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound && chosen.is_none() => {}
                Err(error) => {
                    return Err(Failure::rejected(format!(
                        "cannot run `{}`: {error}. Set `FORMWORK_TERRAFORM` to the path of `tofu` or `terraform`",
                        path.to_string_lossy()
                    )));
                }
            }
        }
        if let Some(message) = first_failure {
            return Err(Failure::rejected(message));
        }
        Err(Failure::rejected(
            "a module needs `tofu` or `terraform`, and neither is on the `PATH`. Install OpenTofu, or set \
             `FORMWORK_TERRAFORM` to the program's path",
        ))
    }

    /// Identifies the program from the output of `version`. Fails for one too old to have `issensitive`.
    fn from_version_output(path: &OsStr, printed: &str) -> Result<Self, Failure> {
        let kinds = [("OpenTofu v", HOSTS[0], (1, 7)), ("Terraform v", HOSTS[1], (1, 8))];
        let found = kinds.into_iter().find_map(|(name, host, oldest)| {
            let version = printed.lines().find_map(|line| line.strip_prefix(name))?;
            let mut numbers = version.split('.').map(|number| number.parse::<u32>().ok());
            let version = (numbers.next()??, numbers.next()??);
            (version >= oldest).then_some((host, version))
        });
        let message = || {
            format!(
                "`{}` is neither OpenTofu 1.7 or later nor Terraform 1.8 or later. Upgrade it, or set `FORMWORK_TERRAFORM` \
                 to another program",
                path.to_string_lossy()
            )
        };
        let (host, version) = found.ok_or_else(|| Failure::rejected(message()))?;
        Ok(Self { path: path.to_owned(), host, has_exclude: host == HOSTS[0] && version >= (1, 9) })
    }

    /// Runs a command with `-json`, and passes on each document that it prints, other than its errors and warnings. When
    /// `interrupt` completes it is asked to stop, once, and may take its time. If the future is dropped it is killed, with all that it started.
    pub(super) async fn run(
        &self,
        workspace: &Workspace,
        invocation: Invocation<'_>,
        mut on_document: impl FnMut(Json) + Send,
        interrupt: impl Future<Output = ()> + Send,
    ) -> Report {
        let mut report = Report::default();
        let mut has_lost_provider = false;
        // Unlike the other commands, `validate` prints one document over many lines.
        let mut whole = (invocation.arguments.first() == Some(&"validate")).then(Vec::new);
        let on_line = |line: &[u8]| {
            if let Some(whole) = &mut whole {
                return whole.extend_from_slice(line);
            }
            let Ok(mut document) = serde_json::from_slice::<Json>(line) else { return };
            if document["type"] != "diagnostic" {
                if workspace.is_as_is {
                    addresses::wrap_document(&mut document);
                }
                return on_document(document);
            }
            let diagnostic = document["diagnostic"].take();
            has_lost_provider |= is_lost_call(&diagnostic);
            report.add(diagnostic);
        };
        let name = self.path.to_string_lossy();
        let began = Instant::now();
        let was_interrupted = AtomicBool::new(false);
        let ended = self.supervise(workspace, invocation, on_line, interrupt, &was_interrupted).await;
        report.was_interrupted = was_interrupted.into_inner();
        let validation: Json = whole.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default();
        for diagnostic in validation["diagnostics"].as_array().into_iter().flatten() {
            report.add(diagnostic.clone());
        }
        match ended {
            Ok((status, printed)) => {
                has_lost_provider |= invocation.proxy.is_some_and(Proxy::has_failed);
                // A Go program that panics exits with 2, and one that notices it with 11.
                report.is_orderly = matches!(status.code(), Some(0 | 1)) && !has_lost_provider;
                if !status.success() && report.errors.is_empty() {
                    report.failure = Some(format!("`{name}` ended with {status}. {printed}"));
                }
            }
            Err(error) => report.failure = Some(format!("cannot run `{name}`: {error}")),
        }
        tracing::debug!(
            target: "formwork::process",
            program = &*name,
            command = invocation.arguments.first().copied(),
            is_success = report.is_success(),
            elapsed_ms = began.elapsed().as_millis(),
            "ran a module"
        );
        report
    }

    /// Starts the program in a watchdog's process group and waits for it. Returns its status and its standard error.
    async fn supervise(
        &self,
        workspace: &Workspace,
        invocation: Invocation<'_>,
        mut on_line: impl FnMut(&[u8]) + Send,
        interrupt: impl Future<Output = ()> + Send,
        was_interrupted: &AtomicBool,
    ) -> io::Result<(ExitStatus, String)> {
        let watchdog = Watchdog::start()?;
        let mut directory = OsString::from("-chdir=");
        directory.push(workspace.path());
        // Code that was sent has another `PATH`.
        let file = if workspace.sandbox.is_some() { located(&self.path) } else { PathBuf::from(&self.path) };
        let mut command = Command::new(&file);
        command.arg(directory).current_dir(&workspace.working_directory);
        if workspace.is_as_is {
            command.args(invocation.arguments.iter().copied().map(addresses::unwrap_argument));
        } else {
            command.args(invocation.arguments);
        }
        command.env_clear().envs(workspace.environment.iter().cloned()).process_group(watchdog.group);
        command.envs(ProviderLog::current().map(|log| ("TF_LOG", log.level())));
        let mut sandbox = workspace.sandbox.clone();
        if let Some(proxy) = invocation.proxy {
            command.env("TF_REATTACH_PROVIDERS", proxy.reattach(watchdog.group));
            sandbox = sandbox.map(|sandbox| sandbox.writing(proxy.sockets.path()));
        }
        let temporary =
            sandbox.as_ref().map(|_| SocketDirectory::create(Some(&workspace.records))).transpose()?;
        let sandbox = sandbox
            .zip(temporary.as_ref())
            .map(|(sandbox, own)| own.give_to(&mut command, sandbox).reading(&file));
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut spawn = || confinement::spawn(&mut command, sandbox.as_ref(), &workspace.open);
        let (mut child, admission) = match invocation.proxy {
            Some(proxy) => proxy.peers.admit(spawn).map(|(child, admission)| (child, Some(admission)))?,
            None => (spawn()?, None),
        };
        let id = child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
        let (stdout, mut stderr) =
            child.stdout.take().zip(child.stderr.take()).ok_or(io::ErrorKind::BrokenPipe)?;
        let stdout = match invocation.tally {
            Some(tally) => relayed(stdout, tally)?,
            None => stdout,
        };
        let lines = async {
            let mut stdout = BufReader::new(stdout.take(MAX_OUTPUT));
            let mut line = Vec::new();
            while stdout.read_until(b'\n', &mut line).await.is_ok_and(|count| count > 0) {
                on_line(&line);
                line.clear();
            }
        };
        let errors = async {
            // The log is mixed with the errors, and must not reach the caller of a server.
            if let Some(log) = ProviderLog::current() {
                log.copy("module", &mut stderr).await;
                return "Its output is in the file of `FORMWORK_PROVIDER_LOG`".to_owned();
            }
            let mut kept = Vec::new();
            let _ = (&mut stderr).take(MAX_ERROR_TEXT).read_to_end(&mut kept).await;
            let _ = tokio::io::copy(&mut stderr, &mut tokio::io::sink()).await;
            String::from_utf8_lossy(&kept).into_owned()
        };
        // One interrupt lets the program save its state. A second would end it at once.
        let stop = async {
            interrupt.await;
            was_interrupted.store(true, Ordering::SeqCst);
            let _ = id.map(|id| kill_process(id, Signal::INT));
            std::future::pending::<Infallible>().await
        };
        let ended = async {
            let ((), printed) = tokio::join!(lines, errors);
            child.wait().await.map(|status| (status, printed))
        };
        let (status, printed) = tokio::select! {
            ended = ended => ended?,
            never = stop => match never {},
        };
        drop(admission);
        // A program that was killed leaves its providers behind. Otherwise, the processes that a provisioner started
        // may go on, unless its code was sent.
        if matches!(status.code(), Some(0 | 1)) && !sandbox.is_some_and(|sandbox| sandbox.is_strict()) {
            // The program ends only a script's shell. On a terminal, Ctrl-C would have reached the shell's children too.
            if was_interrupted.load(Ordering::SeqCst) {
                let _ = Pid::from_raw(watchdog.group).map(|group| kill_process_group(group, Signal::INT));
            }
            watchdog.release().await;
        } else {
            watchdog.kill().await;
        }
        Ok((status, printed))
    }
}

/// The file of a program that is given by its path, or by its name on the `PATH`.
fn located(program: &OsStr) -> PathBuf {
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let mut files = std::env::split_paths(&search_path).map(|directory| directory.join(program));
    files.find(|file| file.is_absolute() && file.is_file()).unwrap_or_else(|| program.into())
}

/// Runs a short command of the program. A version manager follows the files in its directory, so it is confined too.
async fn output_of(mut command: Command, program: &OsStr) -> io::Result<std::process::Output> {
    command.env_remove(variable::KEY).kill_on_drop(true).stdout(Stdio::piped()).stderr(Stdio::piped());
    let sandbox = confinement::sandbox().map(|sandbox| sandbox.reading(&located(program)));
    confinement::spawn(&mut command, sandbox.as_ref(), &[])?.wait_with_output().await
}

/// The program's output after a shell has tallied it. The shell is in a group of its own, and ends when the program has.
fn relayed(output: ChildStdout, tally: &Path) -> io::Result<ChildStdout> {
    let input: Stdio = output.try_into()?;
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", RELAY, "sh"]).arg(tally).env_clear().process_group(0);
    let mut shell = shell.stdin(input).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    shell.stdout.take().ok_or_else(|| io::ErrorKind::BrokenPipe.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_program_is_used() {
        let host = |printed| {
            Program::from_version_output(OsStr::new("it"), printed).ok().map(|program| program.host)
        };
        assert_eq!(host("OpenTofu v1.11.5\non linux_amd64\n"), Some("registry.opentofu.org"));
        assert_eq!(host("Terraform v1.8.0-rc1\n"), Some("registry.terraform.io"));
        assert_eq!([host("Terraform v1.5.7\n"), host("hello\n")], [None, None]);
    }
}
