//! The example templates in `crates/languages/formation/tests/examples`, deployed over the REST routes.

use crate::world::{Reply, World};
use formwork_core_model::Json;
use serde_json::json;

macro_rules! template {
    ($name:literal) => {
        include_str!(concat!("../../../../languages/formation/tests/examples/", $name))
    };
}

/// Deploys a new formation, which works.
async fn deploy(world: &World, body: Json) -> Reply {
    let made = world.post("/formations", body).await;
    assert_eq!(made.body["status"], "active", "{}", made.text);
    made
}

/// The deployed resource's object, which is in the list at `path`.
async fn object(world: &World, formation: &Json, logical_id: &str, path: &str) -> Json {
    let rows = formation["resources"].as_array().expect("resources");
    let row = rows.iter().find(|row| row["logical_id"] == logical_id).expect("it is deployed");
    let found = world.get(&format!("{path}/{}", row["physical_resource_id"].as_str().expect("an id"))).await;
    assert_eq!(found.status, 200, "{}", found.text);
    found.body
}

#[tokio::test]
async fn the_overview_is_deployed_in_order_with_its_references_resolved() {
    let world = World::new().await;
    let project = world.made("/projects", json!({ "name": "p" })).await;
    let body = json!({ "project_id": project, "name": "my-stack", "template": template!("overview.json") });
    let formation = deploy(&world, body).await.body;
    let agent = object(&world, &formation, "MyAgent", "/agents").await;
    let provider = object(&world, &formation, "MyProvider", "/ai-providers").await;
    let memory = object(&world, &formation, "MyMemory", "/memories").await;
    assert_eq!(formation["outputs"], json!({ "agentId": agent["id"] }));
    assert_eq!(agent["ai_provider_id"], provider["id"]);
    assert_eq!(agent["knowledge_config"]["memory_ids"], json!([memory["id"]]));
    assert_eq!(formation["project_id"], project);
}

#[tokio::test]
async fn parameters_make_a_template_portable() {
    let world = World::new().await;
    let template = template!("parameters.json");
    let secret = world.made("/secrets", json!({ "name": "k", "value": "v" })).await;
    let mut given = json!({ "ApiKey": "sk-secret", "SecretId": secret });
    let made = deploy(&world, json!({ "name": "my-stack", "template": template, "parameters": given })).await;
    assert_eq!(
        made.body["resolved_parameters"],
        json!({ "AppUrl": "https://www.example.com", "ApiKey": "***", "SecretId": secret })
    );
    given["AppUrl"] = json!("https://staging.example.com");
    let staging = json!({ "template": template, "parameters": given });
    let formation = world.send("PUT", &format!("/formations/{}", made.id()), Some(&staging)).await.body;
    assert_eq!(formation["status"], "active");
    let tool = object(&world, &formation, "MyTool", "/tools").await;
    assert_eq!(tool["execute"]["url"], "https://staging.example.com/api/endpoint");
    let missing = world.post("/formations", json!({ "name": "x", "template": template })).await;
    assert_eq!(missing.outcome(), (400, "FORMATION_MISSING_PARAMETERS"));
    assert!(missing.message().contains("Missing required parameters"), "{}", missing.text);
}

#[tokio::test]
async fn a_secret_through_a_parameter_is_in_no_answer() {
    let world = World::new().await;
    let template = json!(template!("secret-through-a-parameter.yaml"));
    let body = json!({ "name": "s", "template": template, "parameters": { "ApiKey": "canary-81c2" } });
    let made = deploy(&world, body).await;
    assert_eq!(made.body["resolved_parameters"], json!({ "ApiKey": "***" }));
    assert!(!made.text.contains("canary"));
    assert_eq!(world.redeploy(&made.id(), &template).await["status"], "active");
    let plan =
        world.post("/formations/plan", json!({ "formation_id": made.id(), "template": template })).await;
    let changes = plan.body["changes"].as_array().expect("changes");
    let changes: Json =
        changes.iter().map(|change| json!([change["logical_id"], change["action"]])).collect();
    assert_eq!(changes, json!([["ApiSecret", "no-op"]]));
}

#[tokio::test]
async fn metadata_is_resolved_and_its_expressions_stay_in_the_template() {
    let world = World::new().await;
    let template = template!("metadata.yaml");
    let body = json!({ "name": "s", "template": template, "parameters": { "my_version": "1.2.3" } });
    let formation = deploy(&world, body).await.body;
    let memory = object(&world, &formation, "MyMemory", "/memories").await;
    assert_eq!(formation["resolved_metadata"], json!({ "my_version": "1.2.3", "memory": memory["id"] }));
    assert_eq!(formation["template"]["metadata"]["my_version"], json!({ "sub": "${my_version}" }));
    let again = json!({ "name": "t", "template": template, "metadata": { "a": { "ref": "MyMemory" } } });
    assert_eq!(world.post("/formations", again).await.outcome(), (400, "FORMATION_INVALID_METADATA"));
}
