//! What each kind of provider is sent, and what is made of its refusals and of answers that are not whole.

use crate::generations::{bound, echo_tool, id};
use crate::world::World;
use formwork_model::Json;
use formwork_scripted_provider::{Reply, Seen};
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng as _;
use rsa::pkcs8::{EncodePrivateKey as _, LineEnding};
use serde_json::json;

const KEY: &str = "sk-provider-key-1234";
const GEMINI: &str = "/v1/models/gemini-3-pro:generateContent";

async fn provider(world: &World, kind: &str, model: &str, secret: &str, config: Json) -> String {
    let name = formwork_platform::records::new_id("key");
    let secret = world.create("/secrets", json!({ "name": name, "value": secret })).await;
    let body = json!({
        "name": "p", "provider": kind, "default_model": model, "base_url": world.provider.base_url(),
        "secret_id": secret, "config": config,
    });
    world.create("/ai-providers", body).await
}

/// An agent with the tool `look`.
async fn agent(world: &World, mut properties: Json) -> String {
    properties["tool_bindings"] = bound(&[&echo_tool(world, "look", json!({})).await]);
    world.agent(properties).await
}

fn chat(message: &Json, finish: &str) -> Json {
    json!({ "choices": [{ "message": message, "finish_reason": finish }] })
}

fn chat_call(id: &str) -> Json {
    json!([{ "id": id, "type": "function", "function": { "name": "look", "arguments": "{}" } }])
}

fn gemini(part: &Json, finish: &str) -> Json {
    json!({ "candidates": [{ "content": { "parts": [part] }, "finishReason": finish }] })
}

