//! Wakes an orchestration run and ends its approvals, for the agent runtime.

use crate::automation::runs;
use crate::registry;
use formwork_core_model::InstanceKey;
use formwork_store_core::{DomainError, DomainTx, StoredObject};

pub use crate::automation::runs::RUN_OF_APPROVAL;

/// Queues a run that waits, because something that it may wait for has ended. A run that a process works on
/// is left alone: that process looks again before it lets the run rest.
pub fn wake(tx: &mut dyn DomainTx, key: &InstanceKey, id: &str) -> Result<(), DomainError> {
    runs::wake(tx, registry::catalog(), key, id)
}

/// Expires the pending approvals of a run that was cancelled or has failed, so that their calls can no longer
/// run.
pub fn withdraw_approvals(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    run: &StoredObject,
) -> Result<(), DomainError> {
    runs::withdraw_approvals(tx, registry::catalog(), key, run)
}
