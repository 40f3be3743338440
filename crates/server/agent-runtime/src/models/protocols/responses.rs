//! Encodes requests for OpenAI's Responses API, which Azure and xAI have too, and decodes its responses.

use super::{Decoder, Draft, broke_off, list, non_blank, parse, sparse, tokens};
use crate::models::reasoning::Block;
use crate::models::request::Request;
use crate::models::settings::Kind;
use crate::models::transcript::Turn;
use crate::models::{Finish, Tokens, ToolChoice, as_text};
use crate::records::present;
use crate::{Error, Result};
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Builds the request body. Null members are removed before it is sent.
pub(super) fn body(request: &Request<'_>) -> Result<Json> {
    let options = &request.options;
    if !options.stop.is_empty() {
        return Err(Error::invalid(
            "This model is called through the Responses API, which has no `stop`. Remove it.",
        ));
    }
    let system = request.instructions.iter().map(|text| json!({ "role": "system", "content": text }));
    // Without `strict: false`, the API makes every argument required.
    let tools = request.tools.iter().map(|tool| {
        json!({
            "type": "function", "name": tool.name, "description": tool.description, "parameters": tool.parameters,
            "strict": options.strict_tools.contains(&tool.name),
        })
    });
    let tool_choice = match &request.tool_choice {
        ToolChoice::Auto => Json::Null,
        ToolChoice::Required => json!("required"),
        ToolChoice::Named(name) => json!({ "type": "function", "name": name }),
    };
    let format = request.schema.as_ref().map(|schema| {
        if options.any_object {
            json!({ "type": "json_object" })
        } else {
            json!({ "type": "json_schema", "name": "answer", "schema": schema, "strict": options.strict_schema })
        }
    });
    Ok(json!({
        "model": request.settings.model,
        "input": list(system.chain(request.turns.iter().flat_map(items))),
        "tools": list(tools),
        "tool_choice": tool_choice,
        "parallel_tool_calls": options.parallel_tool_calls,
        "text": sparse(&json!({ "format": format })),
        "max_output_tokens": options.max_tokens,
        "temperature": request.temperature,
        "top_p": options.top_p,
        "reasoning": sparse(&json!({ "effort": options.reasoning_effort })),
        "stream": request.stream.then_some(true),
    }))
}

/// The request fields that `config` may override. The provider stores nothing, so reasoning comes encrypted and is
/// sent back.
pub(super) fn defaults(request: &Request<'_>) -> Json {
    let reasons = request.facts.is_openai_reasoner()
        || request.settings.kind == Kind::Xai
        || request.options.reasoning_effort.is_some();
    present(&json!({ "store": false, "include": reasons.then_some(["reasoning.encrypted_content"]) }))
}

/// The data that is sent back with a message or a call. An item's id ties it to the reasoning before it.
#[derive(Default, Serialize, Deserialize)]
struct Extra {
    id: Option<String>,
    phase: Option<String>,
}

/// Encodes a turn as input items.
fn items(turn: &Turn) -> Vec<Json> {
    match turn {
        Turn::User { text, images } if images.is_empty() => vec![json!({ "role": "user", "content": text })],
        Turn::User { text, images } => {
            let text = non_blank(text).map(|text| json!({ "type": "input_text", "text": text }));
            let images = images.iter().map(|image| {
                if image.is_pdf() {
                    json!({ "type": "input_file", "filename": "file.pdf", "file_data": image.url() })
                } else {
                    json!({ "type": "input_image", "image_url": image.url(), "detail": "auto" })
                }
            });
            vec![json!({ "role": "user", "content": list(text.into_iter().chain(images)) })]
        }
        Turn::Model(blocks) => blocks.iter().map(item).collect(),
        Turn::Result { id, content, .. } => {
            vec![json!({ "type": "function_call_output", "call_id": id, "output": as_text(content) })]
        }
    }
}

/// Encodes one block of an earlier answer as an input item.
fn item(block: &Block) -> Json {
    let Extra { id: item_id, phase } = Extra::deserialize(block.opaque()).unwrap_or_default();
    present(&match block {
        Block::Thought(item) => item.clone(),
        Block::Text { text, .. } if item_id.is_some() => json!({
            "type": "message", "id": item_id, "role": "assistant", "status": "completed", "phase": phase,
            "content": [{ "type": "output_text", "text": text, "annotations": [] }],
        }),
        Block::Text { text, .. } => json!({ "role": "assistant", "content": text, "phase": phase }),
        Block::Call { id, name, arguments, .. } => {
            json!({ "type": "function_call", "id": item_id, "call_id": id, "name": name, "arguments": arguments })
        }
    })
}

#[derive(Deserialize)]
struct Response {
    status: Option<String>,
    error: Option<Failure>,
    incomplete_details: Option<Incomplete>,
    output: Option<Vec<Item>>,
    usage: Option<Usage>,
}

#[derive(Deserialize)]
struct Failure {
    message: String,
}

#[derive(Deserialize)]
struct Incomplete {
    reason: Option<String>,
}

#[derive(Deserialize)]
struct Usage {
    input_tokens: Option<u64>,
    output_tokens: Option<u64>,
    input_tokens_details: Option<Details>,
}

