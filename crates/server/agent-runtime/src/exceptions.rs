//! Exceptions: failures that nobody was waiting for, kept until a person resolves them.

use crate::listing::{Listing, new_object, shown};
use crate::route::{Call, Reply, Route};
use crate::{Code, Error, Record, Result, Runtime, Tx};
use formwork_http::Method;
use formwork_model::{Json, ProjectId};
use formwork_platform::records::iso;
use formwork_store_core::{NewObject, ObjectChange, StoredObject, UniqueKey, encode_over};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::Arc;

pub(crate) const TYPE: &str = "exception";
const GET: &str = "exceptions:GetException";
const ACKNOWLEDGE: &str = "exceptions:AcknowledgeException";
const RESOLVE: &str = "exceptions:ResolveException";
const LONGEST_NOTE: usize = 4096;
const LIST: Listing = Listing {
    type_name: TYPE,
    permission: ("exceptions:ListExceptions", TYPE),
    filters: &["status", "severity", "kind"],
    indexed: &[],
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    RunFailed,
    GuardrailTripwire,
    ApprovalExpired,
    QuotaUnpriced,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    Open,
    Acknowledged,
    Resolved,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Severity {
    Warning,
    Critical,
}

/// The run, node and agent in which a failure happened, as far as its event names them.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_field_names, reason = "the names that the API shows")]
pub(crate) struct FailureOrigin {
    #[serde(alias = "orchestrationRunId")]
    orchestration_run_id: Option<String>,
    #[serde(alias = "nodeId")]
    node_id: Option<String>,
    #[serde(alias = "agentId")]
    agent_id: Option<String>,
}

/// One occurrence. Those with the same kind, title and place count as one exception while it is open.
#[derive(Serialize, Deserialize)]
pub(crate) struct Occurrence {
    pub(crate) kind: Kind,
    pub(crate) title: String,
    pub(crate) detail: Json,
    /// The guardrail of a tripwire and its version, as `ID@N`.
    pub(crate) guardrail_version: Option<String>,
    #[serde(flatten)]
    pub(crate) place: FailureOrigin,
}

/// The stored document of an exception.
#[derive(Serialize, Deserialize)]
struct Exception {
    #[serde(flatten)]
    first: Occurrence,
    status: Status,
    severity: Severity,
    occurrence_count: u64,
    last_seen_at: String,
    updated_at: String,
    acknowledged_by: Option<String>,
    resolved_by: Option<String>,
    resolution_note: Option<String>,
}

impl Occurrence {
    /// The occurrence that an event about the object `id` causes, if the event reports a failure.
    pub(crate) fn of_event(name: &str, id: &str, data: &Json) -> Option<Self> {
        let place = |data: &Json| FailureOrigin::deserialize(data).unwrap_or_default();
        let (kind, title, detail, place) = match name {
            "orchestration_runs.failed" => {
                let place =
                    FailureOrigin { orchestration_run_id: Some(id.to_owned()), ..FailureOrigin::default() };
                let detail = json!({ "code": data.pointer("/error/code") });
                (Kind::RunFailed, format!("Orchestration run '{id}' failed"), detail, place)
            }
            "approvals.expired" => {
                let place = place(data.get("approval").unwrap_or(data));
                (
                    Kind::ApprovalExpired,
                    format!("Approval '{id}' expired"),
                    json!({ "approval_id": id }),
                    place,
                )
            }
            "guardrail.tripwire" => {
                let title = format!("A guard did not hold for a call of '{id}'");
                (Kind::GuardrailTripwire, title, data.clone(), place(data))
            }
            _ => return None,
        };
        let guardrail_version = data["guardrailVersion"].as_str().map(str::to_owned);
        Some(Self { kind, title, detail, guardrail_version, place })
    }

    /// The unique key by which a repeated occurrence finds its open exception.
    fn key(&self) -> UniqueKey {
        UniqueKey { key: "open".to_owned(), value: json!([self.kind, self.title, self.place]).to_string() }
    }

    /// Records the occurrence. Returns the new exception, or `None` if an open one had its count increased instead.
    pub(crate) fn file(self, tx: &mut Tx<'_>, project: &ProjectId) -> Result<Option<StoredObject>> {
        let key = self.key();
        let now = iso(tx.now()?);
        if let Some(open) = tx.raw.find(Some(project), TYPE, &key)?.and_then(Record::from_object) {
            change(tx, &open, |exception| {
                exception.occurrence_count += 1;
                exception.last_seen_at = now;
            })?;
            return Ok(None);
        }
        let doc = json!(Exception {
            severity: if self.kind == Kind::RunFailed { Severity::Critical } else { Severity::Warning },
            first: self,
            status: Status::Open,
            occurrence_count: 1,
            last_seen_at: now.clone(),
            updated_at: now,
            acknowledged_by: None,
            resolved_by: None,
            resolution_note: None,
        });
        Ok(Some(tx.raw.insert(NewObject { keys: vec![key], ..new_object(TYPE, "exc", Some(project), doc) })?))
    }
}

/// Applies a change to an exception and stores it. Fails if the exception is resolved.
fn change(tx: &mut Tx<'_>, record: &Record, change: impl FnOnce(&mut Exception)) -> Result<StoredObject> {
    let mut exception: Exception = record.decode()?;
    if exception.status == Status::Resolved {
        let message = format!("Exception '{}' is already resolved.", record.id);
        return Err(Error::new(Code::ExceptionAlreadyResolved, message));
    }
    change(&mut exception);
    exception.updated_at = iso(tx.now()?);
    Ok(tx.raw.update(ObjectChange {
        id: record.id.clone(),
        expected_version: Some(record.version),
        // Only an open exception keeps its key, so an occurrence after an acknowledgement creates a new one.
        keys: (exception.status == Status::Open).then(|| exception.first.key()).into_iter().collect(),
        doc: encode_over(&exception, &record.doc),
        links: Vec::new(),
    })?)
}

async fn list(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    LIST.page(&runtime, &call).await
}

async fn get(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let record = runtime.readable(&call.caller()?, GET, TYPE, call.id(0)).await?;
    Ok(Reply::Json(200, shown(&record)))
}

/// Authorises `action`, and applies `decide` to the exception that the request names. `decide` gets the caller's id.
async fn settle(
    runtime: &Runtime,
    call: &Call,
    action: &str,
    decide: impl FnOnce(&mut Exception, String) + Send + 'static,
) -> Result<Reply> {
    let (caller, record, permit) = call.authorise(runtime, action, TYPE).await?;
    let actor = caller.actor().to_string();
    let changed = runtime.write(move |tx| {
        tx.audit(permit)?;
        let record = tx.get(&record.project, TYPE, &record.id)?;
        change(tx, &record, |exception| decide(exception, actor))
    });
    Ok(Reply::Json(200, shown(&changed.await?)))
}

/// Marks an exception as seen. The first caller to do so is recorded.
async fn acknowledge(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    settle(&runtime, &call, ACKNOWLEDGE, |exception, actor| {
        exception.status = Status::Acknowledged;
        exception.acknowledged_by.get_or_insert(actor);
    })
    .await
}

/// Closes an exception, with an optional note.
async fn resolve(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    #[derive(Deserialize)]
    struct Body {
        note: Option<String>,
    }
    let Body { note } = call.body()?;
    if note.as_ref().is_some_and(|note| note.len() > LONGEST_NOTE) {
        return Err(Error::invalid(format!("`note` can have {LONGEST_NOTE} bytes at most")));
    }
    settle(&runtime, &call, RESOLVE, |exception, actor| {
        exception.status = Status::Resolved;
        exception.resolved_by = Some(actor);
        exception.resolution_note = note;
    })
    .await
}

pub(crate) fn routes() -> Vec<Route> {
    let one = "/exceptions/{exception_id}";
    let seen = "/exceptions/{exception_id}/acknowledge";
    let done = "/exceptions/{exception_id}/resolve";
    vec![
        LIST.describe(Route::new(
            Method::GET,
            "/exceptions",
            "listExceptions",
            "List exceptions, newest first",
            list,
        )),
        Route::new(Method::GET, one, "getException", "Show an exception", get).permission(GET).answers(200),
        Route::new(Method::POST, seen, "acknowledgeException", "Mark an exception as seen", acknowledge)
            .permission(ACKNOWLEDGE)
            .answers(200)
            .refuses(&[409]),
        Route::new(Method::POST, done, "resolveException", "Close an exception", resolve)
            .permission(RESOLVE)
            .body(&[("note", "string", "What was done about it.")])
            .answers(200)
            .refuses(&[409]),
    ]
}
