//! Jobs that the cluster removes once they have finished, through `ttlSecondsAfterFinished`.

use super::collection;
use crate::connection::{Route, Session};
use crate::object::{Identity, Readiness, items, text};
use formwork_core_model::Json;
use kube::core::params::ListParams;
use std::time::Duration;

/// The reasons of the events with which the controller reports that a Job has failed.
const FAILURES: [&str; 5] = [
    "BackoffLimitExceeded",
    "DeadlineExceeded",
    "FailedIndexes",
    "MaxFailedIndexesExceeded",
    "PodFailurePolicy",
];
/// An event is written some time after the status, so it is looked for repeatedly.
const ATTEMPTS: usize = 6;
const PAUSE: Duration = Duration::from_millis(500);

fn is_job(identity: &Identity) -> bool {
    identity.kind == "Job" && identity.api_version == "batch/v1"
}

/// Whether a missing object is a Job that its TTL has removed. The prior properties have a uid only if a write
/// completed, which for a Job means that it finished, unless it is suspended or not awaited.
pub(crate) fn has_expired(identity: &Identity, prior: &Json) -> bool {
    is_job(identity)
        && prior["uid"].is_string()
        && prior["spec"]["ttlSecondsAfterFinished"].is_number()
        && prior["spec"]["suspend"] != true
}

/// Finds out from its events whether a Job that has been removed succeeded or failed; `None` if they do not say.
pub(super) async fn outcome(session: &Session, identity: &Identity, uid: &str) -> Option<Readiness> {
    if !is_job(identity) {
        return None;
    }
    let api = Route { api_version: "v1".to_owned(), plural: "events".to_owned(), namespaced: true };
    let readiness_of = |event: &Json| match text(&event["reason"]) {
        "Completed" => Some(Readiness::Ready),
        reason if FAILURES.contains(&reason) => {
            Some(Readiness::Failed(format!("{reason}: {}", text(&event["message"]))))
        }
        _ => None,
    };
    let parameters = ListParams::default().fields(&format!("involvedObject.uid={uid}"));
    for _ in 0..ATTEMPTS {
        let events = session.send(collection(&api, &identity.namespace).list(&parameters)).await.ok()?.body;
        if let Some(outcome) = items(&events["items"]).iter().find_map(readiness_of) {
            return Some(outcome);
        }
        tracing::debug!(target: "formwork::wait", wait_ms = PAUSE.as_millis(), "waiting for a job");
        tokio::time::sleep(PAUSE).await;
    }
    None
}