#[derive(Deserialize)]
struct Details {
    cached_tokens: Option<u64>,
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Item {
    Message {
        id: Option<String>,
        phase: Option<String>,
        content: Option<Vec<Part>>,
    },
    FunctionCall {
        id: Option<String>,
        call_id: Option<String>,
        name: String,
        arguments: Option<String>,
        status: Option<String>,
    },
    Reasoning {
        id: Option<String>,
        summary: Option<Vec<Json>>,
        content: Option<Vec<Json>>,
        encrypted_content: Option<String>,
    },
    #[serde(other)]
    Other,
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Part {
    OutputText {
        text: String,
    },
    Refusal {
        refusal: String,
    },
    #[serde(other)]
    Other,
}

#[derive(Deserialize)]
#[serde(tag = "type")]
enum Event {
    #[serde(rename = "response.output_text.delta", alias = "response.refusal.delta")]
    Text { delta: String },
    #[serde(rename = "response.output_item.done")]
    Item { item: Item },
    #[serde(rename = "response.completed", alias = "response.incomplete", alias = "response.failed")]
    End { response: Response },
    #[serde(rename = "error")]
    Error(Failure),
    #[serde(other)]
    Other,
}

/// An answer so far.
#[derive(Default)]
pub(super) struct ResponseDecoder {
    streamed: String,
    items: Vec<Item>,
    finish: Option<Finish>,
    tokens: Tokens,
}

impl ResponseDecoder {
    /// Takes the finish reason, output items and token counts from the final response.
    fn end(
        &mut self,
        Response { status, error, incomplete_details, output, usage }: Response,
    ) -> Result<(), String> {
        error.map_or(Ok(()), |error| Err(error.message))?;
        self.finish = Some(
            match (status.as_deref(), incomplete_details.and_then(|details| details.reason).as_deref()) {
                (_, Some("content_filter")) => Finish::ContentFilter,
                (Some("incomplete"), _) | (_, Some(_)) => Finish::Length,
                (None | Some("completed"), None) => Finish::Stop,
                (Some(status), None) => return Err(broke_off(status)),
            },
        );
        // Keep the streamed items, unless the final response has more.
        if let Some(output) = output.filter(|output| output.len() > self.items.len()) {
            self.items = output;
        }
        if let Some(Usage { input_tokens, output_tokens, input_tokens_details }) = usage {
            let cached = input_tokens_details.and_then(|details| details.cached_tokens);
            self.tokens = tokens(input_tokens.unwrap_or(0), cached.unwrap_or(0), output_tokens.unwrap_or(0));
        }
        Ok(())
    }
}

impl Decoder for ResponseDecoder {
    /// Decodes a response that was not streamed.
    fn whole(&mut self, body: &Json) -> Result<(), String> {
        let response: Response = parse(body)?;
        response.output.as_ref().ok_or("its answer is not a response")?;
        self.end(response)
    }

    /// Decodes one stream event, and returns the answer text that it adds.
    fn event(&mut self, event: &Json) -> Result<String, String> {
        match parse(event)? {
            Event::Text { delta } => {
                self.streamed.push_str(&delta);
                return Ok(delta);
            }
            Event::Item { item } => self.items.push(item),
            Event::End { response } => self.end(response)?,
            Event::Error(Failure { message }) => return Err(message),
            Event::Other => {}
        }
        Ok(String::new())
    }

    /// Converts the output items to blocks, or returns `None` if the final response did not arrive.
    fn finish(&mut self) -> Option<Draft> {
        let Self { streamed, items, finish, tokens } = std::mem::take(self);
        let mut finish = finish?;
        let mut blocks = Vec::new();
        let mut has_thought = false;
        for item in items {
            // An item's id refers to the reasoning before it, so the id is kept only if that reasoning is sent back
            // too.
            let extra = move |id: Option<String>, phase| {
                sparse(&json!(Extra { id: if has_thought { id } else { None }, phase }))
            };
            match item {
                Item::Message { id, phase, content } => {
                    let texts = content.into_iter().flatten().map(|part| match part {
                        Part::OutputText { text } => text,
                        Part::Refusal { refusal } => {
                            finish = Finish::ContentFilter;
                            refusal
                        }
                        Part::Other => String::new(),
                    });
                    blocks.push(Block::Text { text: texts.collect(), extra: extra(id, phase) });
                }
                Item::FunctionCall { status: Some(status), .. } if status == "incomplete" => {
                    finish = Finish::Length;
                }
                Item::FunctionCall { id, call_id, name, arguments, .. } => blocks.push(Block::Call {
                    id: call_id.unwrap_or_default(),
                    name,
                    arguments: arguments.unwrap_or_default(),
                    extra: extra(id, None),
                }),
                Item::Reasoning { id, summary, content, encrypted_content } => {
                    // Reasoning without content cannot be sent back: its id refers to data that the provider has not
                    // stored.
                    let content = content.filter(|parts| !parts.is_empty());
                    has_thought = encrypted_content.is_some() || content.is_some();
                    let item = json!({
                        "type": "reasoning", "id": id, "summary": summary.unwrap_or_default(), "content": content,
                        "encrypted_content": encrypted_content,
                    });
                    if has_thought {
                        blocks.push(Block::Thought(present(&item)));
                    }
                }
                Item::Other => {}
            }
        }
        // Without a message item, use the text that was streamed.
        if !blocks.iter().any(|block| matches!(block, Block::Text { .. })) {
            blocks.push(Block::text(streamed));
        }
        Some(Draft { blocks, finish, tokens })
    }
}
