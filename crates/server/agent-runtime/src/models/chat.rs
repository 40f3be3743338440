//! Prompts, messages and completions, independent of any provider's format.

use super::{Image, Reasoning};
use crate::usage::Tokens;
use crate::{Code, Error, Result};
use formwork_model::Json;
use serde::{Deserialize, Serialize};

/// One turn of a conversation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "role", rename_all = "snake_case")]
pub enum Message {
    /// A user's message.
    User {
        /// The text.
        content: String,
        /// The images, which follow the text.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        images: Vec<Image>,
    },
    /// A model's message.
    Assistant {
        /// The text; may be empty.
        content: String,
        /// The tools that it called.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        tool_calls: Vec<ToolCall>,
        /// The answer's [`Completion::reasoning`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reasoning: Option<Reasoning>,
    },
    /// The result of a tool call.
    Tool {
        /// The id of the call.
        tool_call_id: String,
        /// The name that the model used.
        tool_name: String,
        /// The result, or `{error}`.
        content: Json,
    },
}

impl Message {
    /// A user's turn.
    pub fn user(content: impl Into<String>) -> Self {
        Self::User { content: content.into(), images: Vec::new() }
    }

    /// A model's turn without tool calls.
    pub fn assistant(content: impl Into<String>) -> Self {
        Self::Assistant { content: content.into(), tool_calls: Vec::new(), reasoning: None }
    }
}

/// A model's call of a tool.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ToolCall {
    /// Its id, unique in its generation.
    pub id: String,
    /// The name that the model used.
    pub tool_name: String,
    /// The arguments: an object, or the text that the model sent if that is not JSON.
    pub args: Json,
}

/// A tool as a model sees it.
#[derive(Clone, Debug, PartialEq)]
pub struct ToolSpec {
    /// Its name.
    pub name: String,
    /// Its description, for the model.
    pub description: String,
    /// The JSON Schema of its arguments.
    pub parameters: Json,
}

/// Whether a model must call a tool.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ToolChoice {
    /// The model decides.
    #[default]
    Auto,
    /// It must call one.
    Required,
    /// It must call this one.
    Named(String),
}

/// One call of a model.
#[derive(Clone, Debug, Default)]
pub struct Prompt {
    /// The system text.
    pub instructions: Option<String>,
    /// The conversation.
    pub messages: Vec<Message>,
    /// The tools on offer.
    pub tools: Vec<ToolSpec>,
    /// Whether one must be called.
    pub tool_choice: ToolChoice,
    /// How freely the model writes.
    pub temperature: Option<f64>,
    /// The JSON Schema that the answer's text must follow.
    pub schema: Option<Json>,
    /// Further settings from the client.
    pub options: Options,
}

/// Further settings of one call. A protocol leaves out the seed, the penalties and strictness if it lacks them.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The most tokens of the answer. A lower limit of the provider wins.
    pub max_tokens: Option<u64>,
    /// The share of probability that the model samples from.
    pub top_p: Option<f64>,
    /// Texts before which the answer ends.
    pub stop: Vec<String>,
    /// Makes sampling repeatable.
    pub seed: Option<i64>,
    /// Discourages tokens that have appeared.
    pub presence_penalty: Option<f64>,
    /// Discourages tokens by how often they have appeared.
    pub frequency_penalty: Option<f64>,
    /// How much the model reasons, in its provider's words.
    pub reasoning_effort: Option<String>,
    /// Whether one answer may have several calls.
    pub parallel_tool_calls: Option<bool>,
    /// Whether the schema only asks for an object.
    pub any_object: bool,
    /// Whether the provider must enforce the schema, or reject it.
    pub strict_schema: bool,
    /// The tools for whose arguments it must do that.
    pub strict_tools: Vec<String>,
}

/// Why a model stopped writing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Finish {
    /// It had finished.
    Stop,
    /// It reached a limit of tokens.
    Length,
    /// It waits for the results of its calls.
    ToolCalls,
    /// The provider's filter stopped it, or it refused.
    ContentFilter,
    /// The provider gave no reason, or an unknown one.
    #[default]
    #[serde(other)]
    Other,
}

impl Finish {
    /// The name that the API shows.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Length => "length",
            Self::ToolCalls => "tool-calls",
            Self::ContentFilter => "content-filter",
            Self::Other => "other",
        }
    }
}

/// A model's answer. It may be cut off or empty: see [`Completion::check`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Completion {
    /// The text; may be empty.
    pub content: String,
    /// The tools that it called. Each id is new in the conversation. Keep it: the reasoning refers to it.
    pub tool_calls: Vec<ToolCall>,
    /// Reasoning data that must go back to the provider in this answer's [`Message::Assistant`].
    pub reasoning: Option<Reasoning>,
    /// Why it ended.
    pub finish_reason: Finish,
    /// The model that was asked.
    pub model: String,
    /// The tokens that it used.
    pub tokens: Tokens,
}

impl Completion {
    /// Fails if the answer is cut off, filtered or empty. None of its calls may run then, but its tokens are spent.
    pub fn check(&self) -> Result<()> {
        let model = &self.model;
        let written = self.tokens.output_tokens;
        let error = match self.finish_reason {
            Finish::Length => Error::new(
                Code::ModelAnswerCutOff,
                format!(
                    "The answer of the model `{model}` was cut off at its limit, after {written} tokens. Raise \
                     `config.max_tokens` of the AI provider, shorten the conversation, or ask for less."
                ),
            ),
            Finish::ContentFilter => Error::new(
                Code::ModelAnswerFiltered,
                format!(
                    "The model `{model}` refused to answer, or its provider's content filter stopped it."
                ),
            ),
            _ if self.tool_calls.is_empty() && self.content.trim().is_empty() => Error::new(
                Code::ModelAnswerEmpty,
                format!("The model `{model}` answered with no text and no tool call. Try again."),
            ),
            _ => return Ok(()),
        };
        Err(error.with("model", model.as_str()).with("finish_reason", self.finish_reason.as_str()))
    }
}
