//! OpenAI's request for a chat completion, as a [`Prompt`].

use crate::egress::json_or_text;
use crate::models::{Message, Options, Prompt, ToolCall, ToolChoice, ToolSpec};
use crate::{Caller, Error, Result, Runtime, generation};
use formwork_model::{Json, ProjectId};
use serde::Deserialize;
use serde_json::json;

/// OpenAI's own limit.
const MOST_TOOLS: usize = 128;

/// The request body of `POST /chat/completions`.
#[derive(Deserialize)]
pub(super) struct Body {
    pub(super) chat_id: Option<String>,
    pub(super) ai_provider_id: Option<String>,
    pub(super) model: Option<String>,
    #[serde(default)]
    pub(super) stream: bool,
    pub(super) stream_options: Option<StreamOptions>,
    messages: Vec<Given>,
    instructions: Option<String>,
    temperature: Option<f64>,
    top_p: Option<f64>,
    max_completion_tokens: Option<u64>,
    max_tokens: Option<u64>,
    stop: Option<Stop>,
    seed: Option<i64>,
    presence_penalty: Option<f64>,
    frequency_penalty: Option<f64>,
    reasoning_effort: Option<String>,
    response_format: Option<Format>,
    #[serde(default)]
    tools: Vec<Tool>,
    tool_choice: Option<Choice>,
    parallel_tool_calls: Option<bool>,
    n: Option<u64>,
    #[serde(default)]
    logprobs: bool,
}

#[derive(Deserialize)]
pub(super) struct StreamOptions {
    pub(super) include_usage: Option<bool>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "it must be a string or a list of strings")]
