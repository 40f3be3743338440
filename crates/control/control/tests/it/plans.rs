//! The parts of a plan other than its steps: plugins' reviews and changed settings.

use crate::world::{Cloud, Sealed as _, World, approving, forma};
use formwork_control::{
    ApplyForma, ApplyPlanFile, DestroyForma, DestroySelector, PlannedForma, RequestOptions,
};
use formwork_core_model::{ErrorCode, Json};
use formwork_plugin::{Review, ReviewRequest};
use serde_json::json;

/// Reviews a change by its new `value`.
fn review(request: &ReviewRequest) -> Option<Review> {
    let new = request.desired_properties.as_ref().map_or_default(|desired| desired.expose()["value"].clone());
    let old = &request.prior_properties["value"];
    match new.as_str() {
        Some("rejected") => {
            Some(Review::default().reject(formwork_core_model::Path::of(["value"]), "it would lose data"))
        }
        Some("unanswerable") => None,
        _ => {
            Some(Review::default().warn(format!("{:?} {}: {old} to {new}", request.kind, request.native_id)))
        }
    }
}

async fn reviewed() -> World {
    World::with(Cloud { review: Some(review), ..Cloud::default() }, forma("app", 2)).await
}

async fn plan(world: &World, forma: Json) -> PlannedForma {
    world.control.formae.plan(&world.admin, &world.request(forma)).await.unwrap()
}

fn with_value(value: Json) -> Json {
    let mut forma = forma("app", 2);
    forma["Resources"][1]["Properties"]["value"] = value;
    forma
}

fn warnings(planned: &PlannedForma) -> Vec<&str> {
    planned.changes.iter().flat_map(|change| &change.details.warnings).map(String::as_str).collect()
}

fn ttl(seconds: u32) -> Json {
    json!({ "Type": "ttl", "TTLSeconds": seconds, "OnDependents": "abort" })
}

