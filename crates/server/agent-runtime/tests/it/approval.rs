//! Every writing route, of the server and of the runtime, is refused for a guarded object unless it is listed as exempt.

use crate::world::{Answer, World};
use formwork_model::Json;
use formwork_server::writing_routes;
use serde_json::json;

/// The parameters of guarded routes that name neither a stack nor anything that a stack can change through them.
const OTHER_IDS: [&str; 9] = [
    "token_id",
    "user_id",
    "login_id",
    "provider_id",
    "rule_id",
    "threshold_id",
    "exception_id",
    "generation_id",
    "trace_id",
];

/// Deploys a formation that requires approval.
async fn guard(world: &World, resources: Json) {
    let formation = json!({ "name": "prod", "template": { "resources": resources } });
    assert_eq!(world.post("/formations", formation).await.ok()["status"], "active");
    world.post("/approval-requirements", json!({ "stack": "prod" })).await.ok();
}

async fn first(world: &World, collection: &str) -> String {
    world.get(collection).await["data"][0]["id"].as_str().expect("an id").to_owned()
}

fn is_refused(answer: &Answer) -> bool {
    let message = answer.body["error"]["message"].as_str().unwrap_or_default();
    answer.status == 403 && message.starts_with("Approval is required to change `prod`")
}

#[tokio::test]
async fn every_writing_route_is_exempt_or_refused_for_a_guarded_object() {
    let world = World::new().await;
    guard(&world, json!({ "Notes": { "type": "memory", "properties": { "name": "notes" } } })).await;
    let guarded = first(&world, "/memories").await;
    let routes = writing_routes(&world.runtime.server_options().extensions);
    let types = formwork_platform::rest_routes();
    let mut refused = 0;
    for route in routes.iter().filter(|route| route.is_guarded) {
        let path = route.path.strip_prefix("/api/v1").unwrap_or(&route.path);
        let parameters: Vec<&str> =
            path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}')).collect();
        let is_id =
            |name: &&str| OTHER_IDS.contains(name) || types.iter().any(|known| known.id_param == *name);
        assert!(
            !parameters.is_empty() && parameters.iter().all(is_id),
            "the path of {route:?} does not say which object it changes: if it is harmless, list it in the server's \
             `EXEMPT_ROUTES` or the runtime's `HARMLESS_ROUTES`"
        );
        // The check comes before the route, so it holds whatever type the route expects.
        let segments: Vec<&str> = path
            .split('/')
            .map(|segment| if segment.starts_with('{') { guarded.as_str() } else { segment })
            .collect();
        let answer = world.send(&route.method, &segments.join("/"), json!({})).await;
        assert!(is_refused(&answer), "{route:?}: {}", answer.text);
        refused += 1;
    }
    for name in [
        "setAgentRelease",
        "reingestDocument",
        "updateAiProviderPrices",
        "rotateTriggerSecret",
        "deleteSecret",
    ] {
        assert!(routes.iter().any(|route| route.operation_id == name && route.is_guarded), "{name}");
    }
    let log = world.get("/audit?limit=100").await;
    assert!(log["total"].as_u64() > Some(refused), "{log}");
    assert_eq!(
        json!([log["data"][0]["allowed"], log["data"][0]["subject"]]),
        json!([false, "prod"]),
        "{log}"
    );

    let entry = json!({ "memory_id": guarded, "content": "a fact" });
    world.post("/memory-entries", entry).await.ok();
}

#[tokio::test]
async fn a_write_that_names_another_object_does_not_reach_a_guarded_one() {
    let world = World::new().await;
    let memory = world.create("/memories", json!({ "name": "notes" })).await;
    let price =
        json!({ "provider": "p", "model": "m", "component": "input", "unit": "token", "unit_price": 1 });
    let policy = json!({ "statement": [{ "effect": "Allow", "action": ["stacks:ListStacks"] }] });
    let resources = json!({
        "Fact": { "type": "memory_entry", "properties": { "memory_id": memory, "content": "a fact" } },
        "Price": { "type": "project_price", "properties": price },
        "Readers": { "type": "policy", "properties": { "name": "readers", "document": policy } },
    });
    guard(&world, resources).await;
    let project = first(&world, "/projects").await;
    for (method, path, body) in [
        ("DELETE", format!("/memories/{memory}"), Json::Null),
        ("PUT", format!("/projects/{project}/prices"), json!({ "prices": [price] })),
        // An access policy belongs to no tenant.
        ("DELETE", format!("/policies/{}", first(&world, "/policies").await), Json::Null),
    ] {
        let answer = world.send(method, &path, body).await;
        assert!(is_refused(&answer), "{path}: {}", answer.text);
    }
    world.send("PUT", &format!("/memories/{memory}"), json!({ "name": "renamed" })).await.ok();
}
