//! The algorithm that finds how many calls a service takes at once. It has no clock and makes no call.
//!
//! It is TCP Vegas with slow start (Brakmo and Peterson, 1995): estimate how many of the calls in flight only wait in a
//! queue, grow while they are few, and shrink when they are many. A call counts as queued once it is *late*, by a bound of
//! the form of Jacobson's retransmission timeout. A call need not end to be late, so a provider's back-off shows early.

use super::trial::Trials;
use std::collections::BTreeMap;
use std::time::Duration;

/// The queued share of the calls up to which the limit grows: Vegas's α.
const ALPHA: f64 = 0.05;
/// The queued share from which the limit shrinks: Vegas's β.
const BETA: f64 = 0.15;
/// The number of rounds without congestion after which the limit grows as fast as at the start.
const RECOVERY_ROUNDS: f64 = 40.0;
/// The number of latencies that a baseline keeps.
const SAMPLES: usize = 16;
/// A delay that is never taken for congestion, because a busy machine causes as much.
const JITTER: Duration = Duration::from_millis(50);
/// Calls that are faster wait for no network, so more of them at once would only take memory.
const INSTANT: Duration = Duration::from_millis(25);

/// The range and the pace of a limit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    pub(super) initial: u32,
    /// The lowest limit that latency alone leads to, because slow calls have other causes too.
    pub(super) floor: u32,
    pub(super) max: u32,
    /// The growth for each answer during slow start. 1 doubles the limit in each round.
    pub(super) growth: f64,
    /// The usual latency above which the limit does not grow.
    pub(super) slowest: Duration,
}

impl Bounds {
    pub(super) const PROVIDER_READS: Self =
        Self { initial: 10, floor: 6, max: 256, growth: 1.0, slowest: Duration::MAX };
    /// A write may take an hour, so a few slow ones must not fill the floor.
    pub(super) const PROVIDER_WRITES: Self =
        Self { floor: 10, max: 128, growth: 0.5, ..Self::PROVIDER_READS };
    /// Other plugins limit their own connections. Their deadlines run in that queue, so slow calls must not lengthen it.
    pub(super) const PLUGIN_READS: Self =
        Self { initial: 32, floor: 10, max: 256, growth: 1.0, slowest: Duration::from_secs(5) };
    pub(super) const PLUGIN_WRITES: Self = Self { initial: 64, max: 128, growth: 0.5, ..Self::PLUGIN_READS };

    /// The same first limit, which latency does not change.
    pub(super) fn fixed(self) -> Self {
        Self { floor: self.initial, max: self.initial, ..self }
    }
}

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallOutcome {
    Succeeded,
    /// The plugin reported throttling.
    Throttled,
    /// It missed its deadline, or the service was unavailable. That may be our load, or an outage.
    Overloaded,
    /// It failed in another way, or was given up. Its latency is not that of its kind.
    Failed,
}

/// The limit of one target's reads or writes. Calls with the same `Kind` are expected to take about equally long.
#[derive(Debug)]
pub(super) struct Limit<Kind> {
    bounds: Bounds,
    current: u32,
    /// The growth that has not yet added up to a whole call.
    credit: f64,
    /// The fraction of the growth of slow start that applies. Congestion resets it to 0.
    confidence: f64,
    has_answer: bool,
    /// The calls with a lower number were sent before the limit last shrank, so they report congestion that is known.
    first_since_shrinking: u64,
    kinds: BTreeMap<Kind, usize>,
    baselines: Vec<Baseline>,
    in_flight: BTreeMap<u64, SentCall>,
    next_number: u64,
    trials: Trials,
    /// The time of the last call's start or end.
    changed_at: Duration,
}

#[derive(Clone, Copy, Debug)]
struct SentCall {
    baseline: usize,
    sent_at: Duration,
    /// The number of calls in flight when it was sent.
    load: u32,
}

impl<Kind: Ord> Limit<Kind> {
    pub(super) fn new(bounds: Bounds) -> Self {
        Self {
            bounds,
            current: bounds.initial,
            credit: 0.0,
            confidence: 1.0,
            has_answer: false,
            first_since_shrinking: 0,
            kinds: BTreeMap::new(),
            baselines: Vec::new(),
            in_flight: BTreeMap::new(),
            next_number: 0,
            trials: Trials::default(),
            changed_at: Duration::ZERO,
        }
    }

    /// The number of calls that may be in flight.
    pub(super) fn current(&self) -> u32 {
        self.current
    }

    /// Skips slow start up to `calls`, unless the service has shown congestion.
    pub(super) fn start_at(&mut self, calls: u32) {
        if self.first_since_shrinking == 0 {
            self.current = self.current.max(calls.min(self.bounds.max));
        }
    }

    /// Notes a call that is sent, and returns its number.
    pub(super) fn sent(&mut self, kind: Kind, now: Duration) -> u64 {
        self.advance(now);
        let baseline = *self.kinds.entry(kind).or_insert(self.baselines.len());
        if baseline == self.baselines.len() {
            self.baselines.push(Baseline::default());
        }
        // The first calls wait for the provider to start and log in, so any other sample displaces theirs.
        let load = if self.has_answer { self.load() + 1 } else { u32::MAX };
        let number = self.next_number;
        self.next_number += 1;
        self.in_flight.insert(number, SentCall { baseline, sent_at: now, load });
        number
    }

