"""Runs conversations through each kind of provider: with an agent, and with OpenAI's SDK."""

import json
import os
import threading
import urllib.error
import urllib.request
from collections.abc import Callable
from typing import Any

import openai
import pydantic
from anthropic.types.message_create_params import MessageCreateParams
from vendor_answers import Answer
from vendor_server import AWS, KEY, REGION, TOKEN, Server, Vendor
from vendor_types import bedrock_faults, gemini_faults, sdk_faults, vertex_faults

API, ADMIN = os.environ["FORMWORK_URL"] + "/api/v1", os.environ["FORMWORK_TOKEN"]
PNG = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="
IMAGE = {"type": "image_url", "image_url": {"url": f"data:image/png;base64,{PNG}"}}
QUESTION = {"role": "user", "content": [{"type": "text", "text": "What is this?"}, IMAGE]}
PARAMETERS = {"type": "object", "properties": {"q": {"type": "string"}}, "required": ["q"]}
THOUGHTS = ["Zmlyc3Qh", "c2Vjb25k", "dGhpcmQh"]
TWO_STEPS: list[Callable[[str], Answer]] = [
    lambda tool: Answer("Looking. ", THOUGHTS[0], [("a:1", tool, {"q": "crème"}), ("a:2", tool, {"q": "🍮"})]),
    lambda tool: Answer("Again. ", THOUGHTS[1], [("b_1", tool, {"q": "more"})]),
    lambda _: Answer("Voilà.", THOUGHTS[2]),
]
ARGUMENTS = [{"q": "crème"}, {"q": "more"}, {"q": "🍮"}]


Count = pydantic.create_model("Count", n=(int, pydantic.Field(ge=1)))


def counted(tool: str) -> Answer:
    return Answer("Counted." if tool else '{"n": 4}', THOUGHTS[0], [("c", tool, {"n": 4})] if tool else [])


def vendors(server: Server) -> list[Vendor]:
    bearer, google = ("authorization", f"Bearer {KEY}"), ("x-goog-api-key", KEY)
    chat, responses, gemini = "/chat/completions", {"api": "responses"}, "gemini-3-pro"
    generate = rf"/models/{gemini}:(generateContent|streamGenerateContent\?alt=sse)"
    converse = r"/model/[\w.%-]+/converse(-stream)?"
    profile = "arn:aws:bedrock:eu-west-1:123456789012:inference-profile/eu.anthropic.claude-sonnet-4-5-20250929-v1:0"
    return [
        Vendor("openai", "gpt-5.6", "/v1", "/responses", bearer, config=responses | {"reasoning_effort": "low"}),
        Vendor("openai", "gpt-4.1", "/v1", chat, bearer, config={"max_tokens": 500, "service_tier": "flex"}),
        Vendor("azure", "prod", "", "/openai/v1/responses", ("api-key", KEY), config={"max_tokens": 500}),
        Vendor("xai", "grok-4", "/v1", "/responses", bearer, config=responses),
        Vendor(
            "anthropic", "claude-sonnet-5-5", "", "/v1/messages", ("x-api-key", KEY), config={"reasoning_effort": "low"}
        ),
        Vendor("google", gemini, "", "/v1beta" + generate, google, config={"reasoning_effort": "low"}),
        Vendor("vertex", gemini, "", "/v1/publishers/google" + generate, google, config={"max_tokens": 500}),
        Vendor(
            "vertex",
            gemini,
            "",
            "/v1/projects/acme/locations/global/publishers/google" + generate,
            ("authorization", f"Bearer {TOKEN}"),
            server.service_account(),
            {"location": "global", "reasoning_effort": "low"},
        ),
        Vendor("bedrock", profile, "", converse, None, json.dumps(AWS), {"region": REGION, "max_tokens": 500}),
        Vendor("bedrock", "us.amazon.nova-pro-v1:0", "", converse, bearer, json.dumps({"apiKey": KEY})),
        Vendor("groq", "openai/gpt-oss-120b", "/openai/v1", chat, bearer),
        Vendor("ollama", "qwen3", "", "/v1" + chat, bearer),
        Vendor("gateway", "meta/llama", "/v1", chat, bearer),
        Vendor("custom", "local", "/api", chat, bearer),
    ]


def post(path: str, body: Any) -> str:
    headers = {"authorization": f"Bearer {ADMIN}", "content-type": "application/json"}
    try:
        with urllib.request.urlopen(urllib.request.Request(API + path, json.dumps(body).encode(), headers)) as response:
            return str(response.read().decode())
    except urllib.error.HTTPError as error:
        raise AssertionError(f"POST {path}: {error.read().decode()}") from None


def create(path: str, **properties: Any) -> str:
    return str(json.loads(post(path, {"project_id": os.environ["FORMWORK_PROJECT"], **properties}))["id"])


def check_two_steps(server: Server) -> None:
    """The image was sent, and the reasoning came back, if the protocol has any."""
    assert len(server.requests) == 3 and PNG in server.requests[0]
    if "chat/completions" not in server.vendor.path or server.vendor.kind == "groq":
        assert THOUGHTS[0] in server.requests[1] and all(it in server.requests[2] for it in THOUGHTS[:2])


