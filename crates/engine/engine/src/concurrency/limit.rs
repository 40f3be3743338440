//! The algorithm that finds how many calls a service takes at once. It has no clock and makes no call.
//!
//! It is TCP Vegas with slow start (Brakmo and Peterson, 1995): estimate how many of the calls in flight only wait in a
//! queue, grow while they are few, and shrink when they are many. A call counts as queued once it is late, by a bound of
//! the form of Jacobson's retransmission timeout. A call need not end to be late, so a provider's back-off shows early.

use super::trial::Trials;
use std::collections::BTreeMap;
use std::ops::Range;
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
/// How long a service may go on rejecting calls after it got too many.
const AFTERMATH: Duration = Duration::from_secs(10);
/// The delays that a provider's first few retries add to a call.
const RETRY_DELAYS: Range<Duration> = Duration::from_secs(1)..Duration::from_secs(10);

/// The range and the pace of a limit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    pub(super) initial: u32,
    /// The lowest limit that latency alone leads to, because slow calls have other causes too.
    pub(super) floor: u32,
    pub(super) max: u32,
    /// The share of its growth that the limit has while it recovers from congestion.
    pub(super) regrowth: f64,
    /// The usual latency above which the limit does not grow.
    pub(super) slowest: Duration,
}

impl Bounds {
    pub(super) const PROVIDER_READS: Self =
        Self { initial: 10, floor: 6, max: 256, regrowth: 1.0, slowest: Duration::MAX };
    /// A write may take an hour, so a few slow ones must not fill the floor.
    pub(super) const PROVIDER_WRITES: Self =
        Self { floor: 10, max: 128, regrowth: 0.5, ..Self::PROVIDER_READS };
    /// Other plugins limit their own connections. Their deadlines run in that queue, so slow calls must not lengthen it.
    pub(super) const PLUGIN_READS: Self =
        Self { initial: 32, floor: 10, max: 256, regrowth: 1.0, slowest: Duration::from_secs(5) };
    pub(super) const PLUGIN_WRITES: Self =
        Self { initial: 64, max: 128, regrowth: 0.5, ..Self::PLUGIN_READS };

    /// Whether calls of any length may raise the limit.
    fn allows_slow_calls(self) -> bool {
        self.slowest == Duration::MAX
    }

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
    /// It failed in another way. Providers' errors have no codes, so any of them may be a rate limit's.
    Failed,
    /// It says nothing about the service's load, for example because it was given up.
    Inconclusive,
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
    /// The number of those that are set aside.
    set_aside: u32,
    next_number: u64,
    trials: Trials,
    /// The time of the last call's start or end.
    changed_at: Duration,
    /// The last reduction for lateness, while it may still turn out to be needless.
    reduction: Option<Reduction>,
    /// The calls that are sent before this time may fail because the load has exceeded the first limit.
    strained_until: Duration,
    /// The time until which a failure keeps the limit from exceeding the first one.
    held_until: Duration,
    /// The time until which long calls count as retried, because one has ended as a retried call does.
    retrying_until: Duration,
}

/// The state before a reduction. A stall of this machine makes all calls late at once and then leaves no trace, whereas
/// throttled calls stay late. So a reduction is undone if the next calls find no queue, as in F-RTO (RFC 5682).
#[derive(Clone, Copy, Debug)]
struct Reduction {
    limit: u32,
    confidence: f64,
    /// The number of timely answers that are still needed to undo it.
    answers_left: u32,
}

