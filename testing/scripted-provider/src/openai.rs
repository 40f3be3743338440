//! OpenAI's chat completions.

use crate::script::{Reply, Seen, arguments, fragments, items};
use serde_json::{Value, json};

pub(crate) const PATH: &str = "/v1/chat/completions";

/// Each tool call must be answered by the messages right after it, and nothing else may be.
pub(crate) fn check(seen: &Seen) -> Result<(), String> {
    seen.check()?;
    let mut open: Vec<&Value> = Vec::new();
    for message in seen.messages() {
        if message["role"] == "tool" {
            let answered = open.iter().position(|id| **id == message["tool_call_id"]);
            open.remove(answered.ok_or("a tool message must answer a preceding tool call")?);
            message["content"].as_str().ok_or("a tool message's content must be a string")?;
            continue;
        }
        if !open.is_empty() {
            break;
        }
        for call in items(&message["tool_calls"]) {
            call["function"]["arguments"].as_str().ok_or("`arguments` must be a string")?;
            open.push(&call["id"]);
        }
    }
    if open.is_empty() { Ok(()) } else { Err(format!("the tool calls {open:?} have no response messages")) }
}

fn finish_reason(reply: &Reply) -> &'static str {
    if reply.calls.is_empty() { "stop" } else { "tool_calls" }
}

fn usage() -> Value {
    json!({
        "prompt_tokens": 14,
        "completion_tokens": 5,
        "total_tokens": 19,
        "prompt_tokens_details": { "cached_tokens": 4 },
    })
}

fn call(number: usize, index: usize, name: &str, arguments: &str) -> Value {
    let function = json!({ "name": name, "arguments": arguments });
    json!({ "id": format!("call_{number}_{index}"), "type": "function", "function": function })
}

pub(crate) fn whole(seen: &Seen, reply: &Reply, number: usize) -> Value {
    let content = Some(&reply.text).filter(|text| !text.is_empty());
    let mut message = json!({ "role": "assistant", "content": content });
    if !reply.calls.is_empty() {
        let calls = reply.calls.iter().enumerate();
        message["tool_calls"] =
            calls.map(|(index, (name, args))| call(number, index, name, &arguments(args))).collect();
    }
    json!({
        "id": format!("chatcmpl-{number}"),
        "object": "chat.completion",
        "model": seen.body["model"],
        "choices": [{ "index": 0, "message": message, "finish_reason": finish_reason(reply) }],
        "usage": usage(),
    })
}

pub(crate) fn frames(seen: &Seen, reply: &Reply, number: usize) -> Vec<String> {
    let mut deltas = vec![json!({ "role": "assistant", "content": "" })];
    deltas.extend(reply.text.split_inclusive(' ').map(|word| json!({ "content": word })));
    for (index, (name, args)) in reply.calls.iter().enumerate() {
        let mut first = call(number, index, name, "");
        first["index"] = json!(index);
        deltas.push(json!({ "tool_calls": [first] }));
        let piece =
            |text: String| json!({ "tool_calls": [{ "index": index, "function": { "arguments": text } }] });
        deltas.extend(fragments(&arguments(args)).into_iter().map(piece));
    }
    let frame = |choices: Value, usage: Value| {
        let id = format!("chatcmpl-{number}");
        let model = &seen.body["model"];
        let chunk = json!({ "id": id, "object": "chat.completion.chunk", "model": model, "choices": choices, "usage": usage });
        format!("data: {chunk}\n\n")
    };
    let step = |delta: Value, finish: Option<&str>| {
        frame(json!([{ "index": 0, "delta": delta, "finish_reason": finish }]), Value::Null)
    };
    let mut frames: Vec<String> = deltas.into_iter().map(|delta| step(delta, None)).collect();
    frames.push(step(json!({}), Some(finish_reason(reply))));
    if seen.body["stream_options"]["include_usage"] == true {
        frames.push(frame(json!([]), usage()));
    }
    frames.push("data: [DONE]\n\n".to_owned());
    frames
}
