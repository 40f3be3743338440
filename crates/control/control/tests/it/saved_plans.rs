//! Nothing stale runs (INV-40): plan files, saved plans and reviews, and their dry runs.

use crate::world::{Cloud, Sealed as _, World, forma};
use formwork_control::{
    AppliedForma, ApplyForma, ApplyPlanFile, ControlError, CreateFormation, DestroyForma, DestroySelector,
    LookUp, ObservePolicy, PlanFormation, Proposal, RequestOptions, ReviewStatus, Submission, TemplateInput,
    UpdateFormation,
};
use formwork_core_model::{ErrorCode, Json, Mode, OnFailure, OperationErrorCode, Secret};
use formwork_forma_model::{Lookup, LookupKind};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use serde_json::json;

const NEW: &str = "new";

/// The stack `a`, whose second resource has this value.
fn valued(count: usize, value: &str) -> Json {
    let mut declared = forma("a", count);
    declared["Resources"][1]["Properties"]["value"] = value.into();
    declared
}

/// The stack `db`, with an output.
fn publishing(count: usize, name: &str) -> Json {
    let mut declared = forma("db", count);
    declared["Stacks"][0]["Outputs"] = json!({ "name": name });
    declared
}

async fn save(world: &World, forma: Json) -> String {
    world.control.formae.seal_plan(&world.admin, &world.request(forma)).await.sealed().1
}

async fn apply_saved(world: &World, text: &str, simulate: bool) -> Result<AppliedForma, ControlError> {
    let request = ApplyPlanFile {
        project_id: None,
        text: text.to_owned(),
        simulate,
        options: RequestOptions::default(),
    };
    let applied = world.control.formae.apply_plan_file(&world.admin, request).await?;
    if let Some(operation) = &applied.operation {
        world.succeeds(operation).await;
    }
    Ok(applied)
}

async fn assert_outdated(world: &World, text: &str) {
    for simulate in [true, false] {
        assert_eq!(apply_saved(world, text, simulate).await.unwrap_err().code, ErrorCode::PlanOutdated);
    }
}

/// Adds a resource to the stack `a`, without planning the others.
async fn patch(world: &World) {
    let mut declared = forma("a", 1);
    declared["Resources"][0]["Label"] = "extra".into();
    declared["Resources"][0]["Properties"]["name"] = "extra".into();
    let request = ApplyForma { mode: Mode::Patch, ..world.request(declared) };
    let applied = world.control.formae.apply(&world.admin, request).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
}

async fn look_up(world: &World) -> Result<Lookup, ControlError> {
    let request = LookUp {
        project_id: None,
        kind: LookupKind::Stack,
        name: "db".to_owned(),
        target: Secret::new(Json::Null),
        arguments: Secret::new(Json::Null),
        take_over: false,
    };
    world.control.lookups.read(&world.admin, &request).await
}

#[tokio::test(start_paused = true)]
async fn a_plan_that_deletes_is_outdated_by_any_later_operation_on_its_stack() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let removal = save(&world, forma("a", 1)).await;
    let what = DestroySelector::Declared(world.request(forma("a", 2)).forma);
    let destroy = DestroyForma { project_id: None, what, simulate: true, options: RequestOptions::default() };
    let (_, destroy) = world.control.formae.seal_destroy(&world.admin, destroy).await.sealed();
    world.apply(forma("b", 1)).await.unwrap();
    for text in [&removal, &destroy] {
        apply_saved(&world, text, true).await.unwrap();
    }

    patch(&world).await;
    assert_outdated(&world, &removal).await;
    assert_outdated(&world, &destroy).await;
    assert_eq!(world.cloud().objects.len(), 4);
}

#[tokio::test(start_paused = true)]
async fn an_update_is_outdated_only_by_an_apply_that_declares_its_resource() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let update = save(&world, valued(2, NEW)).await;
    patch(&world).await;
    apply_saved(&world, &update, false).await.unwrap();

    let mut without_patch = valued(3, NEW);
    without_patch["Selection"] = json!({ "Force": ["extra"] });
    world.apply(without_patch).await.unwrap();
    let reverted = save(&world, valued(3, "newer")).await;
    world.apply(valued(4, NEW)).await.unwrap();
    assert_outdated(&world, &reverted).await;
}

