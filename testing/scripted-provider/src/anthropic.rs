//! Anthropic's Messages.

use crate::script::{Reply, Seen, arguments, fragments, items};
use serde_json::{Value, json};

pub(crate) const PATH: &str = "/v1/messages";

/// Each `tool_use` must have its `tool_result` in the next message, and no text may be empty.
pub(crate) fn check(seen: &Seen) -> Result<(), String> {
    seen.check()?;
    if seen.header("anthropic-version").is_empty() || !seen.body["max_tokens"].is_u64() {
        return Err("the header `anthropic-version` and `max_tokens` are required".to_owned());
    }
    let mut open: Vec<&Value> = Vec::new();
    for message in seen.messages() {
        let content = &message["content"];
        let blocks = items(&message["content"]);
        let is_empty =
            *content == "" || *content == json!([]) || blocks.iter().any(|block| block["text"] == "");
        if is_empty || !matches!(message["role"].as_str(), Some("user" | "assistant")) {
            return Err("a message needs the role `user` or `assistant`, and content".to_owned());
        }
        let of = |kind: &'static str| blocks.iter().filter(move |block| block["type"] == kind);
        if !of("tool_result").map(|block| &block["tool_use_id"]).eq(open.drain(..)) {
            return Err("each `tool_use` needs a `tool_result` in the next message".to_owned());
        }
        if of("tool_use").any(|block| !block["input"].is_object()) {
            return Err("`tool_use.input` must be an object".to_owned());
        }
        open.extend(of("tool_use").map(|block| &block["id"]));
    }
    if open.is_empty() { Ok(()) } else { Err("the last `tool_use` has no `tool_result`".to_owned()) }
}

fn stop_reason(reply: &Reply) -> &'static str {
    if reply.calls.is_empty() { "end_turn" } else { "tool_use" }
}

fn blocks(reply: &Reply, number: usize) -> Vec<Value> {
    let text = (!reply.text.is_empty()).then(|| json!({ "type": "text", "text": reply.text }));
    let calls = reply.calls.iter().enumerate().map(|(index, (name, args))| {
        json!({ "type": "tool_use", "id": format!("toolu_{number}_{index}"), "name": name, "input": args })
    });
    text.into_iter().chain(calls).collect()
}

pub(crate) fn whole(seen: &Seen, reply: &Reply, number: usize) -> Value {
    json!({
        "id": format!("msg_{number}"),
        "type": "message",
        "role": "assistant",
        "model": seen.body["model"],
        "content": blocks(reply, number),
        "stop_reason": stop_reason(reply),
        "usage": { "input_tokens": 10, "cache_read_input_tokens": 4, "output_tokens": 5 },
    })
}

pub(crate) fn frames(seen: &Seen, reply: &Reply, number: usize) -> Vec<String> {
    let mut message = whole(seen, &Reply::default(), number);
    message["stop_reason"] = Value::Null;
    message["usage"]["output_tokens"] = json!(1);
    let mut events = vec![json!({ "type": "message_start", "message": message }), json!({ "type": "ping" })];
    for (index, mut block) in blocks(reply, number).into_iter().enumerate() {
        let deltas: Vec<Value> = if block["type"] == "text" {
            block["text"] = json!("");
            reply
                .text
                .split_inclusive(' ')
                .map(|word| json!({ "type": "text_delta", "text": word }))
                .collect()
        } else {
            let input = arguments(&std::mem::replace(&mut block["input"], json!({})));
            let piece = |text: String| json!({ "type": "input_json_delta", "partial_json": text });
            fragments(&input).into_iter().map(piece).collect()
        };
        events.push(json!({ "type": "content_block_start", "index": index, "content_block": block }));
        let delta = |delta: Value| json!({ "type": "content_block_delta", "index": index, "delta": delta });
        events.extend(deltas.into_iter().map(delta));
        events.push(json!({ "type": "content_block_stop", "index": index }));
    }
    let delta = json!({ "stop_reason": stop_reason(reply) });
    events.push(json!({ "type": "message_delta", "delta": delta, "usage": { "output_tokens": 5 } }));
    events.push(json!({ "type": "message_stop" }));
    let frame =
        |event: &Value| format!("event: {}\ndata: {event}\n\n", event["type"].as_str().unwrap_or_default());
    events.iter().map(frame).collect()
}
