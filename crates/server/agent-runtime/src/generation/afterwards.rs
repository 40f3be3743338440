//! Follows the approvals that a generation left pending, for runs and tasks that wait for the agent. A decision on an
//! approval starts a follow-up generation, which may leave approvals of its own.

use super::Outcome;
use super::store::GENERATION;
use crate::guardrails::approvals::APPROVAL;
use crate::guardrails::{Approval, Status};
use crate::{Code, Error, Record, Result, Runtime};
use formwork_model::{Json, ProjectId};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// How far a generation's approvals and their follow-up generations are.
#[derive(Clone, Debug, PartialEq)]
pub enum ApprovalProgress {
    /// A follow-up generation is running. Nothing announces its end, so ask again soon.
    Running,
    /// These approvals wait for a person. A follow-up can ask for new ones.
    Undecided(Vec<String>),
    /// A call was rejected or has expired, so it did not run.
    Refused {
        /// The approval's id.
        approval_id: String,
        /// The approval.
        approval: Box<Approval>,
    },
    /// A guardrail stopped a call that was approved. This is `{status, guardrail_id, reason}`.
    Blocked(Json),
    /// Every call was approved and has succeeded, and this is the outcome of the last follow-up, without its messages
    /// and tokens.
    Done(Box<Outcome>),
}

/// The `output` of a completed generation.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Output {
    pub(super) model: String,
    pub(super) content: String,
    pub(super) finish_reason: String,
    pub(super) object: Option<Json>,
}

/// The properties of a stored generation that this file reads.
#[derive(Deserialize)]
struct Generation {
    status: super::store::Status,
    trace_id: Option<String>,
    stop_reason: Option<String>,
    output: Option<Output>,
    error: Option<Failure>,
}

#[derive(Deserialize)]
struct Failure {
    code: String,
    message: String,
    #[serde(default)]
    meta: Json,
}

/// The reason why an approved call did not succeed. It holds no message content, so a purge of content keeps it.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Unfulfilled {
    /// A guardrail's decision, as it is reported to the model.
    Blocked(Json),
    /// The code of the error.
    Failed(String),
}

/// The error of a follow-up that was cut off when its approved call may have been sent.
pub(super) fn interrupted(approval_id: &str) -> Error {
    let message = "The generation was cut off during or after the approved call, which is never sent twice. Check at \
                   the tool whether it took effect.";
    let error = Error::new(Code::ApprovedCallInterrupted, message).with("approval_id", approval_id);
    error.with("idempotency_key", format!("{approval_id}:1:0"))
}

/// The facts about a generation's end that are stored in the system part of its record.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct EndState {
    #[serde(skip_serializing)]
    pub(super) agent_version: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) approval_ids: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) warnings: Vec<String>,
    /// The encrypted output of a follow-up that a run or task waits for, where generations keep no content.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) awaited: Option<String>,
    /// For a follow-up that runs a call: the approval. It is written when the generation starts.
    #[serde(skip_serializing)]
    pub(super) approved_by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) unfulfilled: Option<Unfulfilled>,
}

/// The ids of the approvals left pending by the agents that a generation called as tools.
pub(super) async fn of_callees(
    runtime: &Runtime,
    project: &ProjectId,
    generation: &str,
) -> Result<Vec<String>> {
    let mut ids = Vec::new();
    for callee in
        runtime.list(project, GENERATION, Some(("initiator_generation_id", generation)), usize::MAX).await?
    {
        ids.extend(callee.system_part::<EndState>()?.approval_ids);
    }
    Ok(ids)
}

