//! Divides a span of time among phases. It reads no clock.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The phases that are open, and the time of each so far.
///
/// Each moment counts for the open phase that began last, so the times add up to the whole even if phases nest or
/// overlap.
#[derive(Debug)]
pub struct Timeline<P> {
    /// The phase of the moments in which none is open.
    idle: P,
    open: Vec<P>,
    since: Instant,
    spent: BTreeMap<P, Duration>,
}

impl<P: Copy + Ord> Timeline<P> {
    /// Starts a timeline. `idle` gets the time in which no phase is open.
    pub fn new(idle: P, now: Instant) -> Self {
        Self { idle, open: Vec::new(), since: now, spent: BTreeMap::new() }
    }

    /// Opens a phase, which may be open already.
    pub fn enter(&mut self, phase: P, now: Instant) {
        self.advance(now);
        self.open.push(phase);
    }

    /// Closes the latest opening of a phase.
    pub fn leave(&mut self, phase: P, now: Instant) {
        self.advance(now);
        if let Some(index) = self.open.iter().rposition(|open| *open == phase) {
            self.open.remove(index);
        }
    }

    /// The phase that the present moment counts for.
    pub fn current(&self) -> P {
        self.open.last().copied().unwrap_or(self.idle)
    }

    /// The open phases, the earliest first.
    pub fn open(&self) -> &[P] {
        &self.open
    }

    /// The time of each phase until `now`.
    pub fn spent(&mut self, now: Instant) -> &BTreeMap<P, Duration> {
        self.advance(now);
        &self.spent
    }

    /// Adds the time since the last change to the current phase.
    fn advance(&mut self, now: Instant) {
        let phase = self.current();
        *self.spent.entry(phase).or_default() += now.saturating_duration_since(self.since);
        self.since = self.since.max(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_moment_counts_once_although_phases_nest_and_overlap() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut timeline = Timeline::new("idle", start);
        timeline.enter("outer", at(1));
        timeline.enter("inner", at(3));
        timeline.leave("inner", at(7));
        timeline.enter("late", at(8));
        timeline.leave("outer", at(9));
        assert_eq!(timeline.current(), "late");
        timeline.leave("late", at(13));
        let spent: Vec<_> =
            timeline.spent(at(14)).iter().map(|(phase, time)| (*phase, time.as_secs())).collect();
        assert_eq!(spent, [("idle", 2), ("inner", 4), ("late", 5), ("outer", 3)]);
    }
}
