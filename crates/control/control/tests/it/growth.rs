//! One stack costs the same among few stacks or many.

use crate::effects::{allow, site, with};
use crate::generators::{stack, things};
use crate::world::{Cloud, World, forma, open};
use crate::{MINUTE, Paused};
use formwork_control::{
    Cadence, InventoryQuery, PluginTypes, PolicyTimers, Principal, Requirement, ResourceFilter,
    RotationTimers, StackFilter, SyncTimers,
};
use formwork_core_model::{Json, NativeId, PluginHints, as_text};
use formwork_plugin::Scope;
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use tokio::time::{Instant, sleep};

/// The stack `own`, and others that share a target in another place.
struct Estate {
    world: World,
    store: Arc<MemStore>,
}

impl Estate {
    /// Every third of the other stacks requires approval.
    async fn with_others(others: usize) -> Self {
        let clock = Arc::new(Paused(Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let on_scope = Box::new(|config: &Json| Ok(Scope::new(as_text(&config["Zone"]))));
        // Every target would list the objects of all others.
        let cloud = Cloud { on_scope: Some(on_scope), lists_below: Some("parent"), ..Cloud::default() };
        let world = World::over(store.clone(), clock, cloud).await;
        world.apply(site("own")).await.unwrap();
        world.apply(site("shared")).await.unwrap();
        let labels: Vec<String> = (0..others).map(|number| format!("team{number}-")).collect();
        for label in &labels {
            let forma = with(site(label), "/Targets", json!([]));
            world.apply(with(forma, "/Resources/0/Target", "shared".into())).await.unwrap();
        }
        for label in labels.iter().step_by(3) {
            world.control.reviews.require(&world.admin, None, label, Requirement::default()).await.unwrap();
        }
        Self { world, store }
    }

    /// The reads of some work.
    async fn cost<T>(&self, work: impl Future<Output = T>) -> u64 {
        let before = self.store.reads();
        work.await;
        self.store.reads() - before
    }

    async fn apply_as(&self, caller: &Principal, forma: Json) {
        let applied = self.world.control.formae.apply(caller, self.world.request(forma)).await.unwrap();
        self.world.succeeds(&applied.operation.unwrap()).await;
    }

    /// The reads of each request of a developer, and of an idle server's jobs.
    async fn costs(&self) -> Vec<(&'static str, u64)> {
        let control = &self.world.control;
        let rights = [
            allow("stacks:ListStacks", "stack:*"),
            allow("stacks:PlanStack", "stack:*"),
            allow("stacks:ApplyStack", "stack:own"),
        ];
        let developer = &self.world.caller("developer", &rights);
        let updated = with(site("own"), "/Resources/0/Properties/value", "changed".into());
        let request = self.world.request(updated.clone());
        let renamed = with(site("own"), "/Resources/0/Properties/name", "other".into());
        let replaced = with(renamed, "/Resources/0/Label", "other".into());
        let all = StackFilter::default();

        let plan = async { control.formae.plan(developer, &request).await.unwrap() };
        let list = async { control.state.entries(developer, None, Some("own"), None).await.unwrap() };
        let page = async { control.overview.stack_page(developer, &all, 2, 0).await.unwrap() };
        let cadence = Cadence { others: Some(3_600_000), by_type: Vec::new() };
        let mut syncs = SyncTimers::default();
        let mut costs = vec![
            ("plan", self.cost(Box::pin(plan)).await),
            ("update", self.cost(Box::pin(self.apply_as(developer, updated))).await),
            ("replacement", self.cost(Box::pin(self.apply_as(developer, replaced))).await),
            ("state", self.cost(list).await),
            ("page", self.cost(page).await),
        ];
        control.sync.synchronize_due(&mut syncs, &cadence).await.unwrap();
        sleep(MINUTE / 2).await;
        let idle = async {
            control.stack_policies.act_on_policies(&mut PolicyTimers::default()).await.unwrap();
            let mut rotations = RotationTimers::default();
            control.rotation_schedules.rotate_due(&mut rotations, |_| Json::Null).await.unwrap();
            control.sync.synchronize_due(&mut syncs, &cadence).await.unwrap();
        };
        costs.push(("idle", self.cost(idle).await));
        costs
    }
}

#[tokio::test(start_paused = true)]
async fn the_reads_of_one_stack_do_not_grow_with_the_others() {
    let (small, large) = (Estate::with_others(3).await, Estate::with_others(30).await);
    let few = Box::pin(small.costs()).await;
    let many = Box::pin(large.costs()).await;
    for ((work, few), (_, many)) in few.into_iter().zip(many) {
        assert!(few > 0 && many <= few + few / 10, "{work}: {few} reads among few stacks, {many} among many");
    }
}

/// Each further target reads its own stack and the list of targets, but not the many stacks at another one.
#[tokio::test(start_paused = true)]
async fn a_further_target_adds_the_same_to_a_discovery_among_few_stacks_or_many() {
    let mut added = Vec::new();
    for others in [3, 30] {
        let estate = Estate::with_others(others).await;
        // The first discovery records the health of each target.
        estate.world.discover().await;
        let before = estate.cost(estate.world.discover()).await;
        estate.world.apply(site("further")).await.unwrap();
        estate.world.discover().await;
        added.push(estate.cost(estate.world.discover()).await - before);
    }
    assert!(added[0] > 0 && added[0] == added[1], "{added:?}");
}

#[tokio::test(start_paused = true)]
async fn a_plan_loads_the_targets_once() {
    let estate = Estate::with_others(3).await;
    let world = &estate.world;
    let rights = [
        allow("stacks:ListStacks", "stack:*"),
        allow("stacks:PlanStack", "stack:*"),
        allow("stacks:ApplyStack", "stack:own"),
    ];
    let developer = &world.caller("developer", &rights);
    let request = &world.request(with(site("own"), "/Resources/0/Properties/value", "changed".into()));
    let plan = || Box::pin(async { world.control.formae.plan(developer, request).await.unwrap() });
    let before = estate.cost(plan()).await;
    for number in 0..10 {
        world.apply(site(&format!("further{number}-"))).await.unwrap();
    }
    assert_eq!(estate.cost(plan()).await - before, 10);
}

#[tokio::test(start_paused = true)]
async fn lists_count_the_rows_outside_their_page_without_reading_them() {
    let estate = Estate::with_others(3).await;
    let World { control, admin, .. } = &estate.world;
    let all = ResourceFilter { objects: true, ..ResourceFilter::default() };
    let mut costs = Vec::new();
    for size in [2, 30] {
        estate.world.apply(forma("zoo", size)).await.unwrap();
        let lists = async {
            let page = control.overview.resources(admin, &all, 2, 1).await.unwrap();
            let stacks: Vec<&str> = page.items.iter().map(|(entry, _)| entry.stack.as_str()).collect();
            assert_eq!((stacks, page.total), (vec!["shared", "team0-"], 5 + size));
            let stacks = control.inventory.stacks(admin, &InventoryQuery::default()).await.unwrap();
            assert_eq!(
                stacks.iter().map(|stack| stack.resources).collect::<Vec<_>>(),
                [1, 1, 1, 1, 1, size as u64]
            );
        };
        costs.push(estate.cost(Box::pin(lists)).await);
    }
    assert_eq!(costs[0], costs[1]);
}

#[tokio::test(start_paused = true)]
async fn drift_that_no_other_resource_can_explain_loads_no_other_stack() {
    let mut hints = PluginHints::default();
    hints.add_complete_reads("MEM");
    hints.add_separate_types("MEM");
    let (provider, plugins) = things();
    let clock = Arc::new(Paused(Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let plugins = PluginTypes { hints: Arc::new(hints), ..plugins };
    let (control, admin, project) = open("things", store.clone(), clock, plugins).await;
    let estate = Estate { world: World { control, admin, project, provider }, store };
    let world = &estate.world;
    let own = stack("a", &[("own", "text".into())]);
    world.apply(own.clone()).await.unwrap();
    world.cloud().objects.get_mut(&NativeId::from("own")).unwrap()["note"] = "added".into();

    let request = world.request(own);
    let others = ["one", "two", "three"].map(|name| (name, Json::from("text")));
    let mut costs = Vec::new();
    for size in [1, 3] {
        world.apply(stack("b", &others[..size])).await.unwrap();
        let plan = async { world.control.formae.plan(&world.admin, &request).await.unwrap() };
        costs.push(estate.cost(Box::pin(plan)).await);
    }
    assert_eq!(costs[0], costs[1]);
    let report = world.control.drift_reports.project(&world.admin, Some(&world.project)).await.unwrap();
    assert!(report.stacks.iter().any(|stack| stack.stack == "a" && stack.has_drifted()));
}
