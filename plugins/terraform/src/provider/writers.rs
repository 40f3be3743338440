//! Lets one process at a time write with a provider configuration in an operation.
//!
//! Providers keep conflicting changes apart with locks in their memory, which two processes do not share. Those processes
//! may belong to different plugins, so the lock between them is on a file.

use super::caller::HostOperation;
use super::pool::digest;
use crate::failure::Failure;
use crate::module::short;
use formwork_secret::hex;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::OnceCell;

/// How often a lock that another process holds is tried.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The lock of one configuration, or of all that a provider has. Whoever needs several takes them in their order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct WriteLock {
    /// The writers of single configurations share this file's lock.
    provider: PathBuf,
    configuration: Option<PathBuf>,
}

/// A lock that is held until this is dropped.
pub(crate) struct HeldLock {
    _configuration: Option<LockedFile>,
    _provider: LockedFile,
}

impl WriteLock {
    /// The lock of the provider with this address and these encoded settings.
    pub(crate) fn new(operation: &HostOperation, address: &str, settings: &[u8]) -> Self {
        let provider = Self::of_provider(operation, address).provider;
        let configuration = provider.with_extension(hex(&digest(&[settings])));
        Self { provider, configuration: Some(configuration) }
    }

    /// The lock for a writer whose settings are not known. It excludes all others that use the provider.
    pub(crate) fn of_provider(operation: &HostOperation, address: &str) -> Self {
        let name = digest(&[operation.id.as_str().as_bytes(), short(address).as_bytes()]);
        Self { provider: operation.directory.writers().join(hex(&name)), configuration: None }
    }

    /// Waits until no other process writes.
    pub(crate) async fn acquire(&self) -> Result<HeldLock, Failure> {
        loop {
            match self.try_acquire() {
                Ok(held) => return Ok(held),
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(error)) => {
                    let path = self.provider.display();
                    return Err(Failure::Unavailable(format!("cannot lock `{path}`: {error}")));
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn try_acquire(&self) -> Result<HeldLock, TryLockError> {
        let Some(configuration) = &self.configuration else {
            let provider = LockedFile::take(&self.provider, File::try_lock)?;
            return Ok(HeldLock { _configuration: None, _provider: provider });
        };
        let provider = LockedFile::take(&self.provider, File::try_lock_shared)?;
        let configuration = LockedFile::take(configuration, File::try_lock)?;
        Ok(HeldLock { _configuration: Some(configuration), _provider: provider })
    }
}

/// A locked file, which its last holder removes.
struct LockedFile {
    path: PathBuf,
    file: File,
}

impl LockedFile {
    fn take(path: &Path, try_lock: fn(&File) -> Result<(), TryLockError>) -> Result<Self, TryLockError> {
        let file = Self::open(path).map_err(TryLockError::Error)?;
        try_lock(&file)?;
        let locked = Self { path: path.to_owned(), file };
        if locked.is_current() { Ok(locked) } else { Err(TryLockError::WouldBlock) }
    }

    fn open(path: &Path) -> io::Result<File> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        File::options().read(true).append(true).create(true).open(path)
    }

    /// Whether the path still names the file. Another holder may have removed it since it was opened.
    fn is_current(&self) -> bool {
        match (self.file.metadata(), self.path.metadata()) {
            (Ok(opened), Ok(named)) => opened.ino() == named.ino(),
            _ => false,
        }
    }
}

impl Drop for LockedFile {
    fn drop(&mut self) {
        let is_last = self.file.unlock().is_ok() && self.file.try_lock().is_ok();
        if is_last && self.is_current() {
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// A write's share in a lock. Its process holds the lock until the last share is dropped.
pub(crate) type WriteTurn = Arc<OnceCell<HeldLock>>;

/// The locks that one process holds or waits for.
#[derive(Default)]
pub(crate) struct WriteTurns(Mutex<HashMap<WriteLock, Weak<OnceCell<HeldLock>>>>);

impl WriteTurns {
    /// Waits until the process has the lock, if the write needs one.
    pub(crate) async fn take(&self, wanted: Option<&WriteLock>) -> Result<Option<WriteTurn>, Failure> {
        let Some(wanted) = wanted else { return Ok(None) };
        let turn = {
            let mut turns = self.0.lock();
            turns.retain(|_, turn| turn.strong_count() > 0);
            let known = turns.entry(wanted.clone()).or_default();
            let turn = known.upgrade().unwrap_or_default();
            *known = Arc::downgrade(&turn);
            turn
        };
        turn.get_or_try_init(|| wanted.acquire()).await?;
        Ok(Some(turn))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::provider::caller::CommonDirectory;
    use futures_util::FutureExt as _;

    #[tokio::test]
    async fn another_process_waits_for_the_last_write_with_the_same_configuration() {
        let home = tempfile::tempdir().unwrap();
        let operation = CommonDirectory::above(&home.path().join("plugin")).operation("op_one".into());
        let here = WriteLock::new(&operation, "hashicorp/vault", b"here");
        let there = WriteLock::new(&operation, "hashicorp/vault", b"there");
        let one = WriteTurns::default();
        let other = WriteTurns::default();

        let first = one.take(Some(&here)).await.unwrap();
        let second = one.take(Some(&here)).await.unwrap();
        assert!(other.take(Some(&there)).now_or_never().is_some());
        drop(first);
        assert!(other.take(Some(&here)).now_or_never().is_none());
        drop(second);
        assert!(other.take(Some(&here)).await.unwrap().is_some());
    }

    #[test]
    fn a_writer_with_unknown_settings_takes_turns_with_every_configuration_of_its_provider() {
        let home = tempfile::tempdir().unwrap();
        let operation = CommonDirectory::above(&home.path().join("plugin")).operation("op_one".into());
        let here = WriteLock::new(&operation, "hashicorp/vault", b"here");
        let there = WriteLock::new(&operation, "hashicorp/vault", b"there");
        let anywhere = WriteLock::of_provider(&operation, "hashicorp/vault");

        let first = here.try_acquire().unwrap();
        let second = there.try_acquire().unwrap();
        drop(first);
        assert!(anywhere.try_acquire().is_err());
        drop(second);

        let root = anywhere.try_acquire().unwrap();
        assert!(here.try_acquire().is_err());
        assert!(anywhere.try_acquire().is_err());
        assert!(WriteLock::new(&operation, "hashicorp/consul", b"here").try_acquire().is_ok());
        drop(root);
        assert!(here.try_acquire().is_ok());
        assert_eq!(fs::read_dir(operation.directory.writers()).unwrap().count(), 0);
    }
}
