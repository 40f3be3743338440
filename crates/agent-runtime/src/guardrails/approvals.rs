//! Approvals: tool calls that wait for a person.

use crate::generation::{self, Decided, FollowUp};
use crate::jobs::{self, Event};
use crate::route::{Call, Reply, Route};
use crate::{Error, Permit, Record, Result, Runtime, Tx};
use formwork_http::Method;
use formwork_model::{ActorId, Json, ProjectId, Timestamp, WireCode};
use formwork_platform::records::{PAUSED, iso, marked};
use formwork_platform::work::restored;
use serde_json::json;
use std::sync::Arc;

const APPROVAL: &str = "approval";
const RESOLVE: &str = "approvals:ResolveApproval";
/// When it expires, in the system part.
const EXPIRES: &str = "expires_ms";

/// An approval to write with the end of its generation.
pub(crate) struct Filing {
    project: ProjectId,
    id: String,
    actor: ActorId,
    properties: Json,
    sealed: String,
    expires_at: i64,
}

impl Filing {
    pub(crate) fn new(runtime: &Runtime, follow_up: &FollowUp) -> Self {
        let (held, attribution) = (&follow_up.held, &follow_up.settings.attribution);
        let properties = json!({
            "agent_id": attribution.agent_id,
            "generation_id": attribution.generation_id,
            "session_id": attribution.session_id,
            "guardrail_id": held.guardrail_id,
            "proposed_action": {
                "tool_id": held.tool_id,
                "tool_name": held.call.tool_name,
                "action": held.action,
                "arguments": held.call.args,
            },
            "reasoning": Some(&held.reasoning).filter(|text| !text.is_empty()),
            "expires_at": iso(Timestamp(held.expires_at)),
        });
        Self {
            project: attribution.caller.project.clone(),
            id: held.approval_id.clone(),
            actor: attribution.caller.actor.clone(),
            properties,
            sealed: runtime.seal(&held.approval_id, &json!(follow_up)),
            expires_at: held.expires_at,
        }
    }

    pub(crate) fn write(self, tx: &mut Tx<'_>) -> Result<()> {
        let approval = tx.create(&self.project, APPROVAL, Some(&self.id), self.properties, &self.actor)?;
        let approval = tx.rewrite(&approval, |_, system| {
            system.extend([
                (PAUSED.to_owned(), json!(self.sealed)),
                (EXPIRES.to_owned(), json!(self.expires_at)),
            ]);
        })?;
        announce(tx, &approval, "created")
    }
}

fn announce(tx: &mut Tx<'_>, approval: &Record, what: &str) -> Result<()> {
    let (name, data) = (format!("approvals.{what}"), json!({ "approval": approval.shown()? }));
    let (project, resource_id) = (&approval.project, approval.id.as_str());
    jobs::emit(tx, &Event { project, name: &name, resource_type: APPROVAL, resource_id, data })
}

fn is_expired(approval: &Record, now: Timestamp) -> bool {
    approval.system(EXPIRES).as_i64().is_some_and(|expires| expires <= now.0)
}

fn expired(approval: &Record) -> Error {
    Error::new(
        409,
        "APPROVAL_EXPIRED",
        format!("Approval '{}' has expired. Ask the agent again.", approval.id),
    )
}

fn demand_pending(approval: &Record) -> Result<()> {
    match approval.text("status").unwrap_or_default() {
        "pending" => Ok(()),
        "expired" => Err(expired(approval)),
        status => {
            let message = format!("Approval '{}' is already {status}.", approval.id);
            Err(Error::new(409, "APPROVAL_ALREADY_RESOLVED", message))
        }
    }
}

/// A decision to store.
struct Resolution {
    approval: Record,
    status: &'static str,
    /// The other properties to set.
    more: Json,
    permit: Option<Permit>,
}

impl Resolution {
    /// Stores it, unless another decision came first.
    fn write(self, tx: &mut Tx<'_>, follow_up: Option<&str>) -> Result<Record> {
        let approval = tx.get(&self.approval.project, APPROVAL, &self.approval.id)?;
        demand_pending(&approval)?;
        self.permit.map_or(Ok(()), |permit| tx.audit(permit))?;
        let approval = tx.rewrite(&approval, |properties, system| {
            properties["status"] = json!(self.status);
            properties["follow_up_generation_id"] = json!(follow_up);
            for (name, value) in self.more.as_object().into_iter().flatten() {
                properties[name] = value.clone();
            }
            system.shift_remove(PAUSED);
        })?;
        announce(tx, &approval, self.status)?;
        Ok(approval)
    }

