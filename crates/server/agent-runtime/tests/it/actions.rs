//! The platform's list of built-in actions agrees with the routes that are served.

use crate::world::World;
use serde_json::json;

#[tokio::test]
async fn each_action_that_deploys_without_a_warning_can_be_offered_to_a_model() {
    let world = World::new().await;
    let provider = world.ai_provider().await;
    let mut unusable = Vec::new();
    for action in formwork_platform::builtin_actions() {
        let tool =
            world.create("/tools", json!({ "name": "t", "type": "builtin", "actions": [action] })).await;
        let agent =
            world.agent(json!({ "ai_provider_id": provider, "tool_bindings": [{ "tool_id": tool }] })).await;
        let answer = world.ask(&agent, "hi").await;
        if answer.status != 200 || !answer.body["warnings"].is_null() {
            unusable.push(action);
        }
    }
    for call in world.provider.model_calls() {
        let name = call.tool_names().concat();
        let input = &call.body["tools"][0]["function"]["parameters"];
        assert!(!input.to_string().contains("#/components"), "{name}");
        let hidden = ["tool_context", "guardrail_context", "stream"];
        assert!(hidden.iter().all(|field| input["properties"].get(field).is_none()), "{name}");
        if name == "t_create-agent-generation" {
            assert_eq!(input["required"], json!(["messages", "agent_id"]));
        }
    }
    assert_eq!(unusable, Vec::<&str>::new());
}
