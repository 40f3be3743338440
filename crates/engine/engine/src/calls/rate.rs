//! Rate limits for providers: one token bucket per namespace, shared by all operations.
//!
//! A bucket grants reservations in request order. An operation holds at most one that is not yet due, so operations
//! take turns.

use crate::Registry;
use crate::concurrency::Gates;
use crate::reads::recent::WriteCounter;
use formwork_plugin::ResourcePlugin;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// The minimum rate after throttling, in calls per second.
const MIN_RATE: f64 = 0.2;
/// The minimum time between two rate reductions, so that the first can take effect.
const THROTTLE_COOLDOWN: Duration = Duration::from_secs(1);
/// The fraction of the rate available to spare calls while the namespace is busy.
const SPARE_WHEN_BUSY: f64 = 0.05;
/// The fraction of the rate available to spare calls otherwise.
const SPARE: f64 = 0.95;
/// How long a namespace counts as busy after a call that was not spare.
const BUSY: Duration = Duration::from_secs(1);

/// The share of a namespace's rate limit that a call may use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Share {
    /// The whole rate, because a caller is waiting for the result.
    #[default]
    Whole,
    /// Only unused capacity, for background work that must not slow down waiting callers.
    Spare,
}

/// The buckets, by namespace, and the targets' limits of concurrency.
#[derive(Debug)]
pub(crate) struct Rates {
    registry: Arc<Registry>,
    buckets: Mutex<BTreeMap<String, Arc<Bucket>>>,
    pub(crate) gates: Gates,
    pub(crate) writes: WriteCounter,
}

impl Rates {
    /// The rates of the plugins of a registry.
    pub(crate) fn new(registry: Arc<Registry>) -> Self {
        let gates = Gates::new(Arc::clone(registry.hints()));
        Self { registry, buckets: Mutex::default(), gates, writes: WriteCounter::default() }
    }

    /// The bucket of a plugin's namespace, which several plugins may share.
    pub(crate) fn bucket(&self, plugin: &dyn ResourcePlugin) -> Arc<Bucket> {
        let namespace = plugin.namespace();
        let now = Instant::now();
        let declared = self.registry.rate_limit(namespace).map(f64::from);
        let mut buckets = self.buckets.lock();
        if let Some(bucket) = buckets.get(namespace) {
            bucket.declare(declared, now);
            return Arc::clone(bucket);
        }
        if declared.is_some() {
            log_rate(namespace, declared, "declared");
        }
        let bucket = Arc::new(Bucket::new(namespace, declared, now));
        buckets.insert(namespace.to_owned(), Arc::clone(&bucket));
        bucket
    }
}

/// The rate limiter of one namespace.
#[derive(Debug)]
pub(crate) struct Bucket {
    pace: Mutex<Pace>,
    /// Lets one task at a time wait for a spare call, so that spare calls are not reserved ahead of urgent ones.
    turn: Semaphore,
}

#[derive(Debug)]
struct Pace {
    namespace: String,
    /// The limit that the namespace's plugins declare, in calls per second; `None` is no limit.
    declared: Option<f64>,
    /// The limit in effect; `None` is no limit.
    allowed: Option<CurrentRate>,
    /// The start of the current one-second window, and the number of calls in it.
    counting_since: Instant,
    counted: f64,
    /// The time of the last call that was not spare.
    busy: Option<Instant>,
    /// The earliest time of the next spare call.
    spare: Instant,
}

#[derive(Clone, Copy, Debug)]
struct CurrentRate {
    /// Calls per second.
    rate: f64,
    /// The rate to which it recovers after throttling.
    ceiling: f64,
    /// When the next call is due.
    next: Instant,
    /// The time up to which recovery has been applied.
    raised: Instant,
    /// When it was last lowered.
    lowered: Option<Instant>,
}

/// The result of trying to reserve a spare call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SpareCall {
    /// The call may be made immediately.
    Now,
    /// The call is reserved for this time.
    DueAt(Instant),
    /// Nothing was reserved; try again at this time.
    RetryAt(Instant),
}

