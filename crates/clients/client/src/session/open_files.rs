//! Raises the process's limit on open files. Each call in flight needs a connection or a receipt (a file that records
//! the call) in a plugin, which inherits the limit.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Enough for several targets at their highest concurrency. macOS refuses more than 10,240.
const WANTED: u64 = 4096;

/// Raises the soft limit as far as is useful and allowed, and returns it.
pub(super) fn raise_limit() -> usize {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(WANTED).min(WANTED);
    let mut limit = current.unwrap_or(WANTED);
    if limit < wanted && setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }).is_ok() {
        limit = wanted;
    }
    usize::try_from(limit).unwrap_or(usize::MAX)
}
