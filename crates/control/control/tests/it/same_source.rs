//! A review that is applied on the condition that a source plans the same.

use crate::world::{Cloud, World, forma};
use formwork_control::{
    ApplyForma, ControlError, EnvironmentName, ObservePolicy, PlanFormation, Proposal, RequestOptions,
    Review, ReviewStatus, Submission, TemplateInput,
};
use formwork_core_model::{ErrorCode, Json, OnFailure};
use serde_json::json;

fn secret(value: &str) -> Json {
    json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" })
}

async fn approved(world: &World, proposal: Proposal) -> String {
    let reviews = &world.control.reviews;
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let id = reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap().id;
    reviews.approve(&world.approver().await, &id, None, None).await.unwrap();
    id
}

async fn apply(world: &World, id: &str, source: Proposal) -> Result<Review, ControlError> {
    world.control.reviews.apply_if_same(&world.admin, id, source, &RequestOptions::default()).await
}

#[track_caller]
fn assert_differs(result: Result<Review, ControlError>, difference: &str) {
    let error = result.unwrap_err();
    assert!(error.code == ErrorCode::PlanOutdated && error.message.contains(difference), "{}", error.message);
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
    let result = world.control.reviews.apply_if_same(&world.admin, &id, same.clone(), &elsewhere).await;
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
    assert_eq!(of_forma.unwrap_err().code, ErrorCode::ValidationFailed);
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

/// The stack `a`, with one resource for each of these values.
fn valued(values: &[&str]) -> Json {
    let mut source = forma("a", values.len());
    for (index, value) in values.iter().enumerate() {
        source["Resources"][index]["Properties"]["value"] = (*value).into();
    }
    source
}

fn proposing(world: &World, values: &[&str]) -> Proposal {
    Proposal::Apply(world.request(valued(values)))
}

#[tokio::test(start_paused = true)]
async fn an_approval_outlives_an_operation_on_other_resources_but_its_stored_plan_does_not() {
    let world = World::with(Cloud::default(), valued(&["old", "old", "old"])).await;
    let id = approved(&world, proposing(&world, &["old", "new"])).await;
    world.apply(valued(&["theirs", "old", "old"])).await.unwrap();
    let stored = world.control.reviews.apply(&world.admin, &id, &RequestOptions::default()).await;
    assert_differs(stored, "stored plan is outdated");
    assert_differs(apply(&world, &id, proposing(&world, &["old", "new"])).await, "also changes `a0`");

    let merged = proposing(&world, &["theirs", "new"]);
    world.succeeds(&apply(&world, &id, merged.clone()).await.unwrap().operation.unwrap()).await;
    let values: Vec<Json> = world.cloud().objects.values().map(|object| object["value"].clone()).collect();
    assert_eq!(values, ["theirs", "new"]);
    assert_differs(apply(&world, &id, merged).await, "already applied");
}

#[tokio::test(start_paused = true)]
async fn an_operation_on_its_own_resource_ends_an_approval_for_good() {
    let world = World::with(Cloud::default(), valued(&["old", "old"])).await;
    let deletion = proposing(&world, &["old"]);
    let id = approved(&world, deletion.clone()).await;
    for value in ["theirs", "old"] {
        world.apply(valued(&["old", value])).await.unwrap();
        assert_differs(apply(&world, &id, deletion.clone()).await, "The review is outdated");
    }
}

#[tokio::test(start_paused = true)]
async fn force_does_not_extend_an_approved_delete_to_later_drift() {
    let world = World::with(Cloud::default(), valued(&["old", "old"])).await;
    let id = approved(&world, proposing(&world, &["old"])).await;
    world.put("a1", "hotfix");
    let mut forced = world.request(valued(&["old"]));
    forced.options.force = true;
    assert_differs(apply(&world, &id, Proposal::Apply(forced)).await, "`a1`");
    assert_eq!(world.cloud().objects.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn an_approved_create_does_not_follow_its_target_to_another_place() {
    let at = |region: &str, count: usize| {
        let mut source = forma("a", count);
        source["Targets"][0]["Config"]["Region"] = region.into();
        source
    };
    let world = World::with(Cloud::default(), at("east", 0)).await;
    let id = approved(&world, Proposal::Apply(world.request(at("east", 1)))).await;
    world.apply(at("west", 0)).await.unwrap();
    assert_differs(apply(&world, &id, Proposal::Apply(world.request(at("west", 1)))).await, "`a0`");
}

#[tokio::test(start_paused = true)]
async fn submitting_the_same_changes_again_keeps_the_approval_and_renews_the_stored_plan() {
    let world = World::with(Cloud::default(), valued(&["old", "old"])).await;
    let reviews = &world.control.reviews;
    let id = approved(&world, proposing(&world, &["old", "new"])).await;
    world.apply(valued(&["theirs", "old"])).await.unwrap();
    let proposal = proposing(&world, &["theirs", "new"]);
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let again = reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap();
    assert_eq!((&again.id, again.status), (&id, ReviewStatus::Approved));
    let applied = reviews.apply(&world.admin, &id, &RequestOptions::default()).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn an_approved_create_ends_when_another_operation_creates_its_resource() {
    let world = World::with(Cloud::default(), valued(&["old"])).await;
    let creation = proposing(&world, &["old", "new"]);
    let id = approved(&world, creation.clone()).await;
    world.apply(valued(&["old", "theirs"])).await.unwrap();
    assert_differs(apply(&world, &id, creation.clone()).await, "The review is outdated");

    let deletion = proposing(&world, &["old"]);
    let later = approved(&world, deletion.clone()).await;
    world.succeeds(&apply(&world, &later, deletion).await.unwrap().operation.unwrap()).await;
    assert_differs(apply(&world, &id, creation).await, "The review is outdated");
}

#[tokio::test(start_paused = true)]
async fn the_approval_of_a_template_outlives_an_output_that_another_review_has_added() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let deploy = |formation_id, memory: &str, outputs: Json| {
        let resources = json!({ "Notes": { "type": "memory", "properties": { "name": memory } } });
        let plan = PlanFormation {
            project_id: None,
            formation_id,
            template: Some(TemplateInput::Json(json!({ "resources": resources, "outputs": outputs }))),
            revision: None,
            parameters: None,
            observe: ObservePolicy::Live,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        Proposal::Deploy { plan, name: Some("bot".to_owned()) }
    };
    let pass = async |source: Proposal| {
        let id = approved(&world, source.clone()).await;
        let operation = apply(&world, &id, source).await.unwrap().operation.unwrap();
        world.succeeds(&operation).await;
        world.control.operations.record(&world.admin, &operation).await.unwrap().stacks.into_iter().next()
    };
    let bot = pass(deploy(None, "notes", json!({}))).await;
    let reviews = &world.control.reviews;
    let proposal = deploy(bot.clone(), "renamed", json!({}));
    let submission = Submission { proposal, plan_hash: None, environment: None, source: "rename".to_owned() };
    let id = reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap().id;
    reviews.approve(&world.approver().await, &id, None, None).await.unwrap();
    pass(deploy(bot.clone(), "notes", json!({ "added": "theirs" }))).await;

    let edited = deploy(bot.clone(), "renamed", json!({ "added": "mine" }));
    assert_differs(apply(&world, &id, edited).await, "other outputs");
    let merged = deploy(bot, "renamed", json!({ "added": "theirs" }));
    world.succeeds(&apply(&world, &id, merged).await.unwrap().operation.unwrap()).await;
}
