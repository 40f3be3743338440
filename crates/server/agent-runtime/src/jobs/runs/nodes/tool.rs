//! Executes the `tool` and `poll` nodes of an orchestration run. Guardrails may block a tool call, or hold it for a
//! person's approval.

use super::approval::{blocked, decided};
use super::execution::{Effects, Execution};
use crate::guardrails::{self, Approval, Judged, Status};
use crate::jobs::runs::graph::Decision;
use crate::jobs::runs::progress::NodeOutcome;
use crate::jobs::{call_tool, permitted_tool};
use crate::tools::{Invocation, Tool};
use crate::{Code, Error, Result, logic};
use formwork_model::Json;
use serde_json::json;

const MOST_POLLS: u64 = 1000;

impl Execution<'_> {
    /// Calls the node's tool, or continues a call that was held for approval.
    pub(super) async fn tool(&self, effects: &mut Effects) -> Result<NodeOutcome> {
        let Some(filed) = self.own_approval().await? else { return self.call(None, effects).await };
        let approval: Approval = filed.properties()?;
        // The run must have stored its wait for the approval before the call is sent. Thus an interruption after that
        // wait means that the call may have been sent.
        if self.task.approvals.is_empty() || approval.status == Status::Pending {
            return self.await_own(&filed, effects);
        }
        if approval.status != Status::Approved {
            return Ok(decided(&filed.id, &approval));
        }
        if self.task.was_interrupted {
            let message = "The process ended during the approved call, which is never sent twice. Check at the tool \
                           whether it took effect.";
            let error = Error::new(Code::ApprovedCallInterrupted, message).with("approval_id", &*filed.id);
            return Err(error.with("idempotency_key", self.key()));
        }
        let destination = filed.system_part::<guardrails::approvals::Waiting>()?.destination;
        let tool = Tool::load(self.runtime, &self.run.project, &self.node.tool_id).await?;
        tool.ensure_same_destination(self.runtime, &self.run.project, destination.as_deref()).await?;
        self.call(Some(approval.arguments()), effects).await
    }

    /// Calls the tool under its guardrails, with the node's input or with the arguments that were approved.
    async fn call(&self, approved: Option<Json>, effects: &mut Effects) -> Result<NodeOutcome> {
        let runtime = self.runtime;
        let caller = self.caller().await?;
        let is_approved = approved.is_some();
        let tool = permitted_tool(runtime, &caller, &self.run.project, &self.node.tool_id).await?;
        let call = self.invocation(approved.unwrap_or_else(|| self.task.input.clone()), self.key());
        let approval_id = (!is_approved).then(|| self.approval_id());
        let judged =
            guardrails::try_call(runtime, &caller, &tool, call, self.subject(), approval_id.as_deref());
        // The node's result is an object or a list, so any other value is wrapped.
        let artifact = match Box::pin(judged).await? {
            Judged::Allowed(result @ (Json::Object(_) | Json::Array(_))) => result,
            Judged::Allowed(result) => json!({ "result": result }),
            Judged::Blocked(told) => return Ok(blocked(told)),
            Judged::NeedsApproval(filing) => return self.file(*filing, effects).await,
        };
        self.ensure_no_pending_agent_approval().await?;
        Ok(if is_approved {
            NodeOutcome::Decided(Decision::Approved, artifact)
        } else {
            NodeOutcome::Done(artifact)
        })
    }

    /// Fails if the tool ran an agent whose own call still waits for approval. The tool returns in that case, and the
    /// run must not treat the work as done.
    async fn ensure_no_pending_agent_approval(&self) -> Result<()> {
        let approvals = self.approvals_of_agents().await?;
        let Some((_, agent, _)) = approvals.iter().find(|(.., status)| *status == Status::Pending) else {
            return Ok(());
        };
        let message = format!(
            "The tool ran the agent '{agent}', whose call needs an approval. Use an `agent` node, which waits for it."
        );
        Err(Error::new(Code::GuardrailApprovalRequired, message))
    }

    fn invocation(&self, input: Json, key: String) -> Invocation {
        Invocation { action: self.node.operation_id.clone(), input, idempotency_key: Some(key) }
    }

    /// Calls the tool once, and sleeps for `interval` unless `exit_condition` holds or `max_iterations` is reached.
    pub(super) async fn poll(&self) -> Result<NodeOutcome> {
        let node = self.node;
        let attempts = u64::from(self.task.sleeps) + 1;
        // A wrong interval fails before the first call.
        self.after("interval", &node.interval)?;
        // Each poll has its own idempotency key, so that a server does not treat it as a repeat of the one before.
        let call = self.invocation(self.task.input.clone(), format!("{}:{attempts}", self.key()));
        let response =
            call_tool(self.runtime, &self.caller().await?, &self.run.project, &node.tool_id, call).await?;
        self.ensure_no_pending_agent_approval().await?;
        let mut data = self.state.clone();
        data["response"] = response;
        data["attempt"] = json!(attempts);
        let is_met = logic::holds_in_run(&node.exit_condition, &data)?;
        if !is_met && attempts < node.max_iterations.unwrap_or(10).min(MOST_POLLS) {
            return Ok(NodeOutcome::Sleep(self.after("interval", &node.interval)?));
        }
        if !is_met && node.fail_on_timeout {
            let message = format!("`exit_condition` did not hold after {attempts} call(s)");
            return Err(Error::new(Code::OrchestrationPollExhausted, message));
        }
        let result = data["response"].take();
        Ok(NodeOutcome::Done(
            json!({ "result": result, "attempts": attempts, "conditionMet": is_met, "timedOut": !is_met }),
        ))
    }
}
