//! Tests the limit against simulated services, with seeded randomness and no real time.

use super::limit::{Bounds, CallOutcome, Limit};
use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::time::Duration;

/// Ten calls at a time, as Terraform makes them.
const FIXED: Bounds = Bounds { floor: 10, max: 10, ..Bounds::PROVIDER_READS };
const SEEDS: u32 = 4;
/// The length of a stall of the machine, in seconds.
const STALL: f64 = 0.9;
/// The time after which the bridge reports a write as in progress.
const FIRST_WAIT: Duration = Duration::from_secs(2);

/// A service behind a provider. Times are in seconds.
#[derive(Clone, Copy)]
struct Service {
    calls: u32,
    /// The number of requests that one call makes, one after the other.
    requests: u32,
    /// The median latency of a request, by the number of its call. Calls with the same median are of one kind.
    latency: fn(u32) -> f64,
    /// The standard deviation of the logarithm of a call's latency.
    noise: f64,
    /// The share of the objects that are slower than others of their kind, and by what factor.
    slow_objects: (f64, f64),
    /// The requests in a second above which it throttles, and the size of its token bucket.
    rate: Option<f64>,
    /// The time for which a request occupies the machine.
    work: f64,
    /// The time that the provider takes to start.
    start: f64,
    /// The times at which the machine stalls.
    stalls: &'static [f64],
    are_writes: bool,
}

const CLOUD: Service = Service {
    calls: 1000,
    requests: 3,
    latency: |_| 0.1,
    noise: 0.02,
    slow_objects: (0.0, 1.0),
    rate: None,
    work: 0.001,
    start: 2.0,
    stalls: &[],
    are_writes: false,
};
const CREATES: Service = Service { requests: 5, start: 0.0, are_writes: true, ..CLOUD };

#[derive(Debug, Default)]
struct Totals {
    seconds: f64,
    throttled: f64,
    peak: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Request {
    answered_at: Duration,
    call: u64,
    latency: Duration,
    left: u32,
    retries: i32,
}

struct Random(u32);

impl Random {
    /// A number from 0 to 1, by xorshift.
    fn next(&mut self) -> f64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 17;
        self.0 ^= self.0 << 5;
        f64::from(self.0) / f64::from(u32::MAX)
    }

    fn normal(&mut self) -> f64 {
        (0..12).map(|_| self.next()).sum::<f64>() - 6.0
    }
}

fn run(service: Service, bounds: Bounds, seed: u32) -> Totals {
    let seconds = Duration::from_secs_f64;
    let mut random = Random(seed.wrapping_mul(0x9e37_79b9) | 1);
    let mut limit = Limit::new(bounds);
    let mut requests = BinaryHeap::new();
    let mut totals = Totals::default();
    let mut now = Duration::ZERO;
    let mut machine_free_at = seconds(service.start);
    let mut tokens = service.rate.unwrap_or_default();
    let mut started = 0;
    let mut in_flight = 0;
    let mut progress_reports = VecDeque::new();
    loop {
        while started < service.calls && in_flight < limit.current() {
            let median = (service.latency)(started);
            let call = limit.sent(median.to_bits(), now);
            if service.are_writes {
                progress_reports.push_back((now + FIRST_WAIT, call));
            }
            let (slow_share, slow_factor) = service.slow_objects;
            let factor = if random.next() < slow_share { slow_factor } else { 1.0 };
            let latency = seconds(median * factor * (service.noise * random.normal()).exp());
            machine_free_at = machine_free_at.max(now) + seconds(service.work);
            let answered_at = machine_free_at + latency;
            requests.push(Reverse(Request {
                answered_at,
                call,
                latency,
                left: service.requests,
                retries: 0,
            }));
            started += 1;
            in_flight += 1;
            totals.peak = totals.peak.max(in_flight);
        }
        let Some(Reverse(mut request)) = requests.pop() else { break };
        let is_stalled =
            |from: &&f64| (seconds(**from)..seconds(**from + STALL)).contains(&request.answered_at);
        if let Some(from) = service.stalls.iter().find(is_stalled) {
            request.answered_at = seconds(from + STALL);
            requests.push(Reverse(request));
            continue;
        }
        let report = progress_reports.front().copied().filter(|(at, _)| *at < request.answered_at);
        let next = report.map_or(request.answered_at, |(at, _)| at);
        let elapsed = next.saturating_sub(now).as_secs_f64();
        now = next;
        tokens = service.rate.map_or(1.0, |rate| (tokens + elapsed * rate).min(rate));
        if let Some((_, call)) = report {
            progress_reports.pop_front();
            limit.continues(call, now);
        } else if tokens < 1.0 {
            // The AWS provider waits one to two seconds, and twice as long after each further attempt.
            totals.throttled += 1.0;
            request.answered_at +=
                request.latency + seconds(2_f64.powi(request.retries) * (1.0 + random.next()));
            request.retries += 1;
        } else if request.left > 1 {
            tokens -= 1.0;
            machine_free_at = machine_free_at.max(now) + seconds(service.work);
            request.answered_at = machine_free_at + request.latency;
            request.left -= 1;
            request.retries = 0;
        } else {
            tokens -= 1.0;
            limit.ended(request.call, CallOutcome::Succeeded, now);
            in_flight -= 1;
            continue;
        }
        requests.push(Reverse(request));
    }
    Totals { seconds: now.as_secs_f64(), ..totals }
}