#[tokio::test(start_paused = true)]
async fn a_plugin_warns_of_updates_and_deletes_and_is_not_asked_about_the_rest() {
    let world = reviewed().await;
    assert_eq!(warnings(&plan(&world, forma("app", 3)).await), [""; 0]);
    assert_eq!(
        warnings(&plan(&world, with_value(json!("new"))).await),
        [r#"Update app1: "declared" to "new""#]
    );
    assert_eq!(warnings(&plan(&world, forma("app", 1)).await), [r#"Delete app1: "declared" to null"#]);

    let what = DestroySelector::Stack("app".to_owned());
    let destroy = DestroyForma { project_id: None, what, simulate: true, options: RequestOptions::default() };
    assert_eq!(
        warnings(&world.control.formae.destroy(&world.admin, &destroy).await.unwrap().planned).len(),
        2
    );
}

/// Secrecy (INV-9): a secret appears in plain text only in the call to its provider.
#[tokio::test(start_paused = true)]
async fn a_plugin_sees_a_secret_but_cannot_repeat_it() {
    let secret = json!({ "$value": "canary-value", "$visibility": "Opaque", "$strategy": "Update" });
    let planned = plan(&reviewed().await, with_value(secret)).await;
    let [warning] = warnings(&planned)[..] else { panic!("one warning") };
    // The old value of a property that becomes secret is a secret too, and those are never sent back.
    assert_eq!(warning, r#"Update app1: null to "(secret)""#);
}

#[tokio::test(start_paused = true)]
async fn a_rejected_change_fails_the_whole_plan_before_any_effect() {
    let world = reviewed().await;
    let mut forma = with_value(json!("rejected"));
    forma["Resources"][0]["Properties"]["value"] = json!("fine");
    let error = world.apply(forma).await.unwrap_err();
    assert_eq!(error.code, ErrorCode::ValidationFailed);
    assert_eq!(error.diagnostics[0].message, "Cannot update `app1`: it would lose data");
    assert!(world.cloud().objects.values().all(|object| object["value"] == "declared"));
}

#[tokio::test(start_paused = true)]
async fn a_review_that_fails_is_a_warning() {
    let planned = plan(&reviewed().await, with_value(json!("unanswerable"))).await;
    assert!(warnings(&planned)[0].starts_with("the plugin could not check this change: "));
}

#[tokio::test(start_paused = true)]
async fn every_setting_counts_as_a_change_and_for_the_hash() {
    let world = World::with(Cloud::default(), forma("app", 1)).await;
    let unchanged = plan(&world, forma("app", 1)).await;
    assert!(!unchanged.changes_anything() && unchanged.plan.stacks[0].metadata.is_none());

    let mut shared = ttl(60);
    shared["Label"] = json!("short");
    let edits: [&dyn Fn(&mut Json); 6] = [
        &|forma| forma["Stacks"][0]["Policies"] = json!([ttl(60)]),
        &|forma| forma["Stacks"][0]["Policies"] = json!([ttl(61)]),
        &|forma| forma["Stacks"][0]["Description"] = json!("The application"),
        &|forma| forma["Policies"] = json!([shared]),
        &|forma| forma["Targets"][0]["Discoverable"] = json!(false),
        &|forma| forma["Resources"][0]["Group"] = json!("web"),
    ];
    let mut hashes = vec![unchanged.hash];
    for edit in edits {
        let mut edited = forma("app", 1);
        edit(&mut edited);
        let planned = plan(&world, edited.clone()).await;
        assert!(planned.changes_anything() && !hashes.contains(&planned.hash), "{edited}");
        hashes.push(planned.hash);

        let approved_another = ApplyForma { options: approving(unchanged.hash), ..world.request(edited) };
        let error = world.control.formae.apply(&world.admin, approved_another).await.unwrap_err();
        assert_eq!(error.code, ErrorCode::PlanOutdated);
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_file_shows_the_policy_of_a_stack_without_resources() {
    let world = World::with(Cloud::default(), forma("app", 1)).await;
    let mut empty = forma("app", 0);
    empty["Stacks"][0]["Policies"] = json!([ttl(60)]);
    let (planned, text) =
        world.control.formae.seal_plan(&world.admin, &world.request(empty.clone())).await.sealed();
    assert!(planned.warnings[0].hint.as_ref().unwrap().contains("destroy --query stack:app"));

    let file = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let applied = world.control.formae.apply_plan_file(&world.admin, file).await.unwrap();
    assert_eq!((applied.planned.settings.len(), &applied.planned.settings), (1, &planned.settings));
    world.succeeds(&applied.operation.unwrap()).await;
    assert!(!plan(&world, empty).await.changes_anything());
    assert_eq!(world.cloud().objects.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_large_create_is_planned_with_one_copy_and_applied_whole() {
    let large = json!("x".repeat(100_000));
    let mut declared = forma("large", 1);
    declared["Resources"][0]["Properties"]["value"] = large.clone();
    for through_a_file in [false, true] {
        let world = World::with(Cloud::default(), forma("app", 1)).await;
        let request = world.request(declared.clone());
        let (planned, text) = world.control.formae.seal_plan(&world.admin, &request).await.sealed();
        let [create] = &planned.plan.steps[..] else { panic!("one step") };
        assert!(create.inputs.is_none() && create.has_inputs());
        let applied = if through_a_file {
            let file =
                ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
            world.control.formae.apply_plan_file(&world.admin, file).await
        } else {
            world
                .control
                .formae
                .apply(&world.admin, ApplyForma { options: approving(planned.hash), ..request })
                .await
        };
        world.succeeds(&applied.unwrap().operation.unwrap()).await;
        assert_eq!(world.cloud().objects.values().filter(|object| object["value"] == large).count(), 1);
        assert!(!plan(&world, declared.clone()).await.changes_anything());
    }
}

#[tokio::test(start_paused = true)]
async fn a_shared_policy_alone_is_planned_applied_and_destroyed() {
    let world = World::with(Cloud::default(), forma("app", 1)).await;
    let alone =
        json!({ "Policies": [{ "Type": "auto-reconcile", "Label": "hourly", "IntervalSeconds": 3600 }] });
    assert_eq!(plan(&world, alone.clone()).await.settings[0].name, "hourly");
    world.apply(alone.clone()).await.unwrap();
    assert!(!plan(&world, alone.clone()).await.changes_anything());

    let what = DestroySelector::Declared(world.request(alone).forma);
    let destroy = DestroyForma { project_id: None, what, simulate: true, options: RequestOptions::default() };
    let planned = world.control.formae.destroy(&world.admin, &destroy).await.unwrap().planned;
    assert_eq!((planned.settings.len(), &planned.settings[0].after), (1, &None));
}

#[tokio::test(start_paused = true)]
async fn a_forma_in_json_that_declares_something_twice_is_rejected() {
    let world = World::with(Cloud::default(), forma("app", 1)).await;
    for list in ["Resources", "Stacks", "Targets"] {
        let mut twice = forma("app", 1);
        let again = twice[list][0].clone();
        twice[list].as_array_mut().unwrap().push(again);
        let error = world.apply(twice).await.unwrap_err();
        assert_eq!(error.code, ErrorCode::ValidationFailed);
        assert!(error.diagnostics[0].message.ends_with("is declared more than once"), "{error:?}");
    }
    assert_eq!(world.cloud().calls, 0);
}