impl Bucket {
    fn new(namespace: &str, declared: Option<f64>, now: Instant) -> Self {
        let allowed = declared.map(|rate| CurrentRate::new(rate, rate, now));
        let pace = Pace {
            namespace: namespace.to_owned(),
            declared,
            allowed,
            counting_since: now,
            counted: 0.0,
            busy: None,
            spare: now,
        };
        Self { pace: Mutex::new(pace), turn: Semaphore::new(1) }
    }

    /// Applies a declared limit that changed after the bucket was created.
    fn declare(&self, declared: Option<f64>, now: Instant) {
        let mut pace = self.pace.lock();
        if pace.declared == declared {
            return;
        }
        pace.declared = declared;
        log_rate(&pace.namespace, declared, "declared");
        let next = pace.allowed.map_or(now, |allowed| allowed.next);
        pace.allowed = declared.map(|rate| CurrentRate { next, ..CurrentRate::new(rate, rate, now) });
    }

    /// Reserves the next call. Returns when it is due, or `None` if it may be made immediately.
    pub(crate) fn reserve(&self, now: Instant) -> Option<Instant> {
        let mut pace = self.pace.lock();
        pace.busy = Some(now);
        pace.take(now)
    }

    /// Reserves a call from the spare capacity, if there is any.
    fn reserve_spare(&self, now: Instant) -> SpareCall {
        let mut pace = self.pace.lock();
        if let Some(allowed) = pace.allowed {
            let share = if pace.is_busy(now) { SPARE_WHEN_BUSY } else { SPARE };
            let interval = Duration::from_secs_f64(1.0 / (allowed.rate * share));
            let due = pace.spare.max(now.checked_sub(allowed.burst()).unwrap_or(now));
            if due > now {
                // Check again soon, because the namespace may no longer be busy by then.
                return SpareCall::RetryAt(due.min(now + BUSY));
            }
            pace.spare = due + interval;
        }
        pace.take(now).map_or(SpareCall::Now, SpareCall::DueAt)
    }

    /// Waits for the next call.
    pub(crate) async fn acquire(&self, share: Share) {
        let due = match share {
            Share::Whole => self.reserve(Instant::now()),
            Share::Spare => self.next_spare().await,
        };
        if let Some(due) = due {
            crate::log::rate_pause(due);
            tokio::time::sleep_until(due).await;
        }
    }

    /// Waits until a spare call can be reserved. Returns when it is due, or `None` if it may be made immediately.
    async fn next_spare(&self) -> Option<Instant> {
        // The semaphore is never closed, so this cannot fail.
        let _turn = self.turn.acquire().await;
        loop {
            match self.reserve_spare(Instant::now()) {
                SpareCall::Now => return None,
                SpareCall::DueAt(due) => return Some(due),
                SpareCall::RetryAt(later) => tokio::time::sleep_until(later).await,
            }
        }
    }

    /// Halves the rate after the provider reported `THROTTLING`. It recovers by a twentieth of the ceiling per
    /// second.
    pub(crate) fn throttled(&self, now: Instant) {
        let mut pace = self.pace.lock();
        let observed = pace.counted.max(1.0);
        // Without a declared limit, the rate observed just now is the best estimate of the provider's.
        let ceiling = pace.declared.unwrap_or(observed);
        let allowed = pace.allowed.get_or_insert_with(|| CurrentRate::new(observed, ceiling, now));
        if allowed.lowered.is_some_and(|lowered| now.duration_since(lowered) < THROTTLE_COOLDOWN) {
            return;
        }
        allowed.rate = (allowed.rate / 2.0).max(MIN_RATE);
        allowed.lowered = Some(now);
        allowed.raised = now;
        tracing::warn!(calls_per_second = allowed.rate, "the provider is throttling; reducing the call rate");
        let rate = allowed.rate;
        log_rate(&pace.namespace, Some(rate), "throttled");
    }
}

