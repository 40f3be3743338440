//! Supervises a plugin's process: starts it for the first call, restarts it after it dies, with a growing
//! delay if it keeps dying early, and stops it when the host shuts down.

use crate::error::LaunchError;
use crate::launch::Launch;
use crate::options::HostLimits;
use crate::process::{Ended, Running};
use crate::redact::LogRedactor;
use formwork_rules::Backoff;
use formwork_secret::random_bytes;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Starts a plugin's process and tracks the running one.
pub(crate) struct Supervisor {
    launch: Launch,
    /// Never held across an `await`.
    state: Mutex<State>,
    /// Set on shutdown, to cancel a start in progress.
    stopping: watch::Sender<bool>,
}

/// The result of a start, once it has finished.
type StartResult = watch::Receiver<Option<Result<Arc<Running>, LaunchError>>>;

enum State {
    /// No process is running, and one may be started.
    Idle { failures: u32 },
    /// A process is starting, whether or not a caller still waits for it.
    Starting { outcome: StartResult, failures: u32 },
    /// A process is running, or has exited without being noticed yet.
    Running { process: Arc<Running>, failures: u32 },
    /// No process is running, and none is started before `until`.
    Failed { why: LaunchError, failures: u32, until: Instant },
    /// The host has shut down.
    Stopped,
}

/// The next step for a caller that needs the process.
enum Next {
    Take(Arc<Running>),
    GiveUp(LaunchError),
    Await(StartResult),
    /// Wait for this killed process to exit.
    AwaitExit(Arc<Running>),
    Pause(Duration),
}

impl Supervisor {
    pub(crate) fn new(launch: Launch) -> Self {
        let state = Mutex::new(State::Idle { failures: 0 });
        Self { launch, state, stopping: watch::Sender::new(false) }
    }

    /// How its process is started.
    pub(crate) fn launch(&self) -> &Launch {
        &self.launch
    }

    /// Returns the running process, starting one if needed. The start continues even if the caller stops
    /// waiting.
    ///
    /// # Errors
    /// [`LaunchError`]: nothing was sent to any process.
    pub(crate) async fn running(self: &Arc<Self>) -> Result<Arc<Running>, LaunchError> {
        loop {
            match self.next() {
                Next::Take(process) => return Ok(process),
                Next::GiveUp(why) => return Err(why),
                Next::Await(outcome) => {
                    if let Some(started) = wait_for_start(outcome).await {
                        return started;
                    }
                }
                Next::AwaitExit(process) => _ = process.handle.ended().await,
                Next::Pause(left) => {
                    tracing::debug!(
                        target: "formwork::wait",
                        plugin = self.name(),
                        until = "the plugin may start again",
                        wait_ms = left.as_millis(),
                        "pausing"
                    );
                    tokio::time::sleep(left).await;
                }
            }
        }
    }

    /// Advances the state machine, starting a process if one is due, until it knows what the caller should do.
    fn next(self: &Arc<Self>) -> Next {
        let mut state = self.state.lock();
        loop {
            match &*state {
                State::Stopped => return Next::GiveUp(LaunchError::Stopping),
                State::Running { process, failures } => match process.handle.has_ended() {
                    None if process.kill_reason().is_some() => return Next::AwaitExit(Arc::clone(process)),
                    None => return Next::Take(Arc::clone(process)),
                    Some(how) => *state = self.died(process, how, *failures),
                },
                State::Failed { why, failures, until } => {
                    // A caller waits out a short restart delay, and fails at once on a long one.
                    let left = until.saturating_duration_since(Instant::now());
                    if left > self.launch.limits.patience {
                        return Next::GiveUp(why.clone());
                    }
                    if !left.is_zero() {
                        return Next::Pause(left);
                    }
                    *state = State::Idle { failures: *failures };
                }
                // The start task panicked before sending its result.
                State::Starting { outcome, failures }
                    if outcome.has_changed().is_err() && outcome.borrow().is_none() =>
                {
                    *state = State::Idle { failures: *failures };
                }
                State::Starting { outcome, .. } => return Next::Await(outcome.clone()),
                State::Idle { failures } => {
                    let failures = *failures;
                    *state = State::Starting { outcome: self.start(failures), failures };
                }
            }
        }
    }

