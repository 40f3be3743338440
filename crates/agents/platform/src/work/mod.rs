//! Durable work: the queue that agent processes take runs, firings and deliveries from, and the events that webhooks
//! receive. Everything here runs inside the caller's transaction, so a record and its queue entry are written together.

pub mod audit_feed;
mod causes;
mod events;
mod firings;
pub(crate) mod lifecycle;
mod names;
pub mod notifications;
pub mod queue;
pub mod restored;
pub mod runs;
mod upgraded;

pub use crate::types::{NewFiring, task as tasks};
pub use crate::versions::{find_version, restore_version};
pub use causes::{caused_by, current as current_causes};
pub(crate) use events::redeliver;
pub use events::{Event, emit, has_queued_deliveries};
pub use firings::EVENTS_PER_MINUTE;
pub(crate) use firings::MINUTE;
pub use lifecycle::MESSAGE;
pub(crate) use names::once_unsent;
pub(crate) use upgraded::{acts_at, is_dormant, lacks_mark, mark_new, mark_unless_inert};
pub use upgraded::{is_paused, pausable, resume};

use crate::{cron::Cron, document::Document, rewrite::rewrite, view::iso};
use formwork_core_model::{InstanceKey, Json};
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use queue::Kind;
use serde_json::{Map, json};

/// When a schedule trigger fires next, in its system part.
pub(crate) const NEXT_FIRE_AT: &str = "next_fire_at";

/// Moves a trigger's schedule to its next time after now.
pub fn reschedule(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    trigger: &StoredObject,
) -> Result<(), DomainError> {
    let Document { properties, mut system, .. } = Document::of(trigger)?;
    schedule(tx, &trigger.id, &properties, &mut system)?;
    rewrite(tx, key, trigger, |document| document.system = system).map(drop)
}

/// Sets `next_fire_at` of a trigger, and its queue entry unless it is paused.
pub(crate) fn schedule(
    tx: &mut dyn DomainTx,
    id: &str,
    properties: &Json,
    system: &mut Map<String, Json>,
) -> Result<(), DomainError> {
    let cron = if properties["active"] == false { None } else { properties["cron"].as_str() };
    let now = tx.now()?;
    let next = cron.and_then(|text| Cron::parse(text).ok()).and_then(|cron| cron.next_after(now));
    system.insert(NEXT_FIRE_AT.to_owned(), json!(next.map(iso)));
    match next {
        Some(due) if !lacks_mark(system) => queue::put(tx, Kind::Schedule, id, due),
        _ => queue::remove(tx, id),
    }
}
