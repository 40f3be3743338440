//! The request, progress and outcome of a generation.

use super::{Added, messages};
use crate::Permit;
use crate::models::{Message, Tokens, ToolCall};
use formwork_model::Json;
use formwork_server::Shutdown;
use serde_json::json;

/// A request to run an agent. The caller's lineage gives the trigger, run, node, parent trace and depth.
#[derive(Debug, Default)]
pub struct Request {
    /// The conversation so far. It may hold earlier tool calls and their results.
    pub messages: Vec<Message>,
    /// The version to run, instead of the one that the agent's release picks.
    pub agent_version: Option<u64>,
    /// Text to append to the agent's instructions, such as an actor's.
    pub more_instructions: Option<String>,
    /// A model of the agent's provider, instead of the agent's.
    pub model: Option<String>,
    /// A schema for the answer, instead of the agent's.
    pub output_schema: Option<Json>,
    /// Lists that add to the agent's `knowledge_config`; may be null.
    pub knowledge_config: Json,
    /// The value that guardrails read as `context`; may be null.
    pub guardrail_context: Json,
    /// Kept on the generation; may be null.
    pub metadata: Json,
    /// The id for its trace, which must be new.
    pub trace_id: Option<String>,
    /// The session that its reply is added to.
    pub session_id: Option<String>,
    /// The conversation that its reply is added to, without a session.
    pub conversation_id: Option<String>,
    /// The platform actor that it answers.
    pub actor_id: Option<String>,
    /// The caller's own label for usage.
    pub action_id: Option<String>,
    /// Whether to extract facts afterwards, instead of what the agent says.
    pub extract: Option<bool>,
    /// Tool calls send `Idempotency-Key: <this>:<step>:<index>`.
    pub idempotency_key: Option<String>,
    /// Whether the answer will be streamed.
    pub stream: bool,
    /// Ends the generation as failed, with `GENERATION_CANCELED`.
    pub cancel: Option<Shutdown>,
    /// The decision that allowed it, audited with its record.
    pub permit: Option<Permit>,
}

/// An event during a generation, for a client that follows it.
#[derive(Clone, Debug, PartialEq)]
pub enum Progress {
    /// A piece of the answer.
    Text(String),
    /// The model called a tool.
    Call(ToolCall),
    /// A call has its result.
    Result {
        /// The call.
        call: ToolCall,
        /// The result, or `{error}`.
        output: Json,
    },
}

/// A generation that ended or paused. One that failed is an error whose meta has `generation_id` and `trace_id`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    /// Its id.
    pub generation_id: String,
    /// Its trace.
    pub trace_id: String,
    /// The version that ran.
    pub agent_version: u64,
    /// The model that answered last.
    pub model: String,
    /// The text of the last step.
    pub content: String,
    /// The answer as an object, if there is an output schema.
    pub object: Option<Json>,
    /// Why the model's last answer ended.
    pub finish_reason: String,
    /// Why the loop ended: `end_turn`, `max_steps`, `stop_condition` or `pending_approval`.
    pub stop_reason: String,
    /// The messages that the model and the tools added to the conversation.
    pub response_messages: Vec<Message>,
    /// The calls that the client must answer. If there are any, the status is `requires_action`.
    pub pending: Vec<ToolCall>,
    /// The ids of the approvals that it, or an agent that it called, left pending. Their calls have not run: see
    /// [`after_approvals`](super::after_approvals).
    pub approvals: Vec<String>,
    /// Warnings about anything that the agent had to do without, such as a deleted tool.
    pub warnings: Vec<String>,
    /// The message that was added to its session or conversation, if any.
    pub added: Added,
    /// The tokens of all its model calls.
    pub tokens: Tokens,
}

impl Outcome {
    /// `completed` or `requires_action`.
    pub fn status(&self) -> &'static str {
        if self.pending.is_empty() { "completed" } else { "requires_action" }
    }

    /// The tool calls that the client must answer, or null.
    pub fn required_action(&self) -> Json {
        if self.pending.is_empty() {
            return Json::Null;
        }
        json!({ "type": "submit_tool_outputs", "tool_calls": self.pending })
    }

    /// `response_messages` as people may see them: without the provider's reasoning data.
    pub fn shown_messages(&self) -> Json {
        self.response_messages.iter().map(messages::shown).collect()
    }

    /// The answer of the generate route.
    pub fn to_json(&self) -> Json {
        let mut shown =
            json!({ "id": self.generation_id, "trace_id": self.trace_id, "status": self.status() });
        if self.pending.is_empty() {
            shown["stop_reason"] = json!(self.stop_reason);
            shown["output"] = json!({
                "model": self.model,
                "content": self.content,
                "finish_reason": self.finish_reason,
                "response_messages": self.shown_messages(),
                "object": self.object,
            });
        } else {
            shown["required_action"] = self.required_action();
        }
        self.annotate(&mut shown);
        shown
    }

    /// Adds `approval_ids` and `warnings` to a response, if there are any.
    pub(crate) fn annotate(&self, shown: &mut Json) {
        for (name, list) in [("approval_ids", &self.approvals), ("warnings", &self.warnings)] {
            if !list.is_empty() {
                shown[name] = json!(list);
            }
        }
    }
}
