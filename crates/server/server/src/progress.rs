//! Records the progress of requests that have the progress header, so that their callers can poll it.
//!
//! A record is in memory only while its request holds a concurrency permit, which limits the number of records.

use crate::caller::Caller;
use axum::extract::{MatchedPath, Request};
use axum::http::HeaderValue;
use axum::middleware::Next;
use axum::response::Response;
use formwork_api::{CallProgress, PROGRESS_HEADER, RequestProgress, TargetProgress};
use formwork_control::Principal;
use formwork_control::progress::{Recorder, Snapshot, TargetCalls};
use formwork_core_model::ActorId;
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::time::Duration;

/// The route that shows a record, below `/api/v1`.
pub(crate) const ROUTE: &str = "/progress/{progress_id}";
/// The number of hexadecimal digits in an id.
const ID_DIGITS: usize = 32;
/// The maximum number of targets for each kind of call, and the maximum size of a name in bytes. They keep the header
/// within the 4 KiB that proxies commonly allow for all headers of a response.
const MAX_TARGETS: usize = 5;
const MAX_NAME_BYTES: usize = 64;

/// A request's actor, and the id that its client drew.
type Key = (ActorId, String);

/// The requests that are being recorded.
#[derive(Clone, Default)]
pub(crate) struct RecordedRequests(Arc<Mutex<HashMap<Key, RecordedRequest>>>);

struct RecordedRequest {
    caller: Principal,
    recorder: Recorder,
}

/// A request's entry, which is removed when this is dropped, also if its client has gone.
struct Registration {
    requests: RecordedRequests,
    key: Key,
    recorder: Recorder,
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.requests.0.lock().remove(&self.key);
    }
}

impl RecordedRequests {
    /// Answers a request, and records it if it asks for that.
    pub(crate) async fn run(self, request: Request, next: Next) -> Response {
        let Some(registration) = self.register(&request) else { return next.run(request).await };
        let mut response = registration.recorder.record(next.run(request)).await;
        if let Ok(value) = HeaderValue::try_from(view(registration.recorder.snapshot()).to_header()) {
            response.headers_mut().insert(PROGRESS_HEADER, value);
        }
        response
    }

    /// The progress of a request, if the caller has sent it and has lost no permission since.
    pub(crate) fn progress(&self, caller: &Principal, id: String) -> Option<RequestProgress> {
        let requests = self.0.lock();
        let request = requests.get(&(caller.actor.clone(), id))?;
        let recorder = request.recorder.clone();
        let sender = request.caller.clone();
        drop(requests);
        caller.retains_rights_of(&sender).then(|| view(recorder.snapshot()))
    }

    /// Starts a record for a request with the progress header. A malformed or used id gives `None`, and is no error.
    fn register(&self, request: &Request) -> Option<Registration> {
        let id = request.headers().get(PROGRESS_HEADER)?.to_str().ok()?;
        if id.len() != ID_DIGITS || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return None;
        }
        let Caller(caller) = request.extensions().get::<Caller>()?;
        let key = (caller.actor.clone(), id.to_owned());
        let recorder = Recorder::start();
        let mut requests = self.0.lock();
        let Entry::Vacant(entry) = requests.entry(key.clone()) else { return None };
        entry.insert(RecordedRequest { caller: caller.clone(), recorder: recorder.clone() });
        Some(Registration { requests: self.clone(), key, recorder })
    }
}

/// Whether a request asks for the progress of another. A client sends several each second, so they count for no quota and
/// are logged only as traces.
pub(crate) fn is_poll(request: &Request) -> bool {
    let route = request.extensions().get::<MatchedPath>();
    route.is_some_and(|route| route.as_str().strip_prefix("/api/v1") == Some(ROUTE))
}

fn view(snapshot: Snapshot) -> RequestProgress {
    RequestProgress {
        phase: snapshot.phase.name().to_owned(),
        micros: snapshot.spent.iter().map(|(phase, time)| (phase.name().to_owned(), micros(*time))).collect(),
        reads: calls_view(snapshot.reads),
        questions: calls_view(snapshot.questions),
    }
}

/// Sums the calls to all targets, and lists the few targets with the most time left.
fn calls_view(mut targets: Vec<TargetCalls>) -> CallProgress {
    let mut view = CallProgress::default();
    targets.sort_by_key(|calls| Reverse((calls.time_left(), calls.busy)));
    for calls in targets {
        view.done = view.done.saturating_add(calls.done);
        view.total = view.total.saturating_add(calls.total);
        // The platform's objects have no target.
        if view.targets.len() < MAX_TARGETS && !calls.target.as_str().is_empty() {
            view.targets.push(TargetProgress {
                name: shortened(calls.target.as_str()),
                done: calls.done,
                total: calls.total,
                micros: micros(calls.busy),
            });
        }
    }
    view
}

/// The start of a name. Control characters are replaced, since JSON needs six bytes for each.
fn shortened(name: &str) -> String {
    let mut short = String::new();
    for letter in name.chars() {
        let letter = if letter.is_control() { char::REPLACEMENT_CHARACTER } else { letter };
        if short.len() + letter.len_utf8() > MAX_NAME_BYTES {
            short.push('…');
            break;
        }
        short.push(letter);
    }
    short
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_control::progress::Phase;
    use std::collections::BTreeMap;

    fn calls(target: &str, done: u32, total: u32, seconds: u64) -> TargetCalls {
        TargetCalls { target: target.into(), done, total, busy: Duration::from_secs(seconds) }
    }

    #[test]
    fn the_target_with_the_most_time_left_comes_first() {
        let view = calls_view(vec![
            calls("", 1, 100, 9),
            calls("finished", 50, 50, 9),
            calls("large", 900, 1000, 9),
            calls("slow", 2, 10, 9),
        ]);
        let names: Vec<&str> = view.targets.iter().map(|target| target.name.as_str()).collect();
        assert_eq!(names, ["slow", "large", "finished"]);
        assert_eq!((view.done, view.total), (953, 1160));
    }

    #[test]
    fn the_header_is_small_whatever_the_targets_are() {
        for letter in ["日", "\u{1b}", "%", "\""] {
            let targets = vec![calls(&letter.repeat(500), u32::MAX, u32::MAX, 100_000); 100];
            let snapshot = Snapshot {
                phase: Phase::Other,
                spent: BTreeMap::new(),
                reads: targets.clone(),
                questions: targets,
            };
            let size = view(snapshot).to_header().len();
            assert!(size < 3_000, "{letter:?}: {size}");
        }
    }
}
