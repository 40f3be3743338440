"""One scripted answer in each protocol, whole and as events. Each is parsed by its vendor's SDK before it is sent."""

import json
import struct
import zlib
from dataclasses import dataclass, field
from typing import Any

import anthropic.types
import openai.types.chat
import openai.types.responses
import pydantic
from botocore.eventstream import EventStreamBuffer
from google.genai import types as genai
from vendor_types import bedrock_faults

RESPONSE_EVENT: Any = pydantic.TypeAdapter(openai.types.responses.ResponseStreamEvent)
MESSAGE_EVENT: Any = pydantic.TypeAdapter(anthropic.types.RawMessageStreamEvent)


@dataclass
class Answer:
    """It costs 10 input tokens, 4 more from the cache, and 5 output tokens."""

    text: str
    # The reasoning, which must come back. It is base64, as signatures are.
    thought: str
    # The id, the name and the arguments of each call.
    calls: list[tuple[str, str, Any]] = field(default_factory=list)


def halves(text: str) -> list[str]:
    return [text[: len(text) // 2], text[len(text) // 2 :]]


def sse(events: list[Any]) -> bytes:
    return "".join(f"data: {json.dumps(event)}\r\n\r\n" for event in events).encode()


def chat_completions(answer: Answer, stream: bool, thought_field: str) -> bytes:
    calls: list[Any] = [
        {"id": id, "type": "function", "function": {"name": name, "arguments": json.dumps(arguments)}}
        for id, name, arguments in answer.calls
    ]
    head = {"id": "c", "created": 1, "model": "m"}
    finish = "tool_calls" if calls else "stop"
    usage = {"prompt_tokens": 14, "completion_tokens": 5, "total_tokens": 19}
    counted = {"usage": usage | {"prompt_tokens_details": {"cached_tokens": 4}}}
    thought = {thought_field: answer.thought} if thought_field else {}
    if not stream:
        message = {"role": "assistant", "content": answer.text, "tool_calls": calls or None, **thought}
        choice = {"index": 0, "message": message, "finish_reason": finish}
        whole = {**head, "object": "chat.completion", "choices": [choice], **counted}
        openai.types.chat.ChatCompletion.model_validate(whole)
        return json.dumps(whole).encode()
    deltas: list[Any] = [{name: half} for name, text in thought.items() for half in halves(text)]
    deltas += [{"content": half} for half in halves(answer.text)]
    for index, call in enumerate(calls):
        first, second = halves(call["function"]["arguments"])
        deltas.append({"tool_calls": [{**call, "index": index, "function": {**call["function"], "arguments": first}}]})
        deltas.append({"tool_calls": [{"index": index, "function": {"arguments": second}}]})
    choices = [{"index": 0, "delta": delta} for delta in deltas] + [{"index": 0, "delta": {}, "finish_reason": finish}]
    chunks: list[Any] = [{"choices": [choice]} for choice in choices]
    chunks = [{**head, "object": "chat.completion.chunk", **it} for it in [*chunks, {"choices": [], **counted}]]
    for chunk in chunks:
        openai.types.chat.ChatCompletionChunk.model_validate(chunk)
    return sse(chunks) + b"data: [DONE]\n\n"


def responses(answer: Answer, stream: bool) -> bytes:
    part = {"type": "output_text", "text": answer.text, "annotations": []}
    output: list[Any] = [
        {"type": "reasoning", "id": "rs_1", "summary": [], "encrypted_content": answer.thought},
        {"type": "message", "id": "msg_1", "role": "assistant", "status": "completed", "content": [part]},
    ]
    for id, name, arguments in answer.calls:
        call = {"id": f"fc_{len(output)}", "call_id": id, "name": name, "arguments": json.dumps(arguments)}
        output.append({"type": "function_call", "status": "completed", **call})
    usage: dict[str, Any] = {"input_tokens": 14, "output_tokens": 5, "total_tokens": 19}
    usage["input_tokens_details"] = {"cached_tokens": 4, "cache_write_tokens": 0}
    usage["output_tokens_details"] = {"reasoning_tokens": 2}
    whole = {"id": "r", "object": "response", "created_at": 1, "model": "m", "status": "completed", "error": None}
    whole |= {"parallel_tool_calls": True, "tool_choice": "auto", "tools": [], "output": output, "usage": usage}
    if not stream:
        openai.types.responses.Response.model_validate(whole)
        return json.dumps(whole).encode()
    place = {"item_id": "msg_1", "output_index": 1, "content_index": 0, "logprobs": []}
    events: list[Any] = [{"type": "response.created", "response": {**whole, "status": "in_progress", "output": []}}]
    events += [{"type": "response.output_text.delta", "delta": half, **place} for half in halves(answer.text)]
    events += [{"type": "response.output_item.done", "output_index": at, "item": it} for at, it in enumerate(output)]
    events.append({"type": "response.completed", "response": whole})
    for number, event in enumerate(events):
        event["sequence_number"] = number
        RESPONSE_EVENT.validate_python(event)
    return sse(events)


def messages(answer: Answer, stream: bool) -> bytes:
    # Each block, its empty start, and its deltas.
    blocks: list[tuple[Any, Any, list[Any]]] = [
        (
            {"type": "thinking", "thinking": "Hm", "signature": answer.thought},
            {"thinking": "", "signature": ""},
            [{"type": "thinking_delta", "thinking": "Hm"}, {"type": "signature_delta", "signature": answer.thought}],
        ),
        (
            {"type": "text", "text": answer.text},
            {"text": ""},
            [{"type": "text_delta", "text": half} for half in halves(answer.text)],
        ),
    ]
    for id, name, arguments in answer.calls:
        deltas = [{"type": "input_json_delta", "partial_json": half} for half in halves(json.dumps(arguments))]
        blocks.append(({"type": "tool_use", "id": id, "name": name, "input": arguments}, {"input": {}}, deltas))
    stop = {"stop_reason": "tool_use" if answer.calls else "end_turn"}
    usage = {"input_tokens": 10, "cache_read_input_tokens": 4, "output_tokens": 1}
    head = {"id": "m", "type": "message", "role": "assistant", "model": "m", "content": [], "usage": usage}
    if not stream:
        whole = {**head, **stop, "content": [it[0] for it in blocks], "usage": {**usage, "output_tokens": 5}}
        anthropic.types.Message.model_validate(whole)
        return json.dumps(whole).encode()
    events: list[Any] = [{"type": "message_start", "message": head}]
    for index, (block, empty, deltas) in enumerate(blocks):
        events.append({"type": "content_block_start", "index": index, "content_block": block | empty})
        events += [{"type": "content_block_delta", "index": index, "delta": delta} for delta in deltas]
        events.append({"type": "content_block_stop", "index": index})
    events += [{"type": "message_delta", "delta": stop, "usage": {"output_tokens": 5}}, {"type": "message_stop"}]
    for event in events:
        MESSAGE_EVENT.validate_python(event)
    return sse(events)


def gemini(answer: Answer, stream: bool) -> bytes:
    parts: list[Any] = [{"text": half} for half in halves(answer.text)]
    parts += [{"functionCall": {"name": name, "args": arguments}} for _, name, arguments in answer.calls]
    parts[2 if answer.calls else 1]["thoughtSignature"] = answer.thought
    groups = [[part] for part in parts] if stream else [parts]
    chunks: list[Any] = [{"candidates": [{"content": {"role": "model", "parts": group}}]} for group in groups]
    chunks[-1]["candidates"][0]["finishReason"] = "STOP"
    counts = {"prompt": 14, "cachedContent": 4, "candidates": 3, "thoughts": 2, "total": 19}
    chunks[-1]["usageMetadata"] = {f"{name}TokenCount": count for name, count in counts.items()}
    for chunk in chunks:
        genai.GenerateContentResponse.model_validate_json(json.dumps(chunk))
    return sse(chunks) if stream else json.dumps(chunks[0]).encode()


def frame(name: str, payload: Any) -> bytes:
    """A message of AWS's event stream."""
    named = {":message-type": "event", ":event-type": name, ":content-type": "application/json"}
    head = b"".join(bytes([len(k)]) + k.encode() + struct.pack(">BH", 7, len(v)) + v.encode() for k, v in named.items())
    body = json.dumps(payload).encode()
    message = struct.pack(">II", 16 + len(head) + len(body), len(head))
    message += struct.pack(">I", zlib.crc32(message)) + head + body
    message += struct.pack(">I", zlib.crc32(message))
    buffer = EventStreamBuffer()
    buffer.add_data(message)
    assert next(buffer).headers == named
    assert bedrock_faults("ConverseStreamOutput", {name: payload}) == []
    return message


def converse(answer: Answer, stream: bool) -> bytes:
    stop = {"stopReason": "tool_use" if answer.calls else "end_turn"}
    usage = {"inputTokens": 10, "cacheReadInputTokens": 4, "outputTokens": 5, "totalTokens": 19}
    metadata = {"usage": usage, "metrics": {"latencyMs": 1}}
    if not stream:
        thought = {"reasoningContent": {"reasoningText": {"text": "Hm", "signature": answer.thought}}}
        calls = [{"toolUse": {"toolUseId": id, "name": name, "input": given}} for id, name, given in answer.calls]
        message = {"role": "assistant", "content": [thought, {"text": answer.text}, *calls]}
        whole = {"output": {"message": message}, **stop, **metadata}
        assert bedrock_faults("ConverseResponse", whole) == []
        return json.dumps(whole).encode()

    def delta(index: int, piece: Any) -> bytes:
        return frame("contentBlockDelta", {"contentBlockIndex": index, "delta": piece})

    frames = [frame("messageStart", {"role": "assistant"})]
    frames += [delta(0, {"reasoningContent": it}) for it in ({"text": "Hm"}, {"signature": answer.thought})]
    frames += [delta(1, {"text": half}) for half in halves(answer.text)]
    for index, (id, name, arguments) in enumerate(answer.calls, 2):
        start = {"toolUse": {"toolUseId": id, "name": name}}
        frames.append(frame("contentBlockStart", {"contentBlockIndex": index, "start": start}))
        frames += [delta(index, {"toolUse": {"input": half}}) for half in halves(json.dumps(arguments))]
        frames.append(frame("contentBlockStop", {"contentBlockIndex": index}))
    return b"".join([*frames, frame("messageStop", stop), frame("metadata", metadata)])
