//! Tells calls that are late by nature from those that congestion delays.
//!
//! One type can have a few objects that take ten times as long as the others, which looks just like a provider's retries.
//! The difference shows only in a trial, as in BBR's start-up (Cardwell and others, 2016): with twice as many calls in
//! flight, congested ones take twice as long, and the others do not.

use super::limit::Bounds;
use std::time::Duration;

/// The fewest answers whose mean latency is compared.
const ANSWERS: u32 = 64;
/// The factor by which the mean latency may exceed that at a low limit. It lies between no change and doubling.
const TOLERANCE: f64 = 1.45;
/// The calls at once that a service with a tight rate limit still takes. A trial costs throttled calls, so there is none
/// for a slowdown that such a limit explains.
const CALLS_OF_TIGHT_SERVICE: f64 = 3.3;
/// The most periods between two trials.
const LONGEST_PAUSE: u32 = 64;

/// The trials of one limit.
#[derive(Debug, Default)]
pub(super) struct Trials {
    period: Period,
    /// The number of calls that is on trial or has passed; 0 without a trial.
    calls: u32,
    /// The slowdown at the low limit from which the trial began.
    reference: f64,
    /// The periods until the next trial, and the length of the last pause.
    pause: u32,
    last_pause: u32,
}

/// The measurements since the last verdict.
#[derive(Debug, Default)]
struct Period {
    answers: u32,
    /// The time that all calls have spent in flight, including those that have not ended.
    busy: Duration,
    /// The time that the answered calls would usually take.
    usual: Duration,
    elapsed: Duration,
    has_shrunk: bool,
}

impl Trials {
    /// The number of calls below which late ones do not push the limit.
    pub(super) fn calls(&self) -> u32 {
        self.calls
    }

    /// Notes that `load` calls were in flight for a while.
    pub(super) fn elapse(&mut self, time: Duration, load: u32) {
        if load > 0 {
            self.period.busy += time * load;
            self.period.elapsed += time;
        }
    }

    /// Notes that late calls have made the limit shrink.
    pub(super) fn shrunk(&mut self) {
        self.period.has_shrunk = true;
    }

    /// Ends the trial, because the service has said that it is overloaded.
    pub(super) fn cancel(&mut self) {
        self.calls = 0;
        self.period = Period::default();
    }

    /// Notes an answer. Returns the new limit if a trial begins, passes or fails.
    pub(super) fn on_answer(&mut self, usual: Duration, bounds: Bounds) -> Option<u32> {
        let Bounds { initial, floor, max, .. } = bounds;
        self.period.answers += 1;
        self.period.usual += usual;
        if self.period.answers < ANSWERS.max(self.calls) {
            return None;
        }
        let period = std::mem::take(&mut self.period);
        if period.usual.is_zero() || period.elapsed.is_zero() {
            return None;
        }
        // The mean latency as a multiple of the usual one, and the mean number of calls in flight.
        let slowdown = period.busy.div_duration_f64(period.usual);
        let load = period.busy.div_duration_f64(period.elapsed);
        let may_try = self.pause == 0;
        self.pause = self.pause.saturating_sub(1);
        if self.calls == 0 {
            // No trial is running. Begin one, at twice the load, if late calls have kept the limit near its floor.
            let is_held_back = period.has_shrunk && load <= f64::from(floor) * 1.3;
            if !(is_held_back && may_try && slowdown >= f64::from(floor) / CALLS_OF_TIGHT_SERVICE) {
                return None;
            }
            self.reference = slowdown;
            self.calls = (1..max).find(|calls| f64::from(*calls) >= load * 2.0).unwrap_or(max);
        } else if slowdown > self.reference * TOLERANCE {
            // The trial has failed: latency rose with the load. Go back, and wait longer before the next one.
            self.last_pause = (self.last_pause * 4).clamp(2, LONGEST_PAUSE);
            self.pause = self.last_pause;
            let before = self.calls / 2;
            self.calls = if before > initial { before } else { 0 };
            return Some(before);
        } else if may_try && self.calls < max && load * 1.5 >= f64::from(self.calls) {
            // The trial has passed and its limit was in use, so try twice as many calls.
            self.reference = self.reference.min(slowdown * 1.15);
            self.calls = (self.calls * 2).min(max);
        } else {
            return None;
        }
        Some(self.calls)
    }
}
