//! A stack that requires several approvers.

use crate::people::{Person, allow};
use crate::world::{Reply, World, memories};
use formwork_core_model::Json;
use serde_json::json;

async fn approve(person: &Person, review: &str) -> Reply {
    person.world.post(&format!("/reviews/{review}/approve"), json!({})).await
}

/// The status of a review, and how many approvals it has and needs.
async fn standing(world: &World, review: &str) -> Json {
    let review = world.get(&format!("/reviews/{review}")).await.body;
    json!([review["status"], review["approvals"].as_array().map(Vec::len), review["approvals_required"]])
}

#[tokio::test]
async fn approvals_count_by_person_against_the_present_requirement() {
    let world = World::new().await;
    let formation = world.deployed(&memories(1)).await;
    let may_approve = [allow(&["stacks:ApprovePlan"], &["*"])];
    let ada = world.person("ada", &may_approve).await;
    let bob = world.person("bob", &may_approve).await;
    let cyd = world.person("cyd", &may_approve).await;
    let require = async |body: Json| world.post("/approval-requirements", body).await;
    let apply = async |review: &str| world.post(&format!("/reviews/{review}/apply"), json!({})).await;
    let required = async || world.get("/approval-requirements").await.body[0]["approvers"].clone();

    assert_eq!(require(json!({ "stack": "s" })).await.status, 204);
    let change = json!({ "template": { "template": memories(2), "formation_id": formation } });
    let review = world.made("/reviews", change.clone()).await;
    assert_eq!(approve(&ada, &review).await.body["status"], "approved");
    let elsewhere = world.post(&format!("/reviews/{review}/apply?default_project=other"), change).await;
    assert!(elsewhere.message().contains("another tenant"), "{}", elsewhere.text);

    assert_eq!(require(json!({ "stack": "s", "approvers": 3 })).await.status, 204);
    assert_eq!(standing(&world, &review).await, json!(["pending", 1, 3]));
    assert!(apply(&review).await.message().contains("not approved yet"));
    assert!(approve(&ada, &review).await.message().contains("already approved"));
    let (second, third) = tokio::join!(approve(&bob, &review), approve(&cyd, &review));
    assert!(second.status == 200 && third.status == 200, "{} {}", second.text, third.text);
    assert_eq!(standing(&world, &review).await, json!(["approved", 3, 3]));

    assert_eq!(require(json!({ "stack": "s" })).await.status, 204);
    assert!(require(json!({ "stack": "s", "approvers": 2 })).await.message().contains("review lift"));
    assert_eq!(require(json!({ "stack": "s", "approvers": 0 })).await.status, 400);
    assert_eq!(required().await, 3);
    let lift = world.made("/reviews", json!({ "lift": { "stack": "s", "approvers": 2 } })).await;
    for person in [&ada, &bob, &cyd] {
        assert!(apply(&lift).await.message().contains("not approved yet"));
        assert_eq!(approve(person, &lift).await.status, 200);
    }
    assert_eq!(apply(&lift).await.body["status"], "applied");
    assert_eq!(required().await, 2);

    world.send("DELETE", &format!("/users/{}", ada.id), None).await;
    assert_eq!(standing(&world, &review).await, json!(["approved", 2, 2]));
    bob.may(&[allow(&["stacks:ListStacks"], &["*"])]).await;
    assert_eq!(standing(&world, &review).await, json!(["pending", 1, 2]));
    assert!(apply(&review).await.message().contains("not approved yet"));
    bob.may(&may_approve).await;
    assert_eq!(apply(&review).await.body["status"], "applied");
}
