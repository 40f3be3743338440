//! Tool calls outside an agent's loop, for work that can follow a guardrail's decision or wait for an approval.

use super::approvals::{ApprovalSubject, Filing, Proposed};
use super::{Decision, Gate, judge};
use crate::tools::{Invocation, Scope, Tool};
use crate::{Caller, Record, Result, Runtime};
use formwork_model::{Json, Timestamp};
use serde::{Deserialize, Serialize};

/// The outcome of a tool call that guardrails have checked.
#[derive(Clone, Debug, PartialEq)]
pub enum Judged {
    /// It ran, and this is its result.
    Allowed(Json),
    /// It did not run.
    Blocked {
        /// `blocked` or `tripwire`.
        label: &'static str,
        /// `{status, guardrail_id, reason}`.
        told: Json,
    },
    /// It did not run, and may once a person has approved it.
    NeedsApproval(HeldCall),
}

/// A call that needs an approval.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HeldCall {
    /// The call.
    pub proposed: Proposed,
    /// The guardrail that holds it.
    pub guardrail_id: String,
    /// That guardrail and its version.
    pub policy_version: Option<String>,
    /// For how many seconds it may be approved.
    pub expires_in: u64,
    /// A digest of where it would go.
    pub destination: String,
}

impl HeldCall {
    /// The approval to file for it.
    pub fn filing(self, subject: ApprovalSubject, now: Timestamp) -> Filing {
        Filing {
            proposed_action: Some(self.proposed),
            guardrail_id: Some(self.guardrail_id),
            policy_version: self.policy_version,
            destination: Some(self.destination),
            ..Filing::new(subject, now, self.expires_in)
        }
    }
}

/// Asks the guardrails of the project and the tool, and calls the tool if they allow it. The caller checks the
/// permission, and files a held call under `approval_id`.
pub async fn try_call(
    runtime: &Runtime,
    caller: &Caller,
    tool: &Record,
    call: Invocation,
    approval_id: &str,
) -> Result<Judged> {
    attempt(runtime, caller, tool, call, Some(approval_id)).await
}

/// The same for a call that a person has approved, with [`Approval::arguments`](super::Approval::arguments) as its
/// input. It never needs another approval, but a guardrail can still block it.
pub async fn call_approved(
    runtime: &Runtime,
    caller: &Caller,
    tool: &Record,
    call: Invocation,
) -> Result<Judged> {
    attempt(runtime, caller, tool, call, None).await
}

/// Asks the guardrails, and calls the tool if they allow it. `approval_id` is the id under which a held call would be
/// filed, or `None` for a call that is already approved.
async fn attempt(
    runtime: &Runtime,
    caller: &Caller,
    record: &Record,
    call: Invocation,
    approval_id: Option<&str>,
) -> Result<Judged> {
    let gate = Gate::of_project(runtime, &record.project).await?;
    let tool = Tool::from_record(runtime, record)?;
    let scope = Scope::new(runtime, caller, &record.project, &gate);
    let scope = Scope { idempotency_key: call.idempotency_key, approved: approval_id.is_none(), ..scope };
    let action = tool.action(call.action.as_deref())?;
    let arguments = tool.arguments(caller, call.input.clone())?;
    let verdict = judge(&scope, Some(&tool), action, &arguments, approval_id).await?;
    Ok(match verdict.decision {
        Decision::Execute => Judged::Allowed(tool.execute(&scope, action, arguments).await?),
        Decision::Tripwire | Decision::Blocked => {
            Judged::Blocked { label: verdict.decision.name(), told: verdict.told() }
        }
        Decision::Approval => Judged::NeedsApproval(HeldCall {
            proposed: Proposed {
                tool_id: tool.id.clone(),
                tool_name: Some(tool.name().to_owned()),
                action: action.map(str::to_owned),
                // The approver sees the caller's input, without the tool's presets.
                arguments: call.input,
            },
            policy_version: verdict.policy_version(),
            guardrail_id: verdict.guardrail_id,
            expires_in: verdict.expires_in,
            destination: tool.destination(runtime, &record.project).await?,
        }),
    })
}
