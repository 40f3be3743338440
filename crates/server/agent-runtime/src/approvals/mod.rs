//! The routes that approve or reject an approval, and the sweep that expires approvals.
//!
//! An approval is a record that holds a tool call, an orchestration node or a task's transition until a person decides
//! on it. The `guardrails` module creates these records.

mod decision;

use crate::guardrails::approvals::{APPROVAL, Resolution, Waiting};
use crate::guardrails::{Approval, Status};
use crate::route::{Call, Reply, Route};
use crate::{Code, Error, Record, Result, Runtime};
use decision::Decision;
use formwork_http::Method;
use formwork_model::{ErrorCode, Json, Timestamp};
use formwork_platform::records::{PAUSED, marked};
use formwork_platform::work::restored;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

const RESOLVE: &str = "approvals:ResolveApproval";
/// How often expired approvals are looked for.
const SWEEP_INTERVAL: Duration = Duration::from_secs(15);

/// Whether the approval's expiry time has passed.
fn is_due(approval: &Record, now: Timestamp) -> bool {
    approval
        .system_part::<Waiting>()
        .is_ok_and(|waiting| waiting.expires_ms.is_some_and(|expires| expires <= now.0))
}

/// Stores the decision "expired" on an approval.
async fn expire(runtime: &Runtime, approval: Record) -> Result<Record> {
    // Events of the expiry count as caused by the event triggers that led to the approval.
    let causes = approval.system_part::<Waiting>()?.causes;
    let decision = Decision { approval, resolution: Resolution::from_status(Status::Expired), permit: None };
    crate::causes::scope(causes, decision.store(runtime)).await
}

/// Expires the pending approvals whose time is over at `now`, except those that a restore has paused.
pub async fn expire_approvals(runtime: &Runtime, now: Timestamp) -> Result<()> {
    // Every pending approval has the `PAUSED` mark. They are read 50 at a time.
    let mut query = marked(APPROVAL, PAUSED, 50);
    loop {
        let page = runtime.reader.objects(&query).await?.items;
        if page.is_empty() {
            return Ok(());
        }
        for approval in page.into_iter().filter_map(Record::from_object).collect::<Vec<_>>() {
            // An expired approval drops out of the query, so the offset moves only past those that stay. Expiring fails
            // if another process has decided first.
            let waits = !is_due(&approval, now) || restored::is_marked(&approval);
            if waits || expire(runtime, approval).await.is_err() {
                query.offset += 1;
            }
        }
    }
}

/// Looks for expired approvals at a fixed interval. Never returns.
pub(crate) async fn serve(runtime: &Runtime) {
    loop {
        if let Err(error) = Box::pin(expire_approvals(runtime, runtime.now())).await {
            tracing::warn!(%error, "cannot look for expired approvals");
        }
        tokio::time::sleep(SWEEP_INTERVAL).await;
    }
}

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::new(
            Method::POST,
            "/approvals/{approval_id}/approve",
            "approveApproval",
            "Approve a tool call, a node or a transition",
            approve,
        )
        .permission(RESOLVE)
        .body(&[("arguments", "object", "Arguments to use instead of the proposed ones.")])
        .answers(200)
        .refuses(&[409, 429]),
        Route::new(
            Method::POST,
            "/approvals/{approval_id}/reject",
            "rejectApproval",
            "Reject a tool call, a node or a transition",
            reject,
        )
        .permission(RESOLVE)
        .body(&[("reason*", "string", "Why. The agent is told this.")])
        .answers(200)
        .refuses(&[409]),
    ]
}

/// Authorises a request to decide on a pending approval, and prepares the decision without storing it.
async fn prepare_decision(runtime: &Runtime, call: &Call, status: Status) -> Result<Decision> {
    let (caller, approval, permit) = call.authorise(runtime, RESOLVE, APPROVAL).await?;
    if call.is_from_tool() {
        return Err(Error::wire(ErrorCode::Forbidden, "A tool cannot decide on an approval."));
    }
    decision::ensure_pending(&approval)?;
    // The sweep may not have reached this approval yet.
    if is_due(&approval, runtime.now()) {
        return Err(decision::expired(&expire(runtime, approval).await?));
    }
    let resolution =
        Resolution { resolved_by: Some(caller.actor().clone()), ..Resolution::from_status(status) };
    Ok(Decision { approval, resolution, permit: Some(permit) })
}

/// Handles `POST /approvals/{id}/approve`, optionally with edited arguments for the tool call.
async fn approve(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    #[derive(Deserialize)]
    struct Body {
        arguments: Option<serde_json::Map<String, Json>>,
    }
    let mut decision = prepare_decision(&runtime, &call, Status::Approved).await?;
    let edited = call.body::<Body>()?.arguments.map(Json::Object);
    if edited.is_some() && decision.approval.properties::<Approval>()?.proposed_action.is_none() {
        return Err(Error::invalid("This approval is not about a tool call. Leave `arguments` out."));
    }
    decision.resolution.edited_arguments = edited;
    Box::pin(decision.check_call(&runtime)).await?;
    // A 401 here means that the caller who started the work has lost access. Passed on, it would tell the approver that
    // their own token is invalid.
    let stored = decision.store(&runtime).await.map_err(|error| match error.status {
        401 => Error::new(Code::ApprovalCallerUnavailable, error.message),
        _ => error,
    });
    answer(&runtime, &stored?).await
}

/// Handles `POST /approvals/{id}/reject`, which requires a reason.
async fn reject(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    #[derive(Deserialize)]
    struct Body {
        reason: Option<String>,
    }
    let mut decision = prepare_decision(&runtime, &call, Status::Rejected).await?;
    let reason = call.body::<Body>()?.reason.filter(|reason| !reason.trim().is_empty());
    decision.resolution.resolution_reason =
        Some(reason.ok_or_else(|| Error::invalid("`reason` must not be empty"))?);
    answer(&runtime, &decision.store(&runtime).await?).await
}

/// Continues the run that waited for the decision, if any, and responds with the approval.
async fn answer(runtime: &Runtime, decided: &Record) -> Result<Reply> {
    decision::continue_waiting_run(runtime, decided).await?;
    Ok(Reply::Json(200, decided.shown()?))
}
