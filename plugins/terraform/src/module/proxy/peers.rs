//! The processes that may connect to a proxy: the run's program and its descendants, since it may be a version manager.
//!
//! The program attaches without TLS, so the kernel is asked who has connected. A process group would prove nothing,
//! because any process of the session can join it.

use parking_lot::Mutex;
use std::io;
use tokio::net::UnixStream;
use tokio::process::Child;

/// The most processes that are examined, from a peer up to the program.
const MAX_GENERATIONS: usize = 16;

/// The ids of the running programs of one proxy.
#[derive(Default)]
pub(crate) struct Peers(Mutex<Vec<u32>>);

/// A program's permission to connect. It must be dropped when the program has ended, since its id can then be reused.
pub(crate) struct Admission<'a> {
    peers: &'a Peers,
    id: u32,
}

impl Peers {
    /// Starts a program that may connect.
    pub(crate) fn admit(
        &self,
        spawn: impl FnOnce() -> io::Result<Child>,
    ) -> io::Result<(Child, Admission<'_>)> {
        // The lock is taken first, so that an early connection waits until the id is known.
        let mut programs = self.0.lock();
        let child = spawn()?;
        let id = child.id().ok_or(io::ErrorKind::NotFound)?;
        programs.push(id);
        Ok((child, Admission { peers: self, id }))
    }

    /// Whether an admitted program, or one of its descendants, has made this connection.
    pub(super) fn accepts(&self, stream: &UnixStream) -> bool {
        let peer = stream.peer_cred().ok().and_then(|credentials| credentials.pid());
        peer.and_then(|id| u32::try_from(id).ok()).is_some_and(|id| self.includes(id))
    }

    fn includes(&self, mut id: u32) -> bool {
        let programs = self.0.lock().clone();
        for _ in 0..MAX_GENERATIONS {
            if programs.contains(&id) {
                return true;
            }
            let Some(parent) = parent_of(id) else { break };
            id = parent;
        }
        false
    }
}

impl Drop for Admission<'_> {
    fn drop(&mut self) {
        self.peers.0.lock().retain(|id| *id != self.id);
    }
}

/// The id of a process's parent; `None` if the process is gone.
fn parent_of(id: u32) -> Option<u32> {
    if cfg!(target_os = "linux") {
        let stat = std::fs::read(format!("/proc/{id}/stat")).ok()?;
        return parent_in_stat(&String::from_utf8_lossy(&stat));
    }
    let mut command = std::process::Command::new("/bin/ps");
    let output = command.args(["-o", "ppid=", "-p"]).arg(id.to_string()).output().ok()?;
    String::from_utf8_lossy(&output.stdout).trim().parse().ok()
}

/// Reads `ID (NAME) STATE PARENT ...`. A process chooses its name, which may contain parentheses.
fn parent_in_stat(stat: &str) -> Option<u32> {
    let (_, fields) = stat.rsplit_once(')')?;
    fields.split_whitespace().nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Stdio;
    use tokio::io::{AsyncBufReadExt as _, BufReader};
    use tokio::process::Command;

    #[tokio::test]
    async fn a_program_and_its_children_are_peers_until_its_admission_ends() {
        let peers = Peers::default();
        let mut shim = Command::new("sh");
        shim.args(["-c", "sh -c 'echo $$; read -r _'; true"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let (mut program, admission) = peers.admit(|| shim.spawn()).unwrap();
        let mut line = String::new();
        BufReader::new(program.stdout.take().unwrap()).read_line(&mut line).await.unwrap();
        let ids = [program.id().unwrap(), line.trim().parse().unwrap()];

        assert_eq!(ids.map(|id| peers.includes(id)), [true, true]);
        drop(admission);
        assert_eq!(ids.map(|id| peers.includes(id)), [false, false]);
        program.wait().await.unwrap();
    }

    #[tokio::test]
    async fn another_process_of_the_same_user_and_group_is_refused() {
        let peers = Peers::default();
        let (mut program, _admission) =
            peers.admit(|| Command::new("cat").stdin(Stdio::piped()).spawn()).unwrap();
        let (from_this_process, _other_end) = UnixStream::pair().unwrap();
        assert!(!peers.accepts(&from_this_process));
        program.wait().await.unwrap();
    }

    #[test]
    fn a_name_cannot_pose_as_a_parent() {
        assert_eq!(parent_in_stat("30 (a) S 10 (b) S 20 30 30 0"), Some(20));
    }
}
