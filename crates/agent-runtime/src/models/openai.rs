//! OpenAI's chat completions, which most other servers speak too. No I/O.

use super::provider::{Decoder, complaint, tool_call};
use super::{Completion, Message, Prompt, Tokens, ToolChoice, as_text, items};
use formwork_model::Json;
use serde_json::json;

pub(super) fn body(model: &str, prompt: &Prompt, stream: bool) -> Json {
    let system = prompt.instructions.iter().map(|text| json!({ "role": "system", "content": text }));
    let messages: Json = system.chain(prompt.messages.iter().map(message)).collect();
    let mut body = json!({ "model": model, "messages": messages });
    if !prompt.tools.is_empty() {
        let tools = prompt.tools.iter().map(|tool| {
            let function =
                json!({ "name": tool.name, "description": tool.description, "parameters": tool.parameters });
            json!({ "type": "function", "function": function })
        });
        body["tools"] = tools.collect();
        match &prompt.tool_choice {
            ToolChoice::Auto => {}
            ToolChoice::Required => body["tool_choice"] = json!("required"),
            ToolChoice::Named(name) => {
                body["tool_choice"] = json!({ "type": "function", "function": { "name": name } });
            }
        }
    }
    if let Some(temperature) = prompt.temperature {
        body["temperature"] = json!(temperature);
    }
    if let Some(schema) = &prompt.schema {
        // Not `strict`, which accepts only a subset of JSON Schema. The answer is validated afterwards.
        body["response_format"] =
            json!({ "type": "json_schema", "json_schema": { "name": "answer", "schema": schema } });
    }
    if stream {
        body["stream"] = json!(true);
        body["stream_options"] = json!({ "include_usage": true });
    }
    body
}

fn message(message: &Message) -> Json {
    match message {
        Message::User { content } => json!({ "role": "user", "content": content }),
        Message::Assistant { content, tool_calls } if tool_calls.is_empty() => {
            json!({ "role": "assistant", "content": content })
        }
        Message::Assistant { content, tool_calls } => {
            let calls = tool_calls.iter().map(|call| {
                // Some servers parse the arguments again, and would reject a model's malformed ones.
                let arguments = if call.args.is_object() { call.args.to_string() } else { "{}".to_owned() };
                let function = json!({ "name": call.tool_name, "arguments": arguments });
                json!({ "id": call.id, "type": "function", "function": function })
            });
            json!({ "role": "assistant", "content": content, "tool_calls": calls.collect::<Json>() })
        }
        Message::Tool { tool_call_id, content, .. } => {
            json!({ "role": "tool", "tool_call_id": tool_call_id, "content": as_text(content) })
        }
    }
}

#[derive(Debug, Default)]
struct Partial {
    index: Option<u64>,
    id: String,
    name: String,
    arguments: String,
}

/// An answer so far.
#[derive(Debug, Default)]
pub(super) struct Reading {
    content: String,
    calls: Vec<Partial>,
    finish_reason: Option<&'static str>,
    tokens: Tokens,
}

