//! A review that is applied on the condition that a source plans the same.

use crate::world::{Cloud, World, forma};
use formwork_control::{
    ApplyForma, ControlError, EnvironmentName, ObservePolicy, PlanFormation, Proposal, RequestOptions,
    Review, Submission, TemplateInput,
};
use formwork_core_model::{Json, OnFailure, WireCode};
use serde_json::json;

fn secret(value: &str) -> Json {
    json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" })
}

async fn approved(world: &World, proposal: Proposal) -> String {
    let reviews = world.control.reviews();
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let id = reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap().id;
    reviews.approve(&world.approver().await, &id, None, None).await.unwrap();
    id
}

async fn apply(world: &World, id: &str, source: Proposal) -> Result<Review, ControlError> {
    world.control.reviews().apply_if_same(&world.admin, id, source, &RequestOptions::default()).await
}

#[track_caller]
fn assert_differs(result: Result<Review, ControlError>, difference: &str) {
    let error = result.unwrap_err();
    assert!(error.code == WireCode::PlanOutdated && error.message.contains(difference), "{}", error.message);
    assert!(!error.message.contains("hush"), "{}", error.message);
}

#[tokio::test(start_paused = true)]
async fn any_other_value_secret_or_setting_is_a_difference_and_leaves_the_approval() {
    let world = World::with(Cloud::default(), forma("a", 3)).await;
    let mut source = forma("a", 3);
    source["Resources"][0]["Properties"]["value"] = "new".into();
    source["Resources"][1]["Properties"]["value"] = secret("hush-1");
    source["Stacks"][0]["Outputs"] = json!({ "name": "shown", "token": secret("hush-2") });
    let id = approved(&world, Proposal::Apply(world.request(source.clone()))).await;

    for (pointer, value, difference) in [
        ("/Resources/0/Properties/value", json!("newer"), "changes `a0` in another way"),
        ("/Resources/0/Properties/value", json!("declared"), "does not change `a0`"),
        ("/Resources/1/Properties/value", secret("hush-3"), "changes `a1` in another way"),
        ("/Resources/2/Properties/value", json!("new"), "also changes `a2`"),
        ("/Stacks/0/Outputs/name", json!("other"), "other settings or outputs"),
        ("/Stacks/0/Outputs/token", secret("hush-3"), "the output `token`"),
    ] {
        let mut edited = source.clone();
        *edited.pointer_mut(pointer).unwrap() = value;
        assert_differs(apply(&world, &id, Proposal::Apply(world.request(edited))).await, difference);
    }
    let rolling_back = ApplyForma { on_failure: OnFailure::RollBack, ..world.request(source.clone()) };
    assert_differs(apply(&world, &id, Proposal::Apply(rolling_back)).await, "--on-failure");
    let same = Proposal::Apply(world.request(source));
    let elsewhere = RequestOptions {
        environment: Some(EnvironmentName::new("dev").unwrap()),
        ..RequestOptions::default()
    };
    let result = world.control.reviews().apply_if_same(&world.admin, &id, same.clone(), &elsewhere).await;
    assert_differs(result, "another environment");
    assert!(world.cloud().objects.values().all(|object| object["value"] == "declared"));

    world.succeeds(&apply(&world, &id, same.clone()).await.unwrap().operation.unwrap()).await;
    assert!(world.cloud().objects.values().any(|object| object["value"] == "new"));
    assert_differs(apply(&world, &id, same).await, "already applied");
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_the_source_has_gained_and_does_not_change_is_no_difference() {
    let world = World::with(Cloud::default(), forma("b", 1)).await;
    let id = approved(&world, Proposal::Apply(world.request(forma("b", 2)))).await;
    world.apply(forma("a", 2)).await.unwrap();
    let mut merged = forma("a", 2);
    for list in ["Stacks", "Resources"] {
        let more = forma("b", 2)[list].as_array().unwrap().clone();
        merged[list].as_array_mut().unwrap().extend(more);
    }
    let applied = apply(&world, &id, Proposal::Apply(world.request(merged))).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
    assert_eq!(world.cloud().objects.len(), 4);
}

#[tokio::test(start_paused = true)]
async fn a_template_is_compared_with_its_name_and_outputs() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let deploy = |formation: &str, memory: &str, output: &str| {
        let resources = json!({ "Notes": { "type": "memory", "properties": { "name": memory } } });
        let plan = PlanFormation {
            project_id: None,
            formation_id: None,
            template: Some(TemplateInput::Json(
                json!({ "resources": resources, "outputs": { "name": output } }),
            )),
            revision: None,
            parameters: None,
            observe: ObservePolicy::Live,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        Proposal::Deploy { plan, name: Some(formation.to_owned()) }
    };
    let id = approved(&world, deploy("bot", "notes", "one")).await;
    assert_differs(apply(&world, &id, deploy("other", "notes", "one")).await, "another formation");
    assert_differs(apply(&world, &id, deploy("bot", "other", "one")).await, "changes `Notes`");
    assert_differs(apply(&world, &id, deploy("bot", "notes", "two")).await, "other outputs");
    let of_forma = apply(&world, &id, Proposal::Apply(world.request(forma("a", 1)))).await;
    assert_eq!(of_forma.unwrap_err().code, WireCode::ValidationFailed);
    world
        .succeeds(&apply(&world, &id, deploy("bot", "notes", "one")).await.unwrap().operation.unwrap())
        .await;
}

#[tokio::test(start_paused = true)]
async fn drift_is_not_blamed_on_the_source() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    let mut source = forma("a", 1);
    source["Resources"][0]["Properties"]["value"] = "new".into();
    let same = Proposal::Apply(world.request(source));
    let id = approved(&world, same.clone()).await;
    world.put("a0", "hotfix");
    assert_differs(apply(&world, &id, same).await, "outside Formwork");
    assert!(world.cloud().objects.values().all(|object| object["value"] == "hotfix"));
}