/// The means over all seeds, and the highest peak.
fn mean(service: Service, bounds: Bounds) -> Totals {
    let mut mean = Totals::default();
    for seed in 1..=SEEDS {
        let totals = run(service, bounds, seed);
        mean.seconds += totals.seconds / f64::from(SEEDS);
        mean.throttled += totals.throttled / f64::from(SEEDS);
        mean.peak = mean.peak.max(totals.peak);
    }
    mean
}

#[test]
fn a_service_that_stays_fast_soon_gets_many_calls() {
    for noise in [0.02, 0.3, 0.5] {
        let reads = Service { noise, ..CLOUD };
        let creates = Service { noise, ..CREATES };
        for (service, bounds) in [(reads, Bounds::PROVIDER_READS), (creates, Bounds::PROVIDER_WRITES)] {
            let adaptive = mean(service, bounds);
            assert!(adaptive.seconds * 4.5 < mean(service, FIXED).seconds, "{noise}: {adaptive:?}");
            assert_eq!(adaptive.peak, bounds.max);
        }
    }
}

#[test]
fn kinds_with_other_latencies_are_not_taken_for_congestion() {
    let latency = |call| [0.03, 0.1, 0.5, 0.1, 0.2][call as usize % 5];
    let service = Service { latency, noise: 0.3, ..CLOUD };
    assert!(mean(service, Bounds::PROVIDER_READS).seconds * 5.0 < mean(service, FIXED).seconds);
}

#[test]
fn slow_objects_among_fast_ones_of_their_kind_are_not_taken_for_congestion() {
    for slow_objects in [(0.1, 10.0), (0.2, 10.0), (0.3, 5.0), (0.02, 20.0)] {
        let service = Service { slow_objects, noise: 0.1, ..CLOUD };
        let adaptive = mean(service, Bounds::PROVIDER_READS);
        assert!(adaptive.seconds * 1.5 < mean(service, FIXED).seconds, "{slow_objects:?}: {adaptive:?}");
    }
}

#[test]
fn a_service_that_has_become_slower_for_good_gets_many_calls_again() {
    let mut limit = Limit::new(Bounds::PROVIDER_READS);
    let mut now = Duration::ZERO;
    let mut rounds = |count, millis| {
        for _ in 0..count {
            let calls: Vec<u64> = (0..limit.current()).map(|_| limit.sent((), now)).collect();
            now += Duration::from_millis(millis);
            for call in calls {
                limit.ended(call, CallOutcome::Succeeded, now);
            }
        }
        limit.current()
    };
    assert!(rounds(20, 100) > 100);
    assert!(rounds(6, 1000) <= 10);
    assert!(rounds(100, 1000) > 100);
}

