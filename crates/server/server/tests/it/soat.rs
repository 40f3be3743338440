//! The shapes that SOAT's clients send and expect, beside our own.

use crate::world::World;
use formwork_core_model::Json;
use serde_json::json;

/// A project other than the default one, and an agent in it.
async fn elsewhere(world: &World) -> (String, String) {
    let project = world.made("/projects", json!({ "name": "other" })).await;
    let provider = json!({ "project_id": project, "name": "p", "provider": "ollama", "default_model": "m" });
    let provider = world.made("/ai-providers", provider).await;
    let agent = json!({ "project_id": project, "ai_provider_id": provider, "version_label": "first" });
    (project, world.made("/agents", agent).await)
}

async fn warnings(world: &World, resources: Json) -> Vec<String> {
    let plan = world.post("/formations/plan", json!({ "template": { "resources": resources } })).await;
    assert_eq!(plan.status, 200, "{}", plan.text);
    let all = plan.body["warnings"].as_array().into_iter().flatten();
    all.map(|warning| warning["path"].as_str().expect("a path").to_owned()).collect()
}

#[tokio::test]
async fn a_child_is_created_in_its_owners_project_by_those_who_may() {
    let world = World::new().await;
    let (project, agent) = elsewhere(&world).await;
    let memory = world.made("/memories", json!({ "project_id": project, "name": "m" })).await;
    let entry = json!({ "memory_id": memory, "content": "x" });
    for (path, body) in [("/sessions", json!({ "agent_id": agent })), ("/memory-entries", entry)] {
        assert_eq!(world.post(path, body).await.body["project_id"], json!(project), "{path}");
    }
    let (_, confined) = world.scoped("third").await;
    let foreign = confined.post("/sessions", json!({ "agent_id": agent })).await;
    let absent = confined.post("/sessions", json!({ "agent_id": "agent_none" })).await;
    assert_eq!(foreign.outcome(), absent.outcome());
    assert!(foreign.status >= 400 && !foreign.text.contains(&project));
}

#[tokio::test]
async fn a_version_has_both_names_and_is_found_by_its_number() {
    let world = World::new().await;
    let (_, agent) = elsewhere(&world).await;
    world.send("PATCH", &format!("/agents/{agent}"), Some(&json!({ "instructions": "new" }))).await;
    let first = world.get(&format!("/agents/{agent}/versions/1")).await.body;
    assert_eq!((&first["version"], &first["label"]), (&json!(1), &json!("first")));
    let second = world.get(&format!("/agents/{agent}/versions/2")).await.body;
    assert_eq!(
        (&second["config"], &second["config"]["instructions"]),
        (&second["properties"], &json!("new"))
    );
    assert_eq!(world.get(&format!("/agents/{agent}/versions/3")).await.status, 404);
    let restored = world.send("POST", &format!("/agents/{agent}/versions/1/restore"), None).await.body;
    assert_eq!((&restored["version"], &restored["instructions"]), (&json!(3), &Json::Null));
}

#[tokio::test]
async fn prices_is_the_whole_list_and_data_a_page() {
    let world = World::new().await;
    let path = format!("/projects/{}/prices", world.default_project().await);
    let price = |number: usize| json!({ "provider": "p", "model": format!("m{number}"), "component": "c", "unit": "u", "unit_price": 1 });
    let set = world
        .send("PUT", &path, Some(&json!({ "prices": (0..60).map(price).collect::<Vec<_>>() })))
        .await
        .body;
    assert_eq!(set["prices"].as_array().map(Vec::len), Some(60), "{set}");
    assert_eq!(set["prices"], set["data"]);
    let listed = world.get(&path).await.body;
    assert_eq!(["data", "prices"].map(|name| listed[name].as_array().map(Vec::len)), [Some(50), Some(60)]);
}

#[tokio::test]
async fn a_fork_counts_from_zero_too_and_keeps_roles() {
    let world = World::new().await;
    let (_, agent) = elsewhere(&world).await;
    let session = world.post("/sessions", json!({ "agent_id": agent })).await.body;
    let messages = |session: &Json| {
        format!("/conversations/{}/messages", session["conversation_id"].as_str().expect("an id"))
    };
    for (role, text) in [("user", "one"), ("assistant", "two"), ("user", "three")] {
        world.made(&messages(&session), json!({ "role": role, "message": text })).await;
    }
    let inserted =
        world.post(&messages(&session), json!({ "role": "user", "message": "x", "position": 0 })).await;
    assert_eq!(inserted.outcome(), (400, "VALIDATION_FAILED"));
    let path = format!("/sessions/{}/fork", session["id"].as_str().expect("an id"));
    let fork = world.post(&path, json!({ "fork_at_position": 1 })).await.body;
    let copied = world.get(&messages(&fork)).await.body;
    let copied = copied["data"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|message| json!([message["role"], message["content"]]));
    assert_eq!(copied.collect::<Json>(), json!([["user", "one"], ["assistant", "two"]]));
    assert_eq!(world.post(&path, json!({ "fork_at_position": 3 })).await.status, 400);
}

#[tokio::test]
async fn a_builtin_tool_may_name_any_operation_and_nothing_else() {
    let world = World::new().await;
    let tool = |actions: Json| json!({ "name": "t", "type": "builtin", "actions": actions });
    world
        .made("/tools", tool(json!(["create-agent-generation", "get-project", "add-session-message"])))
        .await;
    let refused = world.post("/tools", tool(json!(["get-agent", "get-rich"]))).await;
    assert_eq!(refused.message(), "Unknown SOAT action(s): get-rich");
}

#[tokio::test]
async fn a_plan_warns_of_each_setting_that_will_not_run() {
    let world = World::new().await;
    let agent = |stop_conditions: Json| {
        let properties = json!({ "ai_provider_id": { "ref": "P" }, "tool_choice": "required", "stop_conditions": stop_conditions });
        json!({ "type": "agent", "properties": properties })
    };
    let resources = json!({
        "P": { "type": "ai_provider", "properties": { "name": "p", "provider": "bedrock", "default_model": "m" } },
        "Endless": agent(json!([])),
        "Stops": agent(json!([{ "type": "hasToolCall", "tool_name": "done" }])),
        "R": { "type": "ingestion_rule", "properties": { "content_type_glob": "audio/*", "agent_id": { "ref": "Stops" } } },
        "T": { "type": "trigger", "properties": {
            "name": "t", "type": "event", "event_pattern": "stacks.*", "target_type": "agent", "target_id": { "ref": "Stops" },
        } },
    });
    assert_eq!(
        warnings(&world, resources.clone()).await,
        ["resources.R.properties.agent_id", "resources.T.properties.event_pattern",]
    );
    world.deployed(&json!({ "resources": resources })).await;
}

#[tokio::test]
async fn validating_an_output_that_names_a_signing_secret_is_an_error_response() {
    let world = World::new().await;
    let hook =
        json!({ "type": "webhook", "properties": { "name": "w", "url": "https://x.test", "events": ["*"] } });
    let template = json!({ "resources": { "W": hook }, "outputs": { "s": { "ref_attr": "W.secret" } } });
    let refused = world.post("/formations/validate", json!({ "template": template })).await;
    assert_eq!(refused.outcome(), (400, "VALIDATION_FAILED"));
    assert!(refused.text.contains("'secret' of resource 'W'"), "{}", refused.text);
}
