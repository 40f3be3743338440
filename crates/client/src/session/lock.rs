//! The lock of a data directory, which at most one process serves. The operating system releases the lock when its
//! process exits, so it is never stale.

use formwork_core_model::OwnerId;
use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

/// The process that holds a data directory's lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// The process id.
    pub pid: u32,
    /// The data directory's random id. It is generated once, and passed from holder to holder in the lock file.
    #[serde(default)]
    pub directory: String,
    /// Milliseconds since the epoch.
    pub since: i64,
    /// Whether it is a long-running agent (`agent start`).
    pub resident: bool,
    /// Whether it recovers interrupted operations. A process that only reads does not.
    pub recovers: bool,
    /// The version of Formwork.
    pub version: String,
}

impl Holder {
    /// This process, as the agent.
    pub fn resident(since: i64) -> Self {
        Self { resident: true, ..Self::command(since, true) }
    }

    /// This process, for the duration of one command.
    pub fn command(since: i64, recovers: bool) -> Self {
        Self {
            pid: std::process::id(),
            directory: String::new(),
            since,
            resident: false,
            recovers,
            version: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }

    /// The owner id of its leases, which is unique to this process. A process id alone is not: two containers that
    /// share a database can have the same one.
    pub(super) fn owner(&self) -> OwnerId {
        let system = rustix::system::uname();
        formwork_engine::owner_id(
            &self.directory,
            (self.pid, self.since),
            &system.nodename().to_string_lossy(),
        )
    }

    /// Whether an owner is an earlier holder of this data directory, and therefore dead, since this process has the
    /// lock. Owners from other directories may be alive, so their leases must expire.
    pub(super) fn succeeds(&self, owner: &OwnerId) -> bool {
        let before = owner.as_str().split_once('/').map(|(directory, _)| directory);
        before == Some(self.directory.as_str()) && *owner != self.owner()
    }
}

/// The lock of a data directory, held by this process until it is dropped.
#[derive(Debug)]
pub struct DataLock {
    file: File,
    pub(super) holder: Holder,
}

impl DataLock {
    /// Takes the lock, or returns its holder, which is `None` if that has not written its details yet.
    ///
    /// # Errors
    /// The file can't be opened or written.
    pub fn take(path: &Path, holder: Holder) -> io::Result<Result<Self, Option<Holder>>> {
        let mut file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).open(path)?;
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(rustix::io::Errno::WOULDBLOCK) => return Ok(Err(read_holder(&mut file))),
            Err(error) => return Err(error.into()),
        }
        let before = read_holder(&mut file).map(|before| before.directory);
        let directory = before.filter(|directory| !directory.is_empty());
        let directory =
            directory.unwrap_or_else(|| formwork_secret::hex(&formwork_secret::random_bytes::<12>()));
        let mut lock = Self { file, holder: Holder { directory, ..holder } };
        lock.write_holder()?;
        Ok(Ok(lock))
    }

    /// Makes the holder's name depend on the running kernel and on the lock's inode. A copy of the directory has the same
    /// id, but its lock says nothing about the original's process, which may be using the same store.
    pub(super) fn bind_to_inode(&mut self) {
        let machine = std::fs::read_to_string("/proc/sys/kernel/random/boot_id");
        let machine =
            machine.unwrap_or_else(|_| rustix::system::uname().nodename().to_string_lossy().into_owned());
        // Without an inode, no earlier holder counts as dead.
        let inode = self.file.metadata().map(|about| format!("{} {}", about.dev(), about.ino()));
        let inode = inode.unwrap_or_else(|_| self.holder.owner().to_string());
        let place = format!("{} {machine} {inode}", self.holder.directory);
        self.holder.directory = formwork_core_model::sha256_hex(place.as_bytes()).chars().take(24).collect();
    }

    fn write_holder(&mut self) -> io::Result<()> {
        let text = serde_json::to_vec(&self.holder)?;
        self.file.set_len(0)?;
        self.file.rewind()?;
        self.file.write_all(&text)?;
        self.file.flush()
    }
}

/// The current holder of a data directory's lock, if any.
///
/// # Errors
/// The file can't be opened.
pub fn current(path: &Path) -> io::Result<Option<Holder>> {
    let mut file = match OpenOptions::new().read(true).open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    // The file outlives its holder, so its content counts only while it is locked.
    match flock(&file, FlockOperation::NonBlockingLockShared) {
        Ok(()) => Ok(None),
        Err(rustix::io::Errno::WOULDBLOCK) => Ok(read_holder(&mut file)),
        Err(error) => Err(error.into()),
    }
}

fn read_holder(file: &mut File) -> Option<Holder> {
    let mut text = String::new();
    file.rewind().ok()?;
    file.take(4096).read_to_string(&mut text).ok()?;
    serde_json::from_str(&text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_earlier_owner_of_the_same_directory_is_known_to_be_dead() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("agent.lock");
        let take =
            |since| DataLock::take(&path, Holder::command(since, true)).expect("writable").expect("free");
        let first = take(1).holder.owner();
        let second = take(2).holder;
        assert!(second.succeeds(&first));
        assert!(!second.succeeds(&second.owner()));
        assert!(!second.succeeds(&Holder { directory: "other".to_owned(), ..second.clone() }.owner()));
    }

    #[test]
    fn a_copy_of_a_directory_does_not_take_the_original_for_dead() {
        let directory = tempfile::tempdir().expect("a directory");
        let [original, copy] = ["original", "copy"].map(|name| directory.path().join(name));
        let take = |path, since| {
            let mut lock = DataLock::take(path, Holder::resident(since)).expect("writable").expect("free");
            lock.bind_to_inode();
            lock.holder
        };
        let first = take(&original, 1).owner();
        std::fs::copy(&original, &copy).expect("a copy");
        assert!(!take(&copy, 2).succeeds(&first));
        assert!(take(&original, 3).succeeds(&first));
    }

    #[test]
    fn one_process_holds_a_directory_and_leaves_it_with_its_life() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("agent.lock");
        assert_eq!(current(&path).expect("readable"), None);
        let lock = DataLock::take(&path, Holder::resident(1)).expect("writable").expect("free");
        let second = DataLock::take(&path, Holder::command(2, false)).expect("writable");
        assert_eq!(second.map(drop), Err(Some(lock.holder.clone())));
        assert_eq!(current(&path).expect("readable"), Some(lock.holder.clone()));
        drop(lock);
        assert_eq!(current(&path).expect("readable"), None);
        assert!(DataLock::take(&path, Holder::command(2, false)).expect("writable").is_ok());
    }
}
