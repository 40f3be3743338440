//! Encodes requests for Anthropic's Messages API, and decodes its responses.

use super::{Decoder, Draft, broke_off, joined, list, non_blank, object, parse, sparse};
use crate::models::reasoning::Block;
use crate::models::request::Request;
use crate::models::transcript::Turn;
use crate::models::{Finish, Image, Tokens, ToolChoice, as_text};
use formwork_model::Json;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;

pub(super) const VERSION: &str = "2023-06-01";

/// Builds the request body. Null members are removed before it is sent.
pub(super) fn body(request: &Request<'_>) -> Json {
    let options = &request.options;
    let messages = joined(request.turns.iter().map(turn));
    let tools = request.tools.iter();
    let tools = tools.map(
        |tool| json!({ "name": tool.name, "description": tool.description, "input_schema": tool.parameters }),
    );
    let is_serial = options.parallel_tool_calls == Some(false) && !request.tools.is_empty();
    // Parallel calls are disabled inside `tool_choice`, so `auto` is sent only for that purpose.
    let (kind, name) = match &request.tool_choice {
        ToolChoice::Auto => (is_serial.then_some("auto"), None),
        ToolChoice::Required => (Some("any"), None),
        ToolChoice::Named(name) => (Some("tool"), Some(name)),
    };
    let tool_choice =
        json!({ "type": kind, "name": name, "disable_parallel_tool_use": is_serial.then_some(true) });
    let format = request.schema.as_ref().map(|schema| json!({ "type": "json_schema", "schema": schema }));
    json!({
        "model": request.settings.model,
        "max_tokens": options.max_tokens.unwrap_or_else(|| request.facts.most_tokens()),
        "system": request.instructions,
        "messages": list(messages.into_iter().map(|(role, content)| json!({ "role": role, "content": content }))),
        "tools": list(tools),
        "tool_choice": sparse(&tool_choice),
        "output_config": sparse(&json!({ "format": format, "effort": options.reasoning_effort })),
        "temperature": request.temperature,
        "top_p": options.top_p,
        "stop_sequences": list(options.stop.clone()),
        "stream": request.stream.then_some(true),
    })
}

/// Encodes a turn as its role and content blocks.
fn turn(turn: &Turn) -> (&'static str, Vec<Json>) {
    let said = |text: &str| non_blank(text).map(|text| json!({ "type": "text", "text": text }));
    match turn {
        Turn::User { text, images } => {
            let images = images.iter().map(|image| {
                let source = match image {
                    Image::Data { media_type, data } => {
                        json!({ "type": "base64", "media_type": media_type, "data": data })
                    }
                    Image::Url { url } => json!({ "type": "url", "url": url }),
                };
                json!({ "type": if image.is_pdf() { "document" } else { "image" }, "source": source })
            });
            ("user", said(text).into_iter().chain(images).collect())
        }
        Turn::Model(blocks) => {
            let blocks = blocks.iter().filter_map(|block| match block {
                Block::Thought(block) => Some(block.clone()),
                Block::Text { text, .. } => said(text),
                Block::Call { id, name, arguments, .. } => {
                    Some(json!({ "type": "tool_use", "id": id, "name": name, "input": object(arguments) }))
                }
            });
            ("assistant", blocks.collect())
        }
        Turn::Result { id, content, .. } => {
            ("user", vec![json!({ "type": "tool_result", "tool_use_id": id, "content": as_text(content) })])
        }
    }
}

