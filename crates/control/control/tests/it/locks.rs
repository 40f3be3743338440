//! Operations that run at the same time: which of them wait for each other, and what the others learn of the holder.

use crate::world::{Cloud, Sealed as _, World, forma};
use formwork_control::{
    ApplyForma, ApplyPlanFile, ControlError, DestroyForma, DestroySelector, Principal, RequestOptions, Role,
};
use formwork_core_model::{ErrorCode, Json, OnFailure, OperationId};
use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use futures_util::future::join_all;
use serde_json::json;
use std::sync::Arc;

/// A stack with `count` resources on a target that has a token, which may change in place.
fn on(stack: &str, count: usize, target: &str, token: &str) -> Json {
    let mut declared = forma(stack, count);
    let schema = json!({ "Hints": { "Token": { "CreateOnly": false } } });
    declared["Targets"] = json!([{ "Label": target, "Namespace": "MEM", "Config": { "Token": token }, "ConfigSchema": schema }]);
    for resource in declared["Resources"].as_array_mut().unwrap() {
        resource["Target"] = json!(target);
    }
    declared
}

fn with_policy(mut declared: Json, label: &str) -> Json {
    declared["Policies"] = json!([{ "Type": "auto-reconcile", "Label": label, "IntervalSeconds": 60 }]);
    declared["Stacks"][0]["Policies"] = json!([{ "$ref": format!("policy://{label}") }]);
    declared
}

#[track_caller]
fn assert_locked(outcome: Result<(), ControlError>, start: &str) {
    let error = outcome.unwrap_err();
    assert!(error.code == ErrorCode::OperationInProgress && error.message.starts_with(start), "{error:?}");
}

impl World {
    /// Starts an apply that stops in the create of a resource, until the gate is opened.
    async fn stalled_at(&self, label: &str, request: ApplyForma) -> OperationId {
        self.provider.next(Operation::Create, label, How::Gate);
        let operation = self.control.formae.apply(&self.admin, request).await.unwrap().operation.unwrap();
        self.provider.saw(Operation::Create, label).await;
        operation
    }

    async fn lets_go(&self, operation: &OperationId) {
        self.provider.open_gate();
        self.succeeds(operation).await;
    }

    async fn destroys(&self, declared: Json) -> Result<(), ControlError> {
        let request = DestroyForma {
            project_id: None,
            what: DestroySelector::Declared(self.request(declared).forma),

            simulate: false,
            options: RequestOptions { cascade: true, ..RequestOptions::default() },
        };
        self.succeeds(&self.control.formae.destroy(&self.admin, &request).await?.operation.unwrap()).await;
        Ok(())
    }

    async fn saves(&self, request: ApplyForma) -> String {
        self.control.formae.seal_plan(&self.admin, &request).await.sealed().1
    }

