//! A plan that creates the first resources at a target warns if that cannot be reached.

use crate::world::{Cloud, World, forma};
use formwork_core_model::{ErrorCode, Json};
use formwork_plugin::PluginError;
use serde_json::json;

/// A world with the target `here`, which has no resources. Targets with a `Host` cannot be reached.
async fn world() -> World {
    let scope = |config: &Json| {
        if config.get("Host").is_none() {
            return Ok(formwork_plugin::Scope::default());
        }
        let message = "connection refused".to_owned();
        Err(PluginError::Failed { code: ErrorCode::PluginUnavailable, message, meta: Json::Null })
    };
    World::with(Cloud { on_scope: Some(Box::new(scope)), ..Cloud::default() }, forma("a", 0)).await
}

/// Two resources, the second at the target `there` with this host.
fn with_second_target(host: &Json) -> Json {
    let mut declared = forma("a", 2);
    let there = json!({ "Label": "there", "Namespace": "MEM", "Config": { "Host": host } });
    declared["Targets"].as_array_mut().unwrap().push(there);
    declared["Resources"][1]["Target"] = "there".into();
    declared["Resources"][1]["Properties"]["uses"] = "nothing".into();
    declared
}

async fn warnings(world: &World, declared: Json) -> Vec<String> {
    let planned = world.control.formae.plan(&world.admin, &world.request(declared)).await.unwrap();
    assert!(planned.refusals.is_empty(), "{:?}", planned.refusals);
    let failed =
        planned.warnings.iter().filter(|warning| warning.precise_code == Some(ErrorCode::CheckFailed));
    failed.map(|warning| warning.message.clone()).collect()
}

#[tokio::test(start_paused = true)]
async fn a_new_target_that_cannot_be_reached_is_a_warning() {
    let world = world().await;
    assert_eq!(warnings(&world, forma("a", 2)).await, [""; 0]);
    let found = warnings(&world, with_second_target(&"down".into())).await;
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(
        found[0].contains("`there` cannot be reached") && found[0].contains("connection refused"),
        "{found:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_target_is_not_tried_before_the_plan_has_created_its_server() {
    let world = world().await;
    let server = forma("a", 2)["Resources"][1]["Properties"]["uses"].clone();
    assert_eq!(warnings(&world, with_second_target(&server)).await, [""; 0]);
    let mut waiting = with_second_target(&"down".into());
    waiting["Resources"][1]["Properties"]["uses"] = server;
    assert_eq!(warnings(&world, waiting).await, [""; 0]);
}
