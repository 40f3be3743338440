//! Durable work: the queue that agent processes take runs, firings and deliveries from, and the events that webhooks
//! receive. Everything here runs inside the caller's transaction, so a record and its queue entry are written together.

pub mod audit_feed;
pub mod notifications;
pub mod restored;
pub mod tasks;

pub use crate::automation::events::{Event, emit, has_queued_deliveries};
pub use crate::automation::firings::{EVENTS_PER_MINUTE, NewFiring, caused_by, current_causes};
pub use crate::automation::lifecycle::MESSAGE;
pub use crate::automation::{approvals, queue, runs};
pub use crate::types::version::restore_version;

use crate::automation::schedule::schedule;
use crate::definition::Env;
use crate::document::Document;
use crate::registry;
use crate::rewrite::rewrite;
use crate::versions;
use formwork_core_model::InstanceKey;
use formwork_store_core::{DomainError, DomainTx, StoredObject};

/// The record of one version of an object.
pub fn find_version(
    tx: &mut dyn DomainTx,
    object: &StoredObject,
    number: u64,
) -> Result<Option<StoredObject>, DomainError> {
    versions::find_version(tx, registry::catalog(), object, number)
}

/// Moves a trigger's schedule to its next time after now.
pub fn reschedule(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    trigger: &StoredObject,
) -> Result<(), DomainError> {
    let Document { properties, mut system, .. } = Document::from_object(trigger)?;
    schedule(tx, &trigger.id, &properties, &mut system)?;
    rewrite(tx, Env::new(key), trigger, |document| document.system = system).map(drop)
}
