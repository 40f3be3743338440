//! The life of a review: a newer one outdates it, its objects are read before it starts, and it shows its outcome.

use crate::world::{Cloud, World, forma};
use formwork_control::{
    ClientReport, ControlError, CreateFormation, DestroyForma, DestroySelector, ObservePolicy, PlanFormation,
    Principal, Proposal, RequestOptions, Requirement, Review, ReviewFilter, ReviewOutcome, ReviewStatus,
    RollBack, Submission, Synchronize, TemplateInput,
};
use formwork_core_model::{ErrorCode, Json, OnFailure, OperationErrorCode};
use formwork_plugin::{Operation, Scope};
use formwork_scripted_plugin::How;
use futures_util::future::join_all;
use serde_json::json;
use std::sync::Arc;

async fn world() -> World {
    World::with(Cloud::default(), forma("a", 3)).await
}

/// The apply of the stack `a`, with this value for all but its first resource.
fn change(world: &World, value: impl Into<Json>) -> Proposal {
    let value = value.into();
    let mut declared = forma("a", 3);
    for index in [1, 2] {
        declared["Resources"][index]["Properties"]["value"] = value.clone();
    }
    Proposal::Apply(world.request(declared))
}

fn destroy() -> Proposal {
    Proposal::Destroy(DestroyForma {
        project_id: None,
        what: DestroySelector::Stack("a".to_owned()),
        simulate: false,
        options: RequestOptions::default(),
    })
}

fn submission(proposal: Proposal, source: &str) -> Submission {
    Submission { proposal, plan_hash: None, environment: None, source: source.to_owned() }
}

async fn submit_as(world: &World, submitter: &Principal, proposal: Proposal, source: &str) -> Review {
    let render = |planned: formwork_control::PlannedForma| json!(planned.settings);
    world.control.reviews.submit(submitter, submission(proposal, source), render).await.unwrap()
}

async fn submit(world: &World, proposal: Proposal, source: &str) -> Review {
    submit_as(world, &world.admin, proposal, source).await
}

async fn approved(world: &World, proposal: Proposal) -> Review {
    let review = submit(world, proposal, "").await;
    world.control.reviews.approve(&world.approver().await, &review.id, None, None).await.unwrap()
}

async fn apply(world: &World, review: &Review) -> Result<Review, ControlError> {
    world.control.reviews.apply(&world.admin, &review.id, &RequestOptions::default()).await
}

async fn read(world: &World, review: &Review) -> Review {
    world.control.reviews.get(&world.admin, &review.id).await.unwrap()
}

async fn count(world: &World, filter: ReviewFilter<'_>) -> usize {
    world.control.reviews.list(&world.admin, None, filter, 1, 0).await.unwrap().total
}

const PENDING: ReviewFilter<'_> =
    ReviewFilter { status: Some(ReviewStatus::Pending), stack: None, source: None };

/// Asserts that an approved review becomes outdated at its apply, without a change of any object.
async fn assert_stopped(world: &World, review: &Review) {
    let objects = world.cloud().objects.clone();
    assert_eq!(apply(world, review).await.unwrap_err().code, ErrorCode::PlanOutdated);
    let review = read(world, review).await;
    assert_eq!((review.status, review.operation), (ReviewStatus::Outdated, None));
    assert_eq!(world.cloud().objects, objects);
}

#[tokio::test(start_paused = true)]
async fn a_newer_review_outdates_only_those_of_its_submitter_stacks_and_source() {
    let world = world().await;
    let mistake = approved(&world, change(&world, "mistake")).await;
    let others = [
        submit(&world, change(&world, "branch"), "feature").await,
        submit(&world, Proposal::Apply(world.request(forma("b", 1))), "").await,
        submit_as(&world, &world.approver().await, change(&world, "theirs"), "").await,
    ];
    let other_key = Principal { actor: "key".into(), ..world.admin.clone() };
    let corrected = submit_as(&world, &other_key, change(&world, "corrected"), "").await;
    assert_eq!(corrected.supersedes, [mistake.id.as_str()]);
    assert!(read(&world, &mistake).await.reason.unwrap().contains(&corrected.id));
    assert_stopped(&world, &mistake).await;
    for other in &others {
        assert_eq!(read(&world, other).await.status, ReviewStatus::Pending);
    }
    assert_eq!(count(&world, ReviewFilter { source: Some("feature"), ..ReviewFilter::default() }).await, 1);
}

