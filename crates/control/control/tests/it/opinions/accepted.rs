//! Accepting the drift of one object of a group.

use super::{Scene, forma};
use crate::world::World;
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn drift_that_a_group_would_not_undo_is_accepted_by_its_address() {
    let declared = json!({ "call": { "name": "web" } });
    let scene = Scene::with(&declared).await;
    scene.provider.cloud().objects.values_mut().next().unwrap()["resources"]["test_thing.this"]["name"] =
        "by hand".into();
    for (name, stays) in [("call/test_thing.other", true), ("call/test_thing.this", false)] {
        let mut forcing = forma(&declared);
        forcing["Selection"] = json!({ "Force": [name] });
        let request =
            World::reconciling(formwork_forma_model::wire::from_json(forcing, &scene.project).unwrap());
        if let Some(operation) = scene.control.formae.apply(&scene.admin, request).await.unwrap().operation {
            scene.control.operations.wait(&operation).await.unwrap();
        }
        let report = scene.control.drift_reports.stack(&scene.admin, None, "s").await.unwrap();
        assert_eq!(report.has_drifted(), stays, "{name}");
    }
    assert_eq!(scene.writes(), Vec::<String>::new());
}
