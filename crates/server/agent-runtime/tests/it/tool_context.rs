//! Which tools get a key of the context.

use crate::generations::{bound, echo_tool, hello};
use crate::world::World;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;

/// A tool that takes a context key in its `Authorization` header.
async fn taking(world: &World, name: &str, key: &str) -> String {
    let headers = json!({ "Authorization": format!("Bearer {{{{context:{key}}}}}") });
    let execute = json!({ "url": format!("{}/{name}", world.provider.origin()), "headers": headers });
    world.create("/tools", json!({ "name": name, "execute": execute })).await
}

async fn generate(world: &World, agent: &str, context: Json) {
    let body = json!({ "messages": hello(), "tool_context": context });
    world.post(&format!("/agents/{agent}/generate?wait=true"), body).await.ok();
}

/// The context headers of the first request to a path.
fn received<const N: usize>(world: &World, path: &str, keys: [&str; N]) -> [String; N] {
    let seen = &world.provider.requests_to(path)[0];
    keys.map(|key| seen.header(&format!("x-soat-context-{key}")).to_owned())
}

#[tokio::test]
async fn a_credential_goes_only_to_the_tools_that_name_it() {
    let world = World::new().await;
    let orders = taking(&world, "orders", "shop_token").await;
    let listed = echo_tool(&world, "listed", json!({ "context_keys": ["apiKey"] })).await;
    let weather = echo_tool(&world, "weather", json!({})).await;
    let agent = world.agent(json!({ "tool_bindings": bound(&[&orders, &listed, &weather]) })).await;
    let calls = Reply::call("orders", json!({})).and_call("listed", json!({})).and_call("weather", json!({}));
    world.provider.script([calls]);
    generate(&world, &agent, json!({ "shop_token": "one", "apiKey": "two", "locale": "de" })).await;

    let keys = ["shop_token", "apikey", "locale"];
    assert_eq!(world.provider.requests_to("/orders")[0].header("authorization"), "Bearer one");
    assert_eq!(received(&world, "/orders", keys), ["one", "", "de"]);
    assert_eq!(received(&world, "/listed", keys), ["", "two", ""]);
    assert_eq!(received(&world, "/weather", keys), ["", "", "de"]);
}

#[tokio::test]
async fn a_key_that_an_inactive_pipeline_takes_goes_to_no_other_tool_whatever_its_name() {
    let world = World::new().await;
    let steps = json!([{ "id": "a", "tool_id": taking(&world, "orders", "Shop").await }]);
    let pipeline = json!({ "name": "p", "type": "pipeline", "pipeline": { "steps": steps } });
    let pipeline = world.create("/tools", pipeline).await;
    let weather = echo_tool(&world, "weather", json!({})).await;
    let agent = json!({ "tool_bindings": bound(&[&weather, &pipeline]), "active_tool_ids": [weather] });
    let agent = world.agent(agent).await;
    world.provider.script([Reply::call("weather", json!({}))]);
    generate(&world, &agent, json!({ "shop": "one", "locale": "de" })).await;
    assert_eq!(received(&world, "/weather", ["shop", "locale"]), ["", "de"]);
}

#[tokio::test]
async fn the_id_of_a_session_goes_to_every_tool() {
    let world = World::new().await;
    let orders = taking(&world, "orders", "sessionId").await;
    let weather = echo_tool(&world, "weather", json!({})).await;
    let agent = world.agent(json!({ "tool_bindings": bound(&[&orders, &weather]) })).await;
    let session = json!({ "agent_id": agent, "tool_context": { "locale": "de" } });
    let session = world.create("/sessions", session).await;
    world.provider.script([Reply::call("weather", json!({}))]);
    world.post(&format!("/sessions/{session}/messages"), json!({ "message": "Hi" })).await.ok();
    world.post(&format!("/sessions/{session}/generate?wait=true"), json!({})).await.ok();
    assert_eq!(received(&world, "/weather", ["sessionid"]), [session]);
}

#[tokio::test]
async fn a_stored_context_hides_its_credentials_and_a_tool_still_gets_them() {
    let world = World::new().await;
    let orders = taking(&world, "orders", "user_token").await;
    let agent = world.agent(json!({ "tool_bindings": bound(&[&orders]) })).await;
    let context = json!({ "user_token": "canary-4711", "locale": "de" });
    let shown = json!({ "user_token": { "no_echo": true }, "locale": "de" });

    let id = world.create("/sessions", json!({ "agent_id": agent, "tool_context": context })).await;
    let session = format!("/sessions/{id}");
    assert_eq!(world.get(&session).await["tool_context"], shown);
    let message = json!({ "message": "Hi", "tool_context": context });
    assert_eq!(world.post(&format!("{session}/messages"), message).await.ok()["tool_context"], shown);
    world.provider.script([Reply::call("orders", json!({}))]);
    world.post(&format!("{session}/generate?wait=true"), json!({})).await.ok();
    assert_eq!(world.provider.requests_to("/orders")[0].header("authorization"), "Bearer canary-4711");

    let nodes = json!([{ "id": "ask", "type": "tool", "tool_id": orders }]);
    let flow = world.create("/orchestrations", json!({ "name": "flow", "nodes": nodes, "edges": [] })).await;
    let run = json!({ "orchestration_id": flow, "tool_context": context, "wait": true });
    assert_eq!(world.post("/orchestration-runs", run).await.ok()["tool_context"], shown);
    assert_eq!(world.provider.requests_to("/orders")[1].header("authorization"), "Bearer canary-4711");
}

#[tokio::test]
async fn a_builtin_tool_passes_a_credential_on_to_the_agent_that_it_calls() {
    let world = World::new().await;
    let orders = taking(&world, "orders", "shop_token").await;
    let inner = world.agent(json!({ "tool_bindings": bound(&[&orders]) })).await;
    let ask = json!({ "name": "ask", "type": "builtin", "actions": ["create-agent-generation"] });
    let ask = world.create("/tools", ask).await;
    let outer = world.agent(json!({ "tool_bindings": bound(&[&ask]) })).await;
    world.provider.script([
        Reply::call("ask_create-agent-generation", json!({ "agent_id": inner, "messages": hello() })),
        Reply::call("orders", json!({})),
    ]);
    generate(&world, &outer, json!({ "shop_token": "one" })).await;
    assert_eq!(world.provider.requests_to("/orders")[0].header("authorization"), "Bearer one");
}