#[tokio::test(start_paused = true)]
async fn an_equal_plan_returns_the_open_review_and_another_secret_does_not() {
    let world = world().await;
    let secret = |value: &str| json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" });
    let first = approved(&world, change(&world, secret("the first secret"))).await;
    let mut pusher = world.admin.clone();
    pusher.via.report =
        Some(Arc::new(ClientReport { commit: Some("b".repeat(40)), ..ClientReport::default() }));
    let again = submit_as(&world, &pusher, change(&world, secret("the first secret")), "").await;
    assert_eq!((&again.id, again.status), (&first.id, ReviewStatus::Approved));
    let stored = read(&world, &first).await;
    assert_eq!(stored.report.commit, Some("b".repeat(40)));
    assert!(stored.resubmitted_at.is_some());

    let rotated = submit(&world, change(&world, secret("the second secret")), "").await;
    assert_eq!((rotated.status, rotated.supersedes), (ReviewStatus::Pending, vec![first.id]));

    let publishing = |value: &str| {
        let mut declared = forma("a", 3);
        declared["Stacks"][0]["Outputs"] = json!({ "token": secret(value) });
        Proposal::Apply(world.request(declared))
    };
    let output = submit(&world, publishing("the first token"), "").await;
    assert_eq!(submit(&world, publishing("the first token"), "").await.id, output.id);
    assert_ne!(submit(&world, publishing("the second token"), "").await.id, output.id);
}

#[tokio::test(start_paused = true)]
async fn a_plan_without_changes_outdates_the_review_that_it_reverts() {
    let world = world().await;
    let reviews = &world.control.reviews;
    let reverted = || submission(change(&world, "declared"), "");
    let first = approved(&world, change(&world, "mistake")).await;
    assert_eq!(reviews.submit_unchanged(&world.admin, reverted()).await.unwrap(), [first.id.as_str()]);
    assert_stopped(&world, &first).await;

    let second = approved(&world, change(&world, "mistake")).await;
    let refused = reviews.submit(&world.admin, reverted(), |_| Json::Null).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::ValidationFailed);
    assert_stopped(&world, &second).await;
}

