//! The commands that use one data directory side by side (INV-34).
//!
//! Each has a file there, which it keeps locked. The operating system releases that lock when the process exits, so
//! another process can tell at once whether an operation's owner still runs, without waiting for its lease to expire.

use formwork_core_model::OwnerId;
use formwork_engine::Neighbours;
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const PREFIX: &str = "command-";
const SUFFIX: &str = ".lock";

/// How long a command waits for its turn to start. Another one may be migrating a large store.
const TURN_TIMEOUT: Duration = Duration::from_secs(120);
const TURN_POLL_INTERVAL: Duration = Duration::from_millis(3);

/// The exclusive right to set up a data directory's files, such as its key and its store. A command has it only while
/// it starts.
pub(super) struct StartTurn {
    _directory: File,
}

impl StartTurn {
    /// Waits for the turn. Returns `None` if another command keeps it for too long.
    pub(super) async fn take(directory: &Path) -> io::Result<Option<Self>> {
        let directory = File::open(directory)?;
        let deadline = Instant::now() + TURN_TIMEOUT;
        while Instant::now() < deadline {
            if try_lock(&directory, FlockOperation::NonBlockingLockExclusive)? {
                return Ok(Some(Self { _directory: directory }));
            }
            tokio::time::sleep(TURN_POLL_INTERVAL).await;
        }
        Ok(None)
    }
}

/// The file that shows that this process runs a command. It is removed when this is dropped.
#[derive(Debug)]
pub(super) struct CommandFile {
    path: PathBuf,
    _file: File,
}

impl CommandFile {
    /// Creates the file of a process, and removes those of killed ones. It needs the turn, because a file that is not
    /// locked yet looks like a killed process's.
    pub(super) fn create(directory: &Path, pid: u32, since: i64, _: &StartTurn) -> io::Result<Self> {
        for (path, _) in command_files(directory).filter(|(path, _)| !is_locked(path)) {
            // A file that stays does no harm.
            let _ = fs::remove_file(path);
        }
        let path = directory.join(format!("{PREFIX}{pid}@{since}{SUFFIX}"));
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path)?;
        flock(&file, FlockOperation::LockExclusive)?;
        Ok(Self { path, _file: file })
    }
}

impl Drop for CommandFile {
    fn drop(&mut self) {
        // The next command removes a file that stays.
        let _ = fs::remove_file(&self.path);
    }
}

/// The view that one process has of the others in its data directory.
#[derive(Debug)]
pub(super) struct DirectoryNeighbours {
    pub(super) directory: PathBuf,
    /// The id of this process. Those of its neighbours begin with the same directory id.
    pub(super) own: OwnerId,
}

impl Neighbours for DirectoryNeighbours {
    /// Whether the process with this owner id still runs, judged by the lock on its file. `None` for this process, and
    /// for those of other data directories. A server has no file, and rightly counts as dead: it cannot be running
    /// while this process holds the directory's lock.
    fn is_running(&self, owner: &OwnerId) -> Option<bool> {
        let (own_directory, _) = self.own.as_str().split_once('/')?;
        let (directory, rest) = owner.as_str().split_once('/')?;
        if directory != own_directory || *owner == self.own {
            return None;
        }
        let process = rest.split_once(' ').map_or(rest, |(process, _host)| process);
        Some(is_locked(&self.directory.join(format!("{PREFIX}{process}{SUFFIX}"))))
    }
}

/// The process id of a command that is using a data directory without a server, if there is one.
pub fn running_command(directory: &Path) -> Option<u32> {
    command_files(directory).find(|(path, _)| is_locked(path)).map(|(_, pid)| pid)
}

/// The files of commands, each with its process id.
fn command_files(directory: &Path) -> impl Iterator<Item = (PathBuf, u32)> {
    fs::read_dir(directory).into_iter().flatten().flatten().filter_map(|entry| {
        let name = entry.file_name();
        let (pid, _) = name.to_str()?.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?.split_once('@')?;
        Some((entry.path(), pid.parse().ok()?))
    })
}

/// Whether a command's process still runs. In doubt it does, so that its operation is not taken from it.
fn is_locked(path: &Path) -> bool {
    match File::open(path) {
        Ok(file) => flock(&file, FlockOperation::NonBlockingLockShared).is_err(),
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

/// Tries a non-blocking lock, and says whether it was free.
pub(super) fn try_lock(file: &File, operation: FlockOperation) -> io::Result<bool> {
    match flock(file, operation) {
        Ok(()) => Ok(true),
        Err(rustix::io::Errno::WOULDBLOCK) => Ok(false),
        Err(error) => Err(error.into()),
    }
}
