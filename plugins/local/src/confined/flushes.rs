//! Flushes to disk. The calls that change one directory share a flush of it.

use parking_lot::{Condvar, Mutex};
use rustix::fd::AsFd;
use rustix::io::Errno;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// A directory's device and inode.
pub(super) type Identity = (i128, i128);

/// The directories that a call is flushing. It holds the directory open meanwhile, so no other has its identity.
static ACTIVE: Mutex<BTreeMap<Identity, Weak<Flushes>>> = Mutex::new(BTreeMap::new());

/// The number of calls in progress.
static CALLS: AtomicUsize = AtomicUsize::new(0);
/// With this many, a flush first waits for others to join it. A chain of calls never waits.
const BUSY: usize = 4;
/// How long it waits.
const GATHERING: Duration = Duration::from_millis(1);

/// Flushes a file or a directory so that it survives a power failure.
pub(super) fn to_medium(descriptor: &impl AsFd) -> Result<(), Errno> {
    // On macOS, `fsync` leaves the data in the drive's cache. Network file systems support nothing better.
    #[cfg(target_os = "macos")]
    match rustix::fs::fcntl_fullfsync(descriptor) {
        Err(Errno::NOTSUP | Errno::OPNOTSUPP | Errno::NOTTY | Errno::INVAL) => {}
        result => return result,
    }
    rustix::fs::fsync(descriptor)
}

/// Counts a call as in progress until it is dropped.
pub(super) struct Call(());

impl Call {
    pub(super) fn begin() -> Self {
        CALLS.fetch_add(1, Relaxed);
        Self(())
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        CALLS.fetch_sub(1, Relaxed);
    }
}

/// The flushes of one directory, numbered from 1 in the order in which they start. One runs at a time.
#[derive(Default)]
struct Flushes {
    progress: Mutex<Progress>,
    ended: Condvar,
}

#[derive(Default)]
struct Progress {
    started: u64,
    ended: u64,
    /// Whether a caller is about to start the next flush.
    is_gathering: bool,
    /// The last flush that failed.
    failed: Option<(u64, Errno)>,
}

/// Returns once a flush that started after this call has ended: this caller's `flush`, or another's.
pub(super) fn shared(directory: Identity, flush: impl FnOnce() -> Result<(), Errno>) -> Result<(), Errno> {
    // Find this directory's shared state, or create it.
    let flushes = {
        let mut active = ACTIVE.lock();
        active.retain(|_, flushes| flushes.strong_count() > 0);
        let flushes = active.get(&directory).and_then(Weak::upgrade).unwrap_or_default();
        active.insert(directory, Arc::downgrade(&flushes));
        flushes
    };
    let mut progress = flushes.progress.lock();
    // A flush that is running may have missed this caller's change.
    let running = progress.ended + 1;
    let needed = progress.started + 1;
    // Wait while another caller is flushing or about to. If that does not cover this change, flush below.
    while progress.ended < needed && (progress.is_gathering || progress.started > progress.ended) {
        flushes.ended.wait(&mut progress);
    }
    if progress.ended < needed {
        // Under load, pause with the lock released, so that more callers can share this flush.
        if CALLS.load(Relaxed) >= BUSY {
            progress.is_gathering = true;
            drop(progress);
            std::thread::sleep(GATHERING);
            progress = flushes.progress.lock();
            progress.is_gathering = false;
        }
        progress.started = needed;
        drop(progress);
        let outcome = flush();
        progress = flushes.progress.lock();
        progress.ended = needed;
        progress.failed = outcome.err().map(|errno| (needed, errno)).or(progress.failed);
        flushes.ended.notify_all();
    }
    // A failed flush may have dropped the change, although a later one succeeds.
    progress.failed.filter(|(number, _)| *number >= running).map_or(Ok(()), |(_, errno)| Err(errno))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

    #[test]
    fn every_change_is_covered_by_a_flush_that_started_after_it() {
        let [changes, durable, flushes] = [0; 3].map(AtomicU64::new);
        let flush = || {
            let covered = changes.load(SeqCst);
            std::thread::sleep(Duration::from_millis(2));
            durable.fetch_max(covered, SeqCst);
            flushes.fetch_add(1, SeqCst);
            Ok(())
        };
        std::thread::scope(|scope| {
            for _ in 0..16 {
                scope.spawn(|| {
                    for turn in 0..20 {
                        let _call = (turn < 10).then(Call::begin);
                        let own = changes.fetch_add(1, SeqCst) + 1;
                        assert_eq!(shared((0, 1), flush), Ok(()));
                        assert!(durable.load(SeqCst) >= own);
                    }
                });
            }
        });
        assert!(flushes.load(SeqCst) < 320);
    }

    #[test]
    fn a_failed_flush_fails_all_who_share_it_and_nobody_later() {
        std::thread::scope(|scope| {
            for _ in 0..16 {
                scope.spawn(|| assert_eq!(shared((0, 2), || Err(Errno::IO)), Err(Errno::IO)));
            }
        });
        assert_eq!(shared((0, 2), || Ok(())), Ok(()));
    }
}
