//! Makes one attempt at the action of a workflow task's state, as the caller who last moved the task.
//!
//! The action calls an agent or a tool, or starts an orchestration run.

use crate::generation::{self, ApprovalProgress, Outcome, Request};
use crate::jobs::{ask, authorise_work, call_tool, ensure_needs_no_client, runs};
use crate::tools::Invocation;
use crate::{Caller, Code, Error, Record, Result, Runtime, StoredCaller, egress, logic};
use formwork_model::{ErrorCode, Json};
use formwork_platform::work::tasks::{ActionSecrets, Dispatch, Target, TaskState, task_data};
use formwork_secret::Redactor;
use serde::Deserialize;
use serde_json::{Map, json};
use std::time::Duration;

/// How often a task looks at the approvals that its agent waits for.
const APPROVAL_POLL_INTERVAL: Duration = Duration::from_secs(3);
/// The most bytes of an agent's messages that a result keeps.
const MOST_OF_MESSAGES: usize = 256 << 10;

/// An attempt to make.
pub(super) struct Job {
    pub(super) task: Record,
    pub(super) task_state: TaskState,
    pub(super) dispatch: Dispatch,
    pub(super) secrets: Option<ActionSecrets>,
    /// The idempotency key. It is the same when a crash repeats the attempt.
    pub(super) key: String,
}

/// The outcome of an attempt.
pub(super) enum Step {
    /// It has a result.
    Done { result: Json, generation_id: Option<String> },
    /// An orchestration run was started, whose end determines the outcome.
    Started,
    /// Its agent's calls wait for these approvals.
    Waits { generation_id: Option<String>, approvals: Vec<String>, pause: Duration },
    /// It failed. A final failure is not retried, because a person has decided on it or a call may have run.
    Failed { error: Error, is_final: bool },
}

/// The data of a task's expressions.
pub(super) fn data(task: &Record, task_state: &TaskState) -> Json {
    json!({ "task": task_data(&task.id, &task.doc["properties"], task_state) })
}

/// The value of each member of a mapping, which may be null.
pub(super) fn mapped(mapping: &Json, data: &Json) -> Result<Map<String, Json>> {
    mapping.as_object().map_or(Ok(Map::new()), |members| logic::members(members, data))
}

/// Runs the action, or checks on the approvals that an earlier call of its agent is waiting for.
pub(super) async fn perform(runtime: &Runtime, job: &Job) -> Result<Step> {
    let Job { task, task_state, dispatch, secrets, key } = job;
    if !task_state.approvals.is_empty() {
        return after_approvals(runtime, job).await;
    }
    let is_tool = matches!(dispatch.target, Target::Tool { .. });
    if secrets.as_ref().is_some_and(|secrets| !is_tool || !secrets.are_input) {
        return Err(Error::invalid(
            "The state's `on_enter` holds a secret, which only the `input_mapping` of a tool may have: a model would \
             see it, and a task or run would store it. Put it in a `secret` resource and refer to it from a tool.",
        ));
    }
    let caller = caller(runtime, job).await?;
    let input = Json::Object(mapped(&dispatch.input_mapping, &data(task, task_state))?);
    match &dispatch.target {
        Target::Agent { agent_id } => {
            let agent = runtime.get(&task.project, "agent", agent_id).await?;
            let messages =
                generation::read_messages(runtime, &caller, &task.project, &messages(&input)).await?;
            let request = Request { messages, idempotency_key: Some(key.clone()), ..Request::default() };
            step_from_outcome(ask(runtime, &caller, &agent, request).await?)
        }
        Target::Tool { tool_id, operation_id } => {
            // The result is stored on the task, so the secrets of the input are redacted from it.
            let mut hidden = Redactor::new();
            if let Some(secrets) = secrets {
                crate::redaction::add_all(&mut hidden, secrets.values.expose());
            }
            let call = Invocation { action: operation_id.clone(), input, idempotency_key: Some(key.clone()) };
            let called = call_tool(runtime, &caller, &task.project, tool_id, call).await;
            let mut result = called.map_err(|error| error.redacted(&hidden))?;
            egress::redact(&hidden, &mut result);
            let result =
                if result.is_object() || result.is_array() { result } else { json!({ "result": result }) };
            Ok(Step::Done { result, generation_id: None })
        }
        Target::Orchestration { orchestration_id } => {
            let orchestration = runtime.get(&task.project, "orchestration", orchestration_id).await?;
            let permit = authorise_work(runtime, &caller, runs::START, &orchestration).await?;
            runs::check_input(runtime, &orchestration, &input)?;
            // The run's id was stored before this attempt, so a repeated attempt starts no second run.
            let id = task_state.awaited_run().unwrap_or_default().to_owned();
            let new = runs::NewRun { id, properties: json!({ "input": input }), parent: None, permit };
            runs::start(runtime, &caller, &orchestration, new).await?;
            Ok(Step::Started)
        }
    }
}

