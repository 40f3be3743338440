//! What comes after a first deploy: another deploy, a return to a revision, a teardown.

use crate::world::{Reply, World};
use formwork_core_model::Json;
use serde_json::json;

/// A memory with an entry, and a tool beside it.
const SMALL: &str = "\
resources:
  Memory: { type: memory, properties: { name: facts } }
  Entry: { type: memory_entry, properties: { memory_id: { ref: Memory }, content: one } }
  Tool: { type: tool, properties: { name: ask, type: client } }
";

async fn all(world: &World, path: &str) -> Vec<Json> {
    world.get(path).await.body["data"].as_array().expect("a page").clone()
}

/// Deletes the first object of a list, and returns its id.
async fn delete_first(world: &World, path: &str) -> String {
    let id = all(world, path).await[0]["id"].as_str().expect("an id").to_owned();
    assert_eq!(world.send("DELETE", &format!("{path}/{id}"), None).await.status, 204);
    id
}

async fn update(world: &World, formation: &str, body: Json) -> Reply {
    world.send("PUT", &format!("/formations/{formation}"), Some(&body)).await
}

/// Creates a formation with `Url=prod`, and the other fields of that parameter.
async fn deployed_with_url(world: &World, fields: &str) -> String {
    let memory = "{ type: memory, properties: { name: m, description: { param: Url } } }";
    let template = format!("parameters:\n  Url: {{ {fields} }}\nresources:\n  M: {memory}\n");
    let body = json!({ "name": "s", "template": template, "parameters": { "Url": "prod" } });
    let made = world.post("/formations", body).await;
    assert_eq!(made.body["status"], "active", "{}", made.text);
    made.id()
}

async fn url_after(world: &World, formation: &str, body: Json) -> Json {
    let updated = update(world, formation, body).await;
    assert_eq!(updated.body["status"], "active", "{}", updated.text);
    updated.body["resolved_parameters"]["Url"].clone()
}

#[tokio::test]
async fn a_retained_resource_outlives_its_stack() {
    let world = World::new().await;
    let template = json!({ "resources": {
        "Kept": { "type": "memory", "deletion_policy": "retain", "properties": { "name": "kept" } },
        "Gone": { "type": "memory", "properties": { "name": "gone" } },
    } });
    let id = world.deployed(&template).await;
    assert_eq!(world.send("DELETE", &format!("/formations/{id}"), None).await.status, 200);
    let memories = all(&world, "/memories").await;
    let left: Vec<_> = memories.iter().map(|memory| &memory["name"]).collect();
    assert_eq!(left, ["kept"]);
}

#[tokio::test]
async fn what_was_deleted_by_hand_is_planned_and_made_again() {
    let world = World::new().await;
    let id = world.deployed(&json!(SMALL)).await;
    let deleted = delete_first(&world, "/tools").await;
    let plan = world.post("/formations/plan", json!({ "formation_id": id, "template": SMALL })).await.body;
    assert_eq!(plan["refusals"][0], Json::Null);
    let changes = plan["changes"].as_array().expect("changes");
    let changes: Json =
        changes.iter().map(|change| json!([change["logical_id"], change["action"]])).collect();
    assert_eq!(changes, json!([["Memory", "no-op"], ["Tool", "create"], ["Entry", "no-op"]]));
    let formation = world.redeploy(&id, &json!(SMALL)).await;
    assert_eq!(formation["status"], "active");
    let tools = all(&world, "/tools").await;
    assert_eq!(tools.len(), 1);
    let rows = formation["resources"].as_array().expect("rows");
    let row = rows.iter().find(|row| row["logical_id"] == "Tool").expect("a row");
    assert_eq!(row["physical_resource_id"], tools[0]["id"]);
    assert_ne!(tools[0]["id"], deleted);
}

#[tokio::test]
async fn an_update_without_a_template_applies_the_stored_one() {
    let world = World::new().await;
    let id = world.deployed(&json!(SMALL)).await;
    delete_first(&world, "/memory-entries").await;
    assert_eq!(update(&world, &id, json!({})).await.body["status"], "active");
    assert_eq!(all(&world, "/memory-entries").await.len(), 1);
}

#[tokio::test]
async fn a_return_has_the_value_that_its_revision_kept_from_the_one_before() {
    let world = World::new().await;
    let id = deployed_with_url(&world, "use_previous_value: true").await;
    assert_eq!(url_after(&world, &id, json!({})).await, Json::Null);
    assert_eq!(url_after(&world, &id, json!({ "parameters": { "Url": "third" } })).await, "third");
    assert_eq!(url_after(&world, &id, json!({ "revision": 2 })).await, "prod");
}

#[tokio::test]
async fn a_return_puts_no_default_in_place_of_a_secret() {
    let world = World::new().await;
    let id = deployed_with_url(&world, "default: staging, no_echo: true").await;
    let refused = update(&world, &id, json!({ "revision": 1 })).await;
    assert_eq!(refused.outcome(), (400, "FORMATION_MISSING_PARAMETERS"));
    assert!(refused.message().contains("Missing required parameters: Url"), "{}", refused.text);
    let with_secret = json!({ "revision": 1, "parameters": { "Url": "prod" } });
    assert_eq!(url_after(&world, &id, with_secret).await, "***");
}
