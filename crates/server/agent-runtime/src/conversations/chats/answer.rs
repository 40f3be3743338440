//! A model's answer as OpenAI's `chat.completion`, whole or in chunks. No I/O.

use crate::models::{Completion, Finish, Prompt, Reasoning, Tokens, as_text};
use crate::{Result, Runtime};
use formwork_model::{Json, ProjectId};
use formwork_platform::records::new_id;
use serde::Deserialize as _;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};

/// Fails if the model's answer is empty without an explanation. A truncated or filtered answer passes, because its
/// `finish_reason` tells the client why, and so does any answer to a prompt with stop sequences.
pub(super) fn check(completion: &Completion, prompt: &Prompt) -> Result<()> {
    let is_told = matches!(completion.finish_reason, Finish::Length | Finish::ContentFilter);
    if is_told || !prompt.options.stop.is_empty() { Ok(()) } else { completion.check() }
}

/// The associated data that binds encrypted reasoning to one project.
fn encryption_context(project: &ProjectId) -> String {
    format!("reasoning:{project}")
}

/// Decrypts the reasoning data that a client sends back from an earlier answer. `None` if it was altered or belongs to
/// another project.
pub(super) fn unseal(runtime: &Runtime, project: &ProjectId, sealed: &str) -> Option<Reasoning> {
    Reasoning::deserialize(runtime.unseal(&encryption_context(project), sealed).ok()?).ok()
}

/// The finish reason in OpenAI's spelling, such as `tool_calls`.
fn finish_reason(completion: &Completion) -> String {
    completion.finish_reason.as_str().replace('-', "_")
}

/// OpenAI's `usage` object, in which `prompt_tokens` includes the cached tokens.
fn usage(Tokens { input_tokens, cached_tokens, output_tokens }: Tokens) -> Json {
    let input = input_tokens.saturating_add(cached_tokens);
    json!({
        "prompt_tokens": input, "completion_tokens": output_tokens, "total_tokens": input.saturating_add(output_tokens),
        "prompt_tokens_details": { "cached_tokens": cached_tokens },
    })
}

/// The fields that all chunks of one answer share.
pub(super) struct Envelope {
    id: String,
    created: i64,
    project: ProjectId,
    /// The model that is asked first. Another of its route may answer.
    model: String,
    /// Whether a chunk has been built yet.
    has_begun: AtomicBool,
}

impl Envelope {
    pub(super) fn new(runtime: &Runtime, project: ProjectId, model: &str) -> Self {
        let id = new_id("chatcmpl");
        let created = runtime.now().0 / 1000;
        Self { id, created, project, model: model.to_owned(), has_begun: AtomicBool::new(false) }
    }

    /// Puts `choices` into a response of the kind `object`, with the answer's id and time.
    fn wrap_choices(&self, object: &str, model: &str, choices: &Json) -> Json {
        json!({ "id": self.id, "object": object, "created": self.created, "model": model, "choices": choices })
    }

    /// The tool calls in OpenAI's format. The server stores no conversation, so the first call carries the model's
    /// reasoning data, encrypted, for the client to send back.
    fn calls(&self, runtime: &Runtime, completion: &Completion) -> Vec<Json> {
        let calls = completion.tool_calls.iter().map(|call| {
            let function = json!({ "name": call.tool_name, "arguments": as_text(&call.args) });
            json!({ "id": call.id, "type": "function", "function": function })
        });
        let mut calls: Vec<Json> = calls.collect();
        if let Some((first, reasoning)) = calls.first_mut().zip(completion.reasoning.as_ref()) {
            first["extra_content"] =
                json!({ "formwork": runtime.seal(&encryption_context(&self.project), &json!(reasoning)) });
        }
        calls
    }

    /// The complete `chat.completion` response, for a request that does not stream.
    pub(super) fn whole(&self, runtime: &Runtime, completion: &Completion) -> Json {
        let mut message = json!({ "role": "assistant", "content": completion.content });
        if !completion.tool_calls.is_empty() {
            message["content"] = json!(Some(&completion.content).filter(|text| !text.is_empty()));
            message["tool_calls"] = self.calls(runtime, completion).into();
        }
        let choices = json!([{ "index": 0, "message": message, "finish_reason": finish_reason(completion) }]);
        let mut whole = self.wrap_choices("chat.completion", &completion.model, &choices);
        whole["usage"] = usage(completion.tokens);
        whole
    }

    /// One `chat.completion.chunk`. Only the first chunk of a stream names the role.
    fn chunk(&self, model: &str, mut delta: Json, finish_reason: Option<&str>) -> Json {
        if !self.has_begun.swap(true, Ordering::Relaxed) {
            delta["role"] = json!("assistant");
        }
        self.wrap_choices(
            "chat.completion.chunk",
            model,
            &json!([{ "index": 0, "delta": delta, "finish_reason": finish_reason }]),
        )
    }

    /// The chunk for one piece of streamed text.
    pub(super) fn text(&self, text: &str) -> Json {
        self.chunk(&self.model, json!({ "content": text }), None)
    }

    /// The chunks after the text: the tool calls, the finish reason and, if `counts` is set, the token usage.
    pub(super) fn ending(&self, runtime: &Runtime, completion: &Completion, counts: bool) -> Vec<Json> {
        let model = &completion.model;
        let calls = self.calls(runtime, completion).into_iter().enumerate().map(|(index, mut call)| {
            call["index"] = json!(index);
            self.chunk(model, json!({ "tool_calls": [call] }), None)
        });
        let mut chunks: Vec<Json> = calls.collect();
        chunks.push(self.chunk(model, json!({}), Some(&finish_reason(completion))));
        if counts {
            let mut last = self.wrap_choices("chat.completion.chunk", model, &json!([]));
            last["usage"] = usage(completion.tokens);
            chunks.push(last);
        }
        chunks
    }
}
