//! The time and memory limits of a forma's evaluation.
//!
//! The evaluator enforces both, with a source location. It cannot interrupt a blocked read and counts only the memory
//! of Pkl values, so a watchdog tells the observer if an evaluation goes well past a limit.

use crate::context::Context;
use crate::error::{EvalError, MEMORY_HINT, Overrun, TIME_HINT};
use formwork_config::{Environment, EvalLimits};
use pkl_core::{Detail, DetailedError, Limits};
use rustix::process::{Resource, getrlimit};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// How often the watchdog checks.
const INTERVAL: Duration = Duration::from_millis(20);
/// How long after the time limit the watchdog waits for the evaluator's own error.
const GRACE: Duration = Duration::from_secs(2);

/// The limits that the context sets, or else the environment.
pub(crate) fn chosen(context: &Context) -> Result<EvalLimits, EvalError> {
    let limits = context.eval_limits.or_from(&Environment::from_process());
    limits.map_err(|error| EvalError::Config(Box::new(error)))
}

/// The bytes that the context itself allows an evaluation.
pub(super) fn memory_of(context: &Context) -> usize {
    context.eval_limits.memory.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(usize::MAX)
}

/// The evaluator's limits for a forma. `project_time` is the `timeout` of its `PklProject`.
pub(crate) fn for_forma(chosen: EvalLimits, project_time: Option<Duration>) -> Limits {
    // Under `ulimit -v`, the evaluator's stacks and the copies of growing values must fit too.
    let available = getrlimit(Resource::As).current.map_or(u64::MAX, |bytes| bytes / 4);
    let memory = chosen.memory.unwrap_or(available.clamp(EvalLimits::MIN_MEMORY, EvalLimits::MAX_MEMORY));
    Limits {
        time: Some(chosen.time.or(project_time).unwrap_or(EvalLimits::DEFAULT_TIME)),
        memory: usize::try_from(memory).unwrap_or(usize::MAX),
        ..Limits::default()
    }
}

/// Adds the way to raise the limit to an error of the evaluator that reports one.
pub(crate) fn add_hint(error: &mut DetailedError) {
    match error.detail() {
        Some(Detail::TimeLimit) => error.hint = Some(TIME_HINT.to_owned()),
        Some(Detail::MemoryLimit) => error.hint = Some(MEMORY_HINT.to_owned()),
        _ => {}
    }
}

/// Runs an evaluation under the watchdog. No operation is running yet, so the observer loses nothing by ending
/// the process.
pub(crate) fn watched<T>(context: &Context, limits: &Limits, evaluate: impl FnOnce() -> T) -> T {
    let started = Instant::now();
    let before = resident_bytes();
    let (done, wait) = mpsc::channel::<()>();
    let watch = move || {
        while wait.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            if let Some(error) = exceeded(limits, started.elapsed(), resident_bytes().saturating_sub(before))
            {
                return context.observer.overrun(error);
            }
        }
    };
    thread::scope(|scope| {
        // If no thread can be started, the evaluator fails to start its own and reports that.
        let _watchdog = thread::Builder::new().name("watchdog".to_owned()).spawn_scoped(scope, watch);
        // Dropping the sender stops the watchdog, also if the evaluation panics.
        let _done = done;
        evaluate()
    })
}

/// The error for an evaluation that is past a limit by more than the margin in which the evaluator reports it.
fn exceeded(limits: &Limits, elapsed: Duration, grown: usize) -> Option<Overrun> {
    if grown > limits.memory.saturating_add(limits.memory / 2) {
        return Some(Overrun::OutOfMemory { mebibytes: limits.memory >> 20 });
    }
    limits.time.filter(|time| elapsed > time.saturating_add(GRACE)).map(|limit| Overrun::TimedOut { limit })
}

/// The process's resident memory. Only Linux can leave out mapped files, which the system may drop at any time.
fn resident_bytes() -> usize {
    anonymous_bytes().or_else(all_resident_bytes).unwrap_or(0)
}

/// The process's resident memory without mapped files. `None` on systems other than Linux.
fn anonymous_bytes() -> Option<usize> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
    let kibibytes: usize = line.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes.saturating_mul(1024))
}

fn all_resident_bytes() -> Option<usize> {
    memory_stats::memory_stats().map(|stats| stats.physical_mem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_wins_over_the_project_and_the_project_over_the_default() {
        let [one, two] = [1, 2].map(|seconds| Some(Duration::from_secs(seconds)));
        assert_eq!(for_forma(EvalLimits { time: one, memory: None }, two).time, one);
        assert_eq!(for_forma(EvalLimits::default(), two).time, two);
        assert_eq!(for_forma(EvalLimits::default(), None).time, Some(Duration::from_secs(600)));
    }

    #[test]
    fn memory_is_measured_in_bytes_on_every_system() {
        let filled = std::hint::black_box(vec![1_u8; 32 << 20]);
        assert!(resident_bytes() >= filled.len());
        assert!(all_resident_bytes().is_some_and(|bytes| bytes >= filled.len()));
    }

    #[test]
    fn the_watchdog_leaves_a_margin_for_the_evaluator() {
        let limits = Limits { time: Some(Duration::from_secs(10)), memory: 100 << 20, ..Limits::default() };
        let check =
            |seconds, mebibytes: usize| exceeded(&limits, Duration::from_secs(seconds), mebibytes << 20);
        assert!(check(11, 140).is_none());
        assert!(matches!(check(13, 0), Some(Overrun::TimedOut { .. })));
        assert!(matches!(check(0, 151), Some(Overrun::OutOfMemory { mebibytes: 100 })));
    }
}
