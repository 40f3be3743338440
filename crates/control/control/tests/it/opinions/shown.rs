//! A plan shows the reads of its apply, and no change that the apply will not make.

use super::provider::{THING, TRIED};
use super::{Scene, forma, to};
use crate::world::World;
use formwork_control::{PlanChange, PlannedForma, Requirement, ShownAction};
use formwork_core_model::{Json, Planned, Stored};
use formwork_deploy::assess::comparison::digest_of_steps;
use serde_json::json;

fn change<'a>(planned: &'a PlannedForma, label: &str) -> &'a PlanChange {
    planned.changes.iter().find(|change| change.logical_id == label).unwrap()
}

/// The old and the new value of a property, and the parts that are shown for the new one.
fn shown(change: &PlanChange, name: &str) -> Json {
    let property =
        change.details.properties.iter().flatten().find(|property| &*property.name == name).unwrap();
    let parts = property.partial_texts.first().map(|(_, parts)| parts);
    json!([property.before.as_ref().map(Stored::masked), property.after.as_ref().map(Planned::masked), parts])
}

#[tokio::test(start_paused = true)]
async fn a_deferred_read_has_its_arguments_and_those_of_the_last_read() {
    let scene = Scene::with(&json!({ "d": { "name": "same", "value": ["get"], "key": "gone" } })).await;
    let edited = json!({ "a": {}, "d": { "name": "same", "value": ["get", "pass"], "zone": to("a", "id") } });
    let planned = scene.plan(&edited).await.unwrap();
    let read = change(&planned, "d");
    assert_eq!((read.action, &read.details.shown_action), ("no-op", &ShownAction::Read));
    assert_eq!(shown(read, "name"), json!(["same", "same", null]));
    assert_eq!(shown(read, "value"), json!([["get"], ["get", "pass"], null]));
    assert_eq!(shown(read, "key"), json!(["gone", null, null]));
    assert_eq!(scene.apply(&edited).await, None);
    assert!(scene.plan(&edited).await.unwrap().plan.is_no_op());
}

#[tokio::test(start_paused = true)]
async fn an_argument_that_becomes_secret_is_masked_on_both_sides() {
    let scene = Scene::with(&json!({ "d": { "value": ["canary-1", "public"] } })).await;
    let secret = json!({ "$value": "canary-1", "$visibility": "Opaque", "$strategy": "Update" });
    let planned = scene.plan(&json!({ "a": {}, "d": { "value": ["public", to("a", "id"), secret] } })).await;
    let shown = format!("{:?}", planned.unwrap());
    assert!(shown.contains("public") && !shown.contains("canary"), "{shown}");
}

#[tokio::test(start_paused = true)]
async fn a_declared_value_that_stays_causes_no_other_change() {
    let declared = |value: &str| {
        json!({
            "t": { "name": { "of": "db" }, "value": value },
            "d": { "name": "same", "value": to("t", "version") },
            "by-name": { "zone": to("t", "name.of") },
            "by-argument": { "zone": to("d", "name") },
            "by-value": { "zone": to("t", "value") },
        })
    };
    let scene = Scene::with(&declared("1")).await;
    assert_eq!(scene.changes(&declared("2")).await, ["update t", "replace by-value"]);
    assert!(change(&scene.plan(&declared("2")).await.unwrap(), "by-value").details.is_conditional);
    assert_eq!(scene.apply(&declared("2")).await, None);
    assert_eq!(scene.changes(&declared("2")).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_reference_to_a_new_object_shows_its_declared_value_or_an_unambiguous_name() {
    let scene = Scene::with(&json!({ "other": {} })).await;
    let mut declared =
        forma(&json!({ "a": { "name": "logs" }, "b": { "value": to("a", "name"), "zone": to("a", "id") } }));
    let namesake = json!({ "Label": "a", "Type": TRIED, "Stack": "s", "Target": "here", "Properties": {} });
    declared["Resources"].as_array_mut().unwrap().push(namesake);
    let request =
        World::reconciling(formwork_forma_model::wire::from_json(declared, &scene.project).unwrap());
    let planned = scene.control.formae.plan(&scene.admin, &request).await.unwrap();
    let referrer = change(&planned, "b");
    assert_eq!(shown(referrer, "value")[2], json!([{ "text": "logs" }]));
    assert_eq!(shown(referrer, "zone")[2], json!([{ "unknown": format!("s/{THING}/a.id") }]));
}

#[tokio::test(start_paused = true)]
async fn a_cause_names_the_type_of_an_ambiguous_reference() {
    let scene = Scene::with(&json!({ "b": { "value": "old" } })).await;
    let mut declared = forma(&json!({ "a": {}, "b": { "value": to("a", "id") } }));
    let namesake = json!({ "Label": "a", "Type": TRIED, "Stack": "s", "Target": "here", "Properties": {} });
    declared["Resources"].as_array_mut().unwrap().push(namesake);
    let request =
        World::reconciling(formwork_forma_model::wire::from_json(declared, &scene.project).unwrap());
    let planned = scene.control.formae.plan(&scene.admin, &request).await.unwrap();
    let cause = change(&planned, "b").cause.as_ref().unwrap();
    assert_eq!(cause.0[0].text, format!("`b.value` follows `s/{THING}/a.id`"));
}

#[tokio::test(start_paused = true)]
async fn an_approved_plan_does_not_match_one_that_reads_with_other_arguments() {
    let scene = Scene::with(&json!({ "d": { "value": "get" } })).await;
    let plan = async |value: &str| {
        scene.plan(&json!({ "a": {}, "d": { "value": value, "zone": to("a", "id") } })).await.unwrap().plan
    };
    let approved = plan("get").await;
    let other = plan("pass").await;
    assert_ne!(approved.hash(), other.hash());
    let key = formwork_core_model::InstanceKey::from_bytes([1; 32]);
    assert_ne!(digest_of_steps(&approved, &key), digest_of_steps(&other, &key));
}

#[tokio::test(start_paused = true)]
async fn a_deferred_read_needs_the_approval_of_its_own_stack() {
    let scene = Scene::with(&json!({ "d": { "value": "get" } })).await;
    scene.control.reviews.require(&scene.admin, None, "s", Requirement::default()).await.unwrap();
    let mut elsewhere = to("a", "id");
    elsewhere["$stack"] = json!("open");
    let mut declared = forma(&json!({ "a": {}, "d": { "value": elsewhere } }));
    declared["Stacks"] = json!([{ "Label": "s" }, { "Label": "open" }]);
    declared["Resources"][0]["Stack"] = json!("open");
    let request =
        World::reconciling(formwork_forma_model::wire::from_json(declared, &scene.project).unwrap());
    let refused = scene.control.formae.apply(&scene.admin, request).await.unwrap_err();
    assert!(refused.message.starts_with("Approval is required to change `s`"), "{refused:?}");
    assert_eq!(scene.writes(), [""; 0]);
}