#[derive(Deserialize)]
struct Message {
    content: Option<Vec<Content>>,
    stop_reason: Option<String>,
    usage: Option<Usage>,
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Content {
    Text {
        text: String,
    },
    ToolUse {
        id: Option<String>,
        name: String,
        #[serde(default)]
        input: Json,
        /// The input as a stream has given it.
        #[serde(skip)]
        pieces: String,
    },
    Thinking {
        #[serde(default)]
        thinking: String,
        signature: Option<String>,
    },
    RedactedThinking {
        data: String,
    },
    #[serde(other)]
    Other,
}

/// The counts are cumulative.
#[derive(Deserialize)]
struct Usage {
    #[serde(rename = "input_tokens")]
    input: Option<u64>,
    #[serde(rename = "cache_creation_input_tokens")]
    written: Option<u64>,
    #[serde(rename = "cache_read_input_tokens")]
    cached: Option<u64>,
    #[serde(rename = "output_tokens")]
    output: Option<u64>,
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Event {
    MessageStart {
        message: Message,
    },
    ContentBlockStart {
        index: usize,
        content_block: Content,
    },
    ContentBlockDelta {
        index: usize,
        delta: Delta,
    },
    MessageDelta {
        delta: Message,
        usage: Option<Usage>,
    },
    #[serde(other)]
    Other,
}

#[derive(Deserialize)]
struct Delta {
    text: Option<String>,
    partial_json: Option<String>,
    thinking: Option<String>,
    signature: Option<String>,
}

/// An answer so far.
#[derive(Default)]
pub(super) struct ResponseDecoder {
    blocks: BTreeMap<usize, Content>,
    finish: Option<Finish>,
    tokens: Tokens,
    /// The input tokens that were written to the cache.
    written: u64,
}

impl ResponseDecoder {
    /// Merges the content, token counts and stop reason of a whole or partial message into the answer.
    fn take(&mut self, Message { content, stop_reason, usage }: Message) -> Result<(), String> {
        self.blocks.extend(content.into_iter().flatten().enumerate());
        if let Some(Usage { input, written, cached, output }) = usage {
            let Tokens { input_tokens, cached_tokens, output_tokens } = &mut self.tokens;
            let counts = [
                (input_tokens, input),
                (&mut self.written, written),
                (cached_tokens, cached),
                (output_tokens, output),
            ];
            for (count, given) in counts {
                *count = given.unwrap_or(*count);
            }
        }
        self.finish = match stop_reason.as_deref() {
            None => self.finish,
            Some("end_turn" | "stop_sequence") => Some(Finish::Stop),
            Some("max_tokens" | "model_context_window_exceeded") => Some(Finish::Length),
            Some("tool_use") => Some(Finish::ToolCalls),
            Some("refusal") => Some(Finish::ContentFilter),
            Some(reason) => return Err(broke_off(reason)),
        };
        Ok(())
    }

    /// Appends a streamed delta to the block at `index`, and returns the answer text that it adds.
    fn take_delta(&mut self, index: usize, delta: Delta) -> String {
        match self.blocks.entry(index).or_insert(Content::Text { text: String::new() }) {
            Content::Text { text } => {
                let added = delta.text.unwrap_or_default();
                text.push_str(&added);
                return added;
            }
            Content::ToolUse { pieces, .. } => pieces.extend(delta.partial_json),
            Content::Thinking { thinking, signature } => {
                thinking.extend(delta.thinking);
                signature.get_or_insert_default().extend(delta.signature);
            }
            Content::RedactedThinking { .. } | Content::Other => {}
        }
        String::new()
    }
}

impl Decoder for ResponseDecoder {
    /// Decodes a response that was not streamed.
    fn whole(&mut self, body: &Json) -> Result<(), String> {
        let message: Message = parse(body)?;
        message.content.as_ref().ok_or("its answer is not a message")?;
        self.take(message)?;
        self.finish.get_or_insert(Finish::Other);
        Ok(())
    }

    /// Decodes one stream event, and returns the answer text that it adds.
    fn event(&mut self, event: &Json) -> Result<String, String> {
        match parse(event)? {
            Event::MessageStart { message } => self.take(message)?,
            Event::ContentBlockStart { index, content_block } => {
                let text =
                    if let Content::Text { text } = &content_block { text.clone() } else { String::new() };
                self.blocks.insert(index, content_block);
                return Ok(text);
            }
            Event::ContentBlockDelta { index, delta } => return Ok(self.take_delta(index, delta)),
            Event::MessageDelta { delta, usage } => self.take(Message { usage, ..delta })?,
            Event::Other => {}
        }
        Ok(String::new())
    }

    /// Assembles the answer, or returns `None` if no stop reason arrived. Tokens written to the cache count as input.
    fn finish(&mut self) -> Option<Draft> {
        let Self { blocks, finish, mut tokens, written } = std::mem::take(self);
        tokens.input_tokens = tokens.input_tokens.saturating_add(written);
        let blocks = blocks.into_values().filter_map(|block| match block {
            Content::Text { text } => Some(Block::text(text)),
            Content::ToolUse { id, name, input, pieces } => {
                let arguments = if pieces.is_empty() { as_text(&input) } else { pieces };
                Some(Block::Call { id: id.unwrap_or_default(), name, arguments, extra: Json::Null })
            }
            Content::Thinking { thinking, signature } => Some(Block::Thought(
                json!({ "type": "thinking", "thinking": thinking, "signature": signature.unwrap_or_default() }),
            )),
            Content::RedactedThinking { data } => Some(Block::Thought(json!({ "type": "redacted_thinking", "data": data }))),
            Content::Other => None,
        });
        Some(Draft { blocks: blocks.collect(), finish: finish?, tokens })
    }
}
