//! The state of a generation. It is stored, encrypted, when the generation pauses. A follow-up is the generation that
//! starts once a person has decided on a held tool call.

use crate::Runtime;
use crate::guardrails::{ApprovalSubject, Filing, Proposed};
use crate::models::{Finish, Message, Reasoning, Tokens, ToolCall};
use crate::usage::Attribution;
use formwork_model::{Json, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

/// The settings of a request, apart from its messages. A follow-up generation inherits them.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(crate) attribution: Attribution,
    pub(crate) tool_context: BTreeMap<String, String>,
    pub(crate) more_instructions: Option<String>,
    pub(crate) model: Option<String>,
    pub(crate) output_schema: Option<Json>,
    pub(crate) knowledge_config: Json,
    pub(crate) guardrail_context: Json,
    pub(crate) extract: Option<bool>,
    pub(crate) conversation_id: Option<String>,
}

/// The result or error of a tool call.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum CallResult {
    Result(Json),
    Error(Json),
}

impl CallResult {
    /// The result as the model receives it: the content of a tool message.
    pub(super) fn told(&self) -> Json {
        match self {
            Self::Result(result) => result.clone(),
            Self::Error(error) => json!({ "error": error }),
        }
    }
}

/// One answer of the model, and the results of its calls.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Step {
    pub(super) text: String,
    /// Reasoning data that must be sent back to the provider with this answer.
    pub(super) reasoning: Option<Reasoning>,
    pub(super) finish_reason: Finish,
    /// Empty for a call that was made without the model.
    pub(super) model: String,
    pub(super) tokens: Tokens,
    pub(super) calls: Vec<(ToolCall, Option<CallResult>)>,
    /// Whether a person has approved its call.
    pub(super) approved: bool,
}

impl Step {
    /// A step that calls a tool without the model.
    pub(super) fn of_call(call: ToolCall) -> Self {
        Self { finish_reason: Finish::ToolCalls, calls: vec![(call, None)], ..Self::default() }
    }

    /// Gives every call a result. Those that are not among the `finished`, by their index, were interrupted with `code`.
    pub(super) fn interrupt(&mut self, finished: Vec<(usize, CallResult)>, code: &str) {
        for (index, result) in finished {
            self.calls[index].1 = Some(result);
        }
        let error =
            json!({ "code": code, "message": "The call was interrupted. It may have had its effect." });
        for (_, result) in &mut self.calls {
            result.get_or_insert_with(|| CallResult::Error(error.clone()));
        }
    }

    /// The step as an assistant message, followed by a tool message for each call that has a result.
    fn messages(&self) -> impl Iterator<Item = Message> {
        let tool_calls = self.calls.iter().map(|(call, _)| call.clone()).collect();
        let results = self.calls.iter().filter_map(|(call, returned)| {
            let tool_call_id = call.id.clone();
            let tool_name = call.tool_name.clone();
            Some(Message::Tool { tool_call_id, tool_name, content: returned.as_ref()?.told() })
        });
        std::iter::once(Message::Assistant {
            content: self.text.clone(),
            tool_calls,
            reasoning: self.reasoning.clone(),
        })
        .chain(results)
    }

    /// The step as it appears in a trace.
    fn shown(&self, index: usize) -> Json {
        let results = self.calls.iter().filter_map(|(call, returned)| {
            let (result, error) = match returned.as_ref()? {
                CallResult::Result(result) => (Some(result), None),
                CallResult::Error(error) => (None, Some(error)),
            };
            Some(json!({ "tool_call_id": call.id, "tool_name": call.tool_name, "result": result, "error": error }))
        });
        let input = self.tokens.input_tokens.saturating_add(self.tokens.cached_tokens);
        let output = self.tokens.output_tokens;
        json!({
            "index": index,
            "model": Some(&self.model).filter(|model| !model.is_empty()),
            "text": self.text,
            "finish_reason": self.finish_reason,
            "tool_calls": self.calls.iter().map(|(call, _)| call).collect::<Vec<_>>(),
            "tool_results": results.collect::<Json>(),
            "usage": { "input_tokens": input, "output_tokens": output, "total_tokens": input.saturating_add(output) },
        })
    }
}