    /// Notes the end of a call, and adjusts the limit.
    pub(super) fn ended(&mut self, number: u64, outcome: CallOutcome, now: Duration) {
        self.advance(now);
        let load = self.load();
        let queued = self.queued_share(now);
        let Some(call) = self.in_flight.remove(&number) else { return };
        if outcome == CallOutcome::Succeeded {
            self.has_answer = true;
            let load = call.load.max(load).max(self.bounds.initial);
            self.baselines[call.baseline].add(Sample { load, latency: now.saturating_sub(call.sent_at) });
        }
        let usual = self.baselines[call.baseline].usual;
        let may_grow = (INSTANT..=self.bounds.slowest).contains(&usual);
        // Only a call that was sent after the last reduction may cause another. Throttling and overload halve the
        // limit, a long queue shrinks it, and a success with almost no queue lets it grow.
        let is_news = number >= self.first_since_shrinking;
        if outcome == CallOutcome::Throttled && is_news {
            self.trials.cancel();
            self.shrink_to((self.current / 2).max(self.bounds.initial / 8));
        } else if outcome == CallOutcome::Overloaded && is_news {
            self.trials.cancel();
            self.shrink_to((self.current / 2).max(self.bounds.initial));
        } else if queued >= BETA && is_news {
            let in_use = self.current.min(load);
            let calls = if queued >= 2.0 * BETA && usual >= INSTANT {
                (in_use / 2).max(self.bounds.floor)
            } else {
                (in_use * 3 / 4).max(self.bounds.initial)
            };
            self.trials.shrunk();
            self.shrink_to(calls.max(self.trials.calls()));
        } else if outcome == CallOutcome::Succeeded && queued <= ALPHA {
            // A limit that is not used has not been tested.
            if may_grow && load * 2 >= self.current || self.current < self.bounds.initial {
                self.grow();
            }
        }
        // A trial that begins, passes or fails overrides the limit.
        let bounds =
            Bounds { max: if may_grow { self.bounds.max } else { self.bounds.initial }, ..self.bounds };
        if outcome == CallOutcome::Succeeded
            && let Some(calls) = self.trials.on_answer(usual, bounds)
        {
            self.current = calls.max(self.bounds.floor);
        }
    }

    /// Adds the time since the last change to the measurements of the trials.
    fn advance(&mut self, now: Duration) {
        self.trials.elapse(now.saturating_sub(self.changed_at), self.load());
        self.changed_at = now;
    }

    /// The number of calls in flight.
    fn load(&self) -> u32 {
        u32::try_from(self.in_flight.len()).unwrap_or(u32::MAX)
    }

    /// The share of the limit that only waits. A call counts with the fraction of its age for which it has been late.
    fn queued_share(&self, now: Duration) -> f64 {
        let mut queued = 0.0;
        for call in self.in_flight.values() {
            let age = now.saturating_sub(call.sent_at);
            if let Some(late_after) = self.baselines[call.baseline].late_after
                && age > late_after
            {
                queued += 1.0 - late_after.div_duration_f64(age);
            }
        }
        queued / f64::from(self.load().max(self.current))
    }

    /// Lowers the limit to `calls`, if it is higher, and resets its rate of growth.
    fn shrink_to(&mut self, calls: u32) {
        self.current = self.current.min(calls).max(1);
        self.credit = 0.0;
        self.confidence = 0.0;
        self.first_since_shrinking = self.next_number;
    }

    /// Credits one successful answer, and raises the limit once the credit amounts to a whole call.
    fn grow(&mut self) {
        // A round is as many answers as the limit.
        let per_round = 1.0 / f64::from(self.current);
        self.credit += self.bounds.growth * self.confidence.max(per_round);
        self.confidence = (self.confidence + per_round / RECOVERY_ROUNDS).min(1.0);
        if self.credit >= 1.0 {
            self.credit -= 1.0;
            self.current = (self.current + 1).min(self.bounds.max);
        }
    }
}

/// The latency of one kind of call without congestion: Vegas's base round-trip time.
///
/// It comes from the latest calls among those with the least load. A queue that the limit causes therefore never raises
/// it, while a service that has become slower does, once the limit is back at its start.
#[derive(Debug, Default)]
struct Baseline {
    /// Oldest first.
    samples: Vec<Sample>,
    /// The lower quartile, which holds even if most calls were retried.
    usual: Duration,
    /// The age from which a call is late; `None` without a sample.
    late_after: Option<Duration>,
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    load: u32,
    latency: Duration,
}

impl Baseline {
    /// Adds a latency and recomputes the baseline. If there are too many samples, the oldest with the highest load is
    /// dropped.
    fn add(&mut self, sample: Sample) {
        self.samples.push(sample);
        if self.samples.len() > SAMPLES {
            let most = self.samples.iter().map(|kept| kept.load).max();
            let displaced = self.samples.iter().position(|kept| Some(kept.load) == most);
            self.samples.remove(displaced.unwrap_or(0));
        }
        let mut latencies: Vec<Duration> = self.samples.iter().map(|kept| kept.latency).collect();
        latencies.sort_unstable();
        self.usual = latencies[latencies.len() / 4];
        // A wider spread comes from retries rather than from noise.
        let widest = self.usual.mul_f64(0.7);
        let spread = if latencies.len() < SAMPLES / 2 {
            widest
        } else {
            latencies[latencies.len() / 2].saturating_sub(self.usual).min(widest)
        };
        self.late_after = Some(self.usual.mul_f64(1.5) + spread * 6 + JITTER);
    }
}
