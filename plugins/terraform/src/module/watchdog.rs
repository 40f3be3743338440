//! A process group that cannot outlive this process.

use std::io;
use std::process::Stdio;
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};

/// A shell command that ends its process group when its input ends without a line.
const SCRIPT: &str = "read -r _ || kill -s KILL 0";

/// The leader of a process group, which it kills when this is dropped or this process dies.
pub(super) struct Watchdog {
    shell: Child,
    pub(super) group: i32,
}

impl Watchdog {
    /// Starts the shell that leads a new process group. It waits on a pipe that closes when this process dies.
    pub(super) fn start() -> io::Result<Self> {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", SCRIPT]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let shell = command.process_group(0).spawn()?;
        let group = shell.id().and_then(|id| i32::try_from(id).ok()).ok_or(io::ErrorKind::NotFound)?;
        Ok(Self { shell, group })
    }

    /// Ends the shell, and leaves the rest of the group running.
    pub(super) async fn release(mut self) {
        if let Some(input) = &mut self.shell.stdin {
            let _ = input.write_all(b"\n").await;
        }
        let _ = self.shell.wait().await;
    }

    /// Kills the group.
    pub(super) async fn kill(mut self) {
        drop(self.shell.stdin.take());
        let _ = self.shell.wait().await;
    }
}
