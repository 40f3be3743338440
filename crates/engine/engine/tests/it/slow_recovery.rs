//! A recovery whose reads take longer than its lease lasts.

use crate::common::{World, begin, succeeded};
use formwork_engine::{Engine, EngineOptions, NoHooks, Registry};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use formwork_store::backend::{Backend, Snapshots, Tables, Write};
use formwork_store::{MemStore, StoreError};
use std::sync::Arc;
use std::time::Duration;

/// A store in which each read takes two seconds.
#[derive(Clone)]
struct Slow(MemStore);

impl Backend for Slow {
    type Snapshots = Self;

    fn snapshots(&self) -> Arc<Self> {
        Arc::new(self.clone())
    }

    fn signal(&self) -> tokio::sync::watch::Receiver<u64> {
        self.0.signal()
    }

    async fn write<T: Send + 'static, E: From<StoreError> + Send + 'static>(
        &self,
        write: Write,
        job: impl FnOnce(&mut dyn Tables) -> Result<T, E> + Send + 'static,
    ) -> Result<T, E> {
        self.0.write(write, job).await
    }
}

impl Snapshots for Slow {
    async fn read<T: Send + 'static>(
        &self,
        job: impl Fn(&mut dyn Tables) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        tokio::time::sleep(Duration::from_secs(2)).await;
        self.0.read(job).await
    }
}

#[tokio::test(start_paused = true)]
async fn the_lease_is_renewed_while_the_operation_is_loaded() {
    let mut world = World { shares_store: true, ..World::new() };
    world.provider.next(Operation::Create, "b", How::DoneAndHang);
    let _first = begin(&world.engine(), "op", crate::faults::three_steps(), Vec::new()).await;
    world.provider.saw(Operation::Create, "b").await;
    world.store = world.store.crash();

    let registry = Registry::new();
    registry.register(Arc::clone(&world.provider) as _, ["T", "U"].map(Into::into)).expect("free types");
    let options =
        EngineOptions { shares_store: true, lease_millis: 3_000, ..EngineOptions::new("slow".into()) };
    let store = Arc::new(Slow(world.store.clone()));
    let clock = world.clock.clone();
    let slow = Engine::new(store, Arc::new(registry), world.key.clone(), clock, Arc::new(NoHooks), options);
    let rival = async {
        tokio::time::sleep(Duration::from_secs(8)).await;
        world.engine_as("rival", Arc::new(NoHooks)).recover(&|_| false).await.expect("the store reads")
    };
    let (recovered, taken) = tokio::join!(slow.recover(&|_| true), rival);
    assert!(taken.is_empty(), "the rival took a lease that was in use");
    assert_eq!(recovered.expect("the store reads")[0].finished().await, succeeded());
    assert_eq!(world.provider.created(), 3);
}