#[derive(Clone, Copy, Debug)]
struct SentCall {
    baseline: usize,
    sent_at: Duration,
    /// The number of calls in flight when it was sent.
    load: u32,
    /// Whether it is [long by nature](Limit::continues), and so takes no place.
    is_set_aside: bool,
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
            set_aside: 0,
            next_number: 0,
            trials: Trials::default(),
            changed_at: Duration::ZERO,
            reduction: None,
            strained_until: Duration::ZERO,
            held_until: Duration::ZERO,
            retrying_until: Duration::ZERO,
        }
    }

    /// The number of calls that may be in flight.
    pub(super) fn current(&self) -> u32 {
        (self.current + self.set_aside).min(self.ceiling())
    }

    /// The highest limit that is allowed at present.
    fn ceiling(&self) -> u32 {
        if self.changed_at < self.held_until { self.bounds.initial } else { self.bounds.max }
    }

    /// Whether more calls than the first limit were in flight during this call, or shortly before it.
    pub(super) fn is_strained(&self, number: u64) -> bool {
        self.is_above_first_limit()
            || self.in_flight.get(&number).is_some_and(|call| call.sent_at < self.strained_until)
    }

    fn is_above_first_limit(&self) -> bool {
        self.bounds.max > self.bounds.initial && self.load() > self.bounds.initial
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
        self.in_flight.insert(number, SentCall { baseline, sent_at: now, load, is_set_aside: false });
        number
    }

    /// Notes that a write is still in progress. Unless the provider seems to be retrying calls, one that is late or the
    /// first of its kind waits for its object, such as a database. It is set aside, so that it holds up no other.
    pub(super) fn continues(&mut self, number: u64, now: Duration) {
        self.advance(now);
        let Some(call) = self.in_flight.get_mut(&number) else { return };
        let age = now.saturating_sub(call.sent_at);
        let is_long = self.baselines[call.baseline].late_after.is_none_or(|late_after| age > late_after);
        if is_long && !call.is_set_aside && self.bounds.allows_slow_calls() && now >= self.retrying_until {
            call.is_set_aside = true;
            self.set_aside += 1;
        }
    }

    /// Notes the end of a call, and adjusts the limit.
    pub(super) fn ended(&mut self, number: u64, outcome: CallOutcome, now: Duration) {
        self.advance(now);
        let load = self.load();
        let queued = self.queued_share(now);
        let is_strained = self.is_strained(number);
        let Some(call) = self.in_flight.remove(&number) else { return };
        self.set_aside -= u32::from(call.is_set_aside);
        if outcome == CallOutcome::Succeeded {
            self.has_answer = true;
            let latency = now.saturating_sub(call.sent_at);
            let baseline = &mut self.baselines[call.baseline];
            if baseline.suggests_retry(latency) {
                self.retrying_until = now + AFTERMATH;
            }
            baseline.add(Sample { load: call.load.max(load).max(self.bounds.initial), latency });
        }
        let usual = self.baselines[call.baseline].usual;
        let may_grow = (INSTANT..=self.bounds.slowest).contains(&usual) && now >= self.held_until;
        // Only a call that was sent after the last reduction may cause another. Throttling halves the
        // limit, a long queue shrinks it, and a success with almost no queue lets it grow.
        let is_news = number >= self.first_since_shrinking;
        if outcome == CallOutcome::Failed && is_strained {
            self.held_until = now + AFTERMATH;
            self.back_off_to(self.bounds.initial);
        } else if outcome == CallOutcome::Throttled && is_news {
            self.back_off_to((self.current / 2).max(self.bounds.initial / 8));
        } else if queued >= BETA && is_news {
            let in_use = self.current.min(load);
            let calls = if queued >= 2.0 * BETA && usual >= INSTANT {
                (in_use / 2).max(self.bounds.floor)
            } else {
                (in_use * 3 / 4).max(self.bounds.initial)
            };
            let (limit, confidence) = match self.reduction {
                Some(earlier) => (earlier.limit, earlier.confidence),
                None => (self.current, self.confidence),
            };
            self.reduction = Some(Reduction { limit, confidence, answers_left: calls / 2 });
            self.trials.shrunk();
            self.shrink_to(calls.max(self.trials.calls()));
        } else if outcome == CallOutcome::Succeeded && queued <= ALPHA {
            // A limit that is not used has not been tested.
            if may_grow && load * 2 >= self.current || self.current < self.bounds.initial {
                self.grow();
            }
        }
        if outcome == CallOutcome::Succeeded && is_news {
            self.review_reduction(call, queued, now);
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

    /// Confirms the last reduction, or counts towards undoing it, by the answer to a call that was sent after it.
    fn review_reduction(&mut self, call: SentCall, queued: f64, now: Duration) {
        let Some(reduction) = &mut self.reduction else { return };
        if self.baselines[call.baseline].is_late(now.saturating_sub(call.sent_at)) {
            // That may be another stall.
            return;
        }
        if queued > ALPHA {
            // This call has overtaken the late ones, so the machine does not hold them up.
            self.reduction = None;
        } else if reduction.answers_left > 1 {
            reduction.answers_left -= 1;
        } else {
            self.current = self.current.max(reduction.limit);
            self.confidence = self.confidence.max(reduction.confidence);
            self.reduction = None;
        }
    }

    /// Accounts for the load since the last change.
    fn advance(&mut self, now: Duration) {
        if self.is_above_first_limit() {
            self.strained_until = now + AFTERMATH;
        }
        self.trials.elapse(now.saturating_sub(self.changed_at), self.load() - self.set_aside);
        self.changed_at = now;
    }

    /// The number of calls in flight.
    fn load(&self) -> u32 {
        u32::try_from(self.in_flight.len()).unwrap_or(u32::MAX)
    }

    /// The share of the limit that only waits. A call counts with the fraction of its age for which it has been late.
    fn queued_share(&self, now: Duration) -> f64 {
        let mut queued = 0.0;
        for call in self.in_flight.values().filter(|call| !call.is_set_aside) {
            let age = now.saturating_sub(call.sent_at);
            if let Some(late_after) = self.baselines[call.baseline].late_after
                && age > late_after
            {
                queued += 1.0 - late_after.div_duration_f64(age);
            }
        }
        queued / f64::from(self.load().max(self.current))
    }

    /// Lowers the limit because the service has rejected a call, which leaves no room for doubt.
    fn back_off_to(&mut self, calls: u32) {
        self.trials.cancel();
        self.reduction = None;
        self.shrink_to(calls);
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
        let pace = if self.confidence < 1.0 { self.bounds.regrowth } else { 1.0 };
        self.credit += pace * self.confidence.max(per_round);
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
    fn is_late(&self, latency: Duration) -> bool {
        self.late_after.is_some_and(|late_after| latency > late_after)
    }

    /// Whether a call has taken as long as one that the provider had to retry.
    fn suggests_retry(&self, latency: Duration) -> bool {
        let fastest = self.samples.iter().map(|kept| kept.latency).min();
        fastest.is_some_and(|fastest| RETRY_DELAYS.contains(&latency.saturating_sub(fastest)))
    }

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