impl Reading {
    /// Takes in a message or a delta, which is the member `part` of the first choice.
    fn take<'e>(&mut self, body: &'e Json, part: &str) -> Result<&'e str, String> {
        complaint(body).map_or(Ok(()), Err)?;
        let usage = &body["usage"];
        if let Some(prompt) = usage["prompt_tokens"].as_u64() {
            let cached_tokens = usage["prompt_tokens_details"]["cached_tokens"].as_u64().unwrap_or(0);
            let output_tokens = usage["completion_tokens"].as_u64().unwrap_or(0);
            self.tokens =
                Tokens { input_tokens: prompt.saturating_sub(cached_tokens), cached_tokens, output_tokens };
        }
        let choice = &body["choices"][0];
        match choice["finish_reason"].as_str() {
            None | Some("") => {}
            Some("stop") => self.finish_reason = Some("stop"),
            Some("length") => self.finish_reason = Some("length"),
            Some("tool_calls") => self.finish_reason = Some("tool-calls"),
            Some("content_filter") => self.finish_reason = Some("content-filter"),
            Some(_) => self.finish_reason = Some("other"),
        }
        for call in items(&choice[part]["tool_calls"]) {
            self.take_call(call, part == "message");
        }
        let text = choice[part]["content"].as_str().or(choice[part]["refusal"].as_str()).unwrap_or_default();
        self.content.push_str(text);
        Ok(text)
    }

    /// A piece continues the last call with its index. Some servers give every call the index 0, so a new id begins
    /// a new call.
    fn take_call(&mut self, piece: &Json, is_whole: bool) {
        let (index, id) = (piece["index"].as_u64(), piece["id"].as_str().unwrap_or_default());
        let continued =
            self.calls.iter().rposition(|call| call.index == index && (id.is_empty() || call.id == id));
        let at = continued.filter(|_| !is_whole).unwrap_or_else(|| {
            self.calls.push(Partial { index, id: id.to_owned(), ..Partial::default() });
            self.calls.len() - 1
        });
        let (call, function) = (&mut self.calls[at], &piece["function"]);
        if call.name.is_empty() {
            call.name.push_str(function["name"].as_str().unwrap_or_default());
        }
        if !function["arguments"].is_null() {
            call.arguments.push_str(&as_text(&function["arguments"]));
        }
    }
}

impl Decoder for Reading {
    fn whole(&mut self, body: &Json) -> Result<(), String> {
        self.take(body, "message")?;
        if !body["choices"][0]["message"].is_object() {
            return Err("its answer is not a chat completion".to_owned());
        }
        self.finish_reason.get_or_insert("other");
        Ok(())
    }

    fn event<'e>(&mut self, event: &'e Json) -> Result<&'e str, String> {
        self.take(event, "delta")
    }

    fn finish(&mut self) -> Option<Completion> {
        let Self { content, calls, finish_reason, tokens } = std::mem::take(self);
        let tool_calls =
            calls.into_iter().map(|call| tool_call(call.id, call.name, &call.arguments)).collect();
        Some(Completion { content, tool_calls, finish_reason: finish_reason?, model: String::new(), tokens })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn calls_of(pieces: &[Json]) -> Vec<(String, Json)> {
        let mut reading = Reading::default();
        for piece in pieces {
            reading.event(&json!({ "choices": [{ "delta": { "tool_calls": [piece] } }] })).expect("a delta");
        }
        reading.event(&json!({ "choices": [{ "finish_reason": "tool_calls" }] })).expect("an end");
        reading
            .finish()
            .expect("whole")
            .tool_calls
            .into_iter()
            .map(|call| (call.tool_name, call.args))
            .collect()
    }

    #[test]
    fn calls_are_told_apart_by_index_or_by_id() {
        let expected = [("a".to_owned(), json!({ "x": 1 })), ("b".to_owned(), json!({}))];
        let interleaved = [
            json!({ "index": 0, "id": "1", "function": { "name": "a", "arguments": "{\"x\"" } }),
            json!({ "index": 1, "id": "2", "function": { "name": "b", "arguments": "" } }),
            json!({ "index": 0, "function": { "arguments": ":1}" } }),
        ];
        assert_eq!(calls_of(&interleaved), expected);
        let all_zero = [
            json!({ "index": 0, "id": "1", "function": { "name": "a", "arguments": { "x": 1 } } }),
            json!({ "index": 0, "id": "2", "function": { "name": "b", "arguments": "{}" } }),
        ];
        assert_eq!(calls_of(&all_zero), expected);
    }

    #[test]
    fn a_stream_without_a_finish_reason_is_no_answer_and_an_error_frame_is_an_error() {
        let mut reading = Reading::default();
        assert_eq!(reading.event(&json!({ "choices": [{ "delta": { "content": "Hi" } }] })), Ok("Hi"));
        assert_eq!(reading.event(&json!({ "error": { "message": "busy" } })), Err("busy".to_owned()));
        assert_eq!(reading.finish(), None);
    }
}
