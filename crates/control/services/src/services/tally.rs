//! Counts that this process keeps for its metrics.

use parking_lot::Mutex;
use tokio::time::Instant;

/// The results of this process's syncs since it started, as counts of objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DriftChecks {
    /// As they were applied.
    pub unchanged: usize,
    /// Changed out of band.
    pub changed: usize,
    /// Deleted out of band.
    pub gone: usize,
    /// Not readable.
    pub failed: usize,
}

/// The resources of all projects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Census {
    /// Those that have an object.
    pub managed: usize,
    /// Those whose object differed when a sync last read it.
    pub drifted: usize,
}

/// The counts of this process's syncs, and the cached count of resources.
#[derive(Debug, Default)]
pub struct Tally {
    checks: Mutex<DriftChecks>,
    /// The last census, and when it expires.
    pub census: tokio::sync::Mutex<Option<(Census, Instant)>>,
}

impl Tally {
    pub fn add_checks(&self, found: DriftChecks) {
        let mut all = self.checks.lock();
        all.unchanged += found.unchanged;
        all.changed += found.changed;
        all.gone += found.gone;
        all.failed += found.failed;
    }

    pub fn checks(&self) -> DriftChecks {
        *self.checks.lock()
    }
}
