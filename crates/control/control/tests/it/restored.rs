//! A restore pauses the policies of stacks until an admin decides.

use crate::world::{Cloud, World, forma};
use crate::{DOWN, MINUTE, Paused};
use formwork_control::{HealthState, PolicyTimers, Principal, RestoreDecision, pause_restored};
use formwork_core_model::{ErrorCode, InstanceKey, Json, Timestamp};
use formwork_store::{DomainTx, MemOptions, MemStore, NewObject, RestoreRecord, RestoreStage, Store};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::time::{Instant, sleep};

fn with_policy(stack: &str, policy: &Json) -> Json {
    let mut declared = forma(stack, 1);
    declared["Stacks"][0]["Policies"] = json!([policy]);
    declared
}

async fn world() -> (World, Arc<MemStore>) {
    let clock = Arc::new(Paused(Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    (World::over(store.clone(), clock, Cloud::default()).await, store)
}

/// Leaves the record of a restore, pauses the work as the next start does, and returns the names of the stacks that are then paused.
pub(crate) async fn restore(world: &World, store: &MemStore) -> Vec<Json> {
    let job = |tx: &mut dyn DomainTx| {
        let doc = json!(RestoreRecord {
            taken_at: Timestamp(0),
            restored_at: tx.now()?,
            stage: RestoreStage::Unpaused
        });
        let id = RestoreRecord::ID.to_owned();
        let type_name = RestoreRecord::ID.to_owned();
        tx.insert(NewObject { id, type_name, project: None, doc, keys: Vec::new(), links: Vec::new() })?;
        Ok(Json::Null)
    };
    store.domain(None, None, Box::new(job)).await.unwrap();
    pause_restored(store, &InstanceKey::from_bytes([3; 32])).await.unwrap();
    paused(world).await
}

async fn paused(world: &World) -> Vec<Json> {
    world
        .control
        .restored_work
        .paused()
        .await
        .unwrap()
        .iter()
        .map(|work| work.details["name"].clone())
        .collect()
}

/// The stacks on which a policy acts after a minute.
async fn acted(world: &World) -> Vec<String> {
    sleep(MINUTE).await;
    let mut stacks = Vec::new();
    for action in world.control.stack_policies.act_on_policies(&mut PolicyTimers::default()).await.unwrap() {
        world.succeeds(&action.outcome.unwrap()).await;
        stacks.push(action.stack);
    }
    stacks
}

/// INV-26.
#[tokio::test(start_paused = true)]
async fn restored_policies_act_only_after_an_admin_has_resumed_them() {
    let (world, store) = world().await;
    let ttl = json!({ "Type": "ttl", "TTLSeconds": 30, "OnDependents": "abort" });
    let reconcile = json!({ "Type": "auto-reconcile", "IntervalSeconds": 1 });
    for declared in [with_policy("app", &reconcile), with_policy("trial", &ttl), forma("plain", 1)] {
        world.apply(declared).await.unwrap();
    }
    assert_eq!(restore(&world, &store).await, ["app", "trial"]);
    world.put("app0", "deployed after the backup");
    world.apply(with_policy("later", &ttl)).await.unwrap();
    assert_eq!(acted(&world).await, ["later"]);
    let policies = &world.control.stack_policies;
    let admin = &world.admin;
    let expired = policies.check_ttl(admin, None).await.unwrap().remove(0).outcome.unwrap_err();
    let reconciled = policies.reconcile(admin, None, "app").await.unwrap_err();
    assert!([expired, reconciled].iter().all(|error| error.message.contains("paused since a restore")));

    // Neither an apply nor a rename resumes a policy.
    let mut renamed = with_policy("trial", &ttl);
    renamed["Stacks"][0]["Label"] = json!("kept");
    renamed["Stacks"][0]["Alias"] = json!("trial");
    renamed["Resources"][0]["Stack"] = json!("kept");
    let planned = world.control.formae.plan(admin, &world.request(renamed.clone())).await.unwrap();
    assert!(planned.warnings.iter().any(|warning| warning.message.contains("`kept` are paused")));
    world.apply(renamed).await.unwrap();
    assert_eq!((paused(&world).await, acted(&world).await), (vec![json!("app"), json!("kept")], vec![]));

    let work = &world.control.restored_work;
    let confined = Principal { scope: Some(world.project.clone()), ..admin.clone() };
    assert_eq!(
        work.decide(&confined, RestoreDecision::Resume, None).await.unwrap_err().code,
        ErrorCode::Forbidden
    );
    let kept = work.paused().await.unwrap().remove(1).id;
    let with_typo = Some(BTreeSet::from([kept.clone(), "typo".to_owned()]));
    assert_eq!(
        work.decide(admin, RestoreDecision::Resume, with_typo).await.unwrap_err().code,
        ErrorCode::ResourceNotFound
    );
    work.decide(admin, RestoreDecision::Discard, Some(BTreeSet::from([kept]))).await.unwrap();
    assert_eq!(work.decide(admin, RestoreDecision::Resume, None).await.unwrap().len(), 1);
    assert_eq!((paused(&world).await, acted(&world).await), (vec![], vec!["app".to_owned()]));
    assert_eq!(world.cloud().objects.len(), 3, "only `later` was destroyed");
}

#[tokio::test(start_paused = true)]
async fn an_outage_before_a_restore_does_not_count_towards_reaping() {
    let (world, store) = world().await;
    world.apply(forma("a", 1)).await.unwrap();
    assert_eq!(world.refusing(DOWN, 23).await, HealthState::Unreachable);
    restore(&world, &store).await;
    assert_eq!(world.refusing(DOWN, 2).await, HealthState::Unreachable);
}