impl CurrentRate {
    fn new(rate: f64, ceiling: f64, now: Instant) -> Self {
        Self { rate, ceiling, next: now, raised: now, lowered: None }
    }

    /// The credit that idle time earns: at most a tenth of a second's calls, so that no second exceeds the limit by
    /// much.
    fn burst(&self) -> Duration {
        Duration::from_secs_f64((0.1 - 1.0 / self.rate).max(0.0))
    }
}

impl Pace {
    /// Reserves the next call. Returns when it is due, or `None` if it may be made immediately.
    fn take(&mut self, now: Instant) -> Option<Instant> {
        self.count(now);
        self.recover(now);
        let allowed = self.allowed.as_mut()?;
        let due = allowed.next.max(now.checked_sub(allowed.burst()).unwrap_or(now));
        allowed.next = due + Duration::from_secs_f64(1.0 / allowed.rate);
        (due > now).then_some(due)
    }

    fn is_busy(&self, now: Instant) -> bool {
        self.busy.is_some_and(|busy| now.duration_since(busy) < BUSY)
    }

    /// Counts a call in the current one-second window, or starts a new window with it.
    fn count(&mut self, now: Instant) {
        if now.duration_since(self.counting_since) >= Duration::from_secs(1) {
            self.counting_since = now;
            self.counted = 0.0;
        }
        self.counted += 1.0;
    }

    /// Raises a throttled rate towards its ceiling for the time that has passed. A limit that no plugin declared is
    /// lifted once it has recovered.
    fn recover(&mut self, now: Instant) {
        let Some(allowed) = self.allowed.as_mut() else { return };
        if allowed.rate >= allowed.ceiling {
            return;
        }
        let seconds = now.duration_since(allowed.raised).as_secs_f64();
        allowed.rate = (allowed.rate + seconds * allowed.ceiling / 20.0).min(allowed.ceiling);
        allowed.raised = now;
        if allowed.rate >= allowed.ceiling {
            log_rate(&self.namespace, self.declared, "recovered");
        }
        if allowed.rate >= allowed.ceiling && self.declared.is_none() {
            self.allowed = None;
        }
    }
}

