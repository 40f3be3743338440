//! Unread is not unchanged: objects that cannot be read, and objects that are not ready.

use crate::DOWN;
use crate::world::{Cloud, World, forma};
use formwork_control::{DestroySelector, DriftFound};
use formwork_core_model::{ErrorCode, Json, OperationErrorCode, OperationStatus};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use serde_json::json;

impl World {
    /// Whether applying a forma starts an operation that fails.
    async fn fails_to_apply(&self, forma: &Json) -> bool {
        let applied = self.control.formae.apply(&self.admin, self.request(forma.clone())).await.unwrap();
        let Some(operation) = applied.operation else { return false };
        self.control.operations.wait(&operation).await.unwrap();
        self.control.operations.record(&self.admin, &operation).await.unwrap().status
            == OperationStatus::Failed
    }

    async fn plans_a_change(&self, forma: &Json) -> bool {
        self.control.formae.plan(&self.admin, &self.request(forma.clone())).await.unwrap().changes_anything()
    }

    fn deny_next_read(&self, label: &str) {
        let denied = How::Refuse(OperationErrorCode::AccessDenied, "not yours".to_owned());
        self.provider.next(Operation::Read, label, denied);
    }
}

fn valued(value: &str) -> Json {
    let mut declared = forma("a", 1);
    declared["Resources"][0]["Properties"]["value"] = value.into();
    declared
}

#[tokio::test(start_paused = true)]
async fn one_unread_object_stops_a_plan_but_not_a_destroy() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    world.deny_next_read("a1");
    let refused = world.apply(forma("a", 3)).await.unwrap_err();
    let found: Vec<_> =
        refused.diagnostics.iter().map(|diagnostic| (diagnostic.code, diagnostic.message.as_str())).collect();
    let message = "`a1` on the target `here` could not be read: not yours";
    assert_eq!(found, [(ErrorCode::UnreadableResource, message)]);
    assert_eq!(world.provider.names(), ["a0", "a1"]);

    world.cloud().refusal = Some(OperationErrorCode::AccessDenied);
    world.destroy(DestroySelector::Stack("a".to_owned())).await;
    assert!(world.provider.names().is_empty());
}

#[tokio::test(start_paused = true)]
async fn auto_reconcile_restores_the_readable_objects_and_never_calls_the_others_unchanged() {
    let mut declared = forma("a", 2);
    declared["Stacks"][0]["Policies"] = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 60 }]);
    let world = World::with(Cloud::default(), declared).await;
    let reconcile = || world.control.stack_policies.reconcile(&world.admin, None, "a");
    world.deny_next_read("a1");
    assert_eq!(reconcile().await.unwrap_err().diagnostics[0].code, ErrorCode::UnreadableResource);

    world.put("a0", "by hand");
    world.deny_next_read("a1");
    world.succeeds(&reconcile().await.unwrap().unwrap()).await;
    assert!(world.provider.objects().values().all(|object| object["value"] == "declared"));
}

#[tokio::test(start_paused = true)]
async fn the_resources_of_a_reaped_target_count_as_unread() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    world.refusing(DOWN, 25).await;
    world.cloud().calls = 0;
    let drift = world.control.drift_reports.stack(&world.admin, None, "a").await.unwrap();
    assert!(drift.is_incomplete() && !drift.has_drifted());
    assert!(matches!(&drift.resources[1].found, DriftFound::Unreadable(why) if why.contains("reaped")));
    assert_eq!(world.sync().await.failed, 2);
    let found = world.control.discovery.discover(&world.admin, None, None).await.unwrap();
    assert_eq!(found.left_out[0].1.failure.code, "TARGET_REAPED");
    assert_eq!(world.cloud().calls, 0);
}

#[tokio::test(start_paused = true)]
async fn an_unready_update_is_waited_for_until_it_succeeds_whatever_happens_between() {
    let world = World::with(Cloud::default(), valued("one")).await;
    let mut declared = valued("two");
    let rejected = How::Refuse(OperationErrorCode::InvalidRequest, "no".to_owned());
    for how in [How::NotReady, How::NotReady, rejected, How::NotReady] {
        world.provider.next(Operation::Update, "a0", how);
        assert!(world.fails_to_apply(&declared).await);
        world.sync().await;
    }
    declared["Resources"][0]["Label"] = "renamed".into();
    declared["Resources"][0]["Alias"] = "a0".into();
    world.provider.next(Operation::Update, "renamed", How::NotReady);
    assert!(world.fails_to_apply(&declared).await);

    world.apply(declared.clone()).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Update), 6);
    assert!(!world.plans_a_change(&declared).await);
}

#[tokio::test(start_paused = true)]
async fn an_unready_create_is_updated_in_place_and_holds_back_its_dependents() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let declared = forma("a", 2);
    for operation in [Operation::Create, Operation::Update] {
        world.provider.next(operation, "a0", How::NotReady);
        assert!(world.fails_to_apply(&declared).await);
        assert_eq!(world.provider.names(), ["a0"]);
    }
    world.apply(declared.clone()).await.unwrap();
    assert_eq!((world.provider.created(), world.provider.calls(Operation::Delete)), (2, 0));
    assert!(!world.plans_a_change(&declared).await);
}

#[tokio::test(start_paused = true)]
async fn a_fix_by_hand_after_a_failed_rollout_is_drift_and_the_rollout_is_not() {
    let world = World::with(Cloud::default(), valued("one")).await;
    for value in ["two", "three"] {
        world.provider.next(Operation::Update, "a0", How::NotReady);
        assert!(world.fails_to_apply(&valued(value)).await);
    }
    world.cloud().objects.values_mut().for_each(|object| object["value"] = json!("by hand"));
    let refused = world.apply(valued("four")).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::Drifted);
    world.apply(valued("by hand")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_zero_of_a_failed_rollout_that_the_read_omits_is_no_drift() {
    let rollout = |image: &str, wait: u32| {
        let mut declared = forma("a", 1);
        declared["Resources"][0]["Properties"]["value"] = json!({ "image": image, "wait": wait });
        declared
    };
    let world = World::with(Cloud::default(), rollout("one", 4)).await;
    world.provider.next(Operation::Update, "a0", How::NotReady);
    assert!(world.fails_to_apply(&rollout("two", 0)).await);
    let set =
        |live: Json| world.cloud().objects.values_mut().for_each(|object| object["value"] = live.clone());
    for by_hand in [json!({ "image": "two", "wait": 7 }), json!({ "wait": 0 })] {
        set(by_hand);
        let refused = world.apply(rollout("one", 4)).await.unwrap_err();
        assert_eq!(refused.code, ErrorCode::Drifted);
    }
    set(json!({ "image": "two" }));
    world.apply(rollout("one", 4)).await.unwrap();
}
