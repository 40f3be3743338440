//! A formation whose custom type is no longer registered.

use super::text;
use super::world::{World, one};
use serde_json::json;

#[tokio::test]
async fn a_teardown_is_refused_before_its_first_delete() {
    let mut world = World::new().await;
    let mut template = one("support", "sms");
    template["resources"]["Notes"] = json!({ "type": "memory", "properties": { "name": "notes" } });
    let id = world.api.deployed(&template).await;
    world.api.restart(r#"{ "resource_types": [] }"#).await;

    let refused = world.api.delete(&id).await;
    assert_eq!(refused.outcome(), (409, "FORMATION_DELETE_FAILED"));
    assert!(refused.text.contains("its type `channel` is not registered"), "{}", refused.text);
    assert_eq!(text(&world.api.formation(&id).await, "status"), "active");
    assert_eq!(world.api.get("/memories").await["data"].as_array().map(Vec::len), Some(1));
}
