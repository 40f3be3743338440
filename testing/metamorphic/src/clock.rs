//! A clock that goes with tokio's, also from one runtime to the next.

use formwork_control::Clock;
use formwork_core_model::Timestamp;
use std::sync::{Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};
use tokio::time::Instant;

/// How far it is ahead of the cloud's own clock, in milliseconds: a run takes less, so no call is ever past its deadline
/// there because computing it took long.
const AHEAD: i64 = 365 * 24 * 3_600_000;

#[derive(Debug)]
pub(crate) struct RunClock(Mutex<(Timestamp, Instant)>);

impl RunClock {
    /// Made within a runtime.
    pub(crate) fn new() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = i64::try_from(since.as_millis()).unwrap_or(i64::MAX / 2);
        Self(Mutex::new((Timestamp(now + AHEAD), Instant::now())))
    }

    /// Goes on with the time of another runtime, in which this is called; `was` is what it showed last.
    pub(crate) fn go_on(&self, was: Timestamp) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = (was, Instant::now());
    }
}

impl Clock for RunClock {
    fn now(&self) -> Timestamp {
        let (since, began) = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        since.plus(u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX))
    }
}
