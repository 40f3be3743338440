//! Sync, discovery and reaping in paused time: their duration depends only on the provider's rate limit, not on the
//! machine.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod architecture;
mod assessments;
mod commands;
mod contents;
mod damaged_records;
mod dropped_properties;
mod effects;
mod emergencies;
mod emptied_stacks;
mod failed_applies;
mod field_hints;
mod generators;
mod growth;
mod guarded_places;
mod hints;
mod inferences;
mod interrupted_renames;
mod killed_commands;
mod later_secrets;
mod lifecycle;
mod locks;
mod marking;
mod migrated_secrets;
mod misspelt_stacks;
mod modules;
mod name_conflicts;
mod neighbours;
mod one_owner;
mod opinions;
mod overview;
mod overwrite;
mod own_updates;
mod parts;
mod patches;
mod placeholders;
mod places;
mod plans;
mod previews;
mod provider_versions;
mod refresh;
mod renames;
mod restored;
mod restores;
mod review_life;
mod roles;
mod rules;
mod safeguards;
mod same_source;
mod saved_plans;
mod scans;
mod second_day;
mod secrecy;
mod secret_forms;
mod shared_targets;
mod stack_order;
mod state;
mod target_headers;
mod two_clouds;
mod undeclared_drift;
mod unread;
mod unused_targets;
mod upstream;
mod world;

use formwork_control::{
    Cadence, Clock, DestroyForma, DestroySelector, DiscoveryTimers, HealthState, InventoryQuery,
    PolicyTimers, RequestOptions, SyncTimers,
};
use formwork_core_model::{ErrorCode, Json, OperationErrorCode, Timestamp};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use world::{Cloud, World, forma};

/// The binary's allocator. With the system's, these tests take a tenth longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const MINUTE: Duration = Duration::from_secs(60);

struct Paused(Instant);

impl Clock for Paused {
    fn now(&self) -> Timestamp {
        Timestamp(1_800_000_000_000).plus(self.0.elapsed().as_millis().try_into().unwrap())
    }
}

impl World {
    async fn with(cloud: Cloud, forma: Json) -> Self {
        let clock = Arc::new(Paused(Instant::now()));
        let store = MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() });
        let world = Self::over(Arc::new(store), clock, cloud).await;
        world.apply(forma).await.unwrap();
        world.cloud().calls = 0;
        world
    }

    /// The resources that match a query, as `label=id`.
    async fn listed(&self, query: &str) -> Vec<String> {
        let asked = InventoryQuery { project_id: None, query: Some(query.to_owned()) };
        let found = self.control.inventory.resources(&self.admin, &asked).await.unwrap();
        found
            .into_iter()
            .map(|listed| format!("{}={}", listed.resource.label, listed.resource.native_id.unwrap()))
            .collect()
    }

    async fn discover(&self) {
        self.control.discovery.discover(&self.admin, None, None).await.unwrap();
    }

    async fn destroy(&self, what: DestroySelector) {
        let request =
            DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
        self.succeeds(&self.control.formae.destroy(&self.admin, &request).await.unwrap().operation.unwrap())
            .await;
    }

    /// The target's health after the provider has failed with `code` for some hours while the reaper was running.
    async fn refusing(&self, code: OperationErrorCode, hours: u32) -> HealthState {
        self.cloud().refusal = Some(code);
        self.sync().await;
        for _ in 0..hours * 3 {
            sleep(20 * MINUTE).await;
            for reaping in self.control.reaper.reap_everywhere().await.unwrap() {
                assert_eq!(self.succeeds(&reaping.operation).await, "policy:reap");
            }
        }
        self.cloud().refusal = None;
        self.health().await
    }

    async fn health(&self) -> HealthState {
        use HealthState::{Reachable, ReapPending, Reaped, Unknown, Unreachable};
        let targets = self.control.inventory.targets(&self.admin, &InventoryQuery::default()).await.unwrap();
        let all = [Unknown, Reachable, Unreachable, ReapPending, Reaped];
        all.into_iter().find(|state| state.name() == targets[0].health).unwrap()
    }
}

const DOWN: OperationErrorCode = OperationErrorCode::ServiceUnavailable;

#[tokio::test(start_paused = true)]
#[ignore = "`cargo xtask release slow-tests` runs it"]
async fn slow_ten_thousand_at_a_hundred_calls_a_second_are_seen_within_two_minutes_and_slow_no_deploy() {
    let world = World::with(Cloud { rate: 100, ..Cloud::default() }, forma("a", 10_000)).await;
    let began = Instant::now();
    assert_eq!(world.sync().await.as_left, 10_000);
    let took = began.elapsed();
    assert!(took < 2 * MINUTE, "{took:?}");

    let deploy = async |stack| {
        sleep(Duration::from_secs(5)).await;
        let began = Instant::now();
        world.apply(forma(stack, 250)).await.unwrap();
        world.apply(forma(stack, 500)).await.unwrap();
        began.elapsed()
    };
    let alone = deploy("b").await;
    let beside = tokio::select! {
        took = deploy("c") => took,
        _ = world.sync() => panic!("the sync outlasts the deploy"),
    };
    println!("seen in {took:?}; a deploy alone {alone:?}, beside a sync {beside:?}");
    assert!(beside < alone.mul_f64(1.1), "{alone:?} alone, {beside:?} beside a sync");
}

