//! Encodes requests for OpenAI's chat completions, and decodes the responses, including the extensions of compatible
//! servers.

use super::{Decoder, Draft, broke_off, fill, list, parse, sparse, tokens};
use crate::models::reasoning::Block;
use crate::models::request::Request;
use crate::models::settings::Kind;
use crate::models::transcript::Turn;
use crate::models::{Finish, Tokens, ToolChoice, as_text};
use crate::records::present;
use formwork_model::Json;
use serde::Deserialize;
use serde_json::{Map, json};

/// Builds the request body. Null members are removed before it is sent.
pub(super) fn body(request: &Request<'_>) -> Json {
    let Request { settings, options, .. } = request;
    let system = request.instructions.iter().map(|text| json!({ "role": "system", "content": text }));
    let tools = request.tools.iter().map(|tool| {
        let function = json!({
            "name": tool.name, "description": tool.description, "parameters": tool.parameters,
            "strict": options.strict_tools.contains(&tool.name).then_some(true),
        });
        json!({ "type": "function", "function": present(&function) })
    });
    let tool_choice = match &request.tool_choice {
        ToolChoice::Auto => Json::Null,
        ToolChoice::Required => json!("required"),
        ToolChoice::Named(name) => json!({ "type": "function", "function": { "name": name } }),
    };
    let format = request.schema.as_ref().map(|schema| {
        // `strict` accepts only a subset of JSON Schema. An agent's answer is validated afterwards.
        let named =
            json!({ "name": "answer", "schema": schema, "strict": options.strict_schema.then_some(true) });
        if options.any_object {
            json!({ "type": "json_object" })
        } else {
            json!({ "type": "json_schema", "json_schema": present(&named) })
        }
    });
    // OpenAI's reasoning models reject the older name, and other servers ignore the newer.
    let is_openai = matches!(settings.kind, Kind::Openai | Kind::Azure) || request.facts.is_openai_reasoner();
    let limit = if is_openai { "max_completion_tokens" } else { "max_tokens" };
    json!({
        "model": settings.model,
        "messages": list(system.chain(request.turns.iter().map(|turn| message(request, turn)))),
        "tools": list(tools),
        "tool_choice": tool_choice,
        "parallel_tool_calls": if request.tools.is_empty() { None } else { options.parallel_tool_calls },
        "response_format": format,
        limit: options.max_tokens,
        "temperature": request.temperature,
        "top_p": options.top_p,
        "stop": list(options.stop.clone()),
        "seed": options.seed,
        "presence_penalty": options.presence_penalty,
        "frequency_penalty": options.frequency_penalty,
        "reasoning_effort": options.reasoning_effort,
        "stream": request.stream.then_some(true),
        "stream_options": request.stream.then(|| json!({ "include_usage": true })),
    })
}

/// Encodes a turn as a message.
fn message(request: &Request<'_>, turn: &Turn) -> Json {
    match turn {
        Turn::User { text, images } if images.is_empty() => json!({ "role": "user", "content": text }),
        Turn::User { text, images } => {
            let text = super::non_blank(text).map(|text| json!({ "type": "text", "text": text }));
            let images = images.iter().map(|image| {
                if image.is_pdf() {
                    json!({ "type": "file", "file": { "filename": "file.pdf", "file_data": image.url() } })
                } else {
                    json!({ "type": "image_url", "image_url": { "url": image.url() } })
                }
            });
            json!({ "role": "user", "content": list(text.into_iter().chain(images)) })
        }
        Turn::Model(blocks) => answer(request, blocks),
        Turn::Result { id, content, .. } => {
            json!({ "role": "tool", "tool_call_id": id, "content": as_text(content) })
        }
    }
}

/// Encodes an earlier answer of the model as an assistant message, with its reasoning and tool calls.
fn answer(request: &Request<'_>, blocks: &[Block]) -> Json {
    let mut message = json!({ "role": "assistant" });
    let mut said = String::new();
    let mut calls = Vec::new();
    for block in blocks {
        match block {
            Block::Thought(members) => fill(&mut message, members),
            Block::Text { text, .. } => said.push_str(text),
            Block::Call { id, name, arguments, extra } => {
                // From Gemini 3 on, the first call needs a signature. A stand-in is sent for one that has none.
                let unsigned = (calls.is_empty() && request.facts.requires_signature())
                    .then(|| json!({ "google": { "thought_signature": super::gemini::UNSIGNED } }));
                calls.push(present(&json!({
                    "id": id, "type": "function", "function": { "name": name, "arguments": arguments },
                    "extra_content": if extra.is_null() { unsigned } else { Some(extra.clone()) },
                })));
            }
        }
    }
    // Mistral's reasoning has already made `content` a list of parts.
    match &mut message["content"] {
        Json::Array(parts) => {
            parts.extend(super::non_blank(&said).map(|text| json!({ "type": "text", "text": text })));
        }
        content => *content = said.into(),
    }
    message["tool_calls"] = list(calls);
    // DeepSeek requires `reasoning_content` on earlier answers when tools are offered, even if it is empty.
    let is_demanded = request.facts.requires_reasoning_content() && request.settings.kind != Kind::Groq;
    if is_demanded && !request.tools.is_empty() {
        fill(&mut message, &json!({ "reasoning_content": "" }));
    }
    present(&message)
}

