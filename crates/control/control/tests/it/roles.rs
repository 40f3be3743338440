//! The ready-made roles, and applying an approved review without the permission to apply its stack.

use crate::effects::{allow, missing, referring, site, with};
use crate::world::{Cloud, World};
use formwork_control::{
    ClientReport, ControlError, DestroyForma, DestroySelector, ForgetResources, HostAccess, MoveResource,
    Principal, Proposal, PullRequest, RequestOptions, Requirement, Review, ReviewStatus, Role, Submission,
};
use formwork_core_model::{ErrorCode, Json};
use formwork_iam::{Layer, Policy, Subject};
use formwork_plugin::{PluginError, Scope};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;

async fn guarded_prod() -> World {
    let world = World::with(Cloud::default(), site("prod")).await;
    world.control.reviews.require(&world.admin, None, "prod", Requirement::default()).await.unwrap();
    world
}

/// A stored user with a role and a login.
pub(crate) async fn member(world: &World, name: &str, role: &str) -> Principal {
    let users = &world.control.users;
    users.create_service_account(&world.admin, name.to_owned(), Role::User).await.unwrap();
    users.attach_policies(&world.admin, name, vec![role.to_owned()]).await.unwrap();
    let user = users.get(&world.admin, name).await.unwrap();
    let layer = Layer::Policies(vec![Policy::of_role_id(&user.policy_ids[0]).unwrap()]);
    let subject = Arc::new(Subject::new(layer));
    let mut member = Principal {
        actor: user.id.clone(),
        owner: user.id,
        role: Role::User,
        subject,
        ..world.admin.clone()
    };
    member.via.login_id = Some("login".to_owned());
    member
}

fn changed(stack: &str) -> Json {
    with(site(stack), "/Resources/0/Properties/value", "new".into())
}

async fn approved(world: &World, submitter: &Principal, approver: &Principal, forma: Json) -> String {
    let review = submit(world, submitter, Proposal::Apply(world.request(forma))).await.unwrap();
    world.control.reviews.approve(approver, &review.id, None, None).await.unwrap().id
}

async fn submit(world: &World, submitter: &Principal, proposal: Proposal) -> Result<Review, ControlError> {
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    world.control.reviews.submit(submitter, submission, |_| Json::Null).await
}

