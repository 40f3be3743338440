//! Changes of computed attributes. A thing's `version` stands for the content that its `value` declares.

use super::{Scene, THING};
use formwork_control::StackDrift;
use formwork_core_model::{ContentAttribute, ErrorCode, Json, PluginHints};
use serde_json::json;

fn thing(name: &str, value: &str) -> Json {
    json!({ "a": { "name": name, "value": value } })
}

async fn scene() -> Scene {
    let mut hints = PluginHints::default();
    let content = ContentAttribute {
        attribute: "version".to_owned(),
        sources: vec!["value".to_owned()],
        rewritten_by: Vec::new(),
        shared_by: None,
    };
    hints.add_content_attribute(THING.to_owned(), content);
    Scene::with_hints(&thing("api", "first"), hints).await
}

fn change_by_hand(scene: &Scene, attribute: &str) {
    scene.provider.cloud().objects.values_mut().next().unwrap()[attribute] = json!(7);
}

async fn drift(scene: &Scene) -> StackDrift {
    scene.control.drift_reports.stack(&scene.admin, Some(&scene.project), "s").await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_computed_attribute_is_only_information() {
    let scene = scene().await;
    change_by_hand(&scene, "region");
    let report = drift(&scene).await;
    assert!(!report.has_drifted());
    assert_eq!(report.computed.len(), 1);
    assert_eq!(scene.apply(&thing("api", "second")).await, None);
}

#[tokio::test(start_paused = true)]
async fn changed_content_outlasts_other_edits_and_stops_only_its_overwrite() {
    let scene = scene().await;
    change_by_hand(&scene, "version");
    // These are no change, a record and an update.
    for name in ["api", "API", "renamed"] {
        assert_eq!(scene.apply(&thing(name, "first")).await, None);
        let report = drift(&scene).await;
        assert!(report.has_drifted() && report.computed.is_empty(), "{name}");
    }
    let release = || scene.request(&thing("renamed", "second"));
    let refused = scene.control.formae.apply(&scene.admin, release()).await;
    assert_eq!(refused.err().map(|error| error.code), Some(ErrorCode::Drifted));

    let mut forced = release();
    forced.options.force = true;
    let operation = scene.control.formae.apply(&scene.admin, forced).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&operation).await.unwrap();
    assert!(!drift(&scene).await.has_drifted());
}

#[tokio::test(start_paused = true)]
async fn content_that_changes_after_the_plan_is_not_overwritten() {
    let scene = scene().await;
    scene.provider.cloud().version_during_apply = Some(7);
    let failure = scene.apply(&thing("api", "second")).await.unwrap();
    assert!(failure.contains("since the plan was made"), "{failure}");
    assert_eq!(scene.object("api")["value"], "first");
}

#[tokio::test(start_paused = true)]
async fn a_forced_replacement_overwrites_changed_content() {
    let scene = scene().await;
    change_by_hand(&scene, "version");
    let mut forced = scene.request(&json!({ "a": { "name": "api", "value": "first", "zone": "south" } }));
    forced.options.force = true;
    let operation = scene.control.formae.apply(&scene.admin, forced).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&operation).await.unwrap();
    assert_eq!(scene.object("api")["zone"], "south");
}

#[tokio::test(start_paused = true)]
async fn a_failed_run_excuses_only_the_objects_that_it_began_to_change() {
    let call = |zone: &str, value: &str| json!({ "call": { "name": "app", "zone": zone, "value": value } });
    let scene = Scene::with(&call("east", "works")).await;
    assert!(scene.apply(&call("west", "unfinished")).await.is_some());
    let set =
        |name: &str, value: Json| scene.provider.cloud().objects.values_mut().next().unwrap()[name] = value;
    set("resources", json!({ "test_thing.this": { "name": "hotfix" }, "test_thing.new": { "ports": [22] } }));
    let cases = [
        (json!({}), true),
        (json!({ "test_thing.this": null, "test_thing.new": null }), false),
        // An object that the run has created is compared with what the run left.
        (json!({ "test_thing.this": null, "test_thing.new": { "ports": [22] } }), false),
        (json!({ "test_thing.this": null, "test_thing.new": { "ports": [443] } }), true),
    ];
    for (attempted, has_drifted) in cases {
        set("$attempted", attempted.clone());
        assert_eq!(drift(&scene).await.has_drifted(), has_drifted, "{attempted}");
    }
}
