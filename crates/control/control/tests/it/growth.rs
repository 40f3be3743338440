//! One stack costs the same among few stacks or many.

use crate::effects::{allow, site, with};
use crate::world::{Cloud, World};
use crate::{MINUTE, Paused};
use formwork_control::{
    Cadence, PolicyTimers, Principal, Requirement, RotationTimers, StackFilter, SyncTimers,
};
use formwork_core_model::{Json, as_text};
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
