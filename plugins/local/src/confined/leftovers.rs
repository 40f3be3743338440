//! Removes the temporary files of processes that were killed. They may hold secrets.

use super::Root;
use super::directory::{Directory, Kind};
use super::path::{FilePath, STATE, TEMPORARY, is_temporary};
use parking_lot::Mutex;
use rustix::fs::{AtFlags, FlockOperation, Mode, OFlags};
use rustix::io::Errno;
use std::collections::BTreeSet;
use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

/// How this process's temporary names begin.
static OWN_PREFIX: LazyLock<String> =
    LazyLock::new(|| format!("{}{:08x}", TEMPORARY.0, u32::from_ne_bytes(formwork_secret::random_bytes())));

/// The directories, by device, inode and time of creation, in which this process found nothing more to remove.
static SWEPT: Mutex<BTreeSet<(u64, u64, Option<SystemTime>)>> = Mutex::new(BTreeSet::new());

/// The age at which something that cannot be locked counts as abandoned.
const ABANDONED_AFTER: Duration = Duration::from_secs(1);

/// A fresh name for a temporary file of this process.
pub(super) fn temporary_name() -> String {
    let random = u64::from_ne_bytes(formwork_secret::random_bytes());
    format!("{}{random:016x}{}", *OWN_PREFIX, TEMPORARY.1)
}

impl Root {
    /// Removes leftovers beside an object and among the records. Each directory is listed once in the life of a
    /// process. Errors are ignored: the call's own result matters more.
    pub(crate) fn remove_leftovers(&self, native_id: &str) {
        if let Ok(path) = FilePath::parse_below(native_id)
            && let Ok(parent) = self.parent_of(&path)
        {
            parent.remove_leftovers();
        }
        let Ok(state) = self.directory.enter(STATE) else { return };
        let directories = state.entries().unwrap_or_default();
        for directory in directories.iter().filter_map(|entry| state.enter(&entry.name).ok()) {
            directory.remove_leftovers();
        }
    }
}

impl Directory {
    /// Removes the abandoned temporary files of other processes from this directory.
    fn remove_leftovers(&self) {
        let swept = || SWEPT.lock();
        let metadata = self.descriptor.try_clone().and_then(|descriptor| File::from(descriptor).metadata());
        let Ok(id) = metadata.map(|metadata| (metadata.dev(), metadata.ino(), metadata.created().ok()))
        else {
            return;
        };
        if swept().contains(&id) {
            return;
        }
        let mut all_gone = true;
        let listed = self.for_each_name(&mut |name, kind| {
            if is_temporary(&name) && !name.starts_with(&*OWN_PREFIX) {
                all_gone &= self.is_abandoned(&name, kind) && self.remove_temporary(&name, kind).is_ok();
            }
        });
        // A directory that still has another process's temporary file is listed again by the next call.
        if listed.is_ok() && all_gone {
            swept().insert(id);
        }
    }

    /// Whether no live process is at work on a temporary name. A writer holds a lock on its file.
    fn is_abandoned(&self, name: &str, kind: Kind) -> bool {
        if kind == Kind::File {
            let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
            let opened = rustix::fs::openat(&self.descriptor, name, flags, Mode::empty());
            match opened.and_then(|file| rustix::fs::flock(&file, FlockOperation::NonBlockingLockShared)) {
                Ok(()) => return true,
                Err(Errno::WOULDBLOCK) => return false,
                Err(_) => {}
            }
        }
        // Without a lock to test, go by the age. The time is rounded up, since only its seconds are read.
        let stat = rustix::fs::statat(&self.descriptor, name, AtFlags::SYMLINK_NOFOLLOW);
        let seconds = stat.ok().and_then(|stat| u64::try_from(stat.st_mtime).ok());
        let modified = seconds.map(|seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds + 1));
        modified.is_some_and(|modified| modified.elapsed().is_ok_and(|age| age >= ABANDONED_AFTER))
    }
}