async fn apply(world: &World, caller: &Principal, id: &str) -> Result<(), ControlError> {
    let review = world.control.reviews.apply(caller, id, &RequestOptions::default()).await?;
    world.succeeds(&review.operation.unwrap()).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_developer_applies_only_their_own_approved_review() {
    let world = guarded_prod().await;
    let bob = member(&world, "bob", "developer").await;
    let id = approved(&world, &bob, &member(&world, "ada", "approver").await, changed("prod")).await;
    for role in ["developer", "ci-plan"] {
        let other = member(&world, role, role).await;
        let refused = apply(&world, &other, &id).await;
        assert!(refused.as_ref().unwrap_err().message.contains("`reviews:ApplyReview` is enough"));
        assert_eq!(missing(refused), ["stacks:ApplyStack stack:prod"]);
    }
    apply(&world, &bob, &id).await.unwrap();
    assert_eq!(world.cloud().objects.values().next().unwrap()["value"], "new");
}

#[tokio::test(start_paused = true)]
async fn the_merge_job_applies_a_review_from_its_source() {
    let world = guarded_prod().await;
    let job = member(&world, "pull-request", "ci-plan").await;
    let id = approved(&world, &job, &world.approver().await, changed("prod")).await;
    let merge = member(&world, "merge", "ci").await;
    let source = Proposal::Apply(world.request(changed("prod")));
    let review = world.control.reviews.apply_if_same(&merge, &id, source, &RequestOptions::default()).await;
    world.succeeds(&review.unwrap().operation.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn whoever_may_apply_a_review_may_cancel_its_operation() {
    let world = guarded_prod().await;
    let bob = member(&world, "bob", "developer").await;
    let ada = member(&world, "ada", "approver").await;
    let id = approved(&world, &bob, &ada, changed("prod")).await;
    let review = world.control.reviews.apply(&bob, &id, &RequestOptions::default()).await.unwrap();
    let operation = review.operation.unwrap();
    let operations = &world.control.operations;
    for role in ["developer", "ci-plan"] {
        let other = member(&world, role, role).await;
        let refused = operations.cancel(&other, &operation, false).await;
        assert_eq!(refused.unwrap_err().code, ErrorCode::Forbidden);
    }
    for caller in [&ada, &bob] {
        operations.cancel(caller, &operation, false).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_deny_wins_over_an_approval() {
    let world = guarded_prod().await;
    let id = approved(&world, &world.admin, &world.approver().await, changed("prod")).await;
    let deny = json!({ "effect": "Deny", "action": ["stacks:ApplyStack"] });
    let caller = world.caller("bob", &[allow("stacks:*", "stack:*"), allow("reviews:*", "stack:*"), deny]);
    assert_eq!(missing(apply(&world, &caller, &id).await), ["stacks:ApplyStack stack:prod"]);
}

#[tokio::test(start_paused = true)]
async fn approving_ones_own_plan_gains_no_stack() {
    let world = World::with(Cloud::default(), site("staging")).await;
    let ada = member(&world, "ada", "approver").await;
    let id = approved(&world, &ada, &ada, changed("staging")).await;
    assert_eq!(missing(apply(&world, &ada, &id).await), ["stacks:ApplyStack stack:staging"]);
}

#[tokio::test(start_paused = true)]
async fn a_review_gets_the_secrets_of_another_stack_only_from_its_approvers() {
    let world = guarded_prod().await;
    world.apply(site("web")).await.unwrap();
    let reading = referring("web", "prod", "Opaque");
    let bob = member(&world, "bob", "developer").await;
    let id = approved(&world, &bob, &member(&world, "wes", "approver:web").await, reading.clone()).await;
    assert_eq!(missing(apply(&world, &bob, &id).await), ["stack-secrets:ReadStackSecrets stack:prod"]);

    let cat = member(&world, "cat", "developer").await;
    let id = approved(&world, &cat, &member(&world, "ada", "approver").await, reading).await;
    apply(&world, &cat, &id).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn only_the_unchanged_target_of_a_guarded_stack_keeps_a_secret_that_is_left_out() {
    let declared = |stack: &str, config: Json| with(site(stack), "/Targets/0/Config", config);
    let world = guarded_prod().await;
    world.apply(site("dev")).await.unwrap();
    let is_unchanged = async |forma: Json| {
        let planned = world.control.formae.plan(&world.admin, &world.request(forma)).await;
        planned.is_ok_and(|planned| !planned.changes_anything())
    };
    assert!(is_unchanged(declared("prod", json!({ "Zone": "prod" }))).await);
    assert!(!is_unchanged(declared("prod", json!({ "Zone": "prod", "Token": "" }))).await);
    assert!(!is_unchanged(declared("dev", json!({ "Zone": "dev" }))).await);
}

#[tokio::test(start_paused = true)]
async fn a_name_that_a_policy_shares_with_a_role_is_refused() {
    let world = guarded_prod().await;
    member(&world, "bob", "viewer").await;
    let policy = json!({ "name": "developer", "document": { "statement": [allow("stacks:*", "stack:a")] } });
    world.control.resources.create(&world.admin, &"policy".into(), policy).await.unwrap();
    let attach = async |name: &str| {
        world.control.users.attach_policies(&world.admin, "bob", vec![name.to_owned()]).await
    };
    assert!(attach("developer").await.unwrap_err().message.contains("role:developer, pol_"));
    assert_eq!(attach("developper").await.unwrap_err().code, ErrorCode::PolicyNotFound);
    attach("role:developer").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn approvers_are_told_that_a_secret_leaves_a_guarded_stack() {
    let world = guarded_prod().await;
    let bob = member(&world, "bob", "developer").await;
    let note = "This plan gives a secret of `prod` to `web-dev`, whose users can then read it.";
    for (visibility, notes) in [("Clear", vec![]), ("Opaque", vec![note])] {
        let id =
            approved(&world, &bob, &world.approver().await, referring("web-dev", "prod", visibility)).await;
        assert_eq!(world.control.reviews.get(&bob, &id).await.unwrap().notes, notes);
    }
}

#[tokio::test(start_paused = true)]
async fn the_merge_job_withdraws_only_the_review_of_a_pull_request() {
    let world = guarded_prod().await;
    let reviews = &world.control.reviews;
    let ada = world.approver().await;
    let merge = member(&world, "merge", "ci").await;
    let bob = member(&world, "bob", "developer").await;
    let by_hand = approved(&world, &bob, &ada, changed("prod")).await;
    assert_eq!(reviews.reject(&merge, &by_hand, None).await.unwrap_err().code, ErrorCode::Forbidden);

    let mut job = member(&world, "job", "ci-plan").await;
    let pull_request = Some(Box::new(PullRequest {
        url: "https://example.org/pull/1".to_owned(),
        author: None,
        commit: None,
    }));
    job.via.report = Some(Arc::new(ClientReport { pull_request, ..ClientReport::default() }));
    let id = approved(&world, &job, &ada, changed("prod")).await;
    assert_eq!(reviews.reject(&bob, &id, None).await.unwrap_err().code, ErrorCode::Forbidden);
    assert_eq!(reviews.reject(&merge, &id, None).await.unwrap().status, ReviewStatus::Outdated);
    assert!(apply(&world, &ada, &id).await.unwrap_err().message.contains("withdrawn"));
}

/// Makes the cloud accept only one token.
fn accept_only(world: &World, token: &'static str) {
    world.cloud().on_scope = Some(Box::new(move |config: &Json| {
        if config["Token"] == token {
            Ok(Scope::new(String::new()))
        } else {
            Err(PluginError::Unavailable { namespace: "MEM".into(), reason: "access denied".into() })
        }
    }));
}

fn with_token(token: &str) -> Json {
    let schema = json!({ "Hints": { "Token": { "CreateOnly": false } } });
    with(with(site("prod"), "/Targets/0/ConfigSchema", schema), "/Targets/0/Config/Token", token.into())
}

#[tokio::test(start_paused = true)]
async fn a_wrong_or_empty_secret_of_a_target_is_not_submitted() {
    let world = guarded_prod().await;
    accept_only(&world, "hush-hush");
    let bob = member(&world, "bob", "developer").await;
    for token in ["mistyped", ""] {
        let error =
            submit(&world, &bob, Proposal::Apply(world.request(with_token(token)))).await.unwrap_err();
        assert!(error.message.contains("cannot connect with its new settings"), "{error:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_developer_renews_a_revoked_secret_if_the_new_one_still_works_at_the_run() {
    let world = guarded_prod().await;
    accept_only(&world, "renewed-token");
    let bob = member(&world, "bob", "developer").await;
    let id = approved(&world, &bob, &world.approver().await, with_token("renewed-token")).await;
    accept_only(&world, "hush-hush");
    assert!(apply(&world, &bob, &id).await.unwrap_err().message.contains("cannot connect"));
    accept_only(&world, "renewed-token");
    apply(&world, &bob, &id).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_developer_destroys_and_edits_the_state_through_a_review() {
    let options = RequestOptions::default;
    let what = DestroySelector::Stack("prod".to_owned());
    let destroy = DestroyForma { project_id: None, what, simulate: false, options: options() };
    let source = "prod/prod0".to_owned();
    let forget = ForgetResources {
        project_id: None,
        resources: vec![source.clone()],
        simulate: false,
        options: options(),
    };
    let rename = MoveResource {
        project_id: None,
        source,
        destination: "other".to_owned(),
        simulate: false,
        options: options(),
    };
    for (proposal, remaining) in
        [(Proposal::Destroy(destroy), 0), (Proposal::Forget(forget), 1), (Proposal::Move(rename), 1)]
    {
        let world = guarded_prod().await;
        let viewer = member(&world, "vic", "viewer").await;
        assert_eq!(submit(&world, &viewer, proposal.clone()).await.unwrap_err().code, ErrorCode::Forbidden);
        let bob = member(&world, "bob", "developer").await;
        let id = submit(&world, &bob, proposal).await.unwrap().id;
        apply(&world, &bob, &id).await.unwrap_err();
        world.control.reviews.approve(&world.approver().await, &id, None, None).await.unwrap();
        apply(&world, &bob, &id).await.unwrap();
        assert_eq!(world.cloud().objects.len(), remaining);
    }
}

#[tokio::test(start_paused = true)]
async fn a_submission_says_that_only_an_admin_can_apply_its_target() {
    let clock = Arc::new(crate::Paused(tokio::time::Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let world =
        World::on_host("things", store, clock, Cloud::default(), true, Some(HostAccess::default())).await;
    let bob = member(&world, "bob", "developer").await;
    let review = submit(&world, &bob, Proposal::Apply(world.request(site("new")))).await.unwrap();
    assert!(review.notes[0].starts_with("Only an admin can apply"), "{:?}", review.notes);
}

#[tokio::test(start_paused = true)]
async fn a_dev_target_at_the_address_of_production_is_refused_with_the_ways_on() {
    let world = World::with(Cloud::default(), site("prod")).await;
    let bob = member(&world, "bob", "developer").await;
    let beside = |forma| with(forma, "/Targets/0/Config/Zone", "prod".into());
    let error = world.apply_for(&bob, beside(site("x-dev"))).await.unwrap_err();
    assert!(error.message.contains("have an admin apply it once"), "{error}");
    world.apply(beside(site("x-dev"))).await.unwrap();
    world.apply_for(&bob, beside(changed("x-dev"))).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_requirement_takes_no_pattern() {
    let world = guarded_prod().await;
    let refused = world.control.reviews.require(&world.admin, None, "*-prod", Requirement::default()).await;
    assert!(refused.unwrap_err().message.contains("takes no pattern"));
}
