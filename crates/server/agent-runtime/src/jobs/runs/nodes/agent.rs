//! Executes the `agent` nodes of an orchestration run. Such a node ends only when every tool call of its agent has run
//! or was refused.
//!
//! A decision on an approval starts a follow-up generation.

use super::approval::{blocked, decided};
use super::execution::{Effects, Execution};
use crate::Result;
use crate::generation::{self, ApprovalProgress, Request, after_approvals};
use crate::guardrails::approvals::APPROVAL;
use crate::jobs::lease::after;
use crate::jobs::runs::graph::Decision;
use crate::jobs::runs::progress::NodeOutcome;
use crate::jobs::{ask, ensure_needs_no_client};
use crate::models::Message;
use formwork_model::Json;
use formwork_platform::work::approvals::withdraw_all;
use serde_json::json;
use std::time::Duration;

/// The first and the longest pause before a node looks again at the generation that follows an approval.
const PAUSES: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

impl Execution<'_> {
    /// Runs the node's agent, or continues to wait for the approvals that it has asked for.
    pub(super) async fn agent(&self, effects: &mut Effects) -> Result<NodeOutcome> {
        if !self.task.approvals.is_empty() {
            return self.follow(&self.task.approvals).await;
        }
        effects.approvals = self.recover_approvals().await?;
        if effects.approvals.is_empty() {
            let outcome = self.generate().await?;
            effects.generation = Some((outcome.trace_id.clone(), outcome.tokens));
            ensure_needs_no_client(&outcome)?;
            if outcome.approvals.is_empty() {
                return Ok(NodeOutcome::Done(self.artifact(outcome)));
            }
            effects.approvals = outcome.approvals;
        }
        self.follow(&effects.approvals).await
    }

    /// Runs one generation with the node's prompt and input.
    async fn generate(&self) -> Result<generation::Outcome> {
        let runtime = self.runtime;
        let project = &self.run.project;
        let mut caller = self.caller().await?;
        let agent = runtime.get(project, "agent", &self.node.agent_id).await?;
        // Later agent nodes put their traces below the first one's, so that the run has one tree.
        if let Some(first) = self.trace_id
            && caller.lineage.parent_trace_id.is_none()
            && runtime.find(project, "trace", first).await?.is_some()
        {
            caller.lineage.parent_trace_id = Some(first.to_owned());
            caller.lineage.root_trace_id = Some(first.to_owned());
        }
        let prompt = self.node.prompt.as_str().unwrap_or_default();
        let request = Request {
            messages: vec![Message::user(message(prompt, &self.task.input))],
            output_schema: self.node.output_schema.clone(),
            idempotency_key: Some(self.key()),
            ..Request::default()
        };
        ask(runtime, &caller, &agent, request).await
    }

    /// The node's result: the structured answer if the node has an `output_schema`, and else `{content}`.
    fn artifact(&self, outcome: generation::Outcome) -> Json {
        let object = outcome.object.filter(|object| self.node.output_schema.is_some() && object.is_object());
        object.unwrap_or_else(|| json!({ "content": outcome.content }))
    }

    /// Recovers the approvals of an earlier generation of this node, whose process died before the run stored them.
    /// Running the agent again would request the same calls twice.
    ///
    /// If only agents that it called have approvals, the generation did not end. Those are withdrawn, and none are
    /// returned.
    async fn recover_approvals(&self) -> Result<Vec<String>> {
        if !self.task.was_interrupted && self.task.attempt == 1 {
            return Ok(Vec::new());
        }
        let left = self.approvals_of_agents().await?;
        let has_ended = left.iter().any(|(_, agent, _)| *agent == self.node.agent_id);
        let ids: Vec<String> = left.into_iter().map(|(id, ..)| id).collect();
        if has_ended || ids.is_empty() {
            return Ok(ids);
        }
        let withdrawn = self.lease.write(self.runtime, move |tx, _| {
            tx.wake();
            Ok(withdraw_all(tx.raw, tx.env, &ids, "The run asks its agent again.")?)
        });
        withdrawn.await.map(|()| Vec::new())
    }

    /// Turns the state of the approvals and their follow-up generations into the node's outcome.
    async fn follow(&self, approvals: &[String]) -> Result<NodeOutcome> {
        let runtime = self.runtime;
        let project = &self.run.project;
        match Box::pin(after_approvals(runtime, project, approvals)).await? {
            ApprovalProgress::Running => {
                // Nothing announces the end of a follow-up, so poll with exponential backoff.
                let pause = PAUSES.1.min(PAUSES.0 * 2_u32.pow(self.task.sleeps.min(10)));
                Ok(NodeOutcome::Sleep(after(runtime.now(), pause)))
            }
            ApprovalProgress::Undecided(ids) => {
                let first = runtime.get(project, APPROVAL, ids.first().map_or("", String::as_str)).await?;
                self.await_approvals(&first, ids)
            }
            ApprovalProgress::Refused { approval_id, approval } => Ok(decided(&approval_id, &approval)),
            ApprovalProgress::Blocked(told) => Ok(blocked(told)),
            ApprovalProgress::Done(outcome) => {
                Ok(NodeOutcome::Decided(Decision::Approved, self.artifact(*outcome)))
            }
        }
    }
}

/// The message for an agent: the node's prompt, then a line `key: <JSON>` for each input.
fn message(prompt: &str, input: &Json) -> String {
    let inputs = input.as_object().into_iter().flatten();
    let lines: Vec<String> = inputs.map(|(name, value)| format!("{name}: {value}")).collect();
    match (prompt, lines.join("\n")) {
        ("", lines) if lines.is_empty() => "(no input)".to_owned(),
        ("", lines) => lines,
        (prompt, lines) => format!("{prompt}\n\n{lines}").trim_end().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_gets_the_prompt_and_a_line_for_each_input() {
        let input = json!({ "topic": "a\nb", "n": [1] });
        assert_eq!(message("", &input), "topic: \"a\\nb\"\nn: [1]");
        assert_eq!(message("Write.", &input), "Write.\n\ntopic: \"a\\nb\"\nn: [1]");
        assert_eq!(message("Write.", &json!({})), "Write.");
    }
}
