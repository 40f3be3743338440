//! Replacement: the old object is deleted last, and one that cannot be deleted is reported until it is gone.

use super::world::{World, scrubbed};
use super::{golden, text};
use formwork_core_model::Json;
use formwork_example_handler::Deed;
use serde_json::json;

/// A channel and another that refers to it.
fn template(kind: &str, more: &Json) -> Json {
    let mut chan = json!({ "type": "channel", "properties": { "name": "a", "kind": kind } });
    for (name, value) in more.as_object().into_iter().flatten() {
        chan[name] = value.clone();
    }
    json!({ "resources": {
        "Chan": chan,
        "Bridge": { "type": "channel", "properties": { "name": "b", "kind": "sms", "agent_id": { "ref": "Chan" } } },
    } })
}

async fn after(world: &World, id: &str) -> String {
    let events = world.api.events(id).await.join("\n  ");
    let text = format!(
        "asked\n  {}\nevents\n  {events}\n{}\nchannels {}",
        world.changes_asked().join("\n  "),
        world.api.shown(id).await,
        world.channels().join(" ")
    );
    scrubbed(&text)
}

#[tokio::test]
async fn dependents_are_pointed_at_the_new_object_before_the_old_one_goes() {
    let world = World::new().await;
    let id = world.api.deployed(&template("whatsapp", &json!({}))).await;
    world.api.update(&id, &template("discord", &json!({}))).await.active();
    golden("replacement", &after(&world, &id).await);
    let bridge = &world.handler.channels()["chan_2"].properties;
    assert_eq!(bridge["agent_id"], "chan_3");
    world.api.update(&id, &template("discord", &json!({}))).await.active();
    assert_eq!(world.changes_asked().len(), 5, "nothing is left to do");
    world.api.delete(&id).await.ok();
    assert!(world.channels().is_empty());
}

#[tokio::test]
async fn a_retained_resource_leaves_its_old_object_alive() {
    let world = World::new().await;
    let retain = json!({ "deletion_policy": "retain" });
    let id = world.api.deployed(&template("whatsapp", &retain)).await;
    world.api.update(&id, &template("discord", &retain)).await.active();
    golden("retained_replacement", &after(&world, &id).await);
    assert_eq!(world.channels(), ["chan_1", "chan_2", "chan_3"]);
}

#[tokio::test]
async fn an_old_object_that_does_not_go_is_told_of_and_tried_again() {
    let world = World::new().await;
    let id = world.api.deployed(&template("whatsapp", &json!({}))).await;
    world.hold("chan_1");
    let leaked = world.api.update(&id, &template("discord", &json!({}))).await.ok();
    golden("leaked_replacement", &after(&world, &id).await);
    assert_eq!(leaked["status"], "active");
    assert_eq!(leaked["error"]["code"], "FORMATION_REPLACE_CLEANUP_FAILED");
    let failure = &leaked["error"]["meta"]["failures"][0];
    assert_eq!(failure["physical_resource_id"], "chan_1");
    assert_eq!((text(failure, "logical_id"), text(failure, "resource_type")), ("Chan", "channel"));
    // Whoever plans sees that it would go.
    let plan = world.api.plan(&id, &template("discord", &json!({}))).await.deployable();
    let changes = plan["changes"].as_array().expect("changes");
    let old = changes.iter().find(|change| change["action"] == "replace-cleanup").expect("it is in the plan");
    assert_eq!((text(old, "logical_id"), text(old, "physical_resource_id")), ("Chan", "chan_1"));
    // It fails again, then it succeeds: without anything else to do.
    world.hold("chan_1");
    let again = world.api.update(&id, &template("discord", &json!({}))).await.ok();
    assert_eq!(again["status"], "active");
    assert_eq!(again["error"]["code"], "FORMATION_REPLACE_CLEANUP_FAILED");
    let healed = world.api.update(&id, &template("discord", &json!({}))).await.ok();
    assert_eq!((&healed["status"], &healed["error"]), (&json!("active"), &Json::Null));
    assert_eq!(world.channels(), ["chan_2", "chan_3"]);
}

#[tokio::test]
async fn a_teardown_tries_old_objects_again_and_never_fails_for_them() {
    let world = World::new().await;
    let id = world.api.deployed(&template("whatsapp", &json!({}))).await;
    world.hold("chan_1");
    let leaked = world.api.update(&id, &template("discord", &json!({}))).await.ok();
    assert_eq!(leaked["status"], "active");
    world.hold("chan_1");
    let gone = world.api.delete(&id).await.ok();
    let left = &gone["error"];
    assert_eq!(left["code"], "FORMATION_REPLACE_CLEANUP_FAILED");
    assert_eq!(left["meta"]["failures"][0]["physical_resource_id"], "chan_1");
    assert!(text(left, "message").contains("chan_1 (Chan). Delete them by hand."), "{left}");
    let asked = world.changes_asked();
    assert_eq!(asked.iter().filter(|asked| *asked == "delete chan_1").count(), 2, "{asked:?}");
    assert_eq!(world.channels(), ["chan_1"], "only what the handler does not let go is left");
}

#[tokio::test]
async fn a_replacement_whose_deploy_fails_later_disposes_of_nothing_until_the_next() {
    let world = World::new().await;
    let id = world.api.deployed(&template("whatsapp", &json!({}))).await;
    let mut failing = template("discord", &json!({}));
    failing["resources"]["After"] = json!({
        "type": "channel", "depends_on": ["Chan"], "properties": { "name": "c", "kind": "sms" },
    });
    world.misbehave("create", false, Deed::Fail { status: 422, message: Some("no".to_owned()) });
    world.api.update(&id, &failing).await.failed();
    assert!(world.channels().contains(&"chan_1".to_owned()), "it was not disposed of");
    world.api.update(&id, &failing).await.active();
    assert!(!world.channels().contains(&"chan_1".to_owned()));
    world.api.delete(&id).await.ok();
    assert!(world.channels().is_empty());
}
