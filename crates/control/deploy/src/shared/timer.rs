//! Measures the safety check.

use formwork_engine::progress::{self, OpenPhase, Phase};
use std::time::Instant;

/// Counts the time until it is dropped for the safety check, and logs it. `cargo xtask bench safety` adds up these
/// lines.
pub(crate) struct Timer {
    since: Instant,
    _phase: OpenPhase,
}

impl Timer {
    pub(crate) fn start() -> Self {
        Self { since: Instant::now(), _phase: progress::enter(Phase::Checking) }
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        tracing::trace!("a part of the safety check took {} µs", self.since.elapsed().as_micros());
    }
}
