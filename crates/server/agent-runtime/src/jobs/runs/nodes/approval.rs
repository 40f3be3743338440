//! Executes the `approval` nodes of an orchestration run, and lets any node wait for an approval (a person's decision).

use super::execution::{Effects, Execution};
use crate::guardrails::approvals::APPROVAL;
use crate::guardrails::{Approval, ApprovalSubject, EXPIRES_IN, Filing, Proposed, Status};
use crate::jobs::derived_id;
use crate::jobs::limits::DEEPEST;
use crate::jobs::runs::graph::Decision;
use crate::jobs::runs::progress::{NodeOutcome, WaitKind};
use crate::{Error, Record, Result, logic};
use formwork_model::{Json, depth};
use formwork_platform::work::runs::RUN_OF_APPROVAL;
use serde::Deserialize;
use serde_json::json;

/// The most bytes of what an `approval` node shows its approver.
const MOST_BYTES: usize = 1 << 20;

/// The result of a node whose approval is decided, and that calls nothing.
pub(super) fn decided(id: &str, approval: &Approval) -> NodeOutcome {
    let decision = match approval.status {
        Status::Approved => Decision::Approved,
        Status::Rejected => Decision::Rejected,
        Status::Expired | Status::Pending => Decision::Expired,
    };
    let artifact = json!({
        "decision": decision,
        "approvalId": id,
        "resolvedBy": approval.resolved_by,
        "editedArgs": approval.edited_arguments,
        "reason": approval.resolution_reason,
        "result": null,
    });
    NodeOutcome::Decided(decision, artifact)
}

/// The result of a node whose call a guardrail has stopped. `told` is `{status, guardrail_id, reason}`.
pub(super) fn blocked(told: Json) -> NodeOutcome {
    let decision = if told["status"] == "tripwire" { Decision::Tripwire } else { Decision::Blocked };
    NodeOutcome::Decided(decision, told)
}

impl Execution<'_> {
    /// Creates the node's approval and waits for it, or returns the decision once there is one.
    pub(super) async fn approval(&self, effects: &mut Effects) -> Result<NodeOutcome> {
        if let Some(filed) = self.own_approval().await? {
            let approval: Approval = filed.properties()?;
            return match approval.status {
                Status::Pending => self.await_own(&filed, effects),
                _ => Ok(decided(&filed.id, &approval)),
            };
        }
        // There is no approval yet: evaluate the node's expressions to describe one.
        let node = self.node;
        let text =
            |mapping: &Json| self.value(mapping).map(|value| (!value.is_null()).then(|| logic::text(&value)));
        let arguments = logic::members_in_run(&node.arguments, self.state)?;
        let tool_id = Some(node.tool_id.clone());
        let action = node.operation_id.clone();
        let expires_in = node.expires_in.filter(|seconds| *seconds > 0).unwrap_or(EXPIRES_IN);
        let filing = Filing {
            proposed_action: Some(Proposed { tool_id, action, arguments, ..Proposed::default() }),
            reasoning: text(&node.reasoning)?,
            evidence: Some(self.value(&node.evidence)?).filter(Json::is_object),
            predicted_impact: text(&node.predicted_impact)?,
            ..Filing::new(self.subject(), self.runtime.now(), expires_in)
        };
        let shown = json!(filing);
        if shown.to_string().len() > MOST_BYTES || depth(&shown) > DEEPEST {
            return Err(Error::invalid(format!(
                "An approval may hold {MOST_BYTES} bytes, nested {DEEPEST} deep. Narrow `arguments` and `evidence`."
            )));
        }
        self.file(filing, effects).await
    }

    /// Identifies this node as the work that waits for an approval.
    pub(super) fn subject(&self) -> ApprovalSubject {
        ApprovalSubject::Node { orchestration_run_id: self.run.id.clone(), node_id: self.node.id.clone() }
    }

    /// The id of this attempt's approval. It is derived, so that an attempt repeated after a crash finds the same
    /// approval.
    pub(super) fn approval_id(&self) -> String {
        derived_id(&self.runtime.key, "apr", &self.key())
    }

    /// The approval that this attempt has filed, if it has.
    pub(super) async fn own_approval(&self) -> Result<Option<Record>> {
        // An interrupted attempt may have filed its approval without the run having recorded it.
        if self.task.approvals.is_empty() && !self.task.was_interrupted {
            return Ok(None);
        }
        self.runtime.find(&self.run.project, APPROVAL, &self.approval_id()).await
    }

    /// Files this attempt's approval and waits for it. A run that was cancelled meanwhile files none.
    pub(super) async fn file(&self, filing: Filing, effects: &mut Effects) -> Result<NodeOutcome> {
        let filing = Filing { id: self.approval_id(), ..filing };
        let actor = self.caller().await?.actor().clone();
        let filed = self.lease.write(self.runtime, move |tx, run| filing.write(tx, &run.project, &actor));
        self.await_own(&filed.await?, effects)
    }

    /// Waits for this attempt's own approval, and records it on the run if that has not happened yet.
    pub(super) fn await_own(&self, approval: &Record, effects: &mut Effects) -> Result<NodeOutcome> {
        if self.task.approvals.is_empty() {
            effects.approvals.push(approval.id.clone());
        }
        self.await_approvals(approval, vec![approval.id.clone()])
    }

    /// Builds the outcome that waits until one of `all` is decided. The run's `required_action` describes `first`.
    pub(super) fn await_approvals(&self, first: &Record, all: Vec<String>) -> Result<NodeOutcome> {
        #[derive(Deserialize)]
        struct Shown {
            expires_at: String,
            #[serde(default)]
            proposed_action: Proposed,
        }
        let is_of_call = self.node.kind != crate::jobs::runs::spec::Kind::Approval;
        let prompt = if is_of_call { "Approval required for tool call." } else { "Approval required." };
        let mut action = self.action(WaitKind::Approval, &self.node.instructions, prompt);
        let shown: Shown = first.properties()?;
        action.context = shown.proposed_action.arguments;
        action.approval_id = Some(first.id.clone());
        action.expires_at = Some(shown.expires_at);
        Ok(NodeOutcome::Await(action, all))
    }

    /// The approvals that agents have asked for during this node, each with its agent and its status.
    pub(super) async fn approvals_of_agents(&self) -> Result<Vec<(String, String, Status)>> {
        let of_run = Some((RUN_OF_APPROVAL, &*self.run.id));
        let mut found = Vec::new();
        for record in self.runtime.list(&self.run.project, APPROVAL, of_run, usize::MAX).await? {
            let approval: Approval = record.properties()?;
            if let ApprovalSubject::ToolCall { agent_id, node_id, .. } = approval.subject
                && node_id.as_ref() == Some(&self.node.id)
            {
                found.push((record.object.id, agent_id, approval.status));
            }
        }
        Ok(found)
    }
}
