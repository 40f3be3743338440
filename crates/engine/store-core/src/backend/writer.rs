//! Implements [`Store`] for any database that can run a transaction over [`Tables`].
//!
//! Each method runs the function of the same name in `rules` within one transaction.

use super::{Snapshots, Tables};
use crate::{
    AuditRecord, Begin, Begun, DomainFailure, DomainJob, LeaseGuard, ObservationWrite, Obstacle, Reader,
    SavedPlan, Store, StoreError, TakenOver, Unit, rules,
};
use async_trait::async_trait;
use formwork_core_model::{ClientToken, Fence, InstanceKey, Json, OperationId, OwnerId, StackId, Timestamp};
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::watch;

/// The description of a write transaction.
#[derive(Clone, Debug)]
pub struct Write {
    /// Completes "the store failed while …".
    pub doing: &'static str,
    /// The stacks whose leases the transaction relies on.
    pub stacks: Vec<StackId>,
    /// Whether its job always fails, so that it is rolled back.
    pub is_dry_run: bool,
}

impl Write {
    fn new(doing: &'static str) -> Self {
        Self { doing, stacks: Vec::new(), is_dry_run: false }
    }

    /// A write that relies on the leases of a guard.
    fn under(doing: &'static str, guard: &LeaseGuard) -> Self {
        Self { stacks: guard.fences.iter().map(|(stack, _)| stack.clone()).collect(), ..Self::new(doing) }
    }
}

/// The answer of a dry run. It leaves its transaction as an error, which rolls that back.
struct Undone(Result<Json, DomainFailure>);

impl From<StoreError> for Undone {
    fn from(error: StoreError) -> Self {
        Self(Err(error.into()))
    }
}

/// A database that runs write transactions. Every backend is a [`Store`].
pub trait Backend: Send + Sync + 'static {
    /// The read-only side of the database.
    type Snapshots: Snapshots;

    /// Returns the read-only side of the database.
    fn snapshots(&self) -> Arc<Self::Snapshots>;

    /// Returns a channel that holds the number of the newest stored event.
    fn signal(&self) -> watch::Receiver<u64>;

    /// Implements [`Store::bind_to_key`]. A database in memory has nothing to check or to encrypt.
    fn use_key(&self, _key: &InstanceKey) {}

    /// Runs a job in a transaction of its own. The changes are durable when this returns `Ok`, and are rolled
    /// back if the job fails.
    fn write<T, E>(
        &self,
        write: Write,
        job: impl FnOnce(&mut dyn Tables) -> Result<T, E> + Send + 'static,
    ) -> impl Future<Output = Result<T, E>> + Send
    where
        T: Send + 'static,
        E: From<StoreError> + Send + 'static;
}

#[async_trait]
impl<B: Backend> Store for B {
    fn reader(&self) -> Arc<dyn Reader> {
        self.snapshots()
    }

    fn event_signal(&self) -> watch::Receiver<u64> {
        self.signal()
    }

    fn bind_to_key(&self, key: &InstanceKey) {
        self.use_key(key);
    }

    async fn begin(&self, begin: Begin) -> Result<Begun, StoreError> {
        let stacks = begin.operation.stacks.clone();
        let write = Write { stacks, ..Write::new("starting an operation") };
        self.write(write, move |tables| rules::begin(tables, begin)).await
    }

    async fn commit(&self, guard: &LeaseGuard, unit: Unit) -> Result<(), StoreError> {
        let guard = guard.clone();
        let write = Write::under("storing a unit of an operation", &guard);
        self.write(write, move |tables| rules::commit(tables, &guard, unit)).await
    }

    async fn renew(&self, guard: &LeaseGuard, ttl_millis: u64) -> Result<(), StoreError> {
        let guard = guard.clone();
        let write = Write::under("renewing a lease", &guard);
        self.write(write, move |tables| rules::renew(tables, &guard, ttl_millis)).await
    }

    async fn take_over(
        &self,
        operation: &OperationId,
        owner: &OwnerId,
        dead: Option<&OwnerId>,
        ttl_millis: u64,
    ) -> Result<TakenOver, StoreError> {
        let operation = operation.clone();
        let owner = owner.clone();
        let dead = dead.cloned();
        self.write(Write::new("taking over an operation"), move |tables| {
            rules::take_over(tables, &operation, &owner, dead.as_ref(), ttl_millis)
        })
        .await
    }

    async fn request_cancel(&self, operation: &OperationId, force: bool) -> Result<(), StoreError> {
        let write = Write::new("storing a request to cancel");
        let operation = operation.clone();
        self.write(write, move |tables| rules::request_cancel(tables, &operation, force)).await
    }

    async fn domain(
        &self,
        fence: Option<(StackId, Fence)>,
        token: Option<ClientToken>,
        job: DomainJob,
    ) -> Result<Json, DomainFailure> {
        let stacks = fence.iter().map(|(stack, _)| stack.clone()).collect();
        let write = Write { stacks, ..Write::new("changing objects") };
        self.write(write, move |tables| rules::domain(tables, fence, token, job)).await
    }

    async fn dry_run(&self, job: DomainJob) -> Result<Json, DomainFailure> {
        let write = Write { is_dry_run: true, ..Write::new("trying changes of objects") };
        let undone = move |tables: &mut dyn Tables| {
            Err::<Infallible, _>(Undone(rules::domain(tables, None, None, job)))
        };
        let Err(Undone(answer)) = self.write(write, undone).await;
        answer
    }

    async fn save_plan(&self, plan: SavedPlan) -> Result<(), StoreError> {
        self.write(Write::new("saving a plan"), move |tables| rules::save_plan(tables, &plan)).await
    }

    async fn observe(&self, observations: Vec<ObservationWrite>) -> Result<usize, StoreError> {
        let write = Write::new("storing observations");
        self.write(write, move |tables| rules::observe(tables, observations)).await
    }

    async fn audit(&self, record: AuditRecord) -> Result<(), StoreError> {
        let write = Write::new("appending to the audit log");
        match self.write(write, move |tables| tables.append_audit(&record)).await {
            // This process can decrypt all that it can read, so refusing its request would protect nothing.
            Err(error) if Obstacle::behind(&error).is_some_and(|obstacle| obstacle.is_denied) => Ok(()),
            appended => appended,
        }
    }

    async fn compact(&self, before: Timestamp, most: usize) -> Result<usize, StoreError> {
        let write = Write::new("deleting old journals");
        self.write(write, move |tables| rules::compact(tables, before, most)).await
    }
}
