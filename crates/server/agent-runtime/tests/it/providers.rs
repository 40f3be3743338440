//! Chat completions and Anthropic's Messages, their failures, and model routes.

use crate::generations::{bound, echo_tool, hello, id};
use crate::world::{Answer, World};
use formwork_model::Json;
use formwork_scripted_provider::{Provider, Reply};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

const KEY: &str = "sk-provider-key-1234";

async fn provider(world: &World, kind: &str) -> String {
    let secret = world.create("/secrets", json!({ "name": "key", "value": KEY })).await;
    let url = world.provider.base_url();
    let body =
        json!({ "name": "p", "provider": kind, "default_model": "m", "base_url": url, "secret_id": secret });
    world.create("/ai-providers", body).await
}

async fn stream(world: &World, agent: &str) -> Answer {
    world.post(&format!("/agents/{agent}/generate"), json!({ "messages": hello(), "stream": true })).await
}

fn text_of(frames: &[Json]) -> String {
    frames.iter().filter_map(|frame| frame["choices"][0]["delta"]["content"].as_str()).collect()
}

#[tokio::test]
async fn both_protocols_carry_text_calls_usage_and_the_key_whole_and_streamed() {
    for (kind, header, value) in
        [("groq", "authorization", format!("Bearer {KEY}")), ("anthropic", "x-api-key", KEY.into())]
    {
        let world = World::new().await;
        let tool = echo_tool(&world, "find", json!({})).await;
        let provider = provider(&world, kind).await;
        let agent = json!({ "ai_provider_id": provider, "instructions": "Sé breve.", "tool_bindings": bound(&[&tool]) });
        let agent = world.agent(agent).await;
        let args = json!({ "q": "crème brûlée 🍮" });
        let turn = [
            Reply::call("find", args.clone()).and_call("find", json!({})),
            Reply::text("Voilà 🍮 pour vous"),
        ];
        world.provider.script([turn.clone(), turn].concat());

        assert_eq!(
            world.ask(&agent, "Hello").await.ok()["output"]["content"],
            "Voilà 🍮 pour vous",
            "{kind}"
        );
        let streamed = stream(&world, &agent).await;
        assert_eq!(streamed.headers["content-type"], "text/event-stream");
        let frames = streamed.frames();
        assert_eq!(
            (text_of(&frames).as_str(), frames.last()),
            ("Voilà 🍮 pour vous", Some(&json!("[DONE]"))),
            "{kind}"
        );
        assert_eq!(
            (&frames[0]["tool_call"]["args"], &frames[2]["tool_result"]["output"]["body"]),
            (&args, &args)
        );
        for call in world.provider.model_calls() {
            assert_eq!((call.header(header), call.instructions().as_str()), (value.as_str(), "Sé breve."));
        }
        let page = world.get("/traces").await;
        let traces = page["data"].as_array().expect("a page");
        assert!(!traces.is_empty(), "{kind}");
        for trace in traces {
            assert_eq!(trace["steps"][1]["usage"]["total_tokens"], 19, "{kind}");
        }
    }
}

#[tokio::test]
async fn anthropic_gives_an_object_through_a_tool() {
    let world = World::new().await;
    let provider = provider(&world, "anthropic").await;
    let agent =
        world.agent(json!({ "ai_provider_id": provider, "output_schema": { "type": "object" } })).await;
    world.provider.script([Reply::call("answer", json!({ "n": 1 }))]);
    assert_eq!(world.ask(&agent, "Count").await.ok()["output"]["object"], json!({ "n": 1 }));
    assert_eq!(world.provider.model_calls()[0].forced_tool(), Some("answer"));
}

#[tokio::test]
async fn a_provider_is_asked_twice_more_unless_it_refuses() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let limited = Reply::error(429, "slow down").header("retry-after", "0");
    world.provider.script([limited, Reply::malformed(), Reply::text("Third time.")]);
    assert_eq!(world.ask(&agent, "Hello").await.ok()["output"]["content"], "Third time.");

    world.provider.script([
        Reply::text("half").cut(),
        Reply::error(500, "down"),
        Reply::error(503, "still down"),
    ]);
    let error = world.ask(&agent, "Hello").await.refused(502, "AI_PROVIDER_ERROR");
    assert_eq!(error["meta"]["provider_status_code"], 503);
    let record = world.get(&format!("/generations/{}", id(&error["meta"], "generation_id"))).await;
    assert_eq!((&record["status"], &record["trace_id"]), (&json!("failed"), &error["meta"]["trace_id"]));
    assert!(id(&record["error"], "message").ends_with("HTTP 503: still down"), "{record}");

    world.provider.script([Reply::error(404, "no such model")]);
    world.ask(&agent, "Hello").await.refused(502, "AI_PROVIDER_ERROR");
    assert_eq!(world.provider.model_calls().len(), 7);
}

#[tokio::test]
async fn a_stream_that_is_cut_fails_without_done_and_is_not_repeated() {
    for kind in ["openai", "anthropic"] {
        let world = World::new().await;
        let agent = world.agent(json!({ "ai_provider_id": provider(&world, kind).await })).await;
        world.provider.script([Reply::text("One two three").cut()]);
        let frames = stream(&world, &agent).await.frames();
        assert_eq!((text_of(&frames).as_str(), frames.len()), ("One ", 2), "{kind}: {frames:?}");
        assert_eq!((frames[1]["error"].is_string(), &frames[1]["code"]), (true, &json!("AI_PROVIDER_ERROR")));
        assert_eq!(world.get("/generations").await["data"][0]["status"], "failed");
        assert_eq!(world.provider.model_calls().len(), 1);
    }
}

