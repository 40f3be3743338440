//! Follows the command's requests: their progress for the status line, and their final records for the timings.

use super::line::RequestStatus;
use super::phase::Phase;
use super::state::{self, RunningRequest};
use super::{OpenPhase, enter};
use formwork_api::{Client, ObservedRequest, RequestObserver, RequestProgress};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// The pause between two polls of a request's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time limit of one poll.
const POLL_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of failures in a row that ends the polling. One failure is too few, since behind a load balancer only
/// one server knows the request.
const MAX_FAILURES: u32 = 8;

/// The observer for a session's client; `None` if the command shows neither a status line nor timings.
pub(crate) fn observer(client: &Client) -> Option<Arc<dyn RequestObserver>> {
    let state = state::lock();
    if !state.has_line && state.timings.is_none() {
        return None;
    }
    let client = client.clone().with_timeout(Some(POLL_TIMEOUT));
    Some(Arc::new(ProgressObserver { client, runtime: Handle::current() }))
}

struct ProgressObserver {
    client: Client,
    runtime: Handle,
}

impl RequestObserver for ProgressObserver {
    /// Makes a new request the one that the status line describes, with a random id for polling its progress.
    fn begin(&self) -> Option<Box<dyn ObservedRequest>> {
        // An operation has its own view, which the line must not disturb.
        if state::lock().timeline.current() == Phase::Applying {
            return None;
        }
        let id = formwork_secret::hex(&formwork_secret::random_bytes::<16>());
        let request = RunningRequest {
            id: id.clone(),
            since: Instant::now(),
            client: self.client.clone(),
            runtime: self.runtime.clone(),
            poller: None,
            status: RequestStatus::default(),
        };
        let earlier = state::lock().request.replace(request);
        drop(earlier);
        Some(Box::new(TrackedRequest { id, _phase: enter(Phase::Requesting) }))
    }
}

struct TrackedRequest {
    id: String,
    _phase: OpenPhase,
}

impl ObservedRequest for TrackedRequest {
    fn id(&self) -> &str {
        &self.id
    }

    /// Adds the server's final record of the request to the timings.
    fn answered(&mut self, progress: RequestProgress) {
        if let Some(timings) = &mut state::lock().timings {
            timings.add(&progress);
        }
    }
}

impl Drop for TrackedRequest {
    fn drop(&mut self) {
        let ended = state::lock().request.take_if(|request| request.id == self.id);
        drop(ended);
    }
}

/// Starts asking for a request's progress, unless that has begun. It ends with the request.
pub(super) fn start_polling(request: &mut RunningRequest) {
    if request.poller.is_none() {
        let task = request.runtime.spawn(poll(request.client.clone(), request.id.clone()));
        request.poller = Some(task.abort_handle());
    }
}

/// Polls a request's progress into the shared state, until the task is aborted or too many polls fail.
async fn poll(client: Client, id: String) {
    let mut failures = 0;
    while failures < MAX_FAILURES {
        if let Ok(progress) = client.get_progress(&id).await {
            failures = 0;
            with_request(&id, |request| request.status.update(request.since.elapsed(), progress));
        } else {
            failures += 1;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    // The last report would stay on the screen as if it were current.
    with_request(&id, |request| request.status = RequestStatus::default());
}

/// Calls `change` on the running request, if that still has this id.
fn with_request(id: &str, change: impl FnOnce(&mut RunningRequest)) {
    if let Some(request) = state::lock().request.as_mut().filter(|request| request.id == id) {
        change(request);
    }
}
