//! Ends the provider processes whose bridge has died.
//!
//! A provider outlives its client, so each has a record that its bridge keeps locked. The next bridge ends those whose
//! record is unlocked.

use super::process::SHUTDOWN_GRACE;
use formwork_files::{Draft, Flush, Mode};
use rustix::process::{Pid, Signal, kill_process};
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};
use tokio::net::UnixStream;
use tokio::time::timeout;

/// The start of the name of each provider's socket directory.
pub(super) const SOCKET_PREFIX: &str = "formwork-provider-";

/// A locked file that names a provider's socket directory. It is removed when dropped.
pub(super) struct Record {
    path: PathBuf,
    _lock: File,
}

impl Record {
    /// Creates and locks the record of a socket directory in `records`.
    pub(super) fn create(records: &Path, sockets: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(records)?;
        // It gets its name only once it is locked.
        let mut draft = Draft::in_directory(records, Mode::Private)?;
        draft.as_file().lock()?;
        draft.write_all(sockets.as_os_str().as_encoded_bytes())?;
        let path = records.join(sockets.file_name().unwrap_or_default());
        Ok(Self { _lock: draft.publish(&path, Flush::Nothing)?, path })
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.path);
    }
}

/// The socket directories that have a record, and whose bridges live. Anybody may create a dead one's again.
pub(super) fn recorded(records: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(records).into_iter().flatten().flatten();
    entries
        .filter_map(|entry| {
            let sockets = PathBuf::from(OsString::from_vec(std::fs::read(entry.path()).ok()?));
            let is_locked = File::open(entry.path()).ok()?.try_lock_shared().is_err();
            (is_locked && sockets.file_name() == Some(&entry.file_name())).then_some(sockets)
        })
        .collect()
}

/// Ends the providers of dead bridges.
pub(crate) async fn end_all(records: &Path) {
    for entry in std::fs::read_dir(records).into_iter().flatten().flatten() {
        if !entry.file_name().as_encoded_bytes().starts_with(SOCKET_PREFIX.as_bytes()) {
            continue;
        }
        // A record that is still locked belongs to a living bridge.
        let Some(lock) = File::open(entry.path()).ok().filter(|file| file.try_lock().is_ok()) else {
            continue;
        };
        let record = Record { path: entry.path(), _lock: lock };
        let sockets = PathBuf::from(OsString::from_vec(std::fs::read(&record.path).unwrap_or_default()));
        if sockets.file_name() != Some(&entry.file_name()) {
            continue;
        }
        // A provider may have left a link to the socket of another process.
        let entries = std::fs::read_dir(&sockets).into_iter().flatten().flatten();
        for socket in entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_socket())) {
            let _ = timeout(SHUTDOWN_GRACE * 4, end(&socket.path())).await;
        }
        let _ = std::fs::remove_dir_all(&sockets);
    }
}

/// Kills the process that listens on the socket. The id comes from the connection, so it is never that of an unrelated
/// process. It cannot be asked to exit, since only its dead bridge had the key.
async fn end(socket: &Path) -> Option<()> {
    let stream = UnixStream::connect(socket).await.ok()?;
    let listener = stream.peer_cred().ok()?.pid().and_then(Pid::from_raw);
    kill_process(listener?, Signal::KILL).ok()
}