    /// Returns the state that follows a process's death.
    fn died(&self, process: &Running, how: Ended, failures: u32) -> State {
        let stderr_tail = process.exit_message(how);
        tracing::warn!(plugin = &*self.launch.name, "{stderr_tail}");
        let forgiven = process.since.elapsed() >= self.launch.limits.healthy;
        let failures = if forgiven { 1 } else { failures + 1 };
        // Restart immediately after the first failure, or after a long uptime.
        if failures == 1 {
            return State::Idle { failures };
        }
        let why = LaunchError::Ended { how: how.to_string(), stderr_tail: String::new() };
        self.failed(why, failures)
    }

    /// Starts a process in a separate task, because the caller may time out before the start finishes.
    fn start(self: &Arc<Self>, failures: u32) -> StartResult {
        let (tell, outcome) = watch::channel(None);
        let own = Arc::clone(self);
        tokio::spawn(async move {
            let started = own.launch.start(own.stopping.subscribe()).await.map(Arc::new);
            tell.send_replace(Some(own.started(started, failures).await));
        });
        outcome
    }

    /// Records the result of a start, and returns the result for the waiting callers.
    async fn started(
        &self,
        started: Result<Arc<Running>, LaunchError>,
        failures: u32,
    ) -> Result<Arc<Running>, LaunchError> {
        if let Err(why) = &started {
            let error = why as &dyn std::error::Error;
            tracing::warn!(plugin = &*self.launch.name, error, "cannot start the plugin");
        }
        {
            let mut state = self.state.lock();
            if !matches!(*state, State::Stopped) {
                *state = match &started {
                    Ok(process) => State::Running { process: Arc::clone(process), failures },
                    Err(why) => self.failed(why.clone(), failures + 1),
                };
                return started;
            }
        }
        // The host shut down during the start.
        if let Ok(process) = started {
            process.stop().await;
        }
        Err(LaunchError::Stopping)
    }

    /// The state after a failure, with a jittered delay before the next start.
    fn failed(&self, why: LaunchError, failures: u32) -> State {
        let pause = pause(&self.launch.limits, failures, random_bytes::<1>()[0]);
        State::Failed { why, failures, until: Instant::now() + pause }
    }

    /// Stops the process, if one is running or starting, and prevents new ones from starting.
    pub(crate) async fn stop(&self) {
        self.stopping.send_replace(true);
        let before = std::mem::replace(&mut *self.state.lock(), State::Stopped);
        match before {
            State::Running { process, .. } => process.stop().await,
            State::Starting { outcome, .. } => _ = wait_for_start(outcome).await,
            State::Idle { .. } | State::Failed { .. } | State::Stopped => {}
        }
    }

    /// The redactor for its processes' output.
    pub(crate) fn log_redactor(&self) -> &LogRedactor {
        &self.launch.log_redactor
    }

    /// The name of the plugin.
    pub(crate) fn name(&self) -> &str {
        &self.launch.name
    }

    pub(crate) fn limits(&self) -> &HostLimits {
        &self.launch.limits
    }
}

/// Waits for the result of a start; `None` if its task ended without sending one.
async fn wait_for_start(mut outcome: StartResult) -> Option<Result<Arc<Running>, LaunchError>> {
    outcome.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone())
}

/// The restart delay after `failures` consecutive failures. It doubles each time, and up to half of it is
/// jitter, so that plugins that fail for the same reason do not all restart at once.
fn pause(limits: &HostLimits, failures: u32, chance: u8) -> Duration {
    let doublings = failures.saturating_sub(1).min(20);
    let whole = Backoff { first: limits.first_pause, max: limits.longest_pause }.delay(doublings);
    whole / 2 + (whole / 2).mul_f64(f64::from(chance) / 255.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_doubles_the_pause_up_to_a_bound() {
        let limits = HostLimits::default();
        let longest: Vec<u128> = (1..12).map(|failures| pause(&limits, failures, 255).as_millis()).collect();
        assert_eq!(longest, [100, 200, 400, 800, 1600, 3200, 6400, 12800, 25600, 30000, 30000]);
        assert_eq!(pause(&limits, 1, 0), Duration::from_millis(50));
        assert_eq!(pause(&limits, u32::MAX, 255), limits.longest_pause);
    }
}
