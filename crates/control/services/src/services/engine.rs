//! The parts of the engine that use cases may call. Neither handle can start an operation: only
//! `Starter::start` can.

use formwork_core_model::{Observation, OperationId, OwnerId, Plan, RowId};
use formwork_engine::{CancelOutcome, Engine, ObserveRequest, OperationHandle, PendingUndo, Resumption};
use formwork_store_core::{LeaseHolder, OpenOperation, StoreError};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Follows, cancels and resumes operations that have already been started. Each method is the [`Engine`]'s of that name.
#[derive(Clone)]
pub struct RunningOperations(Arc<Engine>);

impl RunningOperations {
    pub fn new(engine: Arc<Engine>) -> Self {
        Self(engine)
    }

    pub fn is_server(&self) -> bool {
        self.0.is_server()
    }

    pub fn running(&self) -> Vec<OperationHandle> {
        self.0.running()
    }

    pub fn handle(&self, id: &OperationId) -> Option<OperationHandle> {
        self.0.handle(id)
    }

    pub async fn cancel(&self, id: &OperationId, force: bool) -> CancelOutcome {
        self.0.cancel(id, force).await
    }

    /// Takes over the unfinished operations of owners that have died.
    pub async fn recover(
        &self,
        is_dead: &(dyn Fn(&OwnerId) -> bool + Send + Sync),
    ) -> Result<Vec<OperationHandle>, StoreError> {
        self.0.recover(is_dead).await
    }

    pub async fn interrupted(&self) -> Result<Vec<OpenOperation>, StoreError> {
        self.0.interrupted().await
    }

    /// An operation's plan, with the steps that its rollback has yet to undo.
    pub async fn pending_undos(
        &self,
        id: &OperationId,
    ) -> Result<Option<(Arc<Plan>, Vec<PendingUndo>)>, StoreError> {
        self.0.pending_undos(id).await
    }

    pub async fn resume(
        &self,
        id: &OperationId,
        resumption: Resumption,
    ) -> Result<Option<OperationHandle>, StoreError> {
        self.0.resume(id, resumption).await
    }

    /// Whether the process that holds a lease is known to have ended.
    pub fn is_gone(&self, holder: &LeaseHolder) -> bool {
        self.0.is_gone(holder)
    }

    /// Whether a process of another data directory has a lease that has not expired.
    pub fn is_held_elsewhere(&self, holder: &LeaseHolder) -> bool {
        self.0.is_held_elsewhere(holder)
    }

    pub async fn shutdown(&self, grace: Duration) {
        self.0.shutdown(grace).await;
    }
}

/// Lists objects at providers and changes nothing. Each method is the [`Engine`]'s of that name.
#[derive(Clone)]
pub struct ProviderReads(Arc<Engine>);

impl ProviderReads {
    pub fn new(engine: Arc<Engine>) -> Self {
        Self(engine)
    }

    /// Observes the objects that list calls show to be unchanged. The rows that it omits must still be read.
    pub async fn confirm(&self, request: &ObserveRequest) -> BTreeMap<RowId, Observation> {
        self.0.confirm(request).await
    }
}