/// A completion, or a chunk of one.
#[derive(Deserialize)]
struct Chunk {
    choices: Option<Vec<Choice>>,
    usage: Option<Usage>,
    x_groq: Option<Groq>,
}

#[derive(Deserialize)]
struct Groq {
    usage: Option<Usage>,
    error: Option<String>,
}

#[derive(Deserialize)]
struct Choice {
    message: Option<Delta>,
    delta: Option<Delta>,
    finish_reason: Option<String>,
    /// Kimi's place for it, in a stream.
    usage: Option<Usage>,
}

#[derive(Deserialize)]
struct Usage {
    prompt_tokens: Option<u64>,
    completion_tokens: Option<u64>,
    total_tokens: Option<u64>,
    prompt_tokens_details: Option<Details>,
    /// DeepSeek's name for the cached tokens.
    prompt_cache_hit_tokens: Option<u64>,
}

#[derive(Deserialize)]
struct Details {
    cached_tokens: Option<u64>,
}

#[derive(Deserialize)]
struct Delta {
    content: Option<Content>,
    refusal: Option<String>,
    tool_calls: Option<Vec<CallPiece>>,
    /// Among them the reasoning, under one of the names in [`THOUGHTS`].
    #[serde(flatten)]
    others: Map<String, Json>,
}

/// The members in which DeepSeek and Kimi, Groq and Ollama, OpenRouter, LiteLLM and Gemini give reasoning.
const THOUGHTS: [&str; 5] =
    ["reasoning_content", "reasoning", "reasoning_details", "thinking_blocks", "extra_content"];

#[derive(Deserialize)]
#[serde(untagged)]
enum Content {
    Text(String),
    Parts(Vec<Part>),
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Part {
    Text {
        text: String,
    },
    Refusal {
        refusal: String,
    },
    /// Mistral's reasoning.
    Thinking {
        thinking: Json,
    },
    #[serde(other)]
    Other,
}

#[derive(Deserialize)]
struct CallPiece {
    index: Option<u64>,
    id: Option<String>,
    function: Option<Function>,
    extra_content: Option<Json>,
}

#[derive(Default, Deserialize)]
struct Function {
    name: Option<String>,
    arguments: Option<Json>,
}

/// A tool call whose pieces are still arriving.
#[derive(Default)]
struct Partial {
    index: Option<u64>,
    id: String,
    name: String,
    arguments: String,
    extra: Json,
}

/// An answer so far.
#[derive(Default)]
pub(super) struct ResponseDecoder {
    content: String,
    /// The members of the message that go back with it.
    thoughts: Map<String, Json>,
    calls: Vec<Partial>,
    has_refused: bool,
    finish: Option<Finish>,
    tokens: Tokens,
}

/// Adds a piece of streamed reasoning to what came before it.
fn append(before: &mut Json, piece: Json) {
    match (before, piece) {
        (_, Json::Null) => {}
        (Json::String(before), Json::String(piece)) => before.push_str(&piece),
        (Json::Array(before), Json::Array(pieces)) => {
            for piece in pieces {
                append_entry(before, piece);
            }
        }
        (before, piece) => *before = piece,
    }
}

/// Adds a streamed piece to a list of reasoning entries. It continues the last entry if that has the same type and
/// index, and has no signature or encrypted data yet.
fn append_entry(entries: &mut Vec<Json>, piece: Json) {
    let is_set = |value: &Json| value.as_str().is_some_and(|text| !text.is_empty());
    let open = entries.last_mut().filter(|last| {
        let is_same = last["type"] == piece["type"] && last["index"] == piece["index"];
        is_same && !is_set(&last["signature"]) && !is_set(&last["data"])
    });
    match (open, piece) {
        (Some(Json::Object(last)), Json::Object(piece)) => {
            for (name, value) in piece.into_iter().filter(|(_, value)| !value.is_null()) {
                let is_text = matches!(name.as_str(), "text" | "summary" | "thinking");
                let own = last.entry(name).or_insert(Json::Null);
                if is_text {
                    append(own, value);
                } else {
                    *own = value;
                }
            }
        }
        (_, piece) => entries.push(piece),
    }
}

impl ResponseDecoder {
    /// Records the token counts, if `usage` has them.
    fn count(&mut self, usage: Usage) {
        let Some(input) = usage.prompt_tokens else { return };
        let cached = usage
            .prompt_tokens_details
            .and_then(|details| details.cached_tokens)
            .or(usage.prompt_cache_hit_tokens);
        // xAI and Gemini count reasoning only in the total.
        let output = usage.completion_tokens.max(usage.total_tokens.map(|total| total.saturating_sub(input)));
        self.tokens = tokens(input, cached.unwrap_or(0), output.unwrap_or(0));
    }