/// A call that waits for an approval.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Held {
    pub(crate) approval_id: String,
    pub(crate) guardrail_id: String,
    #[serde(default)]
    pub(crate) policy_version: Option<String>,
    /// In milliseconds since the epoch.
    pub(crate) expires_at: i64,
    pub(crate) call: ToolCall,
    pub(crate) tool_id: Option<String>,
    pub(crate) action: Option<String>,
    /// A digest of the tool's destination at the time of the call. The call is refused if that changes.
    #[serde(default)]
    pub(crate) destination: Option<String>,
    /// The schema that the model was shown.
    #[serde(default)]
    pub(crate) parameters: Json,
    /// The text that the model wrote with the call.
    pub(crate) reasoning: String,
}

/// The state that the generation after an approval's decision starts from.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FollowUp {
    pub(crate) settings: Settings,
    pub(crate) history: Vec<Message>,
    pub(crate) held: Held,
    /// How many more follow-ups it may lead to.
    pub(crate) follow_ups_left: u64,
}

impl FollowUp {
    /// Builds the approval to store for the held call, with this state encrypted inside it.
    pub(super) fn filing(&self, runtime: &Runtime) -> Filing {
        let held = &self.held;
        let attribution = &self.settings.attribution;
        let subject = ApprovalSubject::ToolCall {
            agent_id: attribution.agent_id.clone().unwrap_or_default(),
            generation_id: attribution.generation_id.clone(),
            session_id: attribution.session_id.clone(),
            orchestration_run_id: attribution.caller.lineage.orchestration_run_id.clone(),
            node_id: attribution.caller.lineage.node_id.clone(),
        };
        Filing {
            id: held.approval_id.clone(),
            proposed_action: Some(Proposed {
                tool_id: held.tool_id.clone(),
                tool_name: Some(held.call.tool_name.clone()),
                action: held.action.clone(),
                arguments: held.call.args.clone(),
            }),
            guardrail_id: Some(held.guardrail_id.clone()),
            policy_version: held.policy_version.clone(),
            destination: held.destination.clone(),
            reasoning: Some(held.reasoning.clone()).filter(|text| !text.is_empty()),
            sealed: Some(runtime.seal(&held.approval_id, &json!(self))),
            ..Filing::new(subject, Timestamp(held.expires_at), 0)
        }
    }
}

/// Everything that is needed to continue a generation.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct State {
    pub(super) generation_id: String,
    pub(super) trace_id: String,
    pub(super) agent_version: u64,
    pub(super) settings: Settings,
    pub(super) idempotency_key: String,
    /// The knowledge that was found for the last user message.
    pub(super) knowledge: Option<String>,
    pub(super) input: Vec<Message>,
    pub(super) steps: Vec<Step>,
    /// The approvals to file when the turn ends.
    pub(super) held: Vec<Held>,
    /// For a follow-up: the call that was decided on.
    pub(super) follows: Option<Held>,
    /// For a follow-up: the last message of `input`, if that tells of the decision.
    pub(super) told: Option<String>,
    pub(super) follow_ups_left: u64,
    /// The decisions of the model route, at the last step.
    pub(super) routing: Json,
}

impl State {
    /// The messages that the model and the tools have added.
    pub(super) fn response_messages(&self) -> Vec<Message> {
        self.steps.iter().flat_map(Step::messages).collect()
    }

    /// The whole conversation, as the model is shown it.
    pub(super) fn conversation(&self) -> Vec<Message> {
        let knowledge = self.knowledge.iter().map(Message::user);
        knowledge.chain(self.input.iter().cloned()).chain(self.response_messages()).collect()
    }

    /// The steps as a trace keeps them.
    pub(super) fn shown_steps(&self) -> Json {
        self.steps.iter().enumerate().map(|(index, step)| step.shown(index)).collect()
    }

    /// The calls that have no result.
    pub(super) fn unanswered(&self) -> Vec<ToolCall> {
        let calls = self.steps.last().into_iter().flat_map(|step| &step.calls);
        calls.filter(|(_, returned)| returned.is_none()).map(|(call, _)| call.clone()).collect()
    }

    /// The starting state for each approval of the turn. They share the follow-ups that are left.
    pub(super) fn follow_ups(&self) -> Vec<FollowUp> {
        let share = self.follow_ups_left.checked_div(self.held.len() as u64).unwrap_or(0);
        let follow_up = |held: &Held| FollowUp {
            settings: self.settings.clone(),
            history: self.input.iter().cloned().chain(self.response_messages()).collect(),
            held: held.clone(),
            follow_ups_left: share.saturating_sub(1),
        };
        self.held.iter().map(follow_up).collect()
    }
}