#[tokio::test(start_paused = true)]
async fn an_apply_without_changes_outdates_the_plans_that_do_more_than_create() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let mut expiring = forma("a", 2);
    expiring["Stacks"][0]["Policies"] = json!([{ "Type": "ttl", "TTLSeconds": 60, "OnDependents": "abort" }]);
    let mut hidden_target = forma("a", 2);
    hidden_target["Targets"][0]["Discoverable"] = false.into();
    let mut stale = Vec::new();
    for edited in [forma("a", 1), valued(2, NEW), expiring, hidden_target] {
        stale.push(save(&world, edited).await);
    }
    let what = DestroySelector::Stack("a".to_owned());
    let destroy = DestroyForma { project_id: None, what, simulate: true, options: RequestOptions::default() };
    stale.push(world.control.formae.seal_destroy(&world.admin, destroy).await.sealed().1);
    // The new resource comes first, which gives the others new positions.
    let mut inserting = forma("a", 3);
    inserting["Resources"].as_array_mut().unwrap().rotate_right(1);
    let creation = save(&world, inserting).await;

    world.control.formae.plan(&world.admin, &world.request(forma("a", 2))).await.unwrap();
    for text in &stale {
        apply_saved(&world, text, true).await.unwrap();
    }
    let applied = world.control.formae.apply(&world.admin, world.request(forma("a", 2))).await.unwrap();
    assert_eq!(applied.operation, None);
    for text in &stale {
        assert_outdated(&world, text).await;
    }
    apply_saved(&world, &save(&world, forma("a", 1)).await, true).await.unwrap();
    apply_saved(&world, &creation, false).await.unwrap();
    assert_eq!(world.cloud().objects.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn an_apply_without_changes_outdates_no_plan_for_resources_that_it_leaves_out() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let removal = save(&world, forma("a", 1)).await;
    let selecting = |selection: Json| {
        let mut declared = forma("a", 2);
        declared["Selection"] = selection;
        world.request(declared)
    };
    for request in [
        ApplyForma { mode: Mode::Patch, ..world.request(forma("a", 1)) },
        selecting(json!({ "Only": ["a0"] })),
        selecting(json!({ "Exclude": ["a1"] })),
    ] {
        assert_eq!(world.control.formae.apply(&world.admin, request).await.unwrap().operation, None);
        apply_saved(&world, &removal, true).await.unwrap();
    }
    world.control.formae.apply(&world.admin, selecting(json!({ "Only": ["a1"] }))).await.unwrap();
    assert_outdated(&world, &removal).await;
}

#[tokio::test(start_paused = true)]
async fn an_empty_plan_file_outdates_a_review_once_it_is_applied() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let reviews = &world.control.reviews;
    let proposal = Proposal::Apply(world.request(forma("a", 1)));
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let id = reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap().id;
    let empty = save(&world, forma("a", 2)).await;
    for (simulate, status) in [(true, ReviewStatus::Pending), (false, ReviewStatus::Outdated)] {
        apply_saved(&world, &empty, simulate).await.unwrap();
        assert_eq!(reviews.get(&world.admin, &id).await.unwrap().status, status);
    }
}

#[tokio::test(start_paused = true)]
async fn a_saved_template_is_outdated_by_a_deploy_of_the_old_one() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let formations = &world.control.formations;
    let template = |resources: Json| TemplateInput::Json(json!({ "resources": resources }));
    let creation = CreateFormation {
        project_id: None,
        name: "bot".to_owned(),
        template: template(json!({ "Notes": { "type": "memory", "properties": { "name": "notes" } } })),
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let created = formations.create(&world.admin, creation).await.unwrap();
    world.succeeds(&created.operation).await;
    let removal = PlanFormation {
        project_id: None,
        formation_id: Some(created.formation.clone()),
        template: Some(template(json!({}))),
        revision: None,
        parameters: None,
        observe: ObservePolicy::Live,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let hash = formations.save_plan(&world.admin, removal).await.unwrap().hash;
    let options = RequestOptions::default();
    let refusals = async || {
        formations.saved_plan(&world.admin, hash, ObservePolicy::Live, None, &options).await.unwrap().refusals
    };
    assert!(refusals().await.is_empty());

    let again =
        formations.update(&world.admin, &created.formation, UpdateFormation::default()).await.unwrap();
    world.succeeds(&again.operation).await;
    assert_eq!(refusals().await[0].code, ErrorCode::PlanOutdated.as_str());
    let refused =
        formations.apply_plan(&world.admin, hash, None, &RequestOptions::default()).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::PlanOutdated);
}

#[tokio::test(start_paused = true)]
async fn the_dry_run_of_a_plan_file_finds_what_was_changed_since() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let update = save(&world, valued(2, NEW)).await;
    world.put("a0", "left alone by the plan");
    assert!(apply_saved(&world, &update, true).await.unwrap().planned.refusals.is_empty());
    world.put("a1", "by hand");
    let refusals = apply_saved(&world, &update, true).await.unwrap().planned.refusals;
    assert_eq!(refusals[0].code, ErrorCode::Drifted.as_str());
    assert!(refusals[0].message.contains("`a1`") && refusals[0].message.contains("`value`"), "{refusals:?}");
}