/// The caller who last moved the task, with the permissions of this moment and the task's tool context.
async fn caller(runtime: &Runtime, Job { task, task_state, .. }: &Job) -> Result<Caller> {
    let mut caller = runtime.restore(&task.parse::<StoredCaller>(&task_state.caller.0)?).await?;
    let context = task_state.open_tool_context(&runtime.key, &task.id).ok_or_else(|| {
        let message = "The task's tool context cannot be decrypted. Move the task with a new `tool_context`.";
        Error::wire(ErrorCode::SecretNotDecryptable, message)
    })?;
    caller.add_tool_context(context.expose())?;
    caller.lineage.is_awaited = true;
    Ok(caller)
}

/// The messages for an agent: `messages`, else `prompt`, else the whole input as JSON.
fn messages(input: &Json) -> Json {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum AgentInput {
        Messages { messages: Vec<Json> },
        Prompt { prompt: String },
    }
    let content = match AgentInput::deserialize(input) {
        Ok(AgentInput::Messages { messages }) => return messages.into(),
        Ok(AgentInput::Prompt { prompt }) if !prompt.is_empty() => prompt,
        _ => input.to_string(),
    };
    json!([{ "role": "user", "content": content }])
}

/// Converts the outcome of an agent's run into the attempt's result, or into a wait for its approvals.
fn step_from_outcome(outcome: Outcome) -> Result<Step> {
    ensure_needs_no_client(&outcome)?;
    let response_messages = outcome.shown_messages();
    let Outcome { generation_id, model, content, finish_reason, object, approvals, .. } = outcome;
    let generation_id = Some(generation_id);
    if !approvals.is_empty() {
        return Ok(Step::Waits { generation_id, approvals, pause: APPROVAL_POLL_INTERVAL });
    }
    let messages = Some(response_messages).filter(|all| all.to_string().len() <= MOST_OF_MESSAGES);
    let result = json!({
        "model": model, "content": content, "finish_reason": finish_reason, "object": object,
        "response_messages": messages,
    });
    Ok(Step::Done { result, generation_id })
}

/// Checks on the approvals of the agent's calls. The task waits until they are decided and the agent has finished.
async fn after_approvals(runtime: &Runtime, Job { task, task_state, .. }: &Job) -> Result<Step> {
    let waits = |pending: Vec<String>| {
        let generation_id = task_state.active_dispatch.as_ref().and_then(|dispatch| dispatch.id.clone());
        let new = pending.into_iter().filter(|id| !task_state.approvals.contains(id));
        let approvals = task_state.approvals.iter().cloned().chain(new).collect();
        Ok(Step::Waits { generation_id, approvals, pause: APPROVAL_POLL_INTERVAL })
    };
    match generation::after_approvals(runtime, &task.project, &task_state.approvals).await? {
        ApprovalProgress::Running => waits(Vec::new()),
        // The task keeps those that a follow-up asked for too, to withdraw them when it leaves the state.
        ApprovalProgress::Undecided(pending) => waits(pending),
        ApprovalProgress::Refused { approval_id, approval } => {
            let message = format!(
                "The agent's call did not run: approval '{approval_id}' is {}.",
                approval.status.as_str()
            );
            Err(Error::new(Code::TaskActionFailed, message).with("approval_id", approval_id))
        }
        ApprovalProgress::Blocked(meta) => Err(Error {
            meta,
            ..Error::new(Code::GuardrailBlocked, "A guardrail stopped the agent's approved call.")
        }),
        ApprovalProgress::Done(outcome) => step_from_outcome(*outcome),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_gets_messages_else_the_prompt_else_the_json() {
        let user = |content: &str| json!([{ "role": "user", "content": content }]);
        assert_eq!(messages(&json!({ "messages": user("a"), "prompt": "b" })), user("a"));
        assert_eq!(messages(&json!({ "prompt": "b" })), user("b"));
        assert_eq!(messages(&json!({ "prompt": 1 })), user(r#"{"prompt":1}"#));
    }
}
