//! The state shared by an engine's operations, including the list of those that are running.

use crate::calls::rate::Rates;
use crate::versions::Versions;
use crate::{Clock, EngineOptions, Hooks, OperationHandle, Registry};
use formwork_core_model::wording::with_all_causes;
use formwork_core_model::{InstanceKey, OperationId};
use formwork_store_core::Store;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::AbortHandle;

/// The state shared by all operations of an engine.
pub(crate) struct Shared {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) rates: Rates,
    pub(crate) key: InstanceKey,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) hooks: Arc<dyn Hooks>,
    pub(crate) options: EngineOptions,
    state: Mutex<State>,
    stopping: watch::Sender<bool>,
}

#[derive(Default)]
struct State {
    /// Operations that run, or are about to.
    permits: BTreeSet<OperationId>,
    running: BTreeMap<OperationId, (OperationHandle, AbortHandle)>,
    unreadable: BTreeMap<OperationId, String>,
}

impl Shared {
    pub(crate) fn new(
        store: Arc<dyn Store>,
        registry: Arc<Registry>,
        key: InstanceKey,
        clock: Arc<dyn Clock>,
        hooks: Arc<dyn Hooks>,
        options: EngineOptions,
    ) -> Self {
        let rates = Rates::new(Arc::clone(&registry));
        let state = Mutex::default();
        let stopping = watch::Sender::new(false);
        Self { store, registry, rates, key, clock, hooks, options, state, stopping }
    }

    pub(crate) fn versions(&self) -> Versions<'_> {
        Versions { shared: self }
    }

    /// Whether the process is shutting down.
    pub(crate) fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    /// Subscribes to the shutdown signal.
    pub(crate) fn stopping(&self) -> watch::Receiver<bool> {
        self.stopping.subscribe()
    }

    /// Signals that the process is shutting down.
    pub(crate) fn stop(&self) {
        self.stopping.send_replace(true);
    }

    /// Aborts the tasks of all operations.
    pub(crate) fn abort_all(&self) {
        self.state.lock().running.values().for_each(|(_, task)| task.abort());
    }

    pub(crate) fn running(&self) -> Vec<OperationHandle> {
        self.state.lock().running.values().map(|(handle, _)| handle.clone()).collect()
    }

    pub(crate) fn handle(&self, id: &OperationId) -> Option<OperationHandle> {
        self.state.lock().running.get(id).map(|(handle, _)| handle.clone())
    }

    /// Whether an operation runs here, or is about to: one that was just stored has no handle yet.
    pub(crate) fn has_permit(&self, id: &OperationId) -> bool {
        self.state.lock().permits.contains(id)
    }

    /// Starts an operation's task with `spawn` and registers it. The lock is held throughout, so that the task
    /// cannot unregister before it is registered.
    pub(crate) fn register_task(&self, handle: OperationHandle, spawn: impl FnOnce() -> AbortHandle) {
        let mut state = self.state.lock();
        let task = spawn();
        state.running.insert(handle.id().clone(), (handle, task));
    }

    /// Logs and records that an operation cannot be recovered.
    pub(crate) fn report_unreadable(&self, id: &OperationId, error: &dyn std::error::Error) {
        let reason = with_all_causes(error);
        tracing::error!(operation = %id, reason, "an operation can't be recovered");
        self.state.lock().unreadable.insert(id.clone(), reason);
    }

    pub(crate) fn unreadable(&self) -> BTreeMap<OperationId, String> {
        self.state.lock().unreadable.clone()
    }
}

/// Registers an operation as running in this process, until the permit is dropped.
pub(crate) struct RunPermit {
    shared: Arc<Shared>,
    id: OperationId,
}

impl RunPermit {
    /// Takes a permit. If the limit is reached, the error is the number of running operations.
    pub(crate) fn take(shared: &Arc<Shared>, id: OperationId) -> Result<Self, usize> {
        let mut state = shared.state.lock();
        if state.permits.len() >= shared.options.max_operations {
            return Err(state.permits.len());
        }
        state.permits.insert(id.clone());
        Ok(Self { shared: Arc::clone(shared), id })
    }

    /// Takes a permit regardless of the limit, for an operation that had one before a crash.
    pub(crate) fn force(shared: &Arc<Shared>, id: OperationId) -> Self {
        shared.state.lock().permits.insert(id.clone());
        Self { shared: Arc::clone(shared), id }
    }

    pub(crate) fn id(&self) -> &OperationId {
        &self.id
    }
}

impl Drop for RunPermit {
    fn drop(&mut self) {
        let mut state = self.shared.state.lock();
        state.permits.remove(&self.id);
        state.running.remove(&self.id);
    }
}
