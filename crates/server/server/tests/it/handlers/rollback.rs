//! Rollback of a failed deploy whose objects belong to a handler.

use super::text;
use super::world::{TIMEOUT_SECONDS, World, one};
use formwork_core_model::Json;
use formwork_example_handler::Deed;
use serde_json::json;

/// A chain of channels, whose last is a provider that the platform refuses.
fn chain(policy: &str) -> Json {
    let channel = |name: &str, more: &Json| {
        let mut declared = json!({ "type": "channel", "properties": { "name": name, "kind": "sms" } });
        for (key, value) in more.as_object().into_iter().flatten() {
            declared[key] = value.clone();
        }
        declared
    };
    json!({ "resources": {
        "First": channel("first", &json!({ "deletion_policy": policy })),
        "Second": channel("second", &json!({ "depends_on": ["First"] })),
        "Third": channel("third", &json!({ "depends_on": ["Second"] })),
        "Bad": {
            "type": "ai_provider", "depends_on": ["Third"],
            "properties": { "name": "p", "provider": "openai", "default_model": "m", "secret_id": "sec_missing" },
        },
    } })
}

fn corrected(policy: &str) -> Json {
    let mut template = chain(policy);
    template["resources"]["Bad"]["properties"]["secret_id"] = Json::Null;
    template
}

#[tokio::test]
async fn what_was_made_goes_in_reverse_order_after_the_failure() {
    let world = World::new().await;
    let failed = world.api.create("s", &chain("delete")).await.failed();
    let id = text(&failed, "id");
    let bad = "Bad create failed -: Secret not found: sec_missing";
    let events = world.api.events(id).await;
    let expected = [
        "First create succeeded chan_1",
        "Second create succeeded chan_2",
        "Third create succeeded chan_3",
        bad,
        "Third rollback succeeded chan_3",
        "Second rollback succeeded chan_2",
        "First rollback succeeded chan_1",
    ];
    assert_eq!(events, expected);
    assert!(world.channels().is_empty());
    world.api.update(id, &corrected("delete")).await.active();
    assert_eq!(world.channels().len(), 3, "from scratch");
}

#[tokio::test]
async fn a_rollback_that_fails_is_reported_and_the_first_error_stays() {
    let world = World::new().await;
    world.hold("chan_2");
    let failed = world.api.create("s", &chain("delete")).await.failed();
    let id = text(&failed, "id");
    let error = json!({
        "code": "SECRET_NOT_FOUND", "message": "Secret not found: sec_missing",
        "meta": { "logical_id": "Bad", "resource_type": "ai_provider" },
    });
    assert_eq!(failed["error"], error);
    assert_eq!(world.api.last_operation(id).await["error"], error);
    let events = world.api.events(id).await;
    let told = events.iter().find(|event| event.starts_with("Second rollback failed chan_2"));
    assert!(told.is_some_and(|told| told.contains("it is still in use (HTTP 409)")), "{events:?}");
    let rows = failed["resources"].as_array().expect("rows");
    let second = rows.iter().find(|row| row["logical_id"] == "Second").expect("a row");
    assert_eq!(
        second["physical_resource_id"], "chan_2",
        "it can be cleaned up by hand, or by the next deploy"
    );
    world.api.update(id, &corrected("delete")).await.active();
    let asked = world.changes_asked();
    assert_eq!(world.channels().len(), 3, "none is there twice: {asked:?}");
    world.api.delete(id).await.ok();
    assert!(world.channels().is_empty());
}

#[tokio::test]
async fn what_is_retained_survives_and_is_adopted_by_the_next_deploy() {
    let world = World::new().await;
    let failed = world.api.create("s", &chain("retain")).await.failed();
    let id = text(&failed, "id");
    let events = world.api.events(id).await;
    assert!(events.contains(&"First rollback-skipped succeeded chan_1".to_owned()), "{events:?}");
    assert_eq!(world.channels(), ["chan_1"]);
    world.api.update(id, &corrected("retain")).await.active();
    assert_eq!(world.channels().len(), 3);
    let created = world.changes_asked().into_iter().filter(|asked| asked == "create").count();
    assert_eq!(created, 5, "the first was not made again");
    world.api.delete(id).await.ok();
    assert_eq!(world.channels(), ["chan_1"]);
}

#[tokio::test]
async fn an_updated_resource_keeps_its_new_state() {
    let world = World::new().await;
    let id = world.api.deployed(&one("a", "sms")).await;
    let mut next = one("b", "sms");
    next["resources"]["Bad"] = json!({
        "type": "ai_provider", "depends_on": ["Chan"],
        "properties": { "name": "p", "provider": "openai", "default_model": "m", "secret_id": "sec_missing" },
    });
    world.api.update(&id, &next).await.failed();
    assert_eq!(world.handler.channels()["chan_1"].properties["name"], "b");
    let events = world.api.events(&id).await;
    assert!(events.iter().all(|event| !event.starts_with("Chan rollback")), "{events:?}");
}

/// Where nobody can tell whether a create had its effect, what it may refer to has to stay, and the
/// history says so; what it has nothing to do with goes as ever.
#[tokio::test]
async fn an_unknown_outcome_keeps_what_it_may_refer_to_and_nothing_else() {
    let mut world = World::with(|entry| entry["handler"]["timeout_seconds"] = json!(5)).await;
    let memory = |name: &str| json!({ "type": "memory", "properties": { "name": name } });
    let template = json!({ "resources": {
        "Before": memory("before"), "Used": memory("used"), "Other": memory("other"),
        "Chan": { "type": "channel", "depends_on": ["Before"], "properties": {
            "name": "a", "kind": "sms", "agent_id": { "ref": "Used" },
        } },
    } });
    world.misbehave("create", true, Deed::Hang);
    let failed = world.api.create("s", &template).await.failed();
    world.restart_with_timeout(TIMEOUT_SECONDS).await;
    let id = text(&failed, "id");
    let operation = world.api.last_operation(id).await;
    let events = operation["events"].as_array().expect("events");
    let after: Vec<_> =
        events.iter().skip(4).map(|event| (text(event, "logical_id"), text(event, "action"))).collect();
    assert_eq!(after, [("Other", "rollback"), ("Used", "rollback-skipped"), ("Before", "rollback-skipped")]);
    let why = "kept, because `Chan` may have been created, and would refer to it.";
    assert!(
        events[5..].iter().all(|event| event["note"] == why && event["status"] == "succeeded"),
        "{events:#?}"
    );
    world.api.update(id, &template).await.active();
    assert_eq!(world.channels(), ["chan_1"]);
    world.api.delete(id).await.ok();
    assert!(world.channels().is_empty());
}