    async fn applies_saved(&self, text: String) -> Result<(), ControlError> {
        let request =
            ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
        let applied = self.control.formae.apply_plan_file(&self.admin, request).await?;
        self.succeeds(&applied.operation.unwrap()).await;
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn thirty_previews_are_applied_and_destroyed_at_once() {
    for shares_target in [false, true] {
        let world = World::with(Cloud { rate: 10, ..Cloud::default() }, forma("a", 0)).await;
        let preview = |number| {
            let name = format!("pr-{number}-");
            with_policy(on(&name, 2, if shares_target { "previews" } else { &name }, "t"), "nightly")
        };
        join_all((0..30).map(|number| world.apply(preview(number))))
            .await
            .into_iter()
            .for_each(Result::unwrap);
        assert_eq!(world.cloud().objects.len(), 60);
        join_all((0..30).map(|number| world.destroys(preview(number))))
            .await
            .into_iter()
            .for_each(Result::unwrap);
        assert!(world.cloud().objects.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_target_in_use_is_shared_and_neither_changed_nor_deleted() {
    let world = World::with(Cloud::default(), on("a", 0, "eu", "old")).await;
    world.apply(on("c", 1, "us", "old")).await.unwrap();
    let running = world.stalled_at("a0", world.request(on("a", 1, "eu", "old"))).await;
    assert_locked(world.apply(on("b", 1, "eu", "new")).await, "The target `eu` is in use by operation");
    let deleted = world.destroys(on("b", 0, "eu", "old")).await;
    assert_eq!(deleted.unwrap_err().code, ErrorCode::OperationInProgress);
    world.apply(on("b", 1, "eu", "old")).await.unwrap();
    world.apply(on("c", 1, "us", "new")).await.unwrap();
    world.lets_go(&running).await;
    world.apply(on("b", 1, "eu", "new")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_target_is_used_by_others_only_once_its_configuration_is_final() {
    let world = World::with(Cloud::default(), on("a", 0, "eu", "old")).await;
    let running = world.stalled_at("a0", world.request(on("a", 1, "eu", "new"))).await;
    assert_locked(world.apply(on("b", 1, "eu", "new")).await, "The target `eu` is being changed by");
    world.lets_go(&running).await;

    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let may_undo = ApplyForma { on_failure: OnFailure::RollBack, ..world.request(on("a", 1, "eu", "t")) };
    world.stalled_at("a0", may_undo).await;
    assert_locked(world.apply(on("b", 1, "eu", "t")).await, "The target `eu` is being changed by");
    world.stalled_at("c0", world.request(on("c", 1, "us", "t"))).await;
    assert_locked(world.apply(on("d", 1, "us", "other")).await, "The target `us` is being created by");
    world.apply(on("d", 1, "us", "t")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_is_outdated_only_by_its_own_target() {
    let world = World::with(Cloud::default(), on("a", 1, "eu", "old")).await;
    let first = world.saves(world.request(on("b", 1, "us", "t"))).await;
    let second = world.saves(world.request(on("c", 1, "us", "t"))).await;
    world.apply(on("a", 1, "eu", "new")).await.unwrap();
    world.apply(on("d", 1, "asia", "t")).await.unwrap();
    world.applies_saved(first).await.unwrap();
    assert_eq!(world.applies_saved(second).await.unwrap_err().code, ErrorCode::PlanOutdated);
}

#[tokio::test(start_paused = true)]
async fn named_policies_change_beside_any_operation_and_stay_for_a_stack_that_has_just_begun() {
    let world = World::with(Cloud::default(), with_policy(on("a", 1, "eu", "t"), "nightly")).await;
    let running = world.stalled_at("b0", world.request(with_policy(on("b", 1, "us", "t"), "nightly"))).await;
    let alone = json!({ "Policies": [{ "Type": "auto-reconcile", "Label": "other", "IntervalSeconds": 5 }] });
    world.apply(alone).await.unwrap();
    world.destroys(with_policy(on("a", 1, "eu", "t"), "nightly")).await.unwrap();
    world.lets_go(&running).await;
    let again = world.request(with_policy(on("b", 1, "us", "t"), "nightly"));
    assert!(!world.control.formae.plan(&world.admin, &again).await.unwrap().changes_anything());
}

#[tokio::test(start_paused = true)]
async fn the_holder_is_named_only_to_those_who_may_see_its_stacks() {
    let world = World::with(Cloud::default(), on("prod", 0, "eu", "old")).await;
    let running = world.stalled_at("prod0", world.request(on("prod", 1, "eu", "new"))).await;
    let request = world.request(on("dev", 1, "eu", "new"));
    let named = world.control.formae.apply(&world.admin, request.clone()).await.unwrap_err();
    let expected = format!(
        "The target `eu` is being changed by operation '{running}': an apply that `admin` started at \
         2027-01-15T08:00:00.000Z on one. Wait for it or cancel it."
    );
    assert_eq!(named.message, expected);

    let statements = json!({ "statement": [
        { "effect": "Allow", "action": ["stacks:*", "targets:UseTarget", "targets:ChangeTarget"] },
        { "effect": "Deny", "action": ["stacks:*"], "resource": [format!("srn:{}:stack:prod", world.project)] },
    ] });
    let policy = Policy {
        id: "dev".to_owned(),
        document: Some(Arc::new(PolicyDocument::parse(&statements).unwrap())),
    };
    let subject = Arc::new(Subject::new(Layer::Policies(vec![policy])));
    let developer = Principal {
        actor: "dev".into(),
        owner: "dev".into(),
        role: Role::User,
        subject,
        ..world.admin.clone()
    };
    let hidden = world.control.formae.apply(&developer, request.clone()).await.unwrap_err();
    assert_eq!(
        hidden.message,
        "The target `eu` is being changed by another operation. Try again when it has ended."
    );
    let planned = world.control.formae.plan(&developer, &request).await.unwrap();
    assert_eq!(planned.refusals.len(), 1);
    let told = format!("{hidden:?} {:?} {:?}", planned.refusals, planned.warnings);
    assert!([running.as_str(), "admin", "prod"].iter().all(|secret| !told.contains(secret)), "{told}");
}
