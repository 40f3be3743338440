//! Child processes that a task starts, watches and kills.

use crate::TaskError;
use formwork_rig::is_step_progress;
use std::io::{self, BufRead as _, BufReader};
use std::process::{Child, Command, ExitStatus, Stdio};

/// The caller's `python3` by its full path, since a closed environment may find an older one.
pub(crate) fn python() -> Result<Command, TaskError> {
    let path = crate::output("python3", &["-c", "import sys; print(sys.executable)"])?;
    Ok(Command::new(path.trim()))
}

/// A child process, which is killed when this is dropped.
pub(crate) struct Process(Child);

impl Process {
    pub(crate) fn start(command: &mut Command) -> io::Result<Self> {
        command.spawn().map(Self)
    }

    /// Starts a command with no input, and discards its output.
    pub(crate) fn start_quietly(command: &mut Command) -> io::Result<Self> {
        Self::start(command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()))
    }

    pub(crate) fn id(&self) -> u32 {
        self.0.id()
    }

    pub(crate) fn is_running(&mut self) -> io::Result<bool> {
        Ok(self.0.try_wait()?.is_none())
    }

    pub(crate) fn wait(&mut self) -> io::Result<ExitStatus> {
        self.0.wait()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs a command that must succeed, with this process's stdout and stderr.
pub(crate) fn run(command: &mut Command) -> Result<(), TaskError> {
    match command.stdin(Stdio::null()).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(TaskError::Failed { command: shown(command), stderr: status.to_string() }),
        Err(source) => Err(TaskError::Run { command: shown(command), source }),
    }
}

/// A command's program and arguments, for a message.
pub(crate) fn shown(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}

/// Kills a command once it has printed so many lines of progress. Returns whether it was still running.
pub(crate) fn kill_after_progress(command: &mut Command, lines: u64) -> io::Result<bool> {
    let mut process = Process::start(command.stderr(Stdio::piped()))?;
    let stderr = process.0.stderr.take();
    let printed = stderr.into_iter().flat_map(|stderr| BufReader::new(stderr).lines());
    let mut progress = printed.map_while(Result::ok).filter(|line| is_step_progress(line));
    // This blocks until that line arrives or the output ends.
    progress.nth(usize::try_from(lines - 1).unwrap_or_default());
    process.0.kill()?;
    // A process that a signal killed has no exit code.
    Ok(process.0.wait()?.code().is_none())
}