/// Follows [`Outcome::approvals`] through their follow-up generations. A refusal or a failure counts only once nothing
/// else runs or waits. A failed call, and a follow-up that failed or waits for a client, are errors that are not
/// transient.
pub async fn after_approvals(
    runtime: &Runtime,
    project: &ProjectId,
    ids: &[String],
) -> Result<ApprovalProgress> {
    use super::store::Status::{Completed, Failed, InProgress, RequiresAction};
    // Visit the approvals breadth first, since each follow-up can add more.
    let mut open: VecDeque<String> = ids.iter().cloned().collect();
    let mut undecided = Vec::new();
    let mut refused = None;
    let mut last = None::<Record>;
    let mut failed = None;
    while let Some(approval_id) = open.pop_front() {
        let approval: Approval = runtime.get(project, APPROVAL, &approval_id).await?.properties()?;
        let status = approval.status;
        let follow_up = approval.follow_up_generation_id.clone();
        match status {
            Status::Pending => undecided.push(approval_id),
            Status::Approved => {}
            Status::Rejected | Status::Expired => {
                refused
                    .get_or_insert(ApprovalProgress::Refused { approval_id, approval: Box::new(approval) });
            }
        }
        let Some(id) = follow_up else { continue };
        let record = runtime.get(project, GENERATION, &id).await?;
        let generation: Generation = record.properties()?;
        let EndState { approval_ids, unfulfilled, .. } = record.system_part()?;
        open.extend(approval_ids);
        let error = match (generation.status, unfulfilled) {
            (InProgress, _) => return Ok(ApprovalProgress::Running),
            (_, Some(Unfulfilled::Blocked(told))) => {
                refused.get_or_insert(ApprovalProgress::Blocked(told));
                continue;
            }
            (_, Some(Unfulfilled::Failed(code))) if generation.error.is_none() => Error {
                code,
                ..Error::new(Code::GenerationInterrupted, "The approved call did not succeed.")
            },
            (Completed, _) => {
                // The follow-up that ended last supplies the outcome.
                last = last.into_iter().chain([record]).max_by_key(|record| record.updated_at);
                continue;
            }
            // After a rejection or expiry, report that, and not the failure of the agent's reaction to it.
            _ if status != Status::Approved => continue,
            (RequiresAction, _) => Error::new(
                Code::GenerationRequiresAction,
                "After the approval, the agent called a client tool, which background work cannot answer.",
            ),
            (Failed, _) => {
                let lost =
                    Error::new(Code::GenerationInterrupted, "The generation after the approval failed.");
                match generation.error {
                    Some(Failure { code, message, meta }) => Error { code, message, meta, ..lost },
                    None => lost,
                }
            }
        };
        failed.get_or_insert(error.with("generation_id", id));
    }
    if let Some(error) = failed
        && undecided.is_empty()
    {
        return Err(error);
    }
    match (refused, last) {
        _ if !undecided.is_empty() => Ok(ApprovalProgress::Undecided(undecided)),
        (Some(refused), _) => Ok(refused),
        (None, Some(record)) => Ok(ApprovalProgress::Done(Box::new(outcome(runtime, &record)?))),
        (None, None) => Err(Error::internal("an approved call has no follow-up generation")),
    }
}

/// Rebuilds the outcome of a completed generation from its record.
fn outcome(runtime: &Runtime, record: &Record) -> Result<Outcome> {
    let generation: Generation = record.properties()?;
    let left: EndState = record.system_part()?;
    let Output { model, content, finish_reason, object } = match (generation.output, left.awaited) {
        (Some(output), _) => output,
        // Where content is not stored, an encrypted copy is kept for the waiting run or task.
        (None, Some(sealed)) => record.parse(&runtime.unseal(&record.id, &sealed)?)?,
        (None, None) => {
            let message = format!("The content of generation '{}' was not kept.", record.id);
            return Err(Error::wire(formwork_model::ErrorCode::GenerationContentUnavailable, message));
        }
    };
    Ok(Outcome {
        generation_id: record.id.clone(),
        trace_id: generation.trace_id.unwrap_or_default(),
        agent_version: left.agent_version,
        model,
        content,
        object,
        finish_reason,
        stop_reason: generation.stop_reason.unwrap_or_default(),
        ..Outcome::default()
    })
}