    /// Stores a refusal. With `told`, the agent gets to react to it; if it cannot, the refusal still stands.
    async fn refuse(self, runtime: &Runtime, told: Option<String>) -> Result<Record> {
        let Some(told) = told else { return runtime.write(move |tx| self.write(tx, None)).await };
        let (approval, more) = (self.approval.clone(), self.more.clone());
        let plain = Self { approval, status: self.status, more, permit: self.permit.clone() };
        let reacting = async {
            let follow_up = follow_up_of(runtime, &self.approval)?;
            generation::follow_up(runtime, follow_up, Decided::Tell(told), |tx, id| self.write(tx, Some(id)))
                .await
        };
        match Box::pin(reacting).await {
            Ok(approval) => Ok(approval),
            Err(error) => {
                tracing::warn!(approval = plain.approval.id, %error, "the agent is not told of a decision");
                runtime.write(move |tx| plain.write(tx, None)).await
            }
        }
    }
}

fn follow_up_of(runtime: &Runtime, approval: &Record) -> Result<FollowUp> {
    let state = runtime.unseal(&approval.id, approval.system(PAUSED).as_str().unwrap_or_default())?;
    serde_json::from_value(state).map_err(|_| Error::internal("the state of an approval cannot be read"))
}

fn not_run(approval: &Record, why: &str) -> String {
    let tool = approval.get("proposed_action")["tool_name"].as_str().unwrap_or_default();
    format!("The call of `{tool}` that waited for approval {} did not run: {why}", approval.id)
}

async fn expire(runtime: &Runtime, approval: Record) -> Result<Record> {
    let agent =
        runtime.find(&approval.project, "agent", approval.text("agent_id").unwrap_or_default()).await?;
    let reacts = agent.is_some_and(|agent| agent.text("on_approval_expiry") == Some("react"));
    let told = reacts.then(|| not_run(&approval, "nobody approved it in time."));
    Resolution { approval, status: "expired", more: Json::Null, permit: None }.refuse(runtime, told).await
}

/// Expires the pending approvals whose time is over at `now`, except those that a restore has paused.
pub async fn expire_approvals(runtime: &Runtime, now: Timestamp) -> Result<()> {
    let mut query = marked(APPROVAL, PAUSED, 50);
    loop {
        let page = runtime.reader.objects(&query).await?.items;
        if page.is_empty() {
            return Ok(());
        }
        for approval in page.into_iter().filter_map(Record::of).collect::<Vec<_>>() {
            // One that expires leaves the list. Another process may have been first.
            let waits = !is_expired(&approval, now) || restored::is_marked(&approval);
            if waits || expire(runtime, approval).await.is_err() {
                query.offset += 1;
            }
        }
    }
}

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::new(
            Method::POST,
            "/approvals/{approval_id}/approve",
            "approveApproval",
            "Approve a tool call",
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
            "Reject a tool call",
            reject,
        )
        .permission(RESOLVE)
        .body(&[("reason*", "string", "Why. The agent is told this.")])
        .answers(200)
        .refuses(&[409]),
    ]
}

/// The pending approval that a request decides on.
async fn resolving(runtime: &Runtime, call: &Call, status: &'static str) -> Result<Resolution> {
    let caller = call.caller()?;
    let approval = runtime.named(&caller, APPROVAL, call.id(0)).await?;
    let permit = runtime.authorise(&caller, RESOLVE, &approval).await?;
    if call.is_from_tool() {
        return Err(Error::wire(WireCode::Forbidden, "A tool cannot decide on an approval."));
    }
    demand_pending(&approval)?;
    if is_expired(&approval, runtime.now()) {
        return Err(expired(&expire(runtime, approval).await?));
    }
    Ok(Resolution { approval, status, more: json!({ "resolved_by": caller.actor() }), permit: Some(permit) })
}

async fn approve(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut resolution = resolving(&runtime, &call, "approved").await?;
    let edited = call.field::<serde_json::Map<String, Json>>("arguments")?.map(Json::Object);
    resolution.more["edited_arguments"] = json!(edited);
    let follow_up = follow_up_of(&runtime, &resolution.approval)?;
    let decided = Decided::Run(edited.unwrap_or_else(|| follow_up.held.call.args.clone()));
    let settled =
        generation::follow_up(&runtime, follow_up, decided, |tx, id| resolution.write(tx, Some(id))).await;
    // A 401 would say that the approver's own token is not valid.
    let settled = settled.map_err(|error| match error.status {
        401 => Error::new(409, "APPROVAL_CALLER_UNAVAILABLE", error.message),
        _ => error,
    });
    Ok(Reply::Json(200, settled?.shown()?))
}

async fn reject(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut resolution = resolving(&runtime, &call, "rejected").await?;
    let reason = call.field::<String>("reason")?.filter(|reason| !reason.trim().is_empty());
    let reason = reason.ok_or_else(|| Error::invalid("`reason` must not be empty"))?;
    let told = not_run(&resolution.approval, &format!("it was rejected. The reason: {reason}"));
    resolution.more["resolution_reason"] = json!(reason);
    Ok(Reply::Json(200, resolution.refuse(&runtime, Some(told)).await?.shown()?))
}
