//! Moves a workflow task along a transition, holds transitions that need approval, and limits consecutive automated
//! moves.

use crate::guardrails::{Approval, ApprovalSubject, EXPIRES_IN, Filing, Status};
use crate::{Code, Error, Record, Result, Tx};
use formwork_model::ActorId;
use formwork_platform::work::tasks::{self, Move, Moved, TaskState};
use serde_json::json;

/// How many moves in a row actions and tools may make.
const LONGEST_CHAIN: u32 = 50;

/// Takes a transition, or files the approval that it needs. A refusal has written nothing.
pub(super) fn take(tx: &mut Tx<'_>, task: &Record, request: Move) -> Result<Record> {
    let id = &task.id;
    let name = &request.transition;
    if request.by.is_machine && TaskState::from_task(task)?.automation_chain_depth >= LONGEST_CHAIN {
        let message = format!(
            "Task '{id}' has made {LONGEST_CHAIN} moves in a row without a person, so '{name}' was not taken. Check the \
             workflow for a cycle, and go on with `formwork transition-task`."
        );
        return Err(Error::new(Code::TaskAutomationChainLimit, message).with("limit", LONGEST_CHAIN));
    }
    let object = match tasks::transition(tx.raw, tx.env, task, &request)? {
        Moved::Done(object) => object,
        Moved::NeedsApproval(to) => {
            let subject =
                ApprovalSubject::TaskTransition { task_id: id.clone(), task_transition: name.clone() };
            let comment =
                request.comment.as_ref().map(|comment| format!(" The request's comment: {comment}"));
            let filing = Filing {
                reasoning: Some(format!(
                    "'{name}' moves task '{id}' to '{to}'.{}",
                    comment.unwrap_or_default()
                )),
                evidence: request.payload.as_ref().map(|changes| json!({ "payload_changes": changes })),
                ..Filing::new(subject, tx.now()?, EXPIRES_IN)
            };
            let approval = filing.write(tx, &task.project, &request.by.actor)?;
            // The task stays in its state, and keeps the request until the approval is decided.
            tasks::hold(tx.raw, tx.env, task, request, approval.object.id)?
        }
    };
    tx.wake();
    Ok(Record { object, project: task.project.clone() })
}

/// Applies the decision on approval `id` to the task that waits for it, in the decision's transaction. An approval
/// takes the transition; otherwise the task stays in its state.
pub(crate) fn decided(tx: &mut Tx<'_>, id: &str, approval: &Approval) -> Result<()> {
    // An expiry has no person behind it, so the approval itself is named as the actor.
    let actor = ActorId::from(approval.resolved_by.as_deref().unwrap_or(id));
    for task in tasks::awaiting(tx.raw, id)? {
        let why = match (approval.status, &approval.resolution_reason) {
            (Status::Approved, _) => {
                tasks::approve(tx.raw, tx.env, &task, &actor)?;
                continue;
            }
            (Status::Rejected, Some(reason)) => format!("Approval {id} was rejected: {reason}"),
            _ => format!("Approval {id} expired."),
        };
        tasks::release(tx.raw, tx.env, &task, &why, &actor)?;
    }
    tx.wake();
    Ok(())
}
