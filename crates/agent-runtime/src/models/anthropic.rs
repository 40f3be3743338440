//! Anthropic's Messages API. No I/O.

use super::provider::{Decoder, complaint, tool_call};
use super::{Completion, Message, Prompt, Tokens, ToolCall, ToolChoice, as_text, items};
use formwork_model::Json;
use serde_json::json;
use std::collections::BTreeMap;

pub(super) const VERSION: &str = "2023-06-01";
/// The API demands a limit, and every model accepts this one.
const MAX_TOKENS: u64 = 4096;
/// The tool whose arguments are an answer with a schema. Unlike `output_config`, a tool takes any schema.
const ANSWER: &str = "answer";

fn answers_by_tool(prompt: &Prompt) -> Option<&Json> {
    prompt.schema.as_ref().filter(|_| prompt.tools.is_empty())
}

pub(super) fn body(model: &str, prompt: &Prompt, stream: bool, max_tokens: Option<u64>) -> Json {
    let max_tokens = max_tokens.unwrap_or(MAX_TOKENS);
    let mut body = json!({ "model": model, "max_tokens": max_tokens, "messages": messages(prompt) });
    if let Some(instructions) = &prompt.instructions {
        body["system"] = json!(instructions);
    }
    if let Some(schema) = answers_by_tool(prompt) {
        let mut schema = schema.clone();
        if let Some(members) = schema.as_object_mut() {
            members.entry("type").or_insert(json!("object"));
        }
        body["tools"] =
            json!([{ "name": ANSWER, "description": "Gives the answer.", "input_schema": schema }]);
        body["tool_choice"] = json!({ "type": "tool", "name": ANSWER });
    } else if !prompt.tools.is_empty() {
        let tools = prompt.tools.iter();
        body["tools"] = tools
            .map(|tool| json!({ "name": tool.name, "description": tool.description, "input_schema": tool.parameters }))
            .collect();
        match &prompt.tool_choice {
            ToolChoice::Auto => {}
            ToolChoice::Required => body["tool_choice"] = json!({ "type": "any" }),
            ToolChoice::Named(name) => body["tool_choice"] = json!({ "type": "tool", "name": name }),
        }
    }
    if let Some(temperature) = prompt.temperature {
        body["temperature"] = json!(temperature);
    }
    if stream {
        body["stream"] = json!(true);
    }
    body
}

/// The turns, with neighbours of one role joined. Without tools on offer, earlier calls are told as text.
fn messages(prompt: &Prompt) -> Json {
    let text = |text: &str| (!text.trim().is_empty()).then(|| json!({ "type": "text", "text": text }));
    let as_blocks = !prompt.tools.is_empty();
    let call = |ToolCall { id, tool_name, args }: &ToolCall| {
        let input = if args.is_object() { args.clone() } else { json!({}) };
        if as_blocks {
            json!({ "type": "tool_use", "id": id, "name": tool_name, "input": input })
        } else {
            json!({ "type": "text", "text": format!("I called {tool_name} with {input}.") })
        }
    };
    let mut turns: Vec<(&str, Vec<Json>)> = Vec::new();
    for message in &prompt.messages {
        let (role, blocks): (_, Vec<Json>) = match message {
            Message::User { content } => ("user", text(content).into_iter().collect()),
            Message::Assistant { content, tool_calls } => {
                ("assistant", text(content).into_iter().chain(tool_calls.iter().map(call)).collect())
            }
            Message::Tool { tool_call_id, content, .. } if as_blocks => {
                let content = as_text(content);
                (
                    "user",
                    vec![json!({ "type": "tool_result", "tool_use_id": tool_call_id, "content": content })],
                )
            }
            Message::Tool { tool_name, content, .. } => {
                ("user", text(&format!("The result of {tool_name}: {content}")).into_iter().collect())
            }
        };
        match turns.last_mut() {
            Some((last, earlier)) if *last == role => earlier.extend(blocks),
            _ if blocks.is_empty() => {}
            _ => turns.push((role, blocks)),
        }
    }
    turns.into_iter().map(|(role, content)| json!({ "role": role, "content": content })).collect()
}

