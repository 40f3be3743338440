//! Requests that scripts for SOAT send, and declarations that do less than they seem to.

use crate::generations::{bound, echo_tool, id};
use crate::knowledge::key_with;
use crate::world::{Answer, World};
use axum::body::Body;
use axum::http::Request;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;

#[tokio::test]
async fn a_price_a_key_or_a_cache_that_has_no_effect_gives_a_warning() {
    let world = World::new().await;
    let price = |component: &str| json!({ "provider": "p", "model": "m", "component": component, "unit": "u", "unit_price": 1 });
    for (kind, properties, expected) in [
        ("project_price", price("input_tokens"), 0),
        ("project_price", price("request"), 1),
        ("project_price", price("input_token"), 1),
        ("api_key", json!({ "name": "k" }), 1),
        ("agent", json!({ "ai_provider_id": "aip_1", "prompt_caching": { "enabled": true } }), 1),
        ("agent", json!({ "ai_provider_id": "aip_1", "prompt_caching": { "enabled": false } }), 0),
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

async fn get_as_soat(world: &World, path: &str) -> Answer {
    let request = Request::builder().uri(format!("/soat/api/v1{path}"));
    let request = request.header("authorization", format!("Bearer {}", world.token));
    world.answer(request.body(Body::empty()).expect("a request")).await
}

#[tokio::test]
async fn soats_shapes_are_below_its_prefix_and_ours_stay() {
    let world = World::new().await;
    let states = json!([{ "name": "new", "initial": true }, { "name": "done", "terminal": true }]);
    let transitions = json!([{ "name": "finish", "from": ["new"], "to": "done" }]);
    let workflow = json!({ "name": "w", "states": states, "transitions": transitions });
    let task =
        world.create("/tasks", json!({ "workflow_id": world.create("/workflows", workflow).await })).await;
    let history = format!("/tasks/{task}/history");
    assert_eq!(get_as_soat(&world, &history).await.ok()[0]["to_state"], "new");
    assert_eq!(world.get(&history).await["data"], json!([]));
    get_as_soat(&world.bearing("sk_unknown"), &history).await.refused(401, "UNAUTHORIZED");

    let session = world.create("/sessions", json!({ "agent_id": world.agent(json!({})).await })).await;
    let message = world.create(&format!("/sessions/{session}/messages"), json!({ "message": "Hi" })).await;
    let fork = world.post(&format!("/sessions/{session}/fork"), json!({})).await.ok();
    let messages = format!("/conversations/{}/messages", id(&fork, "conversation_id"));
    for (page, expected) in [
        (get_as_soat(&world, &messages).await.ok(), json!([0, message])),
        (world.get(&messages).await, json!([1, null])),
    ] {
        assert_eq!(json!([page["data"][0]["position"], page["data"][0]["document_id"]]), expected);
    }

    let quota = json!({ "scope": "project", "metric": "requests", "window": "rolling_1h", "limit": 99 });
    let quota = format!("/quotas/{}", world.create("/quotas", quota).await);
    assert!(get_as_soat(&world, &quota).await.ok()["current_usage"]["count"].is_u64());
    assert!(world.get(&quota).await["current_usage"].is_u64());
}

#[tokio::test]
async fn a_held_call_names_its_guardrails_version_and_its_audit_entry_names_the_approval() {
    let world = World::new().await;
    let guardrail = world.create("/guardrails", json!({ "name": "g", "class": "A" })).await;
    let path = format!("/guardrails/{guardrail}");
    world.send("PATCH", &path, json!({ "class": "C" })).await.ok();
    assert_eq!(world.get(&format!("{path}/versions/1")).await["config"]["document"]["class"], "A");
    assert_eq!(world.post(&format!("{path}/evaluate"), json!({})).await.ok()["guardrail_version"], 2);

    let tool = echo_tool(&world, "refund", json!({ "guardrail_ids": [guardrail] })).await;
    let agent = world.agent(json!({ "tool_bindings": bound(&[&tool]) })).await;
    world.provider.script([Reply::call("refund", json!({}))]);
    world.ask(&agent, "Refund").await.ok();
    let nodes = json!([{ "id": "pay", "type": "tool", "tool_id": tool }]);
    let orchestration = json!({ "name": "o", "nodes": nodes, "edges": [] });
    let run =
        json!({ "orchestration_id": world.create("/orchestrations", orchestration).await, "wait": true });
    world.post("/orchestration-runs", run).await.ok();

    let approvals = world.get("/approvals").await;
    let audited = world.get("/audit-log?action=guardrails:Evaluate").await;
    assert_eq!(json!([approvals["total"], audited["total"]]), json!([2, 2]));
    let srn = format!("srn:{}:guardrail:{guardrail}", id(&approvals["data"][0], "project_id"));
    for entry in audited["data"].as_array().expect("a page") {
        assert_eq!(json!([entry["resource_srn"], entry["detail"]["class"]]), json!([srn, "C"]));
        let approval = world.get(&format!("/approvals/{}", id(&entry["detail"], "approval_id"))).await;
        assert_eq!(approval["policy_version"], format!("{guardrail}@2"));
    }
    for (filter, total) in [
        (format!("resource_srn={srn}&resource_public_id={guardrail}&from=2020-01-01T00:00:00Z"), 2),
        ("to=2020-01-01T00:00:00Z".to_owned(), 0),
        ("principal_id=user_other".to_owned(), 0),
    ] {
        let found = world.get(&format!("/audit-log?action=guardrails:Evaluate&{filter}")).await;
        assert_eq!(found["total"], total, "{filter}");
    }
}

#[tokio::test]
async fn a_purge_names_who_made_it_and_takes_a_traces_error_too() {
    let world = World::new().await;
    let purger = |record: &serde_json::Value| {
        json!([record["content_redacted_by_principal_type"], record["content_redacted_by_principal_id"]])
    };
    for mode in ["full", "none"] {
        world.provider.script([Reply::error(400, "no")]);
        let agent = world.agent(json!({ "trace_content_mode": mode })).await;
        world.ask(&agent, "Hi").await.refused(502, "AI_PROVIDER_ERROR");
    }
    let traces = world.get("/traces").await;
    let kept = &traces["data"][0];
    let withheld = &traces["data"][1];
    assert_eq!(json!([kept["error"]["code"], withheld["error"]]), json!(["AI_PROVIDER_ERROR", null]));
    assert_eq!(purger(withheld), json!(["system", "zero_retention"]));
    let key = world.post("/api-keys", json!({ "name": "k" })).await.ok();
    let content = format!("/traces/{}/content", id(kept, "id"));
    let purged = world.bearing(id(&key, "key")).send("DELETE", &content, json!(null)).await.ok();
    assert_eq!((purger(&purged), &purged["error"]), (json!(["api_key", key["id"]]), &json!(null)));
}

#[tokio::test]
async fn stop_conditions_run_in_their_later_spelling() {
    let world = World::new().await;
    let tool = echo_tool(&world, "finish", json!({})).await;
    let conditions = json!([
        { "type": "has_tool_call", "tool_name": "finish" }, { "type": "max_chain_generations", "max_generations": 5 },
    ]);
    let agent = world.agent(json!({ "tool_bindings": bound(&[&tool]), "stop_conditions": conditions })).await;
    world.provider.script([Reply::call("finish", json!({}))]);
    assert_eq!(world.ask(&agent, "Go").await.ok()["stop_reason"], "stop_condition");
}

#[tokio::test]
async fn the_errors_for_a_template_of_a_later_soat_name_our_spelling() {
    let world = World::new().await;
    let knowledge = |key: &str, value: Json| json!({ "knowledge_config": { key: value } });
    for (type_name, properties, ours) in [
        ("memory_store", json!({ "name": "m" }), "write `memory`."),
        ("memory_rule", json!({}), "`knowledge_config.extraction`"),
        ("memory", json!({ "memory_store_id": "m", "content": "c" }), "the type `memory_entry`"),
        ("agent", knowledge("memory_store_ids", json!(["m"])), "write `memory_ids`"),
        ("agent", knowledge("write_memory_store_id", json!("m")), "write `write_memory_id`"),
    ] {
        let template = json!({ "resources": { "It": { "type": type_name, "properties": properties } } });
        let found = world.post("/formations/validate", json!({ "template": template })).await.ok();
        assert!(found["errors"].to_string().contains(ours), "{found}");
    }
}
