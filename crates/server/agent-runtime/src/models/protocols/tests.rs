//! Streams as each provider sends them.

use super::*;

fn read<D: Decoder + Default>(events: &Json) -> Result<(String, Option<Draft>), String> {
    let mut reading = D::default();
    let told: Result<String, String> =
        crate::models::items(events).iter().map(|event| reading.event(event)).collect();
    Ok((told?, reading.finish()))
}

fn call(id: &str, name: &str, arguments: &str, extra: Json) -> Block {
    Block::Call { id: id.into(), name: name.into(), arguments: arguments.into(), extra }
}

/// Reads a stream that says "Hi" and costs 10 + 4 + 5 tokens. Without its last `ending` events it is no answer.
fn blocks_of<D: Decoder + Default>(events: &Json, ending: usize) -> Vec<Block> {
    let (told, draft) = read::<D>(events).expect("it reads");
    let Draft { blocks, tokens, .. } = draft.expect("an answer");
    assert_eq!(
        (told.as_str(), tokens),
        ("Hi", Tokens { input_tokens: 10, cached_tokens: 4, output_tokens: 5 })
    );
    let all = crate::models::items(events);
    assert_eq!(read::<D>(&json!(all[..all.len() - ending])).expect("it reads").1, None);
    blocks
}

#[test]
fn chat_completions_join_pieces_of_reasoning_content_and_calls() {
    let delta = |delta: Json| json!({ "choices": [{ "delta": delta }] });
    let detail = |more: Json| delta(json!({ "reasoning_details": [more] }));
    let piece = |piece: Json| delta(json!({ "tool_calls": [piece] }));
    let events = json!([
        delta(json!({ "reasoning_content": "Let ", "content": null })),
        delta(json!({ "reasoning_content": "me", "content": [{ "type": "text", "text": "Hi" }] })),
        detail(json!({ "type": "reasoning.text", "index": 0, "text": "a" })),
        detail(json!({ "type": "reasoning.text", "index": 0, "text": "b", "signature": "s" })),
        detail(json!({ "type": "reasoning.encrypted", "index": 0, "data": "d" })),
        piece(json!({ "index": 0, "id": "1", "function": { "name": "a", "arguments": "{\"x\"" }, "extra_content": 7 })),
        piece(json!({ "index": 1, "id": "2", "function": { "name": "b", "arguments": "" } })),
        piece(json!({ "index": 0, "function": { "arguments": ":1}" } })),
        piece(json!({ "index": 0, "id": "3", "function": { "name": "c", "arguments": { "y": 2 } } })),
        { "choices": [{ "finish_reason": "tool_calls" }], "x_groq": { "usage": {
            "prompt_tokens": 14, "prompt_cache_hit_tokens": 4, "completion_tokens": 2, "total_tokens": 19,
        } } },
    ]);
    let details = json!([
        { "type": "reasoning.text", "index": 0, "text": "ab", "signature": "s" },
        { "type": "reasoning.encrypted", "index": 0, "data": "d" },
    ]);
    let expected = [
        Block::Thought(json!({ "reasoning_content": "Let me", "reasoning_details": details })),
        Block::text("Hi"),
        call("1", "a", "{\"x\":1}", json!(7)),
        call("2", "b", "", Json::Null),
        call("3", "c", "{\"y\":2}", Json::Null),
    ];
    assert_eq!(blocks_of::<chat_completions::ResponseDecoder>(&events, 1), expected);
}

#[test]
fn responses_keep_encrypted_reasoning_with_the_ids_that_follow_it() {
    let done = |item: &Json| json!({ "type": "response.output_item.done", "item": item });
    let thought = json!({ "type": "reasoning", "id": "rs", "summary": [], "encrypted_content": "e" });
    let usage =
        json!({ "input_tokens": 14, "input_tokens_details": { "cached_tokens": 4 }, "output_tokens": 5 });
    let events = json!([
        { "type": "response.created", "response": { "status": "in_progress" } },
        done(&thought),
        { "type": "response.output_text.delta", "delta": "Hi" },
        done(&json!({ "type": "message", "id": "m", "phase": "commentary", "content": [{ "type": "output_text", "text": "Hi" }] })),
        done(&json!({ "type": "reasoning", "id": "unstored", "summary": [] })),
        done(&json!({ "type": "function_call", "id": "fc", "call_id": "c", "name": "a", "arguments": "{}" })),
        { "type": "response.completed", "response": { "status": "completed", "error": null, "output": [], "usage": usage } },
    ]);
    let text = Block::Text { text: "Hi".into(), extra: json!({ "id": "m", "phase": "commentary" }) };
    let expected = [Block::Thought(thought), text, call("c", "a", "{}", Json::Null)];
    assert_eq!(blocks_of::<responses::ResponseDecoder>(&events, 1), expected);
}

