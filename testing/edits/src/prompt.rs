//! A command on a terminal that waits for its confirmation.

use crate::Error;
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::process::{Child, Command};

const QUESTION: &str = "[y/N]";

/// The waiting command. It is killed when this is dropped.
pub(crate) struct Prompt {
    child: Child,
    terminal: File,
}

impl Prompt {
    /// Starts a command, and reads its output up to the question.
    pub(crate) fn reach(mut command: Command) -> Result<Self, Error> {
        let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
        // macOS has no flag for this in `openpt`.
        rustix::io::fcntl_setfd(&terminal, rustix::io::FdFlags::CLOEXEC)?;
        grantpt(&terminal)?;
        unlockpt(&terminal)?;
        let name = ptsname(&terminal, Vec::new())?.into_string()?;
        let screen = File::options().read(true).write(true).open(name)?;
        let child = command.stdin(screen.try_clone()?).stdout(screen.try_clone()?).stderr(screen).spawn()?;
        // A read ends only when every copy of the program's end is closed.
        drop(command);
        let mut prompt = Self { child, terminal: terminal.into() };
        let mut shown = Vec::new();
        let mut buffer = [0; 4096];
        while !String::from_utf8_lossy(&shown).contains(QUESTION) {
            match prompt.terminal.read(&mut buffer) {
                Ok(count @ 1..) => shown.extend(&buffer[..count]),
                _ => return Err(format!("it did not ask:\n{}", String::from_utf8_lossy(&shown)).into()),
            }
        }
        Ok(prompt)
    }

    /// Answers no, and waits for the command to end.
    pub(crate) fn decline(mut self) -> Result<(), Error> {
        self.terminal.write_all(b"n\n")?;
        self.child.wait()?;
        Ok(())
    }
}

impl Drop for Prompt {
    fn drop(&mut self) {
        // Both fail only if it has ended already.
        self.child.kill().and_then(|()| self.child.wait()).ok();
    }
}
