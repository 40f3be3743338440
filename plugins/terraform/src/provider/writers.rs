//! Lets one process at a time write with a provider configuration in an operation.
//!
//! Providers keep conflicting changes apart with locks in their memory, which two processes do not share. Those processes
//! may belong to different plugins, so the lock between them is on a file.

use super::caller::HostOperation;
use super::pool::{digest, lock};
use crate::failure::Failure;
use crate::module::short;
use formwork_secret::hex;
use std::collections::HashMap;
use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use tokio::sync::OnceCell;

/// How often a lock that another process holds is tried.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The lock of one configuration. Whoever needs several takes them in their order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct WriteLock(PathBuf);

/// A lock that is held until this is dropped.
pub(crate) struct HeldLock {
    path: PathBuf,
    _file: File,
}

impl WriteLock {
    /// The lock of the provider with this address and these encoded settings.
    pub(crate) fn new(operation: &HostOperation, address: &str, settings: &[u8]) -> Self {
        let name = digest(&[operation.id.as_str().as_bytes(), short(address).as_bytes(), settings]);
        Self(operation.directory.writers().join(hex(&name)))
    }

    /// Waits until no other process writes.
    pub(crate) async fn acquire(&self) -> Result<HeldLock, Failure> {
        loop {
            let held = self.try_acquire().map_err(|error| {
                Failure::Unavailable(format!("cannot lock `{}`: {error}", self.0.display()))
            })?;
            match held {
                Some(held) => return Ok(held),
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    fn try_acquire(&self) -> io::Result<Option<HeldLock>> {
        if let Some(directory) = self.0.parent() {
            fs::create_dir_all(directory)?;
        }
        let file = File::create(&self.0)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        // The last holder may have removed the file since it was opened.
        let inode = file.metadata()?.ino();
        let is_current = self.0.metadata().is_ok_and(|named| named.ino() == inode);
        Ok(is_current.then(|| HeldLock { path: self.0.clone(), _file: file }))
    }
}

impl Drop for HeldLock {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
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
            let mut turns = lock(&self.0);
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
}
