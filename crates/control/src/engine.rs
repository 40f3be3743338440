//! The parts of the engine that use cases may call. Neither handle can start an operation: only
//! [`Starter::start`](crate::deploy::Starter::start) can.

use formwork_core_model::{Observation, OperationId, OwnerId, RowId};
use formwork_engine::{CancelOutcome, Engine, ObserveRequest, OperationHandle};
use formwork_store_core::StoreError;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Follows, cancels and resumes operations that have already been started. Each method is the [`Engine`]'s of that name.
#[derive(Clone)]
pub(crate) struct RunningOperations(Arc<Engine>);

impl RunningOperations {
    pub(crate) fn new(engine: Arc<Engine>) -> Self {
        Self(engine)
    }

    pub(crate) fn running(&self) -> Vec<OperationHandle> {
        self.0.running()
    }

    pub(crate) fn handle(&self, id: &OperationId) -> Option<OperationHandle> {
        self.0.handle(id)
    }

    pub(crate) async fn cancel(&self, id: &OperationId, force: bool) -> CancelOutcome {
        self.0.cancel(id, force).await
    }

    pub(crate) async fn recover_among(
        &self,
        only: Option<&[OperationId]>,
        is_dead: &(dyn Fn(&OwnerId) -> bool + Send + Sync),
    ) -> Result<Vec<OperationHandle>, StoreError> {
        self.0.recover_among(only, is_dead).await
    }

    pub(crate) async fn shutdown(&self, grace: Duration) {
        self.0.shutdown(grace).await;
    }
}

/// Lists objects at providers and changes nothing. Each method is the [`Engine`]'s of that name.
#[derive(Clone)]
pub(crate) struct ProviderReads(Arc<Engine>);

impl ProviderReads {
    pub(crate) fn new(engine: Arc<Engine>) -> Self {
        Self(engine)
    }

    pub(crate) async fn confirm(&self, request: &ObserveRequest) -> BTreeMap<RowId, Observation> {
        self.0.confirm(request).await
    }
}
