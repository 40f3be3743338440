//! The state of the status line and the timings, which the command's threads share.

use super::line::RequestStatus;
use super::phase::Phase;
use super::timings::ServerTimes;
use formwork_api::Client;
use formwork_engine::progress::Timeline;
use parking_lot::{Mutex, MutexGuard};
use std::sync::LazyLock;
use std::time::Instant;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

static STATE: LazyLock<Mutex<State>> = LazyLock::new(|| {
    let now = Instant::now();
    Mutex::new(State {
        timeline: Timeline::new(Phase::Other, now),
        timings: None,
        has_line: false,
        next_plain_line: None,
        drawn: None,
        silent_since: now,
        request: None,
    })
});

pub(super) struct State {
    pub(super) timeline: Timeline<Phase>,
    /// The server's part of the timings; `None` unless they are to be printed.
    pub(super) timings: Option<ServerTimes>,
    /// Whether the command shows a status line.
    pub(super) has_line: bool,
    /// Where the line cannot be erased, it is printed instead: the earliest time of the next one.
    pub(super) next_plain_line: Option<Instant>,
    /// The line that is on the screen.
    pub(super) drawn: Option<String>,
    /// The time of the last output or answer.
    pub(super) silent_since: Instant,
    /// The request that the line describes.
    pub(super) request: Option<RunningRequest>,
}

/// A request that awaits its response.
pub(super) struct RunningRequest {
    pub(super) id: String,
    pub(super) since: Instant,
    /// A client without an observer, and the runtime that its requests need.
    pub(super) client: Client,
    pub(super) runtime: Handle,
    /// The task that asks for its progress, once it has taken long enough to be shown.
    pub(super) poller: Option<AbortHandle>,
    pub(super) status: RequestStatus,
}

impl Drop for RunningRequest {
    fn drop(&mut self) {
        if let Some(poller) = &self.poller {
            poller.abort();
        }
    }
}

/// Locks the state. A thread that also needs the lock of stderr takes that one first.
pub(super) fn lock() -> MutexGuard<'static, State> {
    STATE.lock()
}
