//! Waiting for readiness and for deletion. A request id has all that a poll needs, so waits survive a restart.

use super::{api_of, collection, find, finished_jobs};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::kinds;
use crate::object::namespace_use::{NAMESPACE_TYPE, NamespaceUse};
use crate::object::{
    Identity, Readiness, Secrets, declarable, deletion_status, dropped_fields, is_awaited, is_stuck,
    is_terminating, items, may_have_stuck_pod, pod_trouble, properties, readiness, text, timeout,
};
use formwork_core_model::wording::backticked;
use formwork_core_model::{Json, NativeId, OperationErrorCode, Secret};
use formwork_plugin::{Operation, ProgressResult};
use kube::core::params::ListParams;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

/// Tells the engine that the change was made, and that only the wait for it failed.
const NOT_READY: &str = formwork_core_model::Failure::NOT_READY;
/// How long a controller's error may last before the wait fails, in seconds.
const STALL_SECONDS: u64 = 30;
/// How many declarations are remembered. Those of cancelled waits are never asked for.
const MAX_CACHED_ANSWERS: usize = 10_000;

/// The content of a request id.
#[derive(Serialize, Deserialize)]
struct Wait {
    /// When it began, in seconds since 1970.
    since: u64,
    operation: Operation,
    id: NativeId,
    api_version: String,
    uid: String,
}

impl Wait {
    fn new(operation: Operation, id: NativeId, live: &Json) -> Self {
        let api_version = text(&live["apiVersion"]).to_owned();
        let uid = text(&live["metadata"]["uid"]).to_owned();
        Self { since: now(), operation, id, api_version, uid }
    }

    fn request_id(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// A result that asks Formwork to poll again, with a note on the progress.
    fn in_progress(&self, note: String) -> ProgressResult {
        let result = ProgressResult::in_progress(self.operation, self.request_id(), Some(self.id.clone()));
        ProgressResult { status_message: Some(note), ..result }
    }

    /// The result of a failed wait. Its code is one that is not retried: a repetition would wait as long again.
    fn failed(&self, message: String) -> ProgressResult {
        let result = ProgressResult::failure(self.operation, OperationErrorCode::InvalidRequest, message);
        ProgressResult {
            native_id: Some(self.id.clone()),
            failure_code: Some(NOT_READY.to_owned()),
            ..result
        }
    }

    /// A new object that can never become ready is replaced by the next apply. An older one may hold something of
    /// value, so the user decides.
    fn failed_permanently(&self, message: &str) -> ProgressResult {
        if self.operation != Operation::Create {
            return self.failed(format!("{message}; to run it again, apply with `--replace LABEL`"));
        }
        let failure_meta = Some(serde_json::json!({ formwork_core_model::Failure::WAIT_AGAIN: false }));
        ProgressResult { failure_meta, ..self.failed(message.to_owned()) }
    }

    /// How long the wait has lasted.
    fn seconds(&self) -> u64 {
        now().saturating_sub(self.since)
    }

    /// Keeps waiting, or fails if the object's timeout has passed.
    fn progress_or_timeout(&self, live: &Json, what: &str, note: String) -> Result<ProgressResult, String> {
        let limit = timeout(live).as_secs();
        if self.seconds() <= limit {
            Ok(self.in_progress(note))
        } else {
            Err(format!("{what} after {limit} s: {note}"))
        }
    }
}

/// The first answers of the writes that are being awaited, by request id. They keep the declared spellings in the
/// final answer, which has the server's spellings if they are lost.
#[derive(Default)]
pub(crate) struct Waits(Mutex<BTreeMap<String, Secret<Json>>>);

impl Waits {
    /// The result of a write that the server answered with `live`: a success, or the start of a wait for readiness.
    pub(crate) fn written(
        &self,
        operation: Operation,
        id: NativeId,
        identity: &Identity,
        declared: &Json,
        live: &Json,
    ) -> ProgressResult {
        let answer = properties(identity.of, live, Some(declared), Secrets::Omit);
        let lost = dropped_note(identity, declared, &answer);
        let note = match readiness(live) {
            Readiness::Waiting(note) | Readiness::Stalled(note) | Readiness::Failed(note)
                if is_awaited(live) =>
            {
                Some(note)
            }
            _ => None,
        };
        // A success has no message, so a dropped field is reported as progress.
        let Some(note) = lost.or(note) else { return ProgressResult::success(operation, id, answer) };
        let wait = Wait::new(operation, id, live);
        let mut answers = self.0.lock();
        if answers.len() >= MAX_CACHED_ANSWERS {
            answers.pop_first();
        }
        answers.insert(wait.request_id(), Secret::new(answer));
        wait.in_progress(note)
    }