def with_agent(server: Server, provider: str, tool: str) -> None:
    settings: Any = {"ai_provider_id": provider, "instructions": "Be brief.", "temperature": 0.2}
    rules = [{"step": 2, "tool_choice": {"type": "tool", "tool_name": "2fa"}}]
    agent = create("/agents", tool_bindings=[{"tool_id": tool}], step_rules=rules, **settings)
    for stream in False, True:
        server.script, server.requests, server.tool_calls = list(TWO_STEPS), [], []
        text = post(f"/agents/{agent}/generate?wait=true", {"messages": [QUESTION], "stream": stream})
        if stream:
            frames = [line[6:] for line in text.splitlines() if line.startswith("data: ")]
            assert frames.pop() == "[DONE]", text
            deltas = [choice["delta"] for frame in frames for choice in json.loads(frame).get("choices", [])]
            assert "".join(it.get("content", "") for it in deltas).endswith("Voilà."), text
        else:
            assert json.loads(text)["output"]["content"] == "Voilà.", text
        assert sorted(server.tool_calls, key=str) == ARGUMENTS, server.tool_calls
        check_two_steps(server)
    server.script = [counted]
    agent = create("/agents", output_schema=Count.model_json_schema(), **settings)
    text = post(f"/agents/{agent}/generate?wait=true", {"messages": [QUESTION]})
    assert json.loads(text)["output"]["object"] == {"n": 4}, text


def with_sdk(server: Server, client: openai.OpenAI, provider: str) -> None:
    tools: Any = [{"type": "function", "function": {"name": "2fa", "description": "Looks.", "parameters": PARAMETERS}}]
    usual: Any = {
        "model": provider,
        "temperature": 0.2,
        "top_p": 0.9,
        "max_tokens": 100,
        "seed": 1,
        "n": 1,
        "user": "u",
    }
    for stream in False, True:
        server.script, server.requests, arguments = list(TWO_STEPS), [], []
        messages: Any = [
            {"role": "system", "content": "Be brief."},
            {"role": "developer", "content": "Be kind."},
            QUESTION,
        ]
        for expected in "tool_calls", "tool_calls", "stop":
            completion: Any
            if stream:
                with client.chat.completions.stream(
                    messages=messages, tools=tools, stream_options={"include_usage": True}, **usual
                ) as events:
                    completion = events.get_final_completion()
            else:
                completion = client.chat.completions.create(messages=messages, tools=tools, **usual)
            choice, usage = completion.choices[0], completion.usage
            assert (choice.finish_reason, completion.model) == (expected, server.vendor.model), completion
            assert (usage.prompt_tokens, usage.prompt_tokens_details.cached_tokens, usage.completion_tokens) == (
                14,
                4,
                5,
            )
            messages.append(choice.message)
            for call in choice.message.tool_calls or []:
                assert call.function.name == "2fa", call
                arguments.append(json.loads(call.function.arguments))
                messages.append({"role": "tool", "tool_call_id": call.id, "content": "Found."})
        assert (messages[-1].content, sorted(arguments, key=str)) == ("Voilà.", ARGUMENTS)
        assert "Be brief.\\n\\nBe kind." in server.requests[0]
        check_two_steps(server)
    server.script = [counted, counted]
    question: Any = [{"role": "user", "content": "Count, in JSON."}]
    parsed = client.chat.completions.parse(model=provider, messages=question, response_format=Count)
    assert parsed.choices[0].message.parsed == Count(n=4)
    loose = client.chat.completions.create(
        model=provider, messages=question, response_format={"type": "json_object"}, max_completion_tokens=50
    )
    assert json.loads(loose.choices[0].message.content or "") == {"n": 4}


def check_errors(client: openai.OpenAI, provider: str) -> None:
    cases: list[tuple[openai.OpenAI, Any, Any]] = [
        (client, {"model": provider, "n": 2}, openai.BadRequestError),
        (client, {"model": "aip_absent"}, openai.NotFoundError),
        (client.with_options(api_key="sk_wrong"), {"model": provider}, openai.AuthenticationError),
    ]
    for caller, arguments, expected in cases:
        try:
            caller.chat.completions.create(messages=[{"role": "user", "content": "Hi"}], **arguments)
        except openai.APIStatusError as error:
            assert isinstance(error, expected) and error.code, error
        else:
            raise AssertionError(f"{arguments} was accepted")


def check_judges() -> None:
    """Each judge finds a fault deep inside a request."""
    turn = {"role": "user", "content": [{"type": "text", "txet": "Hi"}]}
    assert sdk_faults(MessageCreateParams, {"model": "m", "max_tokens": 1, "messages": [turn]})
    contents = {"contents": [{"parts": [{"txet": "Hi"}]}]}
    assert gemini_faults(contents) and vertex_faults(contents)
    call = {"toolUse": {"toolUseId": "a b", "name": "f", "input": {}}}
    assert bedrock_faults("ConverseRequest", {"modelId": "m", "messages": [{"role": "assistant", "content": [call]}]})


def main() -> None:
    check_judges()
    server = Server()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    client = openai.OpenAI(base_url=API, api_key=ADMIN, max_retries=0, _strict_response_validation=True)
    tool = create("/tools", name="2fa", parameters=PARAMETERS, execute={"url": f"{server.url}/tool"})
    for number, vendor in enumerate(vendors(server)):
        server.vendor = vendor
        secret = create("/secrets", name=f"key-{number}", value=vendor.secret)
        address = {"base_url": server.url + vendor.base, "secret_id": secret, "config": vendor.config}
        provider = create("/ai-providers", name="p", provider=vendor.kind, default_model=vendor.model, **address)
        with_agent(server, provider, tool)
        with_sdk(server, client, provider)
        print(f"ok  {vendor.kind:10} {vendor.model.split('/')[-1]}", flush=True)
    assert server.tokens_given == 1, "Google's token was not cached"
    check_errors(client, provider)
    print("The vendors' types accept every request, and OpenAI's SDK works. No hosted model was called.")


if __name__ == "__main__":
    main()