#[tokio::test]
async fn incomplete_and_invalid_settings_are_refused_before_anything_is_sent() {
    let world = World::new().await;
    let url = world.provider.base_url();
    for mut settings in [
        json!({ "provider": "custom" }),
        json!({ "provider": "gateway", "base_url": "not a URL" }),
        json!({ "provider": "bedrock", "base_url": url }),
        json!({ "provider": "vertex", "base_url": url }),
        json!({ "provider": "custom", "base_url": url, "config": { "stream": true } }),
        json!({ "provider": "custom", "base_url": url, "config": { "max_tokens": "many" } }),
    ] {
        settings["name"] = json!("p");
        settings["default_model"] = json!("m");
        let agent =
            world.agent(json!({ "ai_provider_id": world.create("/ai-providers", settings).await })).await;
        world.ask(&agent, "Hello").await.refused(400, "AI_PROVIDER_MISCONFIGURED");
    }
    assert!(world.provider.requests().is_empty());
}

#[tokio::test]
async fn a_private_address_is_reached_only_if_the_operator_named_it() {
    let own = Provider::start();
    let store = Arc::new(MemStore::new(MemOptions::default()));
    let world = World::over(store, Arc::new(Provider::start()), &[("OLLAMA_BASE_URL", &own.origin())]).await;
    let mut settings = json!({ "name": "p", "provider": "ollama", "default_model": "m" });
    let agent =
        world.agent(json!({ "ai_provider_id": world.create("/ai-providers", settings.clone()).await })).await;
    world.ask(&agent, "Hello").await.ok();
    settings["base_url"] = json!(own.origin());
    let agent = world.agent(json!({ "ai_provider_id": world.create("/ai-providers", settings).await })).await;
    world.ask(&agent, "Hello").await.refused(403, "TOOL_EGRESS_BLOCKED");
    assert_eq!(own.requests().len(), 1);
}

#[tokio::test]
async fn a_route_falls_over_for_each_model_call_and_rests_a_target_that_keeps_failing() {
    let world = World::new().await;
    let provider = world.ai_provider().await;
    let tool = echo_tool(&world, "find", json!({})).await;
    let targets = json!([
        { "ai_provider_id": provider, "model": "limited", "max_retries": 1 },
        { "ai_provider_id": provider, "model": "slow", "timeout_seconds": 1 },
        { "ai_provider_id": provider, "model": "good" },
    ]);
    let route = world
        .create("/model-routes", json!({ "name": "r", "targets": targets, "failure_threshold": 2 }))
        .await;
    let agent = world.agent(json!({ "model_route_id": route, "tool_bindings": bound(&[&tool]) })).await;
    world.provider.respond(|seen| match seen.body["model"].as_str() {
        Some("limited") => Reply::error(429, "later"),
        Some("slow") => Reply::text("late").after(Duration::from_secs(600)),
        _ if seen.tool_results().is_empty() => Reply::call("find", json!({})),
        _ => Reply::text("Done."),
    });
    let answer = world.ask(&agent, "Go").await.ok();
    assert_eq!((&answer["output"]["model"], world.provider.requests_to("/find").len()), (&json!("good"), 1));
    let asked =
        |model: &str| world.provider.model_calls().iter().filter(|seen| seen.body["model"] == model).count();
    assert_eq!((asked("limited"), asked("good")), (2, 2));
    let routing = world.get(&format!("/generations/{}", id(&answer, "id"))).await["routing"].clone();
    assert_eq!(
        json!([
            routing["route_id"],
            routing["target_index"],
            routing["fallbacks"],
            routing["attempts"][0]["error_class"]
        ]),
        json!([route, 2, 1, "timeout"])
    );

    let targets = json!([{ "ai_provider_id": provider, "model": "other" }, { "ai_provider_id": provider, "model": "good" }]);
    let route = world
        .create("/model-routes", json!({ "name": "s", "targets": targets, "retry_on": ["timeout"] }))
        .await;
    let agent = world.agent(json!({ "model_route_id": route })).await;
    for status in [400, 500] {
        world.provider.script([Reply::error(status, "no")]);
        world.ask(&agent, "Go").await.refused(502, "AI_PROVIDER_ERROR");
    }
    assert_eq!((asked("other"), asked("good")), (2, 2));
}

#[tokio::test]
async fn a_failure_without_a_class_keeps_the_count_of_failures() {
    let world = World::new().await;
    let provider = world.ai_provider().await;
    let targets = ["flaky", "good"].map(|model| json!({ "ai_provider_id": provider, "model": model }));
    let route = json!({ "name": "r", "targets": targets, "failure_threshold": 2 });
    let route = world.create("/model-routes", route).await;
    let agent = world.agent(json!({ "model_route_id": route })).await;
    world.provider.script([Reply::error(500, "no"), Reply::text("Done.")]);
    world.ask(&agent, "Go").await.ok();
    world.provider.script([Reply::error(401, "no")]);
    world.ask(&agent, "Go").await.refused(502, "AI_PROVIDER_ERROR");
    world.provider.script([Reply::error(500, "no"), Reply::text("Done.")]);
    world.ask(&agent, "Go").await.ok();
    world.provider.script([Reply::text("Done.")]);
    world.ask(&agent, "Go").await.ok();
    let asked: Vec<_> = world.provider.model_calls().iter().map(|seen| seen.body["model"].clone()).collect();
    assert_eq!(asked, ["flaky", "good", "flaky", "flaky", "good", "good"]);
}