#[tokio::test(start_paused = true)]
async fn a_list_with_properties_spares_the_reads_of_all_that_is_as_it_was_left() {
    let world = World::with(Cloud { lists_properties: true, ..Cloud::default() }, forma("a", 250)).await;
    world.put("a7", "by hand");
    world.put("stray", "stray");
    world.cloud().objects.retain(|id, _| id.as_str() != "a8");
    let seen = world.sync().await;
    assert_eq!((seen.as_left, seen.changed, seen.gone), (248, 1, 1));
    assert_eq!(std::mem::take(&mut world.cloud().calls), 3 + 2, "three pages, two reads");
    world.discover().await;
    assert_eq!(world.listed("managed:false").await, ["stray=stray"]);
    assert_eq!(world.cloud().calls, 3);
}

#[tokio::test(start_paused = true)]
async fn what_is_found_keeps_its_label_and_takes_none_that_a_resource_has() {
    let world = World::with(Cloud::default(), forma("a", 3)).await;
    world.put("y", "web");
    world.discover().await;
    assert_eq!(world.cloud().calls, 2, "what is managed is not read");
    world.put("x", "web");
    world.put("z", "a1");
    world.discover().await;
    assert_eq!(world.listed("managed:false").await, ["web-2=x", "web=y", "a1-2=z"]);
    world.cloud().refusal = Some(DOWN);
    world.discover().await;
    assert_eq!(world.listed("stack:$unmanaged").await.len(), 3, "a list that fails evicts nothing");
    assert_eq!(world.health().await, HealthState::Unreachable);
}

#[tokio::test(start_paused = true)]
async fn a_new_target_is_looked_into_soon_and_what_was_found_goes_with_it() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    world.put("x", "web");
    let mut timers = DiscoveryTimers::default();
    let mut looks = Vec::new();
    for minute in 0..25 {
        looks.extend(
            world.control.discovery.discover_due(&mut timers, 600_000).await.unwrap().map(|_| minute),
        );
        sleep(MINUTE).await;
    }
    assert_eq!(looks, [1, 11, 21]);
    assert_eq!(world.listed("managed:false").await, ["web=x"]);
    world.destroy(DestroySelector::Declared(world.request(forma("a", 0)).forma)).await;
    assert!(world.listed("managed:false").await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_reaped_target_is_left_alone_until_it_is_declared_again() {
    let mut declared = forma("a", 2);
    declared["Stacks"][0]["Policies"] = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 1 }]);
    let world = World::with(Cloud::default(), declared.clone()).await;
    world.put("x", "web");
    world.discover().await;
    let before = world.listed("target:here").await;
    assert_eq!(world.refusing(DOWN, 23).await, HealthState::Unreachable);
    assert_eq!(world.refusing(DOWN, 2).await, HealthState::Reaped);

    world.cloud().calls = 0;
    world.sync().await;
    world.discover().await;
    let cadence = Cadence { others: Some(0), by_type: Vec::new() };
    assert!(
        world.control.sync.synchronize_due(&mut SyncTimers::default(), &cadence).await.unwrap().is_none()
    );
    assert!(
        world.control.stack_policies.act_on_policies(&mut PolicyTimers::default()).await.unwrap().is_empty()
    );
    assert!(world.listed("target:here").await.is_empty());
    assert_eq!(world.control.inventory.stats(&world.admin, None).await.unwrap().reaped_resources, 2);
    let mut referring = declared.clone();
    referring["Targets"] = json!([]);
    assert_eq!(world.apply(referring).await.unwrap_err().code, ErrorCode::TargetReaped);
    assert_eq!(world.cloud().calls, 0);

    world.apply(declared).await.unwrap();
    assert_eq!(world.cloud().calls, 2, "each is read, and nothing made anew");
    assert_eq!((world.listed("target:here").await, world.health().await), (before, HealthState::Unknown));
}

#[tokio::test(start_paused = true)]
async fn what_is_at_a_reaped_target_is_forgotten_by_a_person_without_a_call_and_by_no_policy() {
    let mut declared = forma("a", 2);
    declared["Stacks"][0]["Policies"] = json!([{ "Type": "ttl", "TTLSeconds": 60, "OnDependents": "abort" }]);
    let world = World::with(Cloud::default(), declared).await;
    assert_eq!(world.refusing(DOWN, 25).await, HealthState::Reaped);
    world.cloud().calls = 0;
    let expired = world.control.stack_policies.check_ttl(&world.admin, None).await.unwrap().remove(0);
    assert_eq!(expired.outcome.unwrap_err().code, ErrorCode::TargetReaped);
    world.destroy(DestroySelector::Found("target:here".to_owned())).await;
    assert_eq!(world.control.inventory.stats(&world.admin, None).await.unwrap().reaped_resources, 0);
    assert_eq!(world.cloud().calls, 0);
}

#[tokio::test(start_paused = true)]
async fn a_target_is_not_reaped_that_refuses_or_was_written_to_or_says_never() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    assert_eq!(world.refusing(OperationErrorCode::AccessDenied, 25).await, HealthState::Unknown);
    assert_eq!(world.refusing(DOWN, 23).await, HealthState::Unreachable);
    world.apply(forma("a", 2)).await.unwrap();
    assert_eq!(world.refusing(DOWN, 23).await, HealthState::Unreachable);
    let mut never = forma("a", 2);
    never["Targets"][0]["Reaping"] = json!({ "Kind": "never" });
    world.apply(never).await.unwrap();
    assert_eq!(world.refusing(DOWN, 25).await, HealthState::Unreachable);
}

#[tokio::test(start_paused = true)]
async fn a_project_is_not_deleted_from_under_its_stacks() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    let refused = world.control.projects.delete(&world.admin, &world.project).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::ProjectHasDependents);
    world.destroy(DestroySelector::Stack("a".to_owned())).await;
    world.control.projects.delete(&world.admin, &world.project).await.unwrap();
}
