//! The requests that a handler receives: their kinds, their keys, and the cases in which none is sent.

use super::api::CANARY;
use super::text;
use super::world::{ClosedPort, World, one};
use formwork_example_handler::{Deed, Seen};
use serde_json::json;

fn with_operation<'s>(seen: &'s [Seen], operation: &str) -> Vec<&'s Seen> {
    seen.iter().filter(|seen| seen.operation == operation).collect()
}

#[tokio::test]
async fn every_request_names_the_resource_its_project_and_its_object() {
    let world = World::new().await;
    let id = world.api.deployed(&one("a", "sms")).await;
    world.api.update(&id, &one("b", "sms")).await.active();
    world.api.delete(&id).await.ok();
    let seen = world.handler.seen();
    let project = world.api.default_project().await;
    for request in &seen {
        let is_validation = request.operation == "validate";
        assert_eq!(request.logical_id, "Chan", "{request:?}");
        assert_eq!(request.project, if is_validation { "" } else { project.as_str() }, "{request:?}");
        let names_object = matches!(request.operation.as_str(), "update" | "delete" | "read");
        assert_eq!(request.id, if names_object { "chan_1" } else { "" }, "{request:?}");
        let brings_properties = matches!(request.operation.as_str(), "create" | "update" | "validate");
        assert_eq!(!request.properties.is_empty(), brings_properties, "{request:?}");
        assert_eq!(request.key.len(), 64);
    }
    assert_eq!(world.changes_asked(), ["create", "update chan_1", "delete chan_1"]);
    assert!(world.channels().is_empty());
}

#[tokio::test]
async fn a_key_is_that_of_the_deed_repeated_and_of_no_other() {
    let world = World::new().await;
    world.misbehave("create", false, Deed::Fail { status: 422, message: Some("no".to_owned()) });
    let failed = world.api.create("s", &one("a", "sms")).await.failed();
    let id = text(&failed, "id");
    world.api.update(id, &one("a", "sms")).await.active();
    // Back and forth: three different updates.
    for name in ["b", "a", "b"] {
        world.api.update(id, &one(name, "sms")).await.active();
    }
    let seen = world.handler.seen();
    let creates = with_operation(&seen, "create");
    assert_eq!(creates[0].key, creates[1].key, "the repetition of a failed deploy");
    let keys: Vec<_> = with_operation(&seen, "update").iter().map(|seen| &seen.key).collect();
    assert_eq!(keys.len(), 3);
    assert!(keys[0] != keys[1] && keys[1] != keys[2] && keys[0] != keys[2]);
    assert_eq!(world.handler.channels()["chan_1"].properties["name"], "b", "each was carried out");
}

#[tokio::test]
async fn a_create_that_was_rolled_back_is_made_again_under_another_key() {
    let world = World::new().await;
    let mut template = one("a", "sms");
    let failing = json!({
        "type": "ai_provider", "depends_on": ["Chan"],
        "properties": { "name": "p", "provider": "openai", "default_model": "m", "secret_id": "sec_AAAAAAAAAAAAAAAA" },
    });
    template["resources"]["After"] = failing;
    let id = text(&world.api.create("s", &template).await.failed(), "id").to_owned();
    assert!(world.channels().is_empty(), "it was rolled back");
    world.api.update(&id, &one("a", "sms")).await.active();
    let seen = world.handler.seen();
    let creates = with_operation(&seen, "create");
    assert_eq!(creates.len(), 2);
    assert_ne!(creates[0].key, creates[1].key, "else the handler would answer with what is gone");
    assert_eq!(world.channels().len(), 1);
    world.api.delete(&id).await.ok();
    assert!(world.channels().is_empty());
}

#[tokio::test]
async fn what_is_gone_is_made_again() {
    let world = World::new().await;
    let id = world.api.deployed(&one("a", "sms")).await;
    world.misbehave("read", false, Deed::Forget);
    world.api.update(&id, &one("a", "sms")).await.active();
    assert_eq!(world.channels(), ["chan_2"]);
    assert_eq!(world.changes_asked(), ["create", "create"]);
}

#[tokio::test]
async fn a_type_without_read_is_never_read_and_shows_no_drift() {
    let world = World::with(|entry| entry["capabilities"] = json!([])).await;
    let mut template = one("a", "sms");
    template["outputs"] = json!({ "Inbox": { "ref_attr": "Chan.inbox_url" } });
    let deployed = world.api.create("s", &template).await.active();
    let id = text(&deployed, "id");
    assert_eq!(deployed["outputs"]["Inbox"], "https://channels.example/chan_1");
    world.handler.meddle("chan_1", "name", json!("z"));
    world.api.update(id, &template).await.active();
    assert_eq!(world.asked(), ["create"]);
}

#[tokio::test]
async fn outputs_are_those_that_a_read_answers_and_only_texts() {
    let world = World::new().await;
    let mut template = one("a", "sms");
    template["outputs"] = json!({
        "Inbox": { "ref_attr": "Chan.inbox_url" },
        "Shards": { "ref_attr": "Chan.shards" },
        "Nothing": { "ref_attr": "Chan.nothing" },
        "Id": { "ref": "Chan" },
    });
    let deployed = world.api.create("s", &template).await.active();
    assert_eq!(deployed["outputs"], json!({ "Inbox": "https://channels.example/chan_1", "Id": "chan_1" }));
}

