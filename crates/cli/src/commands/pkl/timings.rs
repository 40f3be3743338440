//! Prints evaluation times on stderr.

use crate::ui::{say, text};
use std::time::{Duration, Instant};

/// How long the parts of one evaluation took.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PhaseDurations {
    pub(super) load: Duration,
    pub(super) evaluate: Duration,
}

/// Prints evaluation times, if they were requested.
pub(super) struct Timings {
    wanted: bool,
    start: Instant,
}

impl Timings {
    pub(super) fn new(wanted: bool) -> Self {
        Self { wanted, start: Instant::now() }
    }

    /// Prints the times of one module.
    pub(super) fn module(&self, uri: &str, spent: PhaseDurations) {
        if self.wanted {
            let load = milliseconds(spent.load);
            let evaluate = milliseconds(spent.evaluate);
            say(format_args!("timings: load {load}, evaluate {evaluate}: {}", text::lines(uri)));
        }
    }

    /// Prints the command's total time.
    pub(super) fn total(&self) {
        if self.wanted {
            say(format_args!("timings: total {}", milliseconds(self.start.elapsed())));
        }
    }
}

fn milliseconds(duration: Duration) -> String {
    format!("{:.1} ms", duration.as_secs_f64() * 1000.0)
}
