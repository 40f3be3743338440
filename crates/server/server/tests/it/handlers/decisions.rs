//! A create whose outcome is not known: a person decides, and no second object comes of it.

use super::text;
use super::world::{TIMEOUT_SECONDS, World, one};
use crate::world::Reply;
use formwork_example_handler::Deed;
use serde_json::json;
use std::time::{Duration, Instant};

/// A world in which a create was never answered; and its formation.
async fn in_doubt(act: bool) -> (World, String) {
    let mut world = World::with(|entry| entry["handler"]["timeout_seconds"] = json!(5)).await;
    world.misbehave("create", act, Deed::Hang);
    let failed = world.api.create("s", &one("a", "sms")).await.failed();
    assert_eq!(failed["error"]["code"], "FORMATION_HANDLER_FAILED");
    assert!(text(&failed["error"], "message").starts_with("Whether `Chan` was created is not known: "));
    world.restart_with_timeout(TIMEOUT_SECONDS).await;
    (world, text(&failed, "id").to_owned())
}

/// Repeats a request with a decision until the call can no longer take effect.
async fn once_allowed(send: impl AsyncFn() -> Reply) -> Reply {
    let deadline = Instant::now() + Duration::from_mins(1);
    loop {
        let reply = send().await;
        if !reply.message().contains("It is too early") {
            return reply;
        }
        assert!(Instant::now() < deadline, "{}", reply.text);
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Deploys again, with the decision that the create of `Chan` made this object.
async fn adopt(world: &World, id: &str, object: &str) -> Reply {
    once_allowed(async || world.api.put(id, json!({ "unknown_outcomes": { "Chan": object } })).await).await
}

/// Deploys again, with the decision that the create of `Chan` made nothing.
async fn discard(world: &World, id: &str) -> Reply {
    once_allowed(async || world.api.put(id, json!({ "unknown_outcomes": { "Chan": null } })).await).await
}

fn create_keys(world: &World) -> Vec<String> {
    let creates = world.handler.seen().into_iter().filter(|seen| seen.operation == "create");
    creates.map(|seen| seen.key).collect()
}

#[tokio::test]
async fn a_deploy_that_is_run_again_repeats_the_create_under_its_key() {
    for act in [true, false] {
        let (world, id) = in_doubt(act).await;
        world.api.update(&id, &one("a", "sms")).await.active();
        assert_eq!(world.channels(), ["chan_1"], "INV-2");
        let keys = create_keys(&world);
        assert_eq!(keys.len(), 2);
        assert_eq!(keys[0], keys[1]);
    }
}

#[tokio::test]
async fn a_discarded_create_comes_again_under_its_key_and_finds_what_it_made() {
    let (world, id) = in_doubt(true).await;
    discard(&world, &id).await.active();
    assert_eq!(world.channels(), ["chan_1"], "INV-2");
    let keys = create_keys(&world);
    assert_eq!(keys.len(), 2);
    assert_eq!(keys[0], keys[1]);
    world.api.delete(&id).await.ok();
    assert!(world.channels().is_empty());
}

#[tokio::test]
async fn later_deploys_update_an_adopted_object() {
    let (world, id) = in_doubt(true).await;
    let formation = adopt(&world, &id, "chan_1").await.active();
    assert_eq!(world.api.events(&id).await[..1], ["Chan decide succeeded chan_1".to_owned()]);
    assert_eq!(formation["resources"][0]["physical_resource_id"], "chan_1");
    assert_eq!(world.channels(), ["chan_1"], "INV-2");
    assert_eq!(create_keys(&world).len(), 1, "what a person decided is not asked again");
    world.api.update(&id, &one("b", "sms")).await.active();
    assert_eq!(world.handler.channels()["chan_1"].properties["name"], "b");
}

#[tokio::test]
async fn what_another_formation_has_cannot_be_adopted() {
    let (world, id) = in_doubt(false).await;
    let other = text(&world.api.create("other", &one("b", "sms")).await.active(), "id").to_owned();
    let has = world.channels();
    let refused = adopt(&world, &id, &has[0]).await;
    assert_eq!(refused.outcome(), (400, "VALIDATION_FAILED"));
    let refusal = refused.text;
    assert!(refusal.contains("'Chan' can't adopt the object: another resource manages it."), "{refusal}");
    assert!(!refusal.contains(&other), "whose it is, is not for everybody to know");
    assert_eq!(world.channels(), has);
    // Once nobody has it any more, it is free.
    world.api.delete(&other).await.ok();
    discard(&world, &id).await.active();
}

#[tokio::test]
async fn a_decision_says_who_made_it() {
    let (world, id) = in_doubt(false).await;
    discard(&world, &id).await.active();
    let last = world.api.last_operation(&id).await;
    let decided = last["events"].as_array().expect("a list").iter().find(|event| event["action"] == "decide");
    let decided = decided.unwrap_or_else(|| panic!("no decision in {last}"));
    assert_eq!(text(decided, "logical_id"), "Chan");
    assert_eq!(text(decided, "note"), "discarded by token_local_admin");
    assert!(decided["timestamp"].is_string() && decided["physical_resource_id"].is_null(), "{decided}");
}
