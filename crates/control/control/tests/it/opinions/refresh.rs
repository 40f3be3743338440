//! The questions that a plan saves a provider when it reads only what it changes.

use super::provider::VERSION;
use super::{Scene, to};
use formwork_control::{ApplyForma, Refresh};
use formwork_core_model::Json;
use serde_json::json;

impl Scene {
    fn request_with(&self, resources: &Json, refresh: Refresh) -> ApplyForma {
        let mut request = self.request(resources);
        request.options.refresh = refresh;
        request
    }

    /// The calls of a plan, each once.
    async fn calls_of_plan(&self, resources: &Json, refresh: Refresh) -> Vec<String> {
        self.calls();
        self.control.formae.plan(&self.admin, &self.request_with(resources, refresh)).await.unwrap();
        let mut calls = self.calls();
        calls.dedup();
        calls
    }
}

#[tokio::test(start_paused = true)]
async fn only_an_edited_resource_and_those_that_follow_its_values_are_asked_about() {
    let resources = |value| {
        json!({
            "a": { "value": value }, "b": { "value": to("a", "id") }, "c": { "value": to("a", "version") },
            "e": { "key": "hush" },
        })
    };
    let scene = Scene::with(&resources("1")).await;
    assert_eq!(scene.calls_of_plan(&resources("1"), Refresh::Changed).await, [""; 0]);
    assert_eq!(
        scene.calls_of_plan(&resources("2"), Refresh::Changed).await,
        ["plan a", "plan c", "read a", "read c"]
    );
    assert_eq!(scene.calls_of_plan(&resources("2"), Refresh::None).await, ["plan a", "plan c"]);

    let changed = scene.request_with(&resources("2"), Refresh::Changed);
    let hash = scene.control.formae.plan(&scene.admin, &changed).await.unwrap().hash;
    assert_eq!(hash, scene.plan(&resources("2")).await.unwrap().hash);
}

#[tokio::test(start_paused = true)]
async fn data_sources_are_read_and_their_new_values_reach_their_users() {
    let resources =
        json!({ "d": { "name": "here" }, "a": { "value": to("d", "region") }, "b": { "value": "1" } });
    let scene = Scene::with(&resources).await;
    assert_eq!(scene.calls_of_plan(&resources, Refresh::Changed).await, ["data d"]);
    scene.provider.cloud().region = "south".to_owned();
    assert_eq!(scene.calls_of_plan(&resources, Refresh::Changed).await, ["data d", "plan a", "read a"]);
}

#[tokio::test(start_paused = true)]
async fn a_new_provider_is_asked_about_everything_until_an_apply_has_done_so() {
    let resources = json!({ "a": { "value": "1" }, "b": { "value": "1" } });
    let scene = Scene::with(&resources).await;
    VERSION.set("example/tf 2.0.0");
    for _ in 0..2 {
        let calls = scene.calls_of_plan(&resources, Refresh::Changed).await;
        assert_eq!(calls, ["plan a", "plan b", "read a", "read b"]);
    }
    scene.control.formae.apply(&scene.admin, scene.request_with(&resources, Refresh::Changed)).await.unwrap();
    assert_eq!(scene.calls_of_plan(&resources, Refresh::Changed).await, [""; 0]);
}