#[tokio::test(start_paused = true)]
async fn absorbed_drift_of_a_guarded_stack_is_recorded_through_a_review() {
    let world = world().await;
    let reviews = &world.control.reviews;
    let mut absorbed = forma("a", 3);
    absorbed["Resources"][2]["Properties"]["value"] = "hotfix".into();
    let object = json!({ "name": "a2", "value": "hotfix", "uses": "a0" });
    world.cloud().objects.insert("a2".into(), object);
    let recording = || submission(Proposal::Apply(world.request(absorbed.clone())), "");
    let unguarded = reviews.submit(&world.admin, recording(), |_| Json::Null).await.unwrap_err();
    assert_eq!(unguarded.code, ErrorCode::ValidationFailed);

    reviews.require(&world.admin, None, "a", Requirement::default()).await.unwrap();
    assert_eq!(world.apply(absorbed.clone()).await.unwrap_err().code, ErrorCode::Forbidden);
    let render = |planned: formwork_control::PlannedForma| {
        planned.warnings.into_iter().map(|warning| warning.message).collect::<Json>()
    };
    let review = reviews.submit(&world.admin, recording(), render).await.unwrap();
    assert!(json!(review.plan).to_string().contains("the present values of `a2`"));
    reviews.approve(&world.approver().await, &review.id, None, None).await.unwrap();
    world.succeeds(&apply(&world, &review).await.unwrap().operation.unwrap()).await;
    world.apply(absorbed.clone()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn concurrent_submissions_leave_one_open_review() {
    let world = world().await;
    let equal = join_all((0..4).map(|_| submit(&world, change(&world, "same"), ""))).await;
    assert!(equal.iter().all(|review| review.id == equal[0].id));
    join_all((0..4).map(|number| submit(&world, change(&world, number), ""))).await;
    assert_eq!(count(&world, PENDING).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_review_is_either_superseded_or_applied() {
    let world = world().await;
    let review = approved(&world, change(&world, "first")).await;
    let newer = submission(change(&world, "second"), "");
    let submitting = world.control.reviews.submit(&world.admin, newer, |_| Json::Null);
    let (applied, submitted) = tokio::join!(apply(&world, &review), submitting);
    let is_superseded = submitted.is_ok_and(|newer| !newer.supersedes.is_empty());
    assert_ne!(applied.is_ok(), is_superseded);
}

#[tokio::test(start_paused = true)]
async fn too_many_open_reviews_cost_their_submitter_the_oldest_and_block_nobody() {
    let world = world().await;
    // With a second stack at the target, that is not a place which needs the approval of `a`.
    world.apply(forma("b", 1)).await.unwrap();
    world.control.reviews.require(&world.admin, None, "a", Requirement::default()).await.unwrap();
    let guarded = submit(&world, change(&world, "urgent"), "").await;
    let preview = || Proposal::Apply(world.request(crate::effects::site("preview")));
    let kept = approved(&world, preview()).await;
    let oldest = submit(&world, preview(), "0").await;
    for number in 1..200 {
        submit(&world, preview(), &number.to_string()).await;
    }
    assert_eq!(read(&world, &oldest).await.status, ReviewStatus::Outdated);
    assert_eq!(read(&world, &kept).await.status, ReviewStatus::Approved);
    assert_eq!(read(&world, &guarded).await.status, ReviewStatus::Pending);
    assert_eq!(count(&world, ReviewFilter { stack: Some("preview"), ..PENDING }).await, 199);
}

#[tokio::test(start_paused = true)]
async fn a_hotfix_stops_every_kind_of_review_before_its_first_change() {
    for is_synced in [false, true] {
        for kind in ["apply", "destroy", "rollback"] {
            let world = world().await;
            let proposal = match kind {
                "apply" => change(&world, "new"),
                "destroy" => destroy(),
                _ => rollback(&world).await,
            };
            let review = approved(&world, proposal).await;
            world.put("a2", "hotfix");
            if is_synced {
                world.sync().await;
            }
            assert_stopped(&world, &review).await;
        }
    }
}

/// Applies two changes, and proposes to return to the first.
async fn rollback(world: &World) -> Proposal {
    let mut operations = Vec::new();
    for value in ["good", "bad"] {
        let review = approved(world, change(world, value)).await;
        let operation = apply(world, &review).await.unwrap().operation.unwrap();
        world.succeeds(&operation).await;
        operations.push(operation);
    }
    Proposal::RollBack(RollBack {
        project_id: None,
        stack: "a".to_owned(),
        to: operations.swap_remove(0),
        exclude: Vec::new(),
        force: Vec::new(),
        simulate: false,
        options: RequestOptions::default(),
    })
}

#[tokio::test(start_paused = true)]
async fn an_object_that_a_review_only_refers_to_may_drift_but_must_exist() {
    let world = world().await;
    let review = approved(&world, change(&world, "new")).await;
    world.put("a0", "by hand");
    let dry_run = RequestOptions { dry_run: true, ..RequestOptions::default() };
    world.control.reviews.apply(&world.admin, &review.id, &dry_run).await.unwrap();
    world.cloud().objects.retain(|id, _| id.as_str() != "a0");
    assert_stopped(&world, &review).await;
}

#[tokio::test(start_paused = true)]
async fn drift_from_before_its_submission_does_not_stop_a_destroy() {
    let world = world().await;
    let first = approved(&world, destroy()).await;
    world.put("a2", "hotfix");
    let second = approved(&world, destroy()).await;
    assert_ne!(second.id, first.id);
    world.succeeds(&apply(&world, &second).await.unwrap().operation.unwrap()).await;
    assert!(world.cloud().objects.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_hotfix_also_stops_a_review_that_changes_its_target() {
    // The scope shows that the new settings lead to the same place.
    let cloud = Cloud { on_scope: Some(Box::new(|_| Ok(Scope::new("here")))), ..Cloud::default() };
    let world = World::with(cloud, forma("a", 3)).await;
    let rotation = || {
        let mut declared = forma("a", 3);
        declared["Targets"][0]["Config"]["Token"] = "another".into();
        declared["Resources"][2]["Properties"]["value"] = "new".into();
        let mut request = world.request(declared);
        request.options.force = true;
        Proposal::Apply(request)
    };
    let review = approved(&world, rotation()).await;
    world.put("a2", "hotfix");
    assert_stopped(&world, &review).await;
    let review = approved(&world, rotation()).await;
    world.succeeds(&apply(&world, &review).await.unwrap().operation.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn a_review_whose_objects_cannot_be_read_stays_approved() {
    let world = world().await;
    let review = approved(&world, change(&world, "new")).await;
    world.cloud().refusal = Some(OperationErrorCode::AccessDenied);
    assert_eq!(apply(&world, &review).await.unwrap_err().code, ErrorCode::PluginUnavailable);
    world.cloud().refusal = None;
    world.succeeds(&apply(&world, &review).await.unwrap().operation.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn a_review_shows_the_outcome_of_its_operation() {
    let slow = || How::Slow(std::time::Duration::from_secs(1));
    let refusal = How::Refuse(OperationErrorCode::InvalidRequest, "no".to_owned());
    for (how, outcome) in [
        (slow(), ReviewOutcome::Succeeded),
        (refusal, ReviewOutcome::Failed),
        (slow(), ReviewOutcome::Cancelled),
    ] {
        let world = world().await;
        let review = approved(&world, change(&world, "new")).await;
        assert_eq!(review.outcome, None);
        world.provider.next(Operation::Update, "a1", how);
        let started = apply(&world, &review).await.unwrap();
        let operation = started.operation.unwrap();
        if outcome == ReviewOutcome::Cancelled {
            assert_eq!(started.outcome, Some(ReviewOutcome::Running));
            world.control.operations.cancel(&world.admin, &operation, true).await.unwrap();
        }
        world.control.operations.wait(&operation).await.unwrap();
        assert_eq!(read(&world, &review).await.outcome, Some(outcome));
        let listed = world.control.reviews.list(&world.admin, None, ReviewFilter::default(), 1, 0).await;
        assert_eq!(listed.unwrap().items[0].outcome, Some(outcome));
        assert_eq!(apply(&world, &review).await.unwrap_err().meta.unwrap()["outcome"], outcome.as_str());
    }
}

#[tokio::test(start_paused = true)]
async fn the_review_of_a_template_shows_its_outputs_and_is_equal_only_for_the_same_template() {
    let world = world().await;
    let template = |output: &str, default: &str| {
        let resources = json!({ "Notes": { "type": "memory", "properties": { "name": "notes" } } });
        let parameters = json!({ "unused": { "type": "string", "default": default } });
        TemplateInput::Json(
            json!({ "resources": resources, "parameters": parameters, "outputs": { "url": output } }),
        )
    };
    let creation = CreateFormation {
        project_id: None,
        name: "bot".to_owned(),
        template: template("old", "one"),
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let created = world.control.formations.create(&world.admin, creation).await.unwrap();
    world.succeeds(&created.operation).await;
    let deploy = |default: &str| {
        let plan = PlanFormation {
            project_id: None,
            formation_id: Some(created.formation.clone()),
            template: Some(template("new", default)),
            revision: None,
            parameters: None,
            observe: ObservePolicy::Live,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        Proposal::Deploy { plan, name: None }
    };
    let first = submit(&world, deploy("one"), "").await;
    let output = &first.plan.as_ref().unwrap()[0];
    assert_eq!([&output["name"], &output["before"], &output["after"]], ["url", "old", "new"]);
    assert_eq!(submit(&world, deploy("one"), "").await.id, first.id);
    assert_eq!(submit(&world, deploy("two"), "").await.supersedes, [first.id.as_str()]);
}

#[tokio::test(start_paused = true)]
async fn a_misspelt_project_is_not_taken_for_an_empty_one() {
    let world = world().await;
    let control = &world.control;
    let lost = &Principal { default_project: Some("misspelt".into()), ..world.admin.clone() };
    let destruction = DestroyForma {
        project_id: None,
        what: DestroySelector::Declared(world.request(forma("a", 3)).forma),
        simulate: false,
        options: RequestOptions::default(),
    };
    let errors = [
        control.formae.destroy(lost, &destruction).await.err(),
        control.sync.synchronize(lost, &Synchronize::default()).await.err(),
        control.reviews.list(lost, None, PENDING, 1, 0).await.err(),
        control.reviews.requirements(lost, None).await.err(),
        control.rules.list(lost, None).await.err(),
    ];
    for error in errors {
        assert_eq!(error.unwrap().code, ErrorCode::ResourceNotFound);
    }
}
