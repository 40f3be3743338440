//! The audit log as the console reads it: with meanings, names and filters.

use crate::people::allow;
use crate::world::{World, memories};
use formwork_core_model::Json;
use serde_json::json;

async fn events(reader: &World, project: &str, filter: &str) -> Json {
    let reply = reader.get(&format!("/audit/events?project_id={project}&{filter}")).await;
    assert_eq!(reply.status, 200, "{}", reply.text);
    reply.body
}

/// The kind and the caller's name of each entry, newest first.
fn lines(page: &Json) -> Vec<String> {
    let line = |event: &Json| format!("{} {}", event["kind"], event["caller"]["name"]).replace('"', "");
    page["data"].as_array().expect("a list").iter().map(line).collect()
}

#[tokio::test]
async fn decisions_on_reviews_are_told_apart_and_can_be_filtered() {
    let world = World::new().await;
    let project = world.default_project().await;
    let formation = world.deployed(&memories(1)).await;
    let ada = world.person("ada", &[allow(&["*"], &["*"])]).await.world;
    let bob = world.person("bob", &[allow(&["*"], &["*"])]).await.world;
    let required = bob.post("/approval-requirements", json!({ "project_id": project, "stack": "s" })).await;
    assert_eq!(required.status, 204, "{}", required.text);
    assert_eq!(ada.send("DELETE", &format!("/formations/{formation}"), None).await.status, 403);
    for (person, verb) in [(&ada, "reject"), (&bob, "reject"), (&bob, "approve")] {
        let review = ada.made("/reviews", json!({ "delete_formation": formation })).await;
        assert_eq!(person.post(&format!("/reviews/{review}/{verb}"), json!({})).await.status, 200);
    }

    let of_bob = events(&bob, &project, "caller=BO").await;
    assert_eq!(lines(&of_bob), ["approve bob", "reject bob", "require bob"]);
    assert_eq!(lines(&events(&bob, &project, "kind=withdraw&stack=s").await), ["withdraw ada"]);
    assert_eq!(lines(&events(&bob, &project, "allowed=false").await), ["unapproved ada"]);
    let deploys = events(&bob, &project, &format!("formation_id={formation}&allowed=true")).await;
    assert_eq!(deploys["data"][0]["entry"]["action"], "formations:CreateFormation");
    for nothing in ["stack=other", "since=2999-01-01T00:00:00Z", "until=1970-01-01T00:00:00Z"] {
        assert_eq!(events(&bob, &project, nothing).await, json!({ "data": [] }), "{nothing}");
    }
    assert_eq!(world.get("/audit/events?kind=nonsense").await.outcome(), (400, "VALIDATION_FAILED"));

    // An entry that is written between two pages shifts nothing.
    let first = events(&bob, &project, "caller=bob&limit=2").await;
    bob.made("/memories", json!({ "name": "m", "project_id": project })).await;
    let second = events(&bob, &project, &format!("caller=bob&limit=2&before={}", first["next"])).await;
    assert_eq!(lines(&second), ["require bob"]);
    assert_eq!(second.get("next"), None);
}

#[tokio::test]
async fn a_reader_needs_the_permission_and_only_an_admin_sees_the_name_of_a_key() {
    let world = World::new().await;
    let project = world.default_project().await;
    let ada = world.person("ada", &[allow(&["memories:*", "api-keys:*"], &["*"])]).await;
    let key = ada.world.post("/api-keys", json!({ "name": "nightly", "project_id": project })).await;
    let key = world.bearing(key.body["key"].as_str().expect("a key"));
    key.made("/memories", json!({ "name": "m" })).await;
    let seen = events(&world, &project, "caller=night").await;
    assert_eq!(
        seen["data"][0]["caller"],
        json!({ "kind": "api_key", "name": "ada", "credential": "nightly" })
    );

    let refused = ada.world.get(&format!("/audit/events?project_id={project}")).await;
    assert_eq!(refused.outcome(), (403, "FORBIDDEN"));
    ada.may(&[allow(&["audit:*"], &["*"])]).await;
    let seen = events(&ada.world, &project, "allowed=true").await;
    assert_eq!(seen["data"][0]["caller"], json!({ "kind": "api_key", "name": "ada" }));
    assert_eq!(events(&ada.world, &project, "caller=night").await["data"], json!([]));
}
