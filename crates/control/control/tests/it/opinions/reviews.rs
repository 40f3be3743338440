//! Reviews of plans with data sources.

use super::Scene;
use formwork_control::{Proposal, Submission};
use formwork_core_model::Json;
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn new_values_of_a_data_source_keep_a_review_and_new_arguments_do_not() {
    let declared = |value: &str, name: &str| json!({ "a": { "value": value }, "d": { "name": name } });
    let scene = Scene::with(&declared("old", "x")).await;
    let submit = async |name: &str| {
        let proposal = Proposal::Apply(scene.request(&declared("new", name)));
        let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
        scene.control.reviews.submit(&scene.admin, submission, |_| Json::Null).await.unwrap().id
    };
    let id = submit("x").await;
    scene.provider.cloud().region = "north".to_owned();
    assert_eq!(submit("x").await, id);
    assert_ne!(submit("y").await, id);
}
