//! The platform's list of built-in actions agrees with the routes that are served.

use crate::world::World;
use serde_json::json;

#[tokio::test]
async fn each_action_that_deploys_without_a_warning_can_be_offered_to_a_model() {
    let world = World::new().await;
    let (provider, mut unusable) = (world.ai_provider().await, Vec::new());
    for action in formwork_platform::builtin_actions() {
        let tool =
            world.create("/tools", json!({ "name": "t", "type": "builtin", "actions": [action] })).await;
        let agent =
            world.agent(json!({ "ai_provider_id": provider, "tool_bindings": [{ "tool_id": tool }] })).await;
        if world.ask(&agent, "hi").await.status != 200 {
            unusable.push(action);
        }
    }
    assert_eq!(unusable, Vec::<&str>::new());
}