/// For each protocol: a kind, a model, its path, and an answer that calls `look` with the reasoning `c2ln`.
fn calls(is_cut_off: bool) -> [(&'static str, &'static str, &'static str, Json); 5] {
    let end = |whole: &'static str, cut: &'static str| if is_cut_off { cut } else { whole };
    let message = json!({ "reasoning_content": "c2ln", "tool_calls": chat_call("c") });
    let output = json!([
        { "type": "reasoning", "id": "rs", "summary": [], "encrypted_content": "c2ln" },
        { "type": "function_call", "id": "fc", "call_id": "c", "name": "look", "arguments": "{}" },
    ]);
    let blocks = json!([
        { "type": "thinking", "thinking": "", "signature": "c2ln" },
        { "type": "tool_use", "id": "c", "name": "look", "input": {} },
    ]);
    let part = json!({ "functionCall": { "name": "look" }, "thoughtSignature": "c2ln" });
    let content = json!([
        { "reasoningContent": { "reasoningText": { "text": "Hm", "signature": "c2ln" } } },
        { "toolUse": { "toolUseId": "c", "name": "look", "input": {} } },
    ]);
    let converse = json!({ "output": { "message": { "content": content } }, "stopReason": end("tool_use", "max_tokens") });
    [
        ("custom", "deepseek-v4", "/v1/chat/completions", chat(&message, end("tool_calls", "length"))),
        (
            "azure",
            "prod",
            "/v1/responses",
            json!({ "status": end("completed", "incomplete"), "output": output }),
        ),
        (
            "anthropic",
            "claude-sonnet-5",
            "/v1/messages",
            json!({ "content": blocks, "stop_reason": end("tool_use", "max_tokens") }),
        ),
        ("google", "gemini-3-pro", GEMINI, gemini(&part, end("STOP", "MAX_TOKENS"))),
        ("bedrock", "nova", "/v1/model/nova/converse", converse),
    ]
}

#[tokio::test]
async fn reasoning_goes_back_to_its_own_provider_and_to_no_other() {
    for (kind, model, path, call) in calls(false) {
        let world = World::new().await;
        // The same server and model, so that only the provider differs.
        let first = provider(&world, kind, model, KEY, Json::Null).await;
        let second = provider(&world, kind, model, "another-key", Json::Null).await;
        let targets = [first, second].map(|id| json!({ "ai_provider_id": id, "model": model }));
        let route = world.create("/model-routes", json!({ "name": "r", "targets": targets })).await;
        world.provider.serve(path, move |seen| {
            if seen.text.contains("/look") { Reply::error(503, "busy") } else { Reply::json(200, &call) }
        });
        let agent = agent(&world, json!({ "model_route_id": route })).await;
        world.ask(&agent, "Go").await.refused(502, "AI_PROVIDER_ERROR");
        let sent = world.provider.requests_to(path);
        let has_reasoning: Vec<bool> = sent.iter().map(|seen| seen.text.contains("c2ln")).collect();
        assert_eq!(has_reasoning, [false, true, false], "{kind}");
        assert_eq!(sent[2].text.contains("skip_thought_signature_validator"), kind == "google");
        assert!(!world.get("/traces").await.to_string().contains("c2ln"), "{kind}");
    }
}

#[tokio::test]
async fn no_call_of_a_cut_off_answer_runs() {
    for (kind, model, path, call) in calls(true) {
        let world = World::new().await;
        world.provider.serve(path, move |_| Reply::json(200, &call));
        let provider = provider(&world, kind, model, KEY, Json::Null).await;
        let agent = agent(&world, json!({ "ai_provider_id": provider })).await;
        let error = world.ask(&agent, "Go").await.refused(502, "MODEL_ANSWER_CUT_OFF");
        assert!(id(&error, "message").contains("`config.max_tokens`"), "{error}");
        assert_eq!(world.provider.requests().len(), 1, "{kind}");
    }
}

#[tokio::test]
async fn an_answer_that_fills_its_limit_is_cut_off_whatever_the_server_says() {
    for (kind, model, path, mut call) in calls(false).into_iter().take(2) {
        let world = World::new().await;
        call["usage"] = json!({ "prompt_tokens": 1, "completion_tokens": 20, "output_tokens": 20 });
        world.provider.serve(path, move |_| Reply::json(200, &call));
        let provider = provider(&world, kind, model, KEY, json!({ "max_tokens": 20 })).await;
        let agent = agent(&world, json!({ "ai_provider_id": provider })).await;
        world.ask(&agent, "Go").await.refused(502, "MODEL_ANSWER_CUT_OFF");
        assert_eq!(world.provider.requests().len(), 1, "{kind}");
    }
}

#[tokio::test]
async fn a_route_falls_back_to_anthropic_with_ids_that_it_takes() {
    let world = World::new().await;
    let claude = provider(&world, "anthropic", "m", KEY, Json::Null).await;
    let targets = json!([
        { "ai_provider_id": world.ai_provider().await, "model": "kimi-k2" },
        { "ai_provider_id": claude, "model": "claude-sonnet-4-5" },
    ]);
    let route = world.create("/model-routes", json!({ "name": "r", "targets": targets })).await;
    let call = chat(&json!({ "tool_calls": chat_call("functions.look:0") }), "tool_calls");
    world.provider.script([Reply::json(200, &call), Reply::error(503, "busy"), Reply::text("Done.")]);
    world.ask(&agent(&world, json!({ "model_route_id": route })).await, "Go").await.ok();
    let sent = world.provider.model_calls();
    assert_eq!(sent[1].messages()[2]["tool_call_id"], "functions.look:0");
    let fitted = id(&sent[2].messages()[1]["content"][0], "id");
    assert!(fitted.chars().all(|character| character.is_ascii_alphanumeric()), "{fitted}");
    assert_eq!(sent[2].body["max_tokens"], 64_000);
}

#[tokio::test]
async fn a_current_claude_model_gets_no_temperature_and_no_forced_tool() {
    let world = World::new().await;
    let provider = provider(&world, "anthropic", "claude-sonnet-5-5", KEY, Json::Null).await;
    let closed = json!({ "type": "object", "properties": { "n": { "type": "integer" } } });
    for (schema, is_native) in [(closed, true), (json!({ "type": "object" }), false)] {
        let agent = json!({ "ai_provider_id": provider, "temperature": 0.2, "output_schema": schema });
        world.provider.script([Reply::text("{\"n\": 4}")]);
        assert_eq!(
            world.ask(&world.agent(agent).await, "Count").await.ok()["output"]["object"],
            json!({ "n": 4 })
        );
        let Seen { body, .. } = world.provider.model_calls().pop().expect("a call");
        assert_eq!((body.get("temperature"), body.get("tool_choice")), (None, None));
        assert_eq!(body["output_config"]["format"]["schema"].is_object(), is_native, "{body}");
    }
}

#[tokio::test]
async fn openai_with_its_own_address_keeps_chat_completions_until_they_are_refused() {
    let world = World::new().await;
    let config = json!({ "reasoning_effort": "low", "max_tokens": 99, "service_tier": "flex", "apiKey": "unused-key" });
    let provider = provider(&world, "openai", "gpt-5.6", KEY, config).await;
    let agent = agent(&world, json!({ "ai_provider_id": provider, "temperature": 0.2 })).await;
    world.ask(&agent, "Go").await.ok();
    let said = json!([{ "type": "message", "content": [{ "type": "output_text", "text": "Done." }] }]);
    world
        .provider
        .serve("/v1/responses", move |_| Reply::json(200, &json!({ "status": "completed", "output": said })));
    world
        .provider
        .script([Reply::error(400, "Function tools are not supported here. Please use /v1/responses.")]);
    assert_eq!(world.ask(&agent, "Go").await.ok()["output"]["content"], "Done.");
    let settings = |seen: &Seen| {
        let mut body = seen.body.as_object().cloned().expect("an object");
        body.retain(|name, _| !matches!(name.as_str(), "model" | "messages" | "input" | "tools"));
        Json::Object(body)
    };
    let sent: Vec<Json> = world.provider.requests().iter().map(settings).collect();
    let as_chat = json!({ "reasoning_effort": "low", "max_completion_tokens": 99, "service_tier": "flex" });
    let as_response = json!({
        "reasoning": { "effort": "low" }, "max_output_tokens": 99, "service_tier": "flex", "store": false,
        "include": ["reasoning.encrypted_content"],
    });
    assert_eq!(sent, [as_chat.clone(), as_chat, as_response]);
}

#[tokio::test]
async fn what_an_unknown_model_refuses_is_left_out_and_a_wrong_value_is_an_error() {
    let world = World::new().await;
    let agent = agent(&world, json!({ "temperature": 0.2 })).await;
    let call = chat(&json!({ "reasoning_content": "c2ln", "tool_calls": chat_call("c") }), "tool_calls");
    world.provider.script([
        Reply::error(400, "Unsupported parameter: 'temperature' is not supported with this model."),
        Reply::json(200, &call),
        Reply::error(400, "Invalid `signature`. The block is bound to a different conversation."),
        Reply::text("Done."),
        Reply::error(400, "temperature must be above 0.5"),
    ]);
    world.ask(&agent, "Go").await.ok();
    world.ask(&agent, "Go").await.refused(502, "AI_PROVIDER_ERROR");
    let sent = world.provider.model_calls();
    let sent: Vec<_> =
        sent.iter().map(|call| (call.body["temperature"].is_number(), call.text.contains("c2ln"))).collect();
    assert_eq!(sent, [(true, false), (false, false), (false, true), (false, false), (true, false)]);
}

#[tokio::test]
async fn bedrock_is_signed_with_its_secret_which_no_error_shows() {
    let world = World::new().await;
    let keys =
        json!({ "accessKeyId": "AKIDEXAMPLE", "secretAccessKey": KEY, "sessionToken": "session-token" });
    let provider =
        provider(&world, "bedrock", "a.b:0", &keys.to_string(), json!({ "region": "eu-west-1" })).await;
    let path = "/v1/model/a.b%3A0/converse";
    world
        .provider
        .serve(path, |seen| Reply::json(403, &json!({ "message": format!("No: {:?}", seen.headers) })));
    let agent = world.agent(json!({ "ai_provider_id": provider })).await;
    let error = world.ask(&agent, "Go").await.refused(502, "AI_PROVIDER_ERROR").to_string();
    assert!(error.contains("HTTP 403: No: ") && error.contains("/eu-west-1/bedrock/aws4_request"), "{error}");
    assert!(!error.contains("session-token") && !error.contains("AKIDEXAMPLE"), "{error}");
    assert_eq!(world.provider.requests_to(path)[0].header("x-amz-security-token"), "session-token");
}

#[tokio::test]
async fn a_plan_warns_of_settings_that_do_not_reach_the_model() {
    let world = World::new().await;
    let config = json!({ "stream": true, "region": "eu", "apiKey": "unused-key", "top_k": 5 });
    let resource = |kind: &str, properties: Json| json!({ "type": kind, "properties": properties });
    let provider = json!({ "ref": "P" });
    let route = json!({ "ref": "R" });
    let resources = json!({
        "P": resource("ai_provider", json!({ "name": "p", "provider": "anthropic", "default_model": "claude-opus-4-7", "config": config })),
        "R": resource("model_route", json!({ "name": "r", "targets": [{ "ai_provider_id": provider, "model": "claude-sonnet-5" }] })),
        "Direct": resource("agent", json!({ "ai_provider_id": provider, "temperature": 0.2 })),
        "Routed": resource("agent", json!({ "model_route_id": route, "temperature": 0.2 })),
        "Hot": resource("agent", json!({ "ai_provider_id": provider, "model": "claude-haiku-4-5", "temperature": 1.5 })),
        "Fine": resource("agent", json!({ "ai_provider_id": provider, "model": "claude-haiku-4-5", "temperature": 1 })),
    });
    let expected = [
        "The model `claude-haiku-4-5` takes a `temperature` of 1 at most, so 1 is sent",
        "The model `claude-opus-4-7` takes no `temperature`, so it is left out of requests. Remove it",
        "The model `claude-sonnet-5` takes no `temperature`, so it is left out of requests. Remove it",
        "`config.region` has no effect on a provider of the kind `anthropic`",
        "`config.stream` is set by Formwork, so the provider's calls will fail. Remove it",
    ];
    for path in ["/formations/validate", "/formations/plan"] {
        let answer = world.post(path, json!({ "template": { "resources": resources } })).await.ok();
        let warnings = answer["warnings"].as_array().unwrap_or_else(|| panic!("no warnings in {answer}"));
        let mut messages: Vec<&str> = warnings.iter().map(|warning| id(warning, "message")).collect();
        messages.sort_unstable();
        assert_eq!(messages, expected, "{path}");
    }
}

#[tokio::test]
async fn a_service_accounts_token_is_cached_for_those_who_have_its_key() {
    let world = World::new().await;
    let key = rsa::PrivateKey::new(&mut ChaCha20Rng::from_seed([1; 32]), 2048).expect("a key");
    let pem = key.to_pkcs8_pem(LineEnding::LF).expect("PEM");
    let path = "/v1/projects/acme/locations/us-central1/publishers/google/models/g:generateContent";
    world.provider.serve("/token", |_| Reply::json(200, &json!({ "access_token": KEY, "expires_in": 3599 })));
    world.provider.serve(path, |seen| {
        Reply::json(200, &gemini(&json!({ "text": seen.header("authorization") }), "STOP"))
    });
    let agent = async |private_key: &str| {
        let token_uri = format!("{}/token", world.provider.origin());
        let file = json!({ "project_id": "acme", "client_email": "a@b", "private_key": private_key, "token_uri": token_uri });
        let provider = provider(&world, "vertex", "g", &file.to_string(), Json::Null).await;
        world.agent(json!({ "ai_provider_id": provider })).await
    };
    for _ in 0..2 {
        assert_eq!(world.ask(&agent(&pem).await, "Go").await.ok()["output"]["content"], "Bearer (secret)");
    }
    let error = world.ask(&agent("not the key").await, "Go").await.refused(502, "AI_PROVIDER_ERROR");
    assert!(id(&error, "message").contains("`private_key`"), "{error}");
    assert_eq!((world.provider.requests_to("/token").len(), world.provider.requests_to(path).len()), (1, 2));
}

#[tokio::test]
async fn claude_on_bedrock_gets_a_modest_limit_of_tokens_unless_one_is_set() {
    let claude = "us.anthropic.claude-sonnet-4-5";
    for (model, config, expected) in [
        (claude, Json::Null, Some(16_000)),
        (
            claude,
            json!({ "additionalModelRequestFields": { "thinking": { "budget_tokens": 20_000 } } }),
            Some(36_000),
        ),
        (claude, json!({ "max_tokens": 99 }), Some(99)),
        (claude, json!({ "inferenceConfig": { "maxTokens": 77 } }), Some(77)),
        ("nova", Json::Null, None),
    ] {
        let world = World::new().await;
        let path = format!("/v1/model/{model}/converse");
        let answer = json!({ "output": { "message": { "content": [{ "text": "Done." }] } }, "stopReason": "end_turn" });
        world.provider.serve(&path, move |_| Reply::json(200, &answer));
        let provider = provider(&world, "bedrock", model, KEY, config).await;
        world.ask(&world.agent(json!({ "ai_provider_id": provider })).await, "Go").await.ok();
        let sent = world.provider.requests_to(&path);
        assert_eq!(sent[0].body["inferenceConfig"]["maxTokens"].as_u64(), expected, "{model}");
    }
}

#[tokio::test]
async fn a_refused_effort_is_left_out_unless_it_is_misspelt() {
    let world = World::new().await;
    let agent_with = async |effort: &str| {
        let config = json!({ "reasoning_effort": effort });
        let provider = provider(&world, "anthropic", "claude-haiku-4-5", KEY, config).await;
        world.agent(json!({ "ai_provider_id": provider })).await
    };
    world.provider.script([
        Reply::error(400, "This model does not support the effort parameter."),
        Reply::text("Done."),
        Reply::error(400, "Invalid effort. Supported values are: low, high."),
    ]);
    world.ask(&agent_with("low").await, "Go").await.ok();
    world.ask(&agent_with("lwo").await, "Go").await.refused(502, "AI_PROVIDER_ERROR");
    let sent = world.provider.model_calls();
    let efforts: Vec<_> = sent.iter().map(|call| call.body["output_config"]["effort"].as_str()).collect();
    assert_eq!(efforts, [Some("low"), None, Some("lwo")]);
}