#[test]
fn a_busy_machine_is_kept_busy_without_a_long_queue() {
    let service = Service { work: 0.005, ..CLOUD };
    let adaptive = mean(service, Bounds::PROVIDER_READS);
    assert!(adaptive.seconds < 18.0 && adaptive.peak <= 100, "{adaptive:?}");
}

#[test]
fn a_service_that_throttles_unseen_costs_about_what_ten_calls_cost() {
    let reads = Service { rate: Some(50.0), ..CLOUD };
    let creates = Service { rate: reads.rate, ..CREATES };
    for (service, bounds) in [(reads, Bounds::PROVIDER_READS), (creates, Bounds::PROVIDER_WRITES)] {
        let adaptive = mean(service, bounds);
        let fixed = mean(service, FIXED);
        assert!(adaptive.seconds < fixed.seconds * 1.03, "{adaptive:?} {fixed:?}");
        assert!(adaptive.throttled < fixed.throttled * 1.25, "{adaptive:?} {fixed:?}");
    }
}

#[test]
fn calls_that_answer_at_once_keep_the_first_limit() {
    let service = Service { requests: 1, latency: |_| 0.001, work: 0.0001, start: 0.0, ..CLOUD };
    assert_eq!(mean(service, Bounds::PLUGIN_WRITES).peak, 64);
}

#[test]
fn reported_throttling_halves_the_limit_once_for_each_round() {
    let mut limit = Limit::new(Bounds::PLUGIN_READS);
    let mut limits = Vec::new();
    for _ in 0..4 {
        let calls: Vec<u64> = (0..limit.current()).map(|_| limit.sent((), Duration::ZERO)).collect();
        for call in calls {
            limit.ended(call, CallOutcome::Throttled, Duration::ZERO);
        }
        limits.push(limit.current());
    }
    assert_eq!(limits, [16, 8, 4, 4]);
    limit.start_at(100);
    assert_eq!(limit.current(), 4);
}

#[test]
fn a_stall_of_the_machine_costs_at_most_twice_its_own_time() {
    let steady = mean(CREATES, Bounds::PROVIDER_WRITES).seconds;
    for stalls in [&[0.8][..], &[1.3], &[3.0], &[1.3, 3.5], &[1.3, 2.5, 5.0]] {
        let allowed: f64 = stalls.iter().map(|_| 2.0 * STALL).sum();
        let stalled = mean(Service { stalls, ..CREATES }, Bounds::PROVIDER_WRITES);
        assert!(stalled.seconds < steady + allowed, "{stalls:?}: {stalled:?}, {steady}");
    }
}

#[test]
fn creates_that_take_half_a_minute_hold_up_no_others() {
    let some = Service { calls: 200, slow_objects: (0.1, 60.0), noise: 0.0, ..CREATES };
    let all = Service { calls: 20, slow_objects: (1.0, 60.0), ..some };
    for service in [some, all] {
        let adaptive = mean(service, Bounds::PROVIDER_WRITES);
        assert!(adaptive.seconds < 33.0, "{adaptive:?}");
        assert_eq!(mean(service, Bounds::PROVIDER_WRITES.fixed()).peak, 10);
    }
}

#[test]
fn a_failure_above_the_first_limit_returns_to_it_for_a_while() {
    let mut limit = Limit::new(Bounds::PROVIDER_READS);
    let mut now = Duration::ZERO;
    let mut rounds = |count, outcome| {
        for _ in 0..count {
            let calls: Vec<u64> = (0..limit.current()).map(|_| limit.sent((), now)).collect();
            now += Duration::from_secs(1);
            for call in calls {
                limit.ended(call, outcome, now);
            }
        }
        limit.current()
    };
    assert_eq!(rounds(1, CallOutcome::Failed), 10);
    assert!(rounds(6, CallOutcome::Succeeded) > 40);
    assert!(rounds(1, CallOutcome::Inconclusive) > 40);
    assert_eq!(rounds(1, CallOutcome::Failed), 10);
    assert_eq!(rounds(9, CallOutcome::Succeeded), 10);
    assert!(rounds(9, CallOutcome::Succeeded) > 10);
}
