//! Durable work: the queue that agent processes take runs, firings and deliveries from, and the events that webhooks
//! receive. Everything here runs inside the caller's transaction, so a record and its queue entry are written together.

pub mod audit_feed;
pub mod notifications;
pub mod restored;
pub mod runs;
pub mod tasks;

pub use crate::automation::events::{Event, has_queued_deliveries};
pub use crate::automation::firings::{EVENTS_PER_MINUTE, NewFiring, caused_by, current_causes};
pub use crate::automation::lifecycle::MESSAGE;
pub use crate::automation::queue;

use crate::automation::{events, schedule::schedule};
use crate::document::Document;
use crate::registry;
use crate::rewrite::rewrite;
use crate::types::version;
use crate::versions;
use formwork_core_model::{ActorId, InstanceKey};
use formwork_store_core::{DomainError, DomainTx, StoredObject};

/// Writes and queues a delivery for each webhook and a firing for each trigger that asks for an event. Call
/// it in the transaction of the cause. Returns how many there are.
pub fn emit(tx: &mut dyn DomainTx, key: &InstanceKey, event: &Event<'_>) -> Result<usize, DomainError> {
    events::emit(tx, registry::catalog(), key, event)
}

/// The record of one version of an object.
pub fn find_version(
    tx: &mut dyn DomainTx,
    object: &StoredObject,
    number: u64,
) -> Result<Option<StoredObject>, DomainError> {
    versions::find_version(tx, registry::catalog(), object, number)
}

/// Writes a version of an object again. All rules are asked anew: what it refers to may be gone.
pub fn restore_version(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: StoredObject,
    version: &StoredObject,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    version::restore_version(tx, registry::catalog(), key, object, version, actor)
}

/// Moves a trigger's schedule to its next time after now.
pub fn reschedule(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    trigger: &StoredObject,
) -> Result<(), DomainError> {
    let Document { properties, mut system, .. } = Document::from_object(trigger)?;
    schedule(tx, &trigger.id, &properties, &mut system)?;
    rewrite(tx, registry::catalog(), key, trigger, |document| document.system = system).map(drop)
}

impl NewFiring<'_> {
    /// Records the firing as `pending`. It is not queued.
    ///
    /// # Errors
    /// `TRIGGER_NOT_ACTIVE`, or a fault of the store.
    pub fn record(
        &self,
        tx: &mut dyn DomainTx,
        key: &InstanceKey,
        object: &StoredObject,
    ) -> Result<StoredObject, DomainError> {
        self.insert(tx, registry::catalog(), key, object)
    }
}
