//! Prints evaluation times on stderr.

use crate::error::PklError;
use crate::ui::{say, text};
use formwork_client::pkl::Host;
use pkl_core::{Error, ModuleSource, Session};
use std::time::{Duration, Instant};

/// Prints evaluation times, if they were requested.
pub(super) struct Timings {
    wanted: bool,
    start: Instant,
}

impl Timings {
    pub(super) fn new(wanted: bool) -> Self {
        Self { wanted, start: Instant::now() }
    }

    /// Loads a module and runs `work` on it. Both times are reported under `uri`.
    pub(super) fn evaluate<T: Send>(
        &self,
        host: &Host,
        source: &ModuleSource,
        uri: &str,
        work: impl FnOnce(&mut Session<'_, '_>) -> Result<T, Error> + Send,
    ) -> Result<T, PklError> {
        let start = Instant::now();
        let evaluated = host.evaluator.session(source, |session| {
            let loaded = Instant::now();
            let value = work(session)?;
            Ok((value, loaded - start, loaded.elapsed()))
        });
        let (value, load, evaluate) = evaluated.map_err(|error| host.linked(error))?;
        if self.wanted {
            let [load, evaluate] = [load, evaluate].map(milliseconds);
            say(format_args!("timings: load {load}, evaluate {evaluate}: {}", text::lines(uri)));
        }
        Ok(value)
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