#[tokio::test]
async fn a_write_only_property_is_always_sent_and_never_kept() {
    let world = World::new().await;
    let mut template = one("a", "sms");
    template["resources"]["Chan"]["properties"]["access_token"] = json!(CANARY);
    let id = world.api.deployed(&template).await;
    world.api.update(&id, &template).await.active();
    assert_eq!(world.changes_asked(), ["create", "update chan_1"]);
    let seen = world.handler.seen();
    for request in [with_operation(&seen, "create")[0], with_operation(&seen, "update")[0]] {
        assert!(request.properties.contains(&"access_token".to_owned()));
    }
    let shown = world.api.formation(&id).await;
    let masked = json!({ "no_echo": true });
    assert_eq!(shown["template"]["resources"]["Chan"]["properties"]["access_token"], masked);
    let plan = world.api.plan(&id, &template).await.deployable();
    assert_eq!(plan["changes"][0]["action"], "update");
    assert_eq!(plan["changes"][0]["diff"]["desired"]["access_token"], masked);
    assert!(!plan.to_string().contains(CANARY) && !shown.to_string().contains(CANARY));
    // A handler that answers with it puts it nowhere.
    world.handler.meddle("chan_1", "access_token", json!(CANARY));
    world.api.update(&id, &template).await.active();
    world.api.assert_no_canary();
}

#[tokio::test]
async fn a_kept_write_only_property_is_left_out_of_an_update() {
    let world = World::new().await;
    let mut template = one("a", "sms");
    template["parameters"] =
        json!({ "Token": { "type": "string", "no_echo": true, "use_previous_value": true } });
    template["resources"]["Chan"]["properties"]["access_token"] = json!({ "param": "Token" });
    let create = json!({ "name": "s", "template": template.to_string(), "parameters": { "Token": CANARY } });
    let id = text(&world.api.post("/formations", create).await.active(), "id").to_owned();
    world.api.update(&id, &template).await.active();
    assert_eq!(world.changes_asked(), ["create"], "nothing else changed");
    template["resources"]["Chan"]["properties"]["name"] = json!("b");
    world.api.update(&id, &template).await.active();
    let seen = world.handler.seen();
    assert_eq!(with_operation(&seen, "update")[0].properties, ["name", "kind"]);
    world.api.assert_no_canary();
}

#[tokio::test]
async fn a_handler_that_is_not_there_made_nothing() {
    let closed = ClosedPort::new();
    let world = World::with(|entry| {
        entry["handler"]["url"] = json!(closed.url());
        entry["capabilities"] = json!([]);
    })
    .await;
    let failed = world.api.create("s", &one("a", "sms")).await.failed();
    assert_eq!(failed["error"]["code"], "FORMATION_HANDLER_FAILED");
    let message = text(&failed["error"], "message");
    assert!(
        message.starts_with("Formation handler for 'channel' failed on create: request failed: "),
        "{message}"
    );
    assert_eq!(failed["error"]["meta"]["request_type"], "create");
    world.api.delete(text(&failed, "id")).await.ok();
}

#[tokio::test]
async fn a_handler_that_does_not_believe_us_says_so() {
    let world = World::with(|entry| entry["handler"]["secret_env"] = json!("ANOTHER_SECRET")).await;
    let refused = world.api.create("s", &one("a", "sms")).await;
    assert_eq!(refused.outcome(), (502, "FORMATION_HANDLER_FAILED"));
    assert_eq!(
        refused.message(),
        "Formation handler for 'channel' failed on validate: invalid signature (HTTP 401)"
    );
    assert_eq!(world.asked(), Vec::<String>::new());
}

#[tokio::test]
async fn a_secret_that_an_earlier_deploy_sent_is_taken_out_of_what_the_handler_says() {
    let world = World::new().await;
    let with = |token: &str| {
        let properties = json!({ "name": "a", "kind": "sms", "access_token": token });
        json!({ "resources": { "Chan": { "type": "channel", "properties": properties } } })
    };
    let says = |on: &str| {
        let message = Some(format!("the token {CANARY} was revoked, and '{CANARY}' can't come back"));
        world.misbehave(on, false, Deed::Fail { status: 422, message });
    };
    let id = world.api.deployed(&with(CANARY)).await;
    // The operation itself knows only the new one.
    says("update");
    let failed = world.api.update(&id, &with("another-one-77")).await.failed().to_string();
    assert!(failed.contains("the token (secret) was revoked, and '(secret)' can't"), "{failed}");
    assert!(!failed.contains(CANARY));
    assert!(!world.api.last_operation(&id).await.to_string().contains(CANARY));
    // A teardown brings none at all.
    says("delete");
    let refused = world.api.delete(&id).await;
    assert_eq!(refused.outcome(), (409, "FORMATION_DELETE_FAILED"));
    assert!(!refused.text.contains(CANARY), "{}", refused.text);
    assert!(!world.api.last_operation(&id).await.to_string().contains(CANARY));
    world.api.assert_no_canary();
}