#[test]
fn anthropic_joins_thinking_with_its_signature() {
    let start = |index: u8, block: Json| json!({ "type": "content_block_start", "index": index, "content_block": block });
    let delta =
        |index: u8, delta: Json| json!({ "type": "content_block_delta", "index": index, "delta": delta });
    let usage = json!({ "input_tokens": 7, "cache_creation_input_tokens": 3, "cache_read_input_tokens": 4 });
    let events = json!([
        { "type": "message_start", "message": { "content": [], "stop_reason": null, "usage": usage } },
        start(0, json!({ "type": "thinking", "thinking": "", "signature": "" })),
        delta(0, json!({ "type": "thinking_delta", "thinking": "Hm" })),
        delta(0, json!({ "type": "signature_delta", "signature": "s" })),
        start(1, json!({ "type": "text", "text": "" })),
        delta(1, json!({ "type": "text_delta", "text": "Hi" })),
        start(2, json!({ "type": "tool_use", "id": "c", "name": "a", "input": {} })),
        { "type": "message_delta", "delta": { "stop_reason": "tool_use" }, "usage": { "input_tokens": 7, "output_tokens": 5 } },
    ]);
    let thought = Block::Thought(json!({ "type": "thinking", "thinking": "Hm", "signature": "s" }));
    assert_eq!(
        blocks_of::<anthropic::ResponseDecoder>(&events, 1),
        [thought, Block::text("Hi"), call("c", "a", "{}", Json::Null)]
    );
}

#[test]
fn gemini_hides_thoughts_and_keeps_signatures() {
    let part = |part: Json| json!({ "candidates": [{ "content": { "parts": [part] } }] });
    let usage = json!({ "promptTokenCount": 14, "cachedContentTokenCount": 4, "candidatesTokenCount": 2, "thoughtsTokenCount": 3 });
    let events = json!([
        part(json!({ "text": "Hm", "thought": true })),
        part(json!({ "text": "H" })),
        part(json!({ "text": "i" })),
        part(json!({ "functionCall": { "name": "_2fa", "args": {} }, "thoughtSignature": "s" })),
        { "candidates": [{ "finishReason": "STOP" }], "usageMetadata": usage },
    ]);
    assert_eq!(
        blocks_of::<gemini::ResponseDecoder>(&events, 1),
        [Block::text("Hi"), call("", "2fa", "{}", json!("s"))]
    );
}

#[test]
fn bedrock_joins_the_pieces_of_each_block() {
    let delta = |index: u8, delta: Json| json!({ "contentBlockDelta": { "contentBlockIndex": index, "delta": delta } });
    let events = json!([
        { "messageStart": { "role": "assistant" } },
        delta(0, json!({ "reasoningContent": { "text": "Hm" } })),
        delta(0, json!({ "reasoningContent": { "signature": "s" } })),
        delta(1, json!({ "text": "Hi" })),
        { "contentBlockStart": { "contentBlockIndex": 2, "start": { "toolUse": { "toolUseId": "c", "name": "a" } } } },
        delta(2, json!({ "toolUse": { "input": "{" } })),
        delta(2, json!({ "toolUse": { "input": "}" } })),
        { "messageStop": { "stopReason": "tool_use" } },
        { "metadata": { "usage": { "inputTokens": 10, "cacheReadInputTokens": 4, "outputTokens": 5 } } },
    ]);
    let thought = Block::Thought(json!({ "reasoningText": { "text": "Hm", "signature": "s" } }));
    assert_eq!(
        blocks_of::<bedrock::ResponseDecoder>(&events, 2),
        [thought, Block::text("Hi"), call("c", "a", "{}", Json::Null)]
    );
}

#[test]
fn a_failure_inside_a_stream_is_an_error() {
    let failed = json!({ "status": "failed", "error": { "message": "busy" } });
    let errors = [
        read::<chat_completions::ResponseDecoder>(&json!([{ "error": { "message": "busy" } }])),
        read::<responses::ResponseDecoder>(&json!([{ "type": "error", "message": "busy" }])),
        read::<responses::ResponseDecoder>(&json!([{ "type": "response.failed", "response": failed }])),
        read::<anthropic::ResponseDecoder>(&json!([{ "type": "error", "error": { "message": "busy" } }])),
        read::<chat_completions::ResponseDecoder>(&json!([{ "choices": [{ "finish_reason": "error" }] }])),
        read::<gemini::ResponseDecoder>(
            &json!([{ "candidates": [{ "finishReason": "MALFORMED_FUNCTION_CALL" }] }]),
        ),
        read::<bedrock::ResponseDecoder>(&json!([{ "messageStop": { "stopReason": "malformed_tool_use" } }])),
    ];
    for (index, error) in errors.into_iter().enumerate() {
        let error = error.expect_err("an error");
        assert!(error.contains(if index < 4 { "busy" } else { "broke off" }), "{index}: {error}");
    }
}