enum Stop {
    One(String),
    Many(Vec<String>),
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Format {
    Text,
    JsonObject,
    JsonSchema { json_schema: NamedSchema },
}

#[derive(Deserialize)]
struct NamedSchema {
    schema: serde_json::Map<String, Json>,
    strict: Option<bool>,
}

#[derive(Deserialize)]
struct Tool {
    function: Function,
}

#[derive(Deserialize)]
struct Function {
    name: String,
    description: Option<String>,
    #[serde(default)]
    parameters: Json,
    strict: Option<bool>,
}

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "it must be `auto`, `none`, `required` or `{type: function, function: {name}}`"
)]
enum Choice {
    Mode(Mode),
    Named(Tool),
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Mode {
    Auto,
    None,
    Required,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Role {
    System,
    Developer,
    User,
    Assistant,
    Tool,
}

/// A message as the request gives it.
#[derive(Deserialize)]
struct Given {
    role: Role,
    #[serde(default)]
    content: Json,
    document_id: Option<String>,
    tool_calls: Option<Vec<GivenCall>>,
    tool_call_id: Option<String>,
}

/// A tool call in an assistant message of the request.
#[derive(Deserialize)]
struct GivenCall {
    id: String,
    function: Called,
    extra_content: Option<Extra>,
}

/// The function of such a call. Its `arguments` are JSON text.
#[derive(Deserialize)]
struct Called {
    name: String,
    arguments: String,
}

/// The `extra_content` of a tool call, in which an earlier answer carried the model's encrypted reasoning data.
#[derive(Deserialize)]
struct Extra {
    formwork: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Text {
    Plain(Option<String>),
    Parts(Vec<TextPart>),
}

#[derive(Deserialize)]
struct TextPart {
    text: String,
}

/// A message of the request after parsing.
enum ParsedMessage {
    Instructions(String),
    Message(Message),
    /// A user or assistant message in the format of an agent's generate request, which `generation::read_messages`
    /// resolves. It may have images, or name a document or a tool.
    Common(Json),
}

/// The text of the message at `index`. Text parts are joined with line breaks.
fn text_of(content: &Json, index: usize) -> Result<String> {
    match Text::deserialize(content) {
        Ok(Text::Plain(text)) => Ok(text.unwrap_or_default()),
        Ok(Text::Parts(parts)) => Ok(parts.into_iter().map(|part| part.text).collect::<Vec<_>>().join("\n")),
        Err(_) => Err(Error::invalid(format!(
            "`messages[{index}].content` must be a string or a list of text parts"
        ))),
    }
}

/// Reads the messages, in which the results of a message's calls must directly follow it.
fn read(runtime: &Runtime, project: &ProjectId, messages: Vec<Given>) -> Result<Vec<ParsedMessage>> {
    let mut all = Vec::new();
    // The tool calls of the last assistant message that have no result yet.
    let mut open = Vec::<ToolCall>::new();
    let ensure_no_open_calls = |open: &[ToolCall]| match open.first() {
        Some(call) => {
            Err(Error::invalid(format!("The tool call `{}` needs a `tool` message with its result", call.id)))
        }
        None => Ok(()),
    };
    for (index, Given { role, content, document_id, tool_calls, tool_call_id }) in
        messages.into_iter().enumerate()
    {
        if !matches!(role, Role::Tool) {
            ensure_no_open_calls(&open)?;
        }
        all.push(match (role, tool_calls.unwrap_or_default()) {
            (Role::System | Role::Developer, _) => ParsedMessage::Instructions(text_of(&content, index)?),
            (Role::Tool, _) => {
                let at = open.iter().position(|call| Some(&call.id) == tool_call_id.as_ref());
                let problem =
                    || format!("`messages[{index}].tool_call_id` names no open call of the message before");
                let ToolCall { id, tool_name, .. } =
                    open.remove(at.ok_or_else(|| Error::invalid(problem()))?);
                ParsedMessage::Message(Message::Tool {
                    tool_call_id: id,
                    tool_name,
                    content: text_of(&content, index)?.into(),
                })
            }
            (Role::Assistant, calls) if !calls.is_empty() => {
                // Reasoning data that cannot be decrypted is dropped, and does not fail the request.
                let sealed = calls.iter().find_map(|call| call.extra_content.as_ref()?.formwork.as_deref());
                let reasoning = sealed.and_then(|sealed| super::answer::unseal(runtime, project, sealed));
                let call = |GivenCall { id, function, .. }| ToolCall {
                    id,
                    tool_name: function.name,
                    args: json_or_text(&function.arguments),
                };
                open = calls.into_iter().map(call).collect();
                ParsedMessage::Message(Message::Assistant {
                    content: text_of(&content, index)?,
                    tool_calls: open.clone(),
                    reasoning,
                })
            }
            (Role::User | Role::Assistant, _) => {
                let document = if content.is_null() { document_id } else { None };
                let content = document.map_or(content, |id| json!({ "type": "document", "document_id": id }));
                let role = if matches!(role, Role::User) { "user" } else { "assistant" };
                ParsedMessage::Common(json!({ "role": role, "content": content }))
            }
        });
    }
    ensure_no_open_calls(&open)?;
    if all.iter().all(|message| matches!(message, ParsedMessage::Instructions(_))) {
        return Err(Error::invalid("`messages` must have at least one message of a user"));
    }
    Ok(all)
}

/// Checks the number and names of the tools, and that `tool_choice` can be satisfied.
fn check_tools(tools: &[Tool], choice: &ToolChoice) -> Result<()> {
    if tools.len() > MOST_TOOLS {
        return Err(Error::invalid(format!("`tools` can have {MOST_TOOLS} functions at most")));
    }
    let names: Vec<&str> = tools.iter().map(|tool| tool.function.name.as_str()).collect();
    for (index, name) in names.iter().enumerate() {
        let is_plain =
            name.chars().all(|character| character.is_ascii_alphanumeric() || matches!(character, '_' | '-'));
        if !is_plain || !(1..=64).contains(&name.len()) || names[..index].contains(name) {
            let rule = "must be unique, and have 1 to 64 letters, digits, `_` or `-`";
            return Err(Error::invalid(format!("`tools[{index}].function.name` {rule}")));
        }
    }
    let is_met = match choice {
        ToolChoice::Auto => true,
        ToolChoice::Required => !names.is_empty(),
        ToolChoice::Named(name) => names.contains(&name.as_str()),
    };
    if is_met {
        Ok(())
    } else {
        Err(Error::invalid("`tool_choice` demands a function that `tools` does not have"))
    }
}

impl Body {
    /// Rejects options that are out of range or unsupported.
    fn check(&self) -> Result<()> {
        let outside =
            |value: Option<f64>, most: f64| value.is_some_and(|value| !(0.0..=most).contains(&value));
        let problems = [
            (self.n.is_some_and(|n| n != 1), "`n` must be 1. Send one request for each answer."),
            (self.logprobs, "Formwork returns no `logprobs`. Remove it."),
            (outside(self.temperature, 2.0), "`temperature` must be from 0 to 2"),
            (outside(self.top_p, 1.0), "`top_p` must be from 0 to 1"),
            (
                self.max_completion_tokens.or(self.max_tokens) == Some(0),
                "The limit of tokens must be at least 1",
            ),
        ];
        problems
            .into_iter()
            .find(|(is_wrong, _)| *is_wrong)
            .map_or(Ok(()), |(_, text)| Err(Error::invalid(text)))
    }

    /// The prompt. System and developer messages follow the request's instructions, or else the `stored` ones.
    pub(super) async fn prompt(
        mut self,
        runtime: &Runtime,
        caller: &Caller,
        project: &ProjectId,
        stored: Option<String>,
    ) -> Result<Prompt> {
        self.check()?;
        let tool_choice = match self.tool_choice {
            None | Some(Choice::Mode(Mode::Auto)) => ToolChoice::Auto,
            Some(Choice::Mode(Mode::None)) => {
                self.tools.clear();
                ToolChoice::Auto
            }
            Some(Choice::Mode(Mode::Required)) => ToolChoice::Required,
            Some(Choice::Named(tool)) => ToolChoice::Named(tool.function.name),
        };
        check_tools(&self.tools, &tool_choice)?;
        let read = read(runtime, project, self.messages)?;
        // Resolve images, documents and tool outputs. Other messages are replaced with placeholders, so that an error
        // names the right index.
        let common = read.iter().map(|parsed| match parsed {
            ParsedMessage::Common(message) => message.clone(),
            _ => json!({ "role": "user", "content": "-" }),
        });
        let common: Json = common.collect();
        let common = generation::read_messages(runtime, caller, project, &common).await?;
        let mut instructions = Vec::from_iter(self.instructions.or(stored));
        let mut messages = Vec::new();
        for (read, common) in read.into_iter().zip(common) {
            match read {
                ParsedMessage::Instructions(text) => instructions.push(text),
                ParsedMessage::Message(message) => messages.push(message),
                ParsedMessage::Common(_) => messages.push(common),
            }
        }
        let (schema, any_object, strict) = match self.response_format {
            None | Some(Format::Text) => (None, false, None),
            Some(Format::JsonObject) => (Some(json!({ "type": "object" })), true, None),
            Some(Format::JsonSchema { json_schema }) => {
                (Some(json_schema.schema.into()), false, json_schema.strict)
            }
        };
        let strict_tools =
            self.tools.iter().map(|tool| &tool.function).filter(|function| function.strict == Some(true));
        let options = Options {
            max_tokens: self.max_completion_tokens.or(self.max_tokens),
            top_p: self.top_p,
            stop: match self.stop {
                Some(Stop::One(text)) => vec![text],
                Some(Stop::Many(texts)) => texts,
                None => Vec::new(),
            },
            seed: self.seed,
            presence_penalty: self.presence_penalty,
            frequency_penalty: self.frequency_penalty,
            reasoning_effort: self.reasoning_effort,
            parallel_tool_calls: self.parallel_tool_calls,
            any_object,
            strict_schema: strict == Some(true),
            strict_tools: strict_tools.map(|function| function.name.clone()).collect(),
        };
        let spec = |Tool { function: Function { name, description, parameters, .. } }| ToolSpec {
            name,
            description: description.unwrap_or_default(),
            parameters,
        };
        Ok(Prompt {
            instructions: (!instructions.is_empty()).then(|| instructions.join("\n\n")),
            messages,
            tools: self.tools.into_iter().map(spec).collect(),
            tool_choice,
            temperature: self.temperature,
            schema,
            options,
        })
    }
}
