//! Encodes requests for Amazon Bedrock's Converse API, and decodes its responses.

use super::{Decoder, Draft, broke_off, joined, list, non_blank, object, parse, sparse};
use crate::models::reasoning::Block;
use crate::models::request::Request;
use crate::models::transcript::Turn;
use crate::models::{Finish, Image, Tokens, ToolChoice, as_text};
use crate::records::present;
use crate::{Error, Result};
use formwork_model::Json;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;

/// Builds the request body. Null members are removed before it is sent.
pub(super) fn body(request: &Request<'_>) -> Result<Json> {
    let options = &request.options;
    let messages = joined(request.turns.iter().map(turn).collect::<Result<Vec<_>>>()?);
    let tools = request.tools.iter().map(|tool| {
        let spec = json!({ "name": tool.name, "description": non_blank(&tool.description), "inputSchema": { "json": tool.parameters } });
        json!({ "toolSpec": present(&spec) })
    });
    let tool_choice = match &request.tool_choice {
        ToolChoice::Auto => Json::Null,
        ToolChoice::Required => json!({ "any": {} }),
        ToolChoice::Named(name) => json!({ "tool": { "name": name } }),
    };
    let inference = json!({
        "maxTokens": request.converse_max_tokens(),
        "temperature": request.temperature,
        "topP": options.top_p,
        "stopSequences": list(options.stop.clone()),
    });
    Ok(json!({
        "system": request.instructions.as_ref().map(|text| json!([{ "text": text }])),
        "messages": list(messages.into_iter().map(|(role, content)| json!({ "role": role, "content": content }))),
        "toolConfig": sparse(&json!({ "tools": list(tools), "toolChoice": tool_choice })),
        "inferenceConfig": sparse(&inference),
        "outputConfig": sparse(&json!({ "effort": options.reasoning_effort })),
    }))
}

/// Encodes an image or a PDF as a content block. Fails for a URL.
fn image(image: &Image) -> Result<Json> {
    let Image::Data { media_type, data } = image else {
        return Err(Error::invalid(
            "Bedrock cannot read an image from a URL. Send the image as a `data:` URL.",
        ));
    };
    if image.is_pdf() {
        return Ok(json!({ "document": { "format": "pdf", "name": "file", "source": { "bytes": data } } }));
    }
    Ok(json!({ "image": { "format": media_type.trim_start_matches("image/"), "source": { "bytes": data } } }))
}

/// Encodes a turn as its role and content blocks.
fn turn(turn: &Turn) -> Result<(&'static str, Vec<Json>)> {
    let said = |text: &str| non_blank(text).map(|text| json!({ "text": text }));
    Ok(match turn {
        Turn::User { text, images } => {
            ("user", said(text).map(Ok).into_iter().chain(images.iter().map(image)).collect::<Result<_>>()?)
        }
        Turn::Model(blocks) => {
            let blocks = blocks.iter().filter_map(|block| match block {
                Block::Thought(content) => Some(json!({ "reasoningContent": content })),
                Block::Text { text, .. } => said(text),
                Block::Call { id, name, arguments, .. } => {
                    Some(json!({ "toolUse": { "toolUseId": id, "name": name, "input": object(arguments) } }))
                }
            });
            ("assistant", blocks.collect())
        }
        Turn::Result { id, content, .. } => {
            // Blank text is rejected, so a blank result is sent as a quoted JSON string.
            let text = said(&as_text(content)).unwrap_or_else(|| json!({ "text": content.to_string() }));
            ("user", vec![json!({ "toolResult": { "toolUseId": id, "content": [text] } })])
        }
    })
}

/// A whole answer, or the payload of `messageStop` or `metadata`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ConverseResponse {
    output: Option<Output>,
    stop_reason: Option<String>,
    usage: Option<Usage>,
}

#[derive(Deserialize)]
struct Output {
    message: Message,
}

#[derive(Deserialize)]
struct Message {
    content: Vec<Content>,
}

/// A block, or a piece of one.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Content {
    text: Option<String>,
    tool_use: Option<ToolUse>,
    #[serde(rename = "reasoningContent")]
    reasoning: Option<Thought>,
}

