//! Requests that scripts for SOAT send, and declarations that do less than they seem to.

use crate::knowledge::key_with;
use crate::world::World;
use formwork_scripted_provider::Reply;
use serde_json::json;

#[tokio::test]
async fn a_price_that_is_never_charged_and_a_key_that_is_never_shown_give_warnings() {
    let world = World::new().await;
    let price = |component: &str| json!({ "provider": "p", "model": "m", "component": component, "unit": "u", "unit_price": 1 });
    for (kind, properties, expected) in [
        ("project_price", price("input_tokens"), 0),
        ("project_price", price("request"), 1),
        ("project_price", price("input_token"), 1),
        ("api_key", json!({ "name": "k" }), 1),
    ] {
        let template = json!({ "resources": { "X": { "type": kind, "properties": properties } } });
        let checked = world.post("/formations/validate", json!({ "template": template })).await.ok();
        assert_eq!(checked["warnings"].as_array().map(Vec::len), Some(expected), "{checked}");
    }
}

#[tokio::test]
async fn a_login_that_names_no_project_gets_a_key_of_the_default_one() {
    let world = World::new().await;
    let other = world.create("/projects", json!({ "name": "other" })).await;
    let login = json!({ "username": "ada", "password": "long-enough-1" });
    world.create("/users", json!({ "username": "ada", "password": "long-enough-1", "role": "admin" })).await;
    let ada = world.bearing(world.post("/users/login", login).await.ok()["token"].as_str().expect("a token"));
    let key = ada.post("/api-keys", json!({ "name": "k" })).await.ok();
    assert_eq!(
        world.get(&format!("/projects/{}", key["project_id"].as_str().expect("an id"))).await["name"],
        "default"
    );
    let confined = world.bearing(key["key"].as_str().expect("a key"));
    confined
        .post("/memories", json!({ "name": "m", "project_id": other }))
        .await
        .refused(403, "API_KEY_PROJECT_SCOPE");
}

#[tokio::test]
async fn a_generation_becomes_a_dataset_item_for_a_caller_who_may_read_it() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    world.provider.script([Reply::text("Four")]);
    let body = json!({ "generation_id": world.ask(&agent, "Two and two?").await.ok()["id"] });
    let path = format!(
        "/datasets/{}/items/from-generation",
        world.create("/datasets", json!({ "name": "d" })).await
    );
    let key = key_with(&world, json!([{ "effect": "Allow", "action": ["evaluations:*"] }])).await;
    key.post(&path, body.clone()).await.refused(404, "RESOURCE_NOT_FOUND");
    let item = world.post(&path, body.clone()).await.ok();
    assert_eq!(
        json!([item["input"], item["expected_output"], item["source_generation_id"]]),
        json!([[{ "role": "user", "content": "Two and two?" }], "Four", body["generation_id"]])
    );
}

#[tokio::test]
async fn a_fork_names_the_messages_that_it_copied_and_their_text_reads_as_a_document() {
    let world = World::new().await;
    let session = world.create("/sessions", json!({ "agent_id": world.agent(json!({})).await })).await;
    let message = world.create(&format!("/sessions/{session}/messages"), json!({ "message": "Hi" })).await;
    let fork = world.create(&format!("/sessions/{session}/fork"), json!({})).await;
    let fork = world.create(&format!("/sessions/{fork}/fork"), json!({})).await;
    assert_eq!(
        world.get(&format!("/sessions/{fork}/messages")).await["data"][0]["copied_from"],
        json!(message)
    );
    let path = format!("/documents/{message}");
    assert_eq!(world.get(&path).await["content"], "Hi");
    let key = key_with(&world, json!([{ "effect": "Allow", "action": ["documents:*"] }])).await;
    key.send("GET", &path, json!(null)).await.refused(404, "RESOURCE_NOT_FOUND");
}

#[tokio::test]
async fn a_run_that_begins_with_an_approval_names_it_at_once() {
    let world = World::new().await;
    let tool =
        world.create("/tools", json!({ "name": "t", "execute": { "url": world.provider.origin() } })).await;
    let nodes = json!([{ "id": "gate", "type": "approval", "tool_id": tool }]);
    let orchestration =
        world.create("/orchestrations", json!({ "name": "o", "nodes": nodes, "edges": [] })).await;
    let run = world.post("/orchestration-runs", json!({ "orchestration_id": orchestration })).await.ok();
    assert_eq!(run["required_action"]["approval_id"], world.get("/approvals").await["data"][0]["id"]);
    assert_eq!(run["status"], "awaiting_input");
}

#[tokio::test]
async fn a_builtin_read_ignores_an_argument_that_cannot_change_it_and_a_list_does_not() {
    let world = World::new().await;
    let memory = world.create("/memories", json!({ "name": "m" })).await;
    let tool = json!({ "name": "t", "type": "builtin", "actions": ["get-memory", "list-memories"] });
    let path = format!("/tools/{}/call", world.create("/tools", tool).await);
    let read = json!({ "action": "get-memory", "input": { "memory_id": memory, "amount": 5 } });
    assert!(world.post(&path, read).await.ok().to_string().contains(&memory));
    let list = json!({ "action": "list-memories", "input": { "amount": 5 } });
    assert!(world.post(&path, list).await.text.contains("TOOL_HTTP_ERROR"));
}
