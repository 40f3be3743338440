//! Tool calls outside an agent's loop, for work that can follow a guardrail's decision or wait for an approval.

use super::approvals::{ApprovalSubject, Filing, Proposed};
use super::{Decision, Gate, judge};
use crate::tools::{Invocation, Scope, Tool};
use crate::{Caller, Record, Result, Runtime};
use formwork_model::Json;

/// The outcome of a tool call that guardrails have checked.
#[derive(Clone, Debug, PartialEq)]
pub enum Judged {
    /// It ran, and this is its result.
    Allowed(Json),
    /// It did not run. This is `{status, guardrail_id, reason}`.
    Blocked(Json),
    /// It did not run, and may once a person has approved it.
    NeedsApproval(Box<Filing>),
}

/// Asks the guardrails of the project and the tool, and calls the tool if they allow it. The caller checks the
/// permission, and files a held call under `approval_id`.
///
/// A call that a person has approved has no `approval_id`. It never needs another approval, but a guardrail can still
/// block it.
pub async fn try_call(
    runtime: &Runtime,
    caller: &Caller,
    record: &Record,
    call: Invocation,
    subject: ApprovalSubject,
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
        Decision::Tripwire | Decision::Blocked => Judged::Blocked(verdict.told()),
        Decision::Approval => Judged::NeedsApproval(Box::new(Filing {
            proposed_action: Some(Proposed {
                tool_id: tool.id.clone(),
                tool_name: Some(tool.name().to_owned()),
                action: action.map(str::to_owned),
                // The approver sees the caller's input, without the tool's presets.
                arguments: call.input,
            }),
            policy_version: verdict.policy_version(),
            guardrail_id: Some(verdict.guardrail_id),
            destination: Some(tool.destination(runtime, &record.project).await?),
            ..Filing::new(subject, runtime.now(), verdict.expires_in)
        })),
    })
}