/// An answer so far.
#[derive(Debug, Default)]
pub(super) struct Reading {
    by_tool: bool,
    content: String,
    /// Each `tool_use` block by its index, with the pieces of its input.
    calls: BTreeMap<u64, (Json, String)>,
    finish_reason: Option<&'static str>,
    tokens: Tokens,
}

impl Reading {
    pub(super) fn new(prompt: &Prompt) -> Self {
        Self { by_tool: answers_by_tool(prompt).is_some(), ..Self::default() }
    }

    /// The counts are cumulative.
    fn count(&mut self, usage: &Json) {
        let of = |name: &str| usage[name].as_u64();
        if let Some(input) = of("input_tokens") {
            self.tokens.input_tokens = input.saturating_add(of("cache_creation_input_tokens").unwrap_or(0));
        }
        self.tokens.cached_tokens = of("cache_read_input_tokens").unwrap_or(self.tokens.cached_tokens);
        self.tokens.output_tokens = of("output_tokens").unwrap_or(self.tokens.output_tokens);
    }

    fn block<'e>(&mut self, index: u64, block: &'e Json) -> &'e str {
        if block["type"] == "tool_use" {
            self.calls.insert(index, (block.clone(), String::new()));
        }
        let text = block["text"].as_str().unwrap_or_default();
        self.content.push_str(text);
        text
    }
}

fn finish_reason(stop_reason: &Json) -> Option<&'static str> {
    Some(match stop_reason.as_str()? {
        "end_turn" | "stop_sequence" => "stop",
        "max_tokens" | "model_context_window_exceeded" => "length",
        "tool_use" => "tool-calls",
        "refusal" => "content-filter",
        _ => "other",
    })
}

impl Decoder for Reading {
    fn whole(&mut self, body: &Json) -> Result<(), String> {
        complaint(body).map_or(Ok(()), Err)?;
        if !body["content"].is_array() {
            return Err("its answer is not a message".to_owned());
        }
        for (index, block) in (0..).zip(items(&body["content"])) {
            self.block(index, block);
        }
        self.count(&body["usage"]);
        self.finish_reason = finish_reason(&body["stop_reason"]).or(Some("other"));
        Ok(())
    }

    fn event<'e>(&mut self, event: &'e Json) -> Result<&'e str, String> {
        complaint(event).map_or(Ok(()), Err)?;
        let (index, delta) = (event["index"].as_u64().unwrap_or(0), &event["delta"]);
        match event["type"].as_str().unwrap_or_default() {
            "message_start" => self.count(&event["message"]["usage"]),
            "content_block_start" => return Ok(self.block(index, &event["content_block"])),
            "content_block_delta" => match (self.calls.get_mut(&index), delta["partial_json"].as_str()) {
                (Some((_, input)), Some(piece)) => input.push_str(piece),
                _ => return Ok(self.block(index, delta)),
            },
            "message_delta" => {
                self.count(&event["usage"]);
                self.finish_reason = finish_reason(&delta["stop_reason"]).or(self.finish_reason);
            }
            _ => {}
        }
        Ok("")
    }

    fn finish(&mut self) -> Option<Completion> {
        let Self { by_tool, content, calls, finish_reason, tokens } = std::mem::take(self);
        let calls = calls.into_values().map(|(block, pieces)| {
            let text = |name: &str| block[name].as_str().unwrap_or_default().to_owned();
            let input = if pieces.is_empty() { as_text(&block["input"]) } else { pieces };
            tool_call(text("id"), text("name"), &input)
        });
        let (tool_calls, model) = (calls.collect(), String::new());
        let mut completion = Completion { content, tool_calls, finish_reason: finish_reason?, model, tokens };
        if by_tool && let Some(answer) = std::mem::take(&mut completion.tool_calls).first() {
            completion.content = as_text(&answer.args);
            completion.finish_reason = "stop";
        }
        Some(completion)
    }
}
