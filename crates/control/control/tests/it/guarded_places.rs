//! A stack that requires approval guards its place against every other stack and target (INV-42).

use crate::effects::{site, with};
use crate::world::{Cloud, World};
use formwork_control::{
    ControlError, Coverage, DestroyForma, DestroySelector, MoveResource, PolicyTimers, Proposal,
    RequestOptions, Requirement, Review, Submission,
};
use formwork_core_model::{ErrorCode, Json, as_text};
use formwork_plugin::{PluginError, Scope};
use serde_json::json;
use std::time::Duration;

/// A world with the stack `prod`. The first four letters of a target's zone say where it leads.
async fn unguarded() -> World {
    let on_scope = Box::new(|config: &Json| {
        Ok(Scope::new(as_text(&config["Zone"]).chars().take(4).collect::<String>()))
    });
    World::with(Cloud { on_scope: Some(on_scope), ..Cloud::default() }, site("prod")).await
}

async fn guarded() -> World {
    let world = unguarded().await;
    require(&world, "prod").await;
    world
}

/// Makes a stack require approval, and returns the warning.
async fn require(world: &World, stack: &str) -> Option<String> {
    world.control.reviews.require(&world.admin, None, stack, Requirement::default()).await.unwrap()
}

/// A stack at the target of `prod`.
fn beside(stack: &str) -> Json {
    with(with(site(stack), "/Targets", json!([])), "/Resources/0/Target", "prod".into())
}

fn changed(forma: Json) -> Json {
    with(forma, "/Resources/0/Properties/value", "changed".into())
}

fn destroy(stack: &str) -> DestroyForma {
    let what = DestroySelector::Stack(stack.to_owned());
    DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() }
}

async fn submit(world: &World, proposal: Proposal) -> Review {
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    world.control.reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap()
}

/// Takes a change through its review, and returns the stacks whose approvers it needed.
async fn pass(world: &World, proposal: Proposal) -> Vec<String> {
    let reviews = &world.control.reviews;
    let review = submit(world, proposal).await;
    reviews.approve(&world.approver().await, &review.id, None, None).await.unwrap();
    let applied = reviews.apply(&world.admin, &review.id, &RequestOptions::default()).await.unwrap();
    if let Some(operation) = applied.operation {
        world.succeeds(&operation).await;
    }
    review.stacks
}

async fn pass_apply(world: &World, forma: Json) -> Vec<String> {
    pass(world, Proposal::Apply(world.request(forma))).await
}

