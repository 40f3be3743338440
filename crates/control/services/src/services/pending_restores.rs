//! The applies that this process is going to restore if they fail.
//!
//! Only one task can attend each apply.

use formwork_core_model::{OperationId, OwnerId};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The applies that a task of this process will restore if they fail.
pub struct PendingRestores {
    /// This process.
    pub owner: OwnerId,
    applies: Mutex<BTreeSet<OperationId>>,
}

/// One task's claim on an apply, which ends when it is dropped.
pub struct Attending {
    pending_restores: Arc<PendingRestores>,
    apply: OperationId,
}

impl PendingRestores {
    pub fn new(owner: OwnerId) -> Self {
        Self { owner, applies: Mutex::default() }
    }

    /// Claims an apply; `None` if another task has.
    pub fn claim(self: &Arc<Self>, apply: &OperationId) -> Option<Attending> {
        let is_new = self.applies.lock().insert(apply.clone());
        is_new.then(|| Attending { pending_restores: Arc::clone(self), apply: apply.clone() })
    }

    pub fn has(&self, apply: &OperationId) -> bool {
        self.applies.lock().contains(apply)
    }

    pub fn is_empty(&self) -> bool {
        self.applies.lock().is_empty()
    }
}

impl Drop for Attending {
    fn drop(&mut self) {
        self.pending_restores.applies.lock().remove(&self.apply);
    }
}