    /// Appends a piece of reasoning to the message member `name`.
    fn append_reasoning(&mut self, name: &str, piece: Json) {
        if !piece.is_null() {
            append(self.thoughts.entry(name).or_insert(Json::Null), piece);
        }
    }

    /// Takes in a completion or a chunk, and returns the text that it adds. `None` if it has no message or delta.
    fn take(&mut self, body: &Json, is_whole: bool) -> Result<Option<String>, String> {
        let Chunk { choices, usage, x_groq } = parse(body)?;
        let (of_groq, error) = x_groq.map_or((None, None), |groq| (groq.usage, groq.error));
        error.map_or(Ok(()), Err)?;
        let mut choice = choices.into_iter().flatten().next();
        if let Some(usage) = usage.or(of_groq).or_else(|| choice.as_mut()?.usage.take()) {
            self.count(usage);
        }
        let Some(Choice { message, delta, finish_reason, .. }) = choice else { return Ok(None) };
        self.finish = match finish_reason.as_deref() {
            None | Some("") => self.finish,
            Some("stop") => Some(Finish::Stop),
            Some("length" | "model_length" | "max_tokens") => Some(Finish::Length),
            Some("tool_calls") => Some(Finish::ToolCalls),
            Some(reason) if reason.starts_with("content_filter") => Some(Finish::ContentFilter),
            Some(reason @ ("error" | "abort" | "insufficient_system_resource")) => {
                return Err(broke_off(reason));
            }
            Some(_) => Some(Finish::Other),
        };
        Ok(if is_whole { message } else { delta }.map(|delta| self.take_delta(delta, is_whole)))
    }

    /// Merges a message or delta into the answer, and returns the answer text that it adds.
    fn take_delta(
        &mut self,
        Delta { content, refusal, tool_calls, mut others }: Delta,
        is_whole: bool,
    ) -> String {
        for name in THOUGHTS {
            self.append_reasoning(name, others.shift_remove(name).unwrap_or_default());
        }
        for piece in tool_calls.into_iter().flatten() {
            self.take_call(piece, is_whole);
        }
        let parts = match content {
            Some(Content::Text(text)) => vec![Part::Text { text }],
            Some(Content::Parts(parts)) => parts,
            None => Vec::new(),
        };
        let mut added = String::new();
        for part in parts.into_iter().chain(refusal.map(|refusal| Part::Refusal { refusal })) {
            match part {
                Part::Text { text } => added.push_str(&text),
                Part::Refusal { refusal } => {
                    self.has_refused |= !refusal.is_empty();
                    added.push_str(&refusal);
                }
                Part::Thinking { thinking } => {
                    self.append_reasoning("content", json!([{ "type": "thinking", "thinking": thinking }]));
                }
                Part::Other => {}
            }
        }
        self.content.push_str(&added);
        added
    }

    /// Merges a piece of a tool call into the last call with its index. Some servers give every call the index 0, so a
    /// new id begins a new call.
    fn take_call(&mut self, CallPiece { index, id, function, extra_content }: CallPiece, is_whole: bool) {
        let id = id.unwrap_or_default();
        let Function { name, arguments } = function.unwrap_or_default();
        let continued =
            self.calls.iter().rposition(|call| call.index == index && (id.is_empty() || call.id == id));
        let at = match continued {
            Some(at) if !is_whole => at,
            _ => {
                self.calls.push(Partial { index, id, ..Partial::default() });
                self.calls.len() - 1
            }
        };
        let call = &mut self.calls[at];
        if call.name.is_empty() {
            call.name = name.unwrap_or_default();
        }
        call.arguments.extend(arguments.as_ref().map(as_text));
        if let Some(extra) = extra_content {
            call.extra = extra;
        }
    }
}

impl Decoder for ResponseDecoder {
    /// Decodes a response that was not streamed.
    fn whole(&mut self, body: &Json) -> Result<(), String> {
        self.take(body, true)?.ok_or("its answer is not a chat completion")?;
        self.finish.get_or_insert(Finish::Other);
        Ok(())
    }

    /// Decodes one chunk, and returns the answer text that it adds.
    fn event(&mut self, event: &Json) -> Result<String, String> {
        Ok(self.take(event, false)?.unwrap_or_default())
    }

    /// Assembles the answer, or returns `None` if no finish reason arrived. A refusal counts as filtered content.
    fn finish(&mut self) -> Option<Draft> {
        let Self { content, thoughts, calls, has_refused, finish, tokens } = std::mem::take(self);
        let finish =
            finish.map(
                |reason| if has_refused && reason == Finish::Stop { Finish::ContentFilter } else { reason },
            )?;
        let thought = Some(sparse(&thoughts.into())).filter(|thought| !thought.is_null()).map(Block::Thought);
        let calls = calls.into_iter();
        let calls = calls.map(|Partial { id, name, arguments, extra, .. }| Block::Call {
            id,
            name,
            arguments,
            extra,
        });
        let blocks = thought.into_iter().chain([Block::text(content)]).chain(calls).collect();
        Some(Draft { blocks, finish, tokens })
    }
}