    /// The result of a delete: a success, or the start of a wait if the object still exists as `live`.
    pub(crate) fn deleted(id: NativeId, live: Option<&Json>) -> ProgressResult {
        match live.filter(|live| is_awaited(live)) {
            Some(live) => Wait::new(Operation::Delete, id, live).in_progress(deletion_status(live)),
            None => ProgressResult::deleted(id),
        }
    }

    /// Reads the awaited object once, and reports whether the wait continues, has succeeded or has failed.
    pub(crate) async fn poll(
        &self,
        session: &Session,
        of: crate::object::Type,
        request_id: &str,
    ) -> Result<ProgressResult, Failure> {
        let unknown = |_| Failure::new(Cause::Missing, format!("no call has the request id `{request_id}`"));
        let wait: Wait = serde_json::from_str(request_id).map_err(unknown)?;
        // The last user of a namespace waits for its deletion.
        let identity = match NamespaceUse::of_user(&NAMESPACE_TYPE.into(), &wait.id) {
            Some(used) => used.namespace,
            None => Identity::parse(of, &wait.id)?.in_version(Some(&wait.api_version)),
        };
        let live = find(session, &identity).await?.map(|found| found.live);
        // An object with another uid only has the same name, so the awaited one is gone.
        let live = live.filter(|live| live["metadata"]["uid"] == wait.uid);
        if wait.operation == Operation::Delete {
            let Some(live) = live else { return Ok(ProgressResult::deleted(wait.id)) };
            let result = wait.progress_or_timeout(&live, "was not deleted", deletion_status(&live));
            return Ok(result.unwrap_or_else(|reason| wait.failed(format!("{identity} {reason}"))));
        }
        let has_ended = |live: &Json| {
            live["kind"] == "Job" && matches!(readiness(live), Readiness::Ready | Readiness::Failed(_))
        };
        // The object was deleted during the wait. If it is a Job that its TTL removed, its events tell how it ended.
        let Some(live) = live.filter(|live| !is_terminating(live) || has_ended(live)) else {
            let outcome = finished_jobs::outcome(session, &identity, &wait.uid).await;
            let first = self.0.lock().remove(request_id);
            return Ok(match outcome {
                Some(Readiness::Ready) => ProgressResult {
                    resource_properties: first.map(|answer| answer.expose().clone()),
                    ..ProgressResult::success(wait.operation, wait.id, Json::Null)
                },
                Some(Readiness::Failed(reason)) => {
                    wait.failed_permanently(&format!("{identity} failed: {reason}"))
                }
                _ => wait.failed(format!("{identity} was deleted before it was seen to be ready")),
            });
        };
        // `Ok` continues the wait, and `Err` has the reason to give up.
        let waiting = match if is_awaited(&live) { readiness(&live) } else { Readiness::Ready } {
            Readiness::Ready => {
                let first = self.0.lock().remove(request_id);
                let answer = properties(of, &live, first.as_ref().map(Secret::expose), Secrets::Omit);
                return Ok(ProgressResult::success(wait.operation, wait.id, answer));
            }
            Readiness::Failed(reason) if runs_once(&live) => {
                self.0.lock().remove(request_id);
                let pods = trouble_of_pods(session, &identity, &live).await.unwrap_or_default();
                return Ok(wait.failed_permanently(&format!("{identity} failed: {reason}{pods}")));
            }
            Readiness::Failed(reason) => Err(format!("failed: {reason}")),
            Readiness::Stalled(reason) if wait.seconds() > STALL_SECONDS => Err(format!("failed: {reason}")),
            Readiness::Waiting(note) | Readiness::Stalled(note) => {
                let note = stuck_pod(session, &identity, &live).await.unwrap_or(note);
                wait.progress_or_timeout(&live, "was not ready", note)
            }
        };
        match waiting {
            Ok(result) => Ok(result),
            Err(reason) => {
                self.0.lock().remove(request_id);
                let pods = trouble_of_pods(session, &identity, &live).await.unwrap_or_default();
                Ok(wait.failed(format!("{identity} {reason}{pods}")))
            }
        }
    }
}

/// Marks the result of a poll that could not read its object, as with an expired token, as `NOT_READY`. The write
/// itself has taken effect, so the object must not count as broken. The engine repeats a poll for the other codes.
pub(crate) fn mark_not_ready(mut result: ProgressResult) -> ProgressResult {
    use OperationErrorCode::{NotFound, ServiceUnavailable, Throttling};
    if result.error_code.is_some_and(|code| !matches!(code, NotFound | ServiceUnavailable | Throttling)) {
        result.failure_code = Some(NOT_READY.to_owned());
    }
    result
}

/// Whether an object's failure is final.
fn runs_once(live: &Json) -> bool {
    matches!(text(&live["kind"]), "Job" | "Pod")
}

/// Names the declared fields that the answer lacks. They fail nothing: manifests often set fields for newer clusters.
pub(super) fn dropped_note(identity: &Identity, declared: &Json, answer: &Json) -> Option<String> {
    // A Secret's values are never answered.
    if identity.kind == "Secret" {
        return None;
    }
    let mut declared = Json::Object(declarable(declared));
    // These properties are Formwork's own, and are never sent.
    declared.as_object_mut()?.retain(|name, _| name != kinds::WAIT_FOR_READY && name != "formaeId");
    if identity.namespace.is_empty() {
        declared["metadata"].as_object_mut()?.shift_remove("namespace");
    }
    let fields = backticked(dropped_fields(&declared, answer));
    let reason = "a feature gate may be off, or admission removes it";
    (!fields.is_empty()).then(|| format!("the server drops {fields}: {reason}"))
}

/// Describes the problem of one of a workload's pods. The workload's own status only counts them.
pub(super) async fn trouble_of_pods(session: &Session, identity: &Identity, live: &Json) -> Option<String> {
    let pods = pods_of(session, identity, live).await?;
    let mut pods = items(&pods).iter();
    pods.find_map(|pod| Some(format!(" (pod `{}`: {})", text(&pod["metadata"]["name"]), pod_trouble(pod)?)))
}

/// Names the pod that holds up the rollout of a `StatefulSet`, and the command that lets it go on.
async fn stuck_pod(session: &Session, identity: &Identity, live: &Json) -> Option<String> {
    if !may_have_stuck_pod(live) {
        return None;
    }
    let pods = pods_of(session, identity, live).await?;
    let name = text(&items(&pods).iter().find(|pod| is_stuck(live, pod))?["metadata"]["name"]);
    Some(format!(
        "Kubernetes does not replace the outdated pod `{name}` while it is not ready: run `kubectl delete pod {name} -n {}`",
        identity.namespace
    ))
}

/// The first pods that have a workload's labels, as an array.
async fn pods_of(session: &Session, identity: &Identity, live: &Json) -> Option<Json> {
    let labels = live["spec"]["selector"]["matchLabels"].as_object()?;
    let selector: Vec<String> = labels.iter().map(|(key, value)| format!("{key}={}", text(value))).collect();
    let parameters = ListParams::default().labels(&selector.join(",")).limit(50);
    let pods = collection(&api_of(kinds::by_manifest("v1", "Pod")?), &identity.namespace).list(&parameters);
    session.send(pods).await.ok()?.body.get_mut("items").map(Json::take)
}

/// The current time, in seconds since 1970.
pub(super) fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}