async fn lift(world: &World, stack: &str) {
    pass(world, Proposal::Lift { project_id: None, stack: stack.to_owned(), remaining: None }).await;
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(outcome: Result<T, ControlError>, stacks: &str) {
    let error = outcome.unwrap_err();
    assert_eq!(error.precise_code, Some(ErrorCode::ApprovalRequired), "{error:?}");
    assert!(error.message.starts_with(&format!("Approval is required to change {stacks}.")), "{error}");
}

/// The stack and the subjects of each audited refusal, oldest first.
async fn refusals(world: &World) -> Vec<Json> {
    let log = world.control.audit_log.entries(&world.admin, None, 100, 0).await.unwrap().items;
    let refused = log.into_iter().rev().filter(|entry| !entry.allowed);
    refused.map(|entry| json!([entry.actor, entry.subject, entry.detail["changes"]])).collect()
}

#[tokio::test(start_paused = true)]
async fn every_target_that_leads_there_needs_the_approval_and_only_a_run_is_audited() {
    let world = guarded().await;
    // Only its scope shows where `production` leads.
    for forma in [beside("side"), site("production")] {
        let preview = world.control.formae.plan(&world.admin, &world.request(forma.clone())).await.unwrap();
        assert_eq!(Vec::from_iter(preview.stacks.guarded), ["prod"]);
        assert_refused(world.apply(forma).await, "`prod`");
    }
    assert_eq!(
        refusals(&world).await,
        [json!(["admin", "prod", ["side"]]), json!(["admin", "prod", ["production"]])]
    );
    assert_eq!(world.cloud().objects.len(), 1);
    world.apply(site("test")).await.unwrap();

    let pending = submit(&world, Proposal::Apply(world.request(site("production")))).await;
    let reviews = &world.control.reviews;
    reviews.apply(&world.admin, &pending.id, &RequestOptions::default()).await.unwrap_err();
    assert!(refusals(&world).await.contains(&json!(["admin", "prod", [pending.id]])));
    assert_eq!(pass_apply(&world, site("production")).await, ["prod", "production"]);
}

#[tokio::test(start_paused = true)]
async fn a_target_that_answers_only_during_the_run_gets_no_call() {
    let world = guarded().await;
    let away = || PluginError::Unavailable { namespace: "MEM".into(), reason: "no answer".into() };
    world.cloud().on_scope = Some(Box::new(move |_| Err(away())));
    let applied = world.control.formae.apply(&world.admin, world.request(site("production"))).await;
    world.cloud().on_scope = Some(Box::new(|_| Ok(Scope::new("prod"))));
    let operation = applied.unwrap().operation.unwrap();
    world.control.operations.wait(&operation).await.unwrap();
    let record = world.control.operations.record(&world.admin, &operation).await.unwrap();
    assert!(format!("{:?}", record.failure).contains("requires approval"), "{record:?}");
    assert_eq!(refusals(&world).await[0], json!(["admin", "prod", ["production"]]));
    assert_eq!(world.cloud().objects.len(), 1);
    assert_refused(world.apply(site("production")).await, "`prod`");
}

#[tokio::test(start_paused = true)]
async fn the_takeover_of_a_guarded_place_by_another_target_can_be_reviewed() {
    let world = guarded().await;
    world.apply(site("side")).await.unwrap();
    world.cloud().on_scope = Some(Box::new(|_| Ok(Scope::new("prod"))));
    let mut request = world.request(site("side"));
    request.options.take_over = true;
    let refusal = world.control.formae.apply(&world.admin, request.clone()).await.unwrap_err();
    assert!(refusal.message.contains("The resources of the target `side` would be"), "{refusal}");
    assert_eq!(pass(&world, Proposal::Apply(request)).await[0], "prod");
    assert_refused(world.apply(changed(site("side"))).await, "`prod`");
}

#[tokio::test(start_paused = true)]
async fn without_scopes_an_equal_configuration_is_the_same_place() {
    let world = World::with(Cloud::default(), site("prod")).await;
    require(&world, "prod").await;
    assert_refused(world.apply(with(site("side"), "/Targets/0/Config/Zone", "PROD".into())).await, "`prod`");
    world.apply(site("side")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn one_approval_does_not_make_the_target_shared() {
    let world = guarded().await;
    assert_eq!(pass_apply(&world, beside("side")).await, ["prod", "side"]);
    assert_refused(world.apply(changed(beside("side"))).await, "`prod`");
    assert_refused(world.apply(beside("third")).await, "`prod`");
    assert_refused(world.control.formae.destroy(&world.admin, &destroy("side")).await, "`prod`");

    let moving = MoveResource {
        project_id: None,
        source: "side/side0".to_owned(),
        destination: "moved/".to_owned(),
        simulate: false,
        options: RequestOptions::default(),
    };
    assert_refused(world.control.state.move_resource(&world.admin, &moving).await, "`prod`");
    pass(&world, Proposal::Move(moving)).await;
    assert_refused(world.apply(beside("third")).await, "`prod`");

    // The stacks that are there when approval is required anew share the target.
    lift(&world, "prod").await;
    require(&world, "prod").await;
    world.apply(beside("third")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_shared_target_is_open_until_only_guarded_stacks_use_it() {
    let world = unguarded().await;
    world.apply(beside("test")).await.unwrap();
    let warning = require(&world, "prod").await.unwrap();
    assert!(warning.starts_with("The target `prod` is shared with `test`, so"), "{warning}");
    world.apply(changed(beside("test"))).await.unwrap();
    world.apply(site("production")).await.unwrap();

    assert_eq!(require(&world, "test").await, None);
    assert_refused(world.apply(beside("side")).await, "`prod`, `test`");
    assert_refused(world.apply(changed(site("production"))).await, "`prod`, `test`");
    assert_eq!(pass(&world, Proposal::Destroy(destroy("test"))).await, ["prod", "test"]);
}

#[tokio::test(start_paused = true)]
async fn a_destroyed_stack_guards_its_place_until_its_requirement_is_lifted() {
    let world = guarded().await;
    pass(&world, Proposal::Destroy(destroy("prod"))).await;
    assert_refused(world.apply(site("production")).await, "`prod`");
    lift(&world, "prod").await;
    world.apply(site("production")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_policy_of_another_stack_changes_nothing_there() {
    let world = unguarded().await;
    let policies = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 1 }]);
    world.apply(with(site("production"), "/Stacks/0/Policies", policies)).await.unwrap();
    require(&world, "prod").await;
    world.cloud().objects.retain(|id, _| id.as_str() != "production0");
    tokio::time::sleep(Duration::from_secs(60)).await;
    let mut actions =
        world.control.stack_policies.act_on_policies(&mut PolicyTimers::default()).await.unwrap();
    assert_refused(actions.remove(0).outcome, "`prod`");
    assert_eq!(refusals(&world).await, [json!(["policy:auto-reconcile", "prod", ["production"]])]);
}

fn covering(covers: Coverage) -> Requirement {
    Requirement { covers: Some(covers), ..Requirement::default() }
}

async fn restricted(world: &World) -> Vec<String> {
    world.control.reviews.restricted_by(&world.admin, None, "prod").await.unwrap().0
}

#[tokio::test(start_paused = true)]
async fn a_requirement_names_the_stacks_at_its_place_until_its_approvers_narrow_it() {
    let world = unguarded().await;
    for stack in ["production", "test"] {
        world.apply(site(stack)).await.unwrap();
    }
    require(&world, "prod").await;
    assert_eq!(restricted(&world).await, ["production"]);

    let narrow = covering(Coverage::Objects);
    let refusal = world.control.reviews.require(&world.admin, None, "prod", narrow).await.unwrap_err();
    assert_eq!(refusal.precise_code, Some(ErrorCode::ApprovalRequired));
    pass(&world, Proposal::Lift { project_id: None, stack: "prod".to_owned(), remaining: Some(narrow) })
        .await;
    // A request without a coverage keeps the present one.
    require(&world, "prod").await;
    assert_eq!(restricted(&world).await, [""; 0]);
    world.apply(changed(site("production"))).await.unwrap();
    assert_refused(world.apply(changed(site("prod"))).await, "`prod`");
}

#[tokio::test(start_paused = true)]
async fn own_objects_stay_guarded_at_a_shared_target_when_the_requirement_is_widened() {
    let world = unguarded().await;
    // The cloud's create overwrites, so both stacks now have one object.
    let twin = with(site("production"), "/Resources/0/Properties/name", "prod0".into());
    world.apply(twin.clone()).await.unwrap();
    for covers in [Coverage::Objects, Coverage::Place] {
        world.control.reviews.require(&world.admin, None, "prod", covering(covers)).await.unwrap();
        world.apply(beside(covers.as_str())).await.unwrap();
        assert_refused(world.apply(changed(twin.clone())).await, "`prod`");
    }
}

#[tokio::test(start_paused = true)]
async fn a_create_that_would_overwrite_a_guarded_object_needs_approval_although_its_type_declares_no_name() {
    let world = unguarded().await;
    world.control.reviews.require(&world.admin, None, "prod", covering(Coverage::Objects)).await.unwrap();
    for other in [site("production"), beside("dev")] {
        let twin = with(other.clone(), "/Resources/0/Properties/name", "prod0".into());
        assert_refused(world.apply(changed(twin)).await, "`prod`");
        world.apply(other).await.unwrap();
    }
    assert!(world.cloud().objects.values().all(|object| object["value"] == "declared"));
}