#[tokio::test(start_paused = true)]
async fn a_plan_file_makes_no_change_if_one_of_its_objects_has_changed() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let update = save(&world, valued(3, NEW)).await;
    let as_planned = world.cloud().objects.clone();
    world.put("a1", "by hand");
    assert_eq!(apply_saved(&world, &update, false).await.unwrap_err().code, ErrorCode::Drifted);
    assert_eq!(world.provider.names(), ["a0", "a1"]);

    world.cloud().objects = as_planned;
    world.put("a0", "left alone by the plan");
    apply_saved(&world, &update, false).await.unwrap();
    assert_eq!(world.provider.names(), ["a0", "a1", "a2"]);
}

#[tokio::test(start_paused = true)]
async fn the_dry_run_of_a_review_fails_as_its_run_would_and_changes_nothing() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let reviews = &world.control.reviews;
    let proposal = Proposal::Apply(world.request(valued(2, NEW)));
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let id = reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap().id;
    let approver = world.approver().await;
    reviews.approve(&approver, &id, None, None).await.unwrap();

    let dry = RequestOptions { dry_run: true, ..RequestOptions::default() };
    let checked = reviews.apply(&approver, &id, &dry).await.unwrap();
    assert_eq!((checked.status, checked.operation), (ReviewStatus::Approved, None));
    assert!(world.cloud().objects.values().all(|object| object["value"] == "declared"));

    let with_rule = RequestOptions {
        project_rules: std::sync::Arc::new([("rule".to_owned(), NEW.to_owned())].into()),
        ..dry.clone()
    };
    assert_eq!(
        reviews.apply(&approver, &id, &with_rule).await.unwrap_err().code,
        ErrorCode::ValidationFailed
    );
    world.put("a1", "by hand");
    assert_eq!(reviews.apply(&approver, &id, &dry).await.unwrap_err().code, ErrorCode::Drifted);
    assert_eq!(reviews.get(&approver, &id).await.unwrap().status, ReviewStatus::Approved);
}

#[tokio::test(start_paused = true)]
async fn a_saved_delete_does_not_run_on_outputs_that_have_changed() {
    let world = World::with(Cloud::default(), publishing(1, "one")).await;
    world.apply(forma("a", 2)).await.unwrap();
    let mut removal = forma("a", 1);
    removal["Lookups"] = json!([look_up(&world).await.unwrap()]);
    let removal = save(&world, removal).await;
    world.apply(publishing(2, "one")).await.unwrap();
    apply_saved(&world, &removal, true).await.unwrap();
    world.apply(publishing(2, "two")).await.unwrap();
    assert_outdated(&world, &removal).await;
}

#[tokio::test(start_paused = true)]
async fn the_outputs_of_a_failed_apply_are_not_looked_up() {
    let world = World::with(Cloud::default(), publishing(1, "db0")).await;
    let fails = async |forma: Json| {
        world.provider.next(
            Operation::Create,
            "db1",
            How::Refuse(OperationErrorCode::InvalidRequest, "no".into()),
        );
        let applied = world.control.formae.apply(&world.admin, world.request(forma)).await.unwrap();
        world.control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    };
    fails(publishing(2, "db0")).await;
    assert_eq!(look_up(&world).await.unwrap().values, json!({ "name": "db0" }));

    // The way out is either the resource, or a source that does without it.
    for count in [1, 2] {
        let name = format!("after {count}");
        let earlier = look_up(&world).await.unwrap().values;
        fails(publishing(2, &name)).await;
        assert_eq!(look_up(&world).await.unwrap().values, earlier);
        world.apply(publishing(count, &name)).await.unwrap();
        assert_eq!(look_up(&world).await.unwrap().values, json!({ "name": name }));
    }
}

#[tokio::test(start_paused = true)]
async fn a_rule_judges_a_saved_template_by_the_objects_that_its_plan_saw() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let formations = &world.control.formations;
    let template = |resources: Json| TemplateInput::Json(json!({ "resources": resources }));
    let target = json!({ "type": "target", "properties": { "namespace": "MEM", "config": {} } });
    let thing = json!({ "type": "MEM::Test::Thing", "target": "There", "properties": { "name": "x", "value": "old" } });
    let creation = CreateFormation {
        project_id: None,
        name: "things".to_owned(),
        template: template(json!({ "There": target, "Thing": thing })),
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let created = formations.create(&world.admin, creation).await.unwrap();
    world.succeeds(&created.operation).await;
    world.put("x", "precious");
    let removal = PlanFormation {
        project_id: None,
        formation_id: Some(created.formation),
        template: Some(template(json!({ "There": target }))),
        revision: None,
        parameters: None,
        observe: ObservePolicy::Live,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let hash = formations.save_plan(&world.admin, removal).await.unwrap().hash;
    let stored = formations.saved_inputs(&world.admin, hash).await.unwrap();
    assert!(!stored.to_string().contains("precious"), "observations are encrypted");

    world.control.rules.store(&world.admin, None, "keep", "keep precious".to_owned()).await.unwrap();
    let refused =
        formations.apply_plan(&world.admin, hash, None, &RequestOptions::default()).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::RuleViolated));
    assert_eq!(world.provider.names(), ["x"]);
}
