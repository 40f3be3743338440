//! Counts one kind of call by target. It reads no clock.

use formwork_core_model::TargetName;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The calls of one kind to one target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetCalls {
    /// The target's name; empty for objects that need none.
    pub target: TargetName,
    /// The number of finished calls.
    pub done: u32,
    /// The number of finished and expected calls.
    pub total: u32,
    /// The time in which at least one was running.
    pub busy: Duration,
}

impl TargetCalls {
    /// The time that the remaining calls take at the pace so far. Without a finished call, the pace is that of one.
    pub fn time_left(&self) -> Duration {
        self.busy.saturating_mul(self.total.saturating_sub(self.done)) / self.done.max(1)
    }
}

/// The way in which calls are expected. A call that is both forecast and in a batch counts once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expectation {
    /// They are about to be made.
    Batch,
    /// They will be made in several batches, or answered by lists.
    Forecast,
    /// The same, but they may be part of an open forecast, and then add nothing to it.
    InnerForecast,
}

#[derive(Debug, Default)]
pub(super) struct Counter {
    targets: BTreeMap<TargetName, Count>,
    /// The number of expectations that have not ended.
    expectations: usize,
}

#[derive(Debug, Default)]
struct Count {
    done: u32,
    /// The value of `done` after the batches, and after the forecasts.
    after_batches: u32,
    after_forecasts: u32,
    running: u32,
    busy_since: Option<Instant>,
    busy: Duration,
}

impl Counter {
    /// Adds the number of calls that each target is expected to get to its total.
    pub(super) fn expect(&mut self, expectation: Expectation, calls: BTreeMap<&TargetName, u32>) {
        self.expectations += 1;
        for (target, number) in calls {
            let count = self.targets.entry(target.clone()).or_default();
            match expectation {
                Expectation::Batch => {
                    count.after_batches = count.after_batches.max(count.done).saturating_add(number);
                }
                Expectation::Forecast => {
                    count.after_forecasts = count.after_forecasts.max(count.done).saturating_add(number);
                }
                Expectation::InnerForecast => {
                    count.after_forecasts = count.after_forecasts.max(count.done.saturating_add(number));
                }
            }
        }
    }

    /// Ends an expectation. After the last one, the calls that were not made leave the total.
    pub(super) fn end_expectation(&mut self) {
        self.expectations = self.expectations.saturating_sub(1);
        if self.expectations == 0 {
            for count in self.targets.values_mut() {
                count.after_batches = 0;
                count.after_forecasts = 0;
            }
        }
    }

    pub(super) fn begin_call(&mut self, target: &TargetName, now: Instant) {
        let count = self.targets.entry(target.clone()).or_default();
        count.running += 1;
        count.busy_since.get_or_insert(now);
    }

    /// Ends a call that has answered for this many objects.
    pub(super) fn end_call(&mut self, target: &TargetName, objects: u32, now: Instant) {
        let Some(count) = self.targets.get_mut(target) else { return };
        count.done = count.done.saturating_add(objects);
        count.running = count.running.saturating_sub(1);
        if count.running == 0
            && let Some(since) = count.busy_since.take()
        {
            count.busy += now.saturating_duration_since(since);
        }
    }

    /// The counts of each target that has or expects a call.
    pub(super) fn calls(&self, now: Instant) -> Vec<TargetCalls> {
        let calls = self.targets.iter().map(|(target, count)| TargetCalls {
            target: target.clone(),
            done: count.done,
            total: count
                .done
                .saturating_add(count.running)
                .max(count.after_batches)
                .max(count.after_forecasts),
            busy: count.busy
                + count.busy_since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since)),
        });
        calls.filter(|calls| calls.total > 0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(counter: &Counter) -> Vec<(u32, u32)> {
        counter.calls(Instant::now()).iter().map(|calls| (calls.done, calls.total)).collect()
    }

    #[test]
    fn the_parts_of_a_forecast_do_not_add_to_its_total() {
        let target = TargetName::from("prod");
        let now = Instant::now();
        let mut counter = Counter::default();
        counter.expect(Expectation::Forecast, [(&target, 10)].into());
        counter.expect(Expectation::InnerForecast, [(&target, 10)].into());
        counter.expect(Expectation::Batch, [(&target, 4)].into());
        counter.begin_call(&target, now);
        counter.end_call(&target, 4, now);
        counter.end_expectation();
        counter.end_expectation();
        assert_eq!(counts(&counter), [(4, 10)]);
        counter.end_expectation();
        assert_eq!(counts(&counter), [(4, 4)], "the rest was not needed");
        counter.expect(Expectation::Batch, [(&target, 3)].into());
        assert_eq!(counts(&counter), [(4, 7)], "another round adds to the total");
    }

    #[test]
    fn parallel_calls_keep_a_target_busy_only_once() {
        let target = TargetName::from("prod");
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut counter = Counter::default();
        counter.expect(Expectation::Batch, [(&target, 6)].into());
        counter.begin_call(&target, at(0));
        counter.begin_call(&target, at(1));
        counter.end_call(&target, 1, at(2));
        counter.end_call(&target, 1, at(3));
        counter.begin_call(&target, at(10));
        let calls = counter.calls(at(11));
        assert_eq!(calls[0].busy, Duration::from_secs(4));
        assert_eq!(calls[0].time_left(), Duration::from_secs(8));
    }
}