/// Logs a namespace's new rate limit. `None` is no limit.
fn log_rate(namespace: &str, calls_per_second: Option<f64>, reason: &str) {
    tracing::debug!(target: "formwork::limit", namespace, calls_per_second, reason, "set the rate limit");
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many consecutive calls a bucket allows within `seconds`.
    fn calls_within(bucket: &Bucket, start: Instant, seconds: f64) -> u32 {
        let end = start + Duration::from_secs_f64(seconds);
        let mut now = start;
        let mut calls = 0;
        while now <= end {
            now = bucket.reserve(now).unwrap_or(now).max(now + Duration::from_micros(1));
            calls += u32::from(now <= end);
        }
        calls
    }

    #[test]
    fn a_declared_limit_holds_over_any_time() {
        let start = Instant::now();
        let bucket = Bucket::new("TEST", Some(10.0), start);
        let calls = calls_within(&bucket, start, 5.0);
        assert!((49..=52).contains(&calls), "{calls}");
    }

    #[test]
    fn a_limit_that_becomes_known_later_holds_from_then_on() {
        let start = Instant::now();
        let bucket = Bucket::new("TEST", None, start);
        assert!((0..100).all(|_| bucket.reserve(start).is_none()));
        bucket.declare(Some(10.0), start);
        bucket.declare(Some(10.0), start);
        let calls = calls_within(&bucket, start, 5.0);
        assert!((49..=52).contains(&calls), "{calls}");
    }

    #[test]
    fn without_a_limit_every_call_is_made_at_once() {
        let start = Instant::now();
        let bucket = Bucket::new("TEST", None, start);
        assert!((0..10_000).all(|_| bucket.reserve(start).is_none()));
    }

    #[test]
    fn throttling_halves_the_rate_once_per_reaction_time() {
        let start = Instant::now();
        let bucket = Bucket::new("TEST", Some(100.0), start);
        bucket.throttled(start);
        bucket.throttled(start + Duration::from_millis(10));
        let calls = calls_within(&bucket, start, 1.0);
        assert!((50..=60).contains(&calls), "{calls}");
    }

    #[test]
    fn the_rate_recovers_to_the_declared_limit_and_no_further() {
        let start = Instant::now();
        let bucket = Bucket::new("TEST", Some(100.0), start);
        bucket.throttled(start);
        calls_within(&bucket, start, 60.0);
        let calls = calls_within(&bucket, start + Duration::from_secs(60), 10.0);
        assert!((990..=1020).contains(&calls), "{calls}");
    }

    #[test]
    fn an_unlimited_provider_that_throttles_is_slowed_and_later_unlimited_again() {
        let start = Instant::now();
        let bucket = Bucket::new("TEST", None, start);
        for _ in 0..100 {
            assert!(bucket.reserve(start).is_none());
        }
        bucket.throttled(start);
        let calls = calls_within(&bucket, start, 1.0);
        assert!((45..=60).contains(&calls), "{calls}");
        let later = start + Duration::from_secs(60);
        bucket.reserve(later);
        assert!((0..1000).all(|_| bucket.reserve(later).is_none()));
    }

    /// How many spare calls, and how many other calls, a bucket allows within `seconds`.
    fn shared(seconds: u64, deploys: bool) -> (u32, u32) {
        let start = Instant::now();
        let bucket = Bucket::new("TEST", Some(100.0), start);
        let mut spare = 0;
        let mut others = 0;
        let mut next = start;
        for millis in 0..seconds * 1000 {
            let now = start + Duration::from_millis(millis);
            while deploys && next <= now {
                next = bucket.reserve(now).unwrap_or(now).max(now + Duration::from_micros(1));
                others += 1;
            }
            spare += u32::from(!matches!(bucket.reserve_spare(now), SpareCall::RetryAt(_)));
        }
        (spare, others)
    }

    #[test]
    fn spare_calls_take_almost_all_that_nobody_else_takes() {
        let (spare, _) = shared(10, false);
        assert!((940..=965).contains(&spare), "{spare}");
    }

    #[test]
    fn spare_calls_slow_others_by_less_than_a_tenth() {
        let (spare, others) = shared(10, true);
        assert!(others >= 930, "{others}");
        assert!((40..=65).contains(&spare), "they go on all the same: {spare}");
    }

    #[test]
    fn without_a_limit_every_call_is_spare() {
        let start = Instant::now();
        let bucket = Bucket::new("TEST", None, start);
        bucket.reserve(start);
        assert!((0..1000).all(|_| bucket.reserve_spare(start) == SpareCall::Now));
    }

    #[tokio::test(start_paused = true)]
    async fn who_waits_for_a_spare_call_keeps_none_from_others() {
        let bucket = Arc::new(Bucket::new("TEST", Some(10.0), Instant::now()));
        for _ in 0..20 {
            let bucket = Arc::clone(&bucket);
            tokio::spawn(async move { bucket.acquire(Share::Spare).await });
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
        let now = Instant::now();
        let due = bucket.reserve(now).unwrap_or(now);
        assert!(due.duration_since(now) <= Duration::from_millis(210), "{:?}", due.duration_since(now));
    }

    #[test]
    fn no_amount_of_throttling_stops_all_calls() {
        let start = Instant::now();
        let bucket = Bucket::new("TEST", Some(1.0), start);
        for second in 0..20 {
            bucket.throttled(start + Duration::from_secs(second * 2));
        }
        let now = start + Duration::from_secs(40);
        let due = bucket.reserve(now).unwrap_or(now);
        assert!(due <= now + Duration::from_secs(6));
    }
}
