//! The record of an approval, and how one is filed. An approval holds a tool call, a node or a transition until a
//! person decides on it, which the top-level module `approvals` handles.

use crate::events;
use crate::{Record, Result, Tx};
use formwork_model::{ActorId, Json, ProjectId, Timestamp};
use formwork_platform::records::{PAUSED, iso, new_id};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The type of the records.
pub const APPROVAL: &str = "approval";
/// After how many seconds an approval expires, unless its guardrail or node says otherwise.
pub const EXPIRES_IN: u64 = 24 * 3600;

/// The tool call, node or transition that waits for an approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "origin", rename_all = "snake_case")]
pub enum ApprovalSubject {
    /// An agent's own call. The decision starts a follow-up generation.
    ToolCall {
        /// The agent.
        agent_id: String,
        /// The generation that made the call.
        generation_id: Option<String>,
        /// Its session.
        session_id: Option<String>,
        /// The run that it is part of.
        orchestration_run_id: Option<String>,
        /// The node of that run.
        node_id: Option<String>,
    },
    /// A node of an orchestration run.
    Node {
        /// The run.
        orchestration_run_id: String,
        /// The node.
        node_id: String,
    },
    /// A transition of a workflow's task.
    TaskTransition {
        /// The task.
        task_id: String,
        /// The name of the transition.
        task_transition: String,
    },
}

/// The call that an approval is about.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Proposed {
    /// The tool, if it is a stored one.
    pub tool_id: Option<String>,
    /// Its name.
    pub tool_name: Option<String>,
    /// The action of a `builtin` or `mcp` tool.
    pub action: Option<String>,
    /// The arguments, without the tool's presets.
    pub arguments: Json,
}

/// The decision on an approval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// There is none yet.
    Pending,
    /// A person approved it.
    Approved,
    /// A person rejected it.
    Rejected,
    /// Nobody decided in time, or it was withdrawn.
    Expired,
}

impl Status {
    /// The name that the API shows.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Approved => "approved",
            Self::Rejected => "rejected",
            Self::Expired => "expired",
        }
    }
}

/// The properties of an approval: `record.properties::<Approval>()`.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct Approval {
    /// The work that waits for it.
    #[serde(flatten)]
    pub subject: ApprovalSubject,
    /// The decision.
    pub status: Status,
    /// The call, if it is about one.
    pub proposed_action: Option<Proposed>,
    /// Who decided.
    pub resolved_by: Option<String>,
    /// Why it was rejected or withdrawn.
    pub resolution_reason: Option<String>,
    /// The arguments that the approver gave instead of the proposed ones.
    pub edited_arguments: Option<Json>,
    /// The generation that the decision started.
    pub follow_up_generation_id: Option<String>,
}

impl Approval {
    /// The arguments to call the tool with: the approver's, or else the proposed ones.
    pub fn arguments(&self) -> Json {
        let proposed = self.proposed_action.as_ref().map(|proposed| &proposed.arguments);
        self.edited_arguments.as_ref().or(proposed).cloned().unwrap_or_default()
    }
}

/// An approval to file.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Filing {
    /// Its id. Filing an id that exists changes nothing, so work that is repeated after a crash can derive one.
    #[serde(skip)]
    pub id: String,
    /// The work that waits for it.
    #[serde(flatten)]
    pub subject: ApprovalSubject,
    /// The call, if it is about one.
    pub proposed_action: Option<Proposed>,
    /// The guardrail that asks for it.
    pub guardrail_id: Option<String>,
    /// That guardrail and its version, as `ID@N`.
    pub policy_version: Option<String>,
    /// Why it is proposed.
    pub reasoning: Option<String>,
    /// Facts for the approver: an object.
    pub evidence: Option<Json>,
    /// Its expected effect.
    pub predicted_impact: Option<String>,
    /// When it expires.
    #[serde(skip)]
    pub expires_at: Timestamp,
    /// The state that a follow-up generation starts from, encrypted for `id`.
    #[serde(skip)]
    pub sealed: Option<String>,
    /// A digest of where the call would go. The call is refused if that changes.
    #[serde(skip)]
    pub destination: Option<String>,
}

impl Filing {
    /// An approval with a new id and no details, which expires `expires_in` seconds after `now`.
    pub fn new(subject: ApprovalSubject, now: Timestamp, expires_in: u64) -> Self {
        Self {
            id: new_id("apr"),
            subject,
            proposed_action: None,
            guardrail_id: None,
            policy_version: None,
            reasoning: None,
            evidence: None,
            predicted_impact: None,
            expires_at: expiry(now, expires_in),
            sealed: None,
            destination: None,
        }
    }

    /// Writes the approval and its event. Call it in the transaction that makes its subject wait.
    pub fn write(self, tx: &mut Tx<'_>, project: &ProjectId, actor: &ActorId) -> Result<Record> {
        if let Some(filed) = tx.find(project, APPROVAL, &self.id)? {
            return Ok(filed);
        }
        let mut properties = json!(self);
        properties["expires_at"] = json!(iso(self.expires_at));
        let approval = tx.create(project, APPROVAL, Some(&self.id), properties, actor)?;
        let waiting = Waiting {
            paused: Some(self.sealed.unwrap_or_default()),
            expires_ms: Some(self.expires_at.0),
            destination: self.destination,
            causes: formwork_platform::work::current_causes(),
        };
        let approval = tx.rewrite(&approval, |_, system| crate::records::merge(system, &waiting))?;
        announce(tx, &approval, "created")?;
        Ok(approval)
    }
}

/// The time `seconds` after `now`, and ten years after it at most.
pub(crate) fn expiry(now: Timestamp, seconds: u64) -> Timestamp {
    now.plus(seconds.min(3650 * 24 * 3600) * 1000)
}

/// The server-maintained (`system`) part of an approval's record.
#[derive(Serialize, Deserialize)]
pub(crate) struct Waiting {
    /// The encrypted state for the agent's follow-up generation, or an empty string. It is removed by the decision, so
    /// the expiry sweep finds pending approvals by it.
    pub(crate) paused: Option<String>,
    pub(crate) expires_ms: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) destination: Option<String>,
    /// The event triggers that led to it. Its expiry inherits them, since no person takes part in that.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) causes: Vec<String>,
}

/// The properties that a decision sets on an approval.
#[derive(Clone, Debug, Serialize)]
#[expect(clippy::struct_field_names, reason = "the names are those of the properties")]
pub(crate) struct Resolution {
    pub(crate) status: Status,
    pub(crate) resolved_by: Option<ActorId>,
    pub(crate) resolution_reason: Option<String>,
    pub(crate) edited_arguments: Option<Json>,
    pub(crate) follow_up_generation_id: Option<String>,
}

impl Resolution {
    pub(crate) fn from_status(status: Status) -> Self {
        Self {
            status,
            resolved_by: None,
            resolution_reason: None,
            edited_arguments: None,
            follow_up_generation_id: None,
        }
    }

    /// Stores it on a pending approval, with its event.
    pub(crate) fn write(&self, tx: &mut Tx<'_>, approval: &Record) -> Result<Record> {
        let approval = tx.rewrite(approval, |properties, system| {
            if let Some(properties) = properties.as_object_mut() {
                crate::records::merge(properties, self);
            }
            system.shift_remove(PAUSED);
        })?;
        announce(tx, &approval, self.status.as_str())?;
        Ok(approval)
    }
}

/// Emits the event `approvals.<what>`.
fn announce(tx: &mut Tx<'_>, approval: &Record, what: &str) -> Result<()> {
    events::emit_about(tx, approval, &format!("approvals.{what}"), &json!({ "approval": approval.shown()? }))
}