#[derive(Deserialize)]
struct ToolUse {
    #[serde(rename = "toolUseId")]
    id: Option<String>,
    name: Option<String>,
    /// An object, or in a stream a piece of its text.
    input: Option<Json>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Thought {
    /// A whole answer has the text and the signature in here.
    reasoning_text: Option<Box<Thought>>,
    text: Option<String>,
    signature: Option<String>,
    redacted_content: Option<String>,
}

#[derive(Deserialize)]
struct Usage {
    #[serde(rename = "inputTokens")]
    input: Option<u64>,
    #[serde(rename = "cacheWriteInputTokens")]
    written: Option<u64>,
    #[serde(rename = "cacheReadInputTokens")]
    cached: Option<u64>,
    #[serde(rename = "outputTokens")]
    output: Option<u64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Event {
    #[serde(alias = "contentBlockStart")]
    content_block_delta: Option<Piece>,
    #[serde(alias = "messageStop")]
    metadata: Option<ConverseResponse>,
}

#[derive(Deserialize)]
struct Piece {
    #[serde(default, rename = "contentBlockIndex")]
    index: usize,
    #[serde(alias = "start")]
    delta: Option<Content>,
}

/// A block so far. Only the members of one kind are set.
#[derive(Default)]
struct Partial {
    text: String,
    id: String,
    name: Option<String>,
    arguments: String,
    thought: Option<String>,
    signature: Option<String>,
    redacted: Option<String>,
}

/// An answer so far.
#[derive(Default)]
pub(super) struct ResponseDecoder {
    blocks: BTreeMap<usize, Partial>,
    finish: Option<Finish>,
    tokens: Tokens,
}

impl ResponseDecoder {
    /// Takes in a block or a piece, and returns the text that it adds.
    fn take(&mut self, index: usize, Content { text, tool_use, reasoning }: Content) -> String {
        let block = self.blocks.entry(index).or_default();
        if let Some(ToolUse { id, name, input }) = tool_use {
            block.id.extend(id);
            block.name.get_or_insert_default().extend(name);
            block.arguments.extend(input.as_ref().map(as_text));
        }
        if let Some(mut thought) = reasoning {
            let Thought { text, signature, redacted_content, .. } =
                thought.reasoning_text.take().map_or(thought, |inner| *inner);
            block.thought.get_or_insert_default().extend(text);
            for (own, piece) in [(&mut block.signature, signature), (&mut block.redacted, redacted_content)] {
                if let Some(piece) = piece {
                    own.get_or_insert_default().push_str(&piece);
                }
            }
        }
        let text = text.unwrap_or_default();
        block.text.push_str(&text);
        text
    }

    /// Merges a whole response, or a stream's closing event, into the answer: content, token counts and stop reason.
    fn end(
        &mut self,
        ConverseResponse { output, stop_reason, usage }: ConverseResponse,
    ) -> Result<(), String> {
        for (index, content) in output.into_iter().flat_map(|output| output.message.content).enumerate() {
            self.take(index, content);
        }
        if let Some(Usage { input, written, cached, output }) = usage {
            let [input, written, cached_tokens, output_tokens] =
                [input, written, cached, output].map(Option::unwrap_or_default);
            self.tokens =
                Tokens { input_tokens: input.saturating_add(written), cached_tokens, output_tokens };
        }
        self.finish = match stop_reason.as_deref() {
            None => self.finish,
            Some("end_turn" | "stop_sequence") => Some(Finish::Stop),
            Some("max_tokens" | "model_context_window_exceeded") => Some(Finish::Length),
            Some("tool_use") => Some(Finish::ToolCalls),
            Some("guardrail_intervened" | "content_filtered" | "refusal") => Some(Finish::ContentFilter),
            Some(reason) => return Err(broke_off(reason)),
        };
        Ok(())
    }
}

impl Decoder for ResponseDecoder {
    /// Decodes a response that was not streamed.
    fn whole(&mut self, body: &Json) -> Result<(), String> {
        self.end(parse(body)?)
    }

    /// Decodes one stream event, and returns the answer text that it adds.
    fn event(&mut self, event: &Json) -> Result<String, String> {
        let Event { content_block_delta, metadata } = parse(event)?;
        metadata.map_or(Ok(()), |answer| self.end(answer))?;
        Ok(content_block_delta
            .and_then(|piece| Some(self.take(piece.index, piece.delta?)))
            .unwrap_or_default())
    }

    /// Assembles the answer, or returns `None` if no stop reason arrived.
    fn finish(&mut self) -> Option<Draft> {
        let Self { blocks, finish, tokens } = std::mem::take(self);
        let blocks = blocks.into_values().filter_map(|block| match block {
            Partial { name: Some(name), id, arguments, .. } => {
                Some(Block::Call { id, name, arguments, extra: Json::Null })
            }
            Partial { redacted: Some(data), .. } => Some(Block::Thought(json!({ "redactedContent": data }))),
            Partial { thought: Some(text), signature: Some(signature), .. } => {
                Some(Block::Thought(json!({ "reasoningText": { "text": text, "signature": signature } })))
            }
            // Models that do not sign their reasoning reject it as input.
            Partial { thought: Some(_), .. } => None,
            Partial { text, .. } => Some(Block::text(text)),
        });
        Some(Draft { blocks: blocks.collect(), finish: finish?, tokens })
    }
}
