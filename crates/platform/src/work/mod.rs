//! Durable work: the queue that agent processes take runs, firings and deliveries from, and the events that webhooks
//! receive. Everything here runs inside the caller's transaction, so a record and its queue entry are written together.

mod events;
pub mod notifications;
pub mod queue;
pub mod restored;

pub use crate::types::NewFiring;
pub use crate::versions::{find_version, restore_version};
pub(crate) use events::redeliver;
pub use events::{Event, emit};

use crate::{cron::Cron, document::Document, rewrite::rewrite, scene::Scene, view::iso};
use formwork_model::{InstanceKey, Json};
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use queue::Kind;
use serde_json::{Map, json};

/// Marks, in the system part, a webhook or trigger that may act by itself. Those that an earlier release stored lack
/// it, so an upgrade sends and starts nothing.
const LIVE: &str = "live";
/// When a schedule trigger fires next, in its system part.
pub(crate) const NEXT_FIRE_AT: &str = "next_fire_at";

/// Whether a system part is that of a paused webhook or trigger.
pub(crate) fn lacks_mark(system: &Map<String, Json>) -> bool {
    !system.contains_key(LIVE)
}

/// Marks a webhook or trigger that is being created. An update does not resume a paused one.
pub(crate) fn mark_new(scene: &mut Scene<'_>) {
    if scene.before.is_none() {
        scene.system.insert(LIVE.to_owned(), json!(true));
    }
}

/// Whether an object is a webhook, or a trigger that fires by itself, that waits for an operator to resume it.
pub fn is_paused(object: &StoredObject) -> bool {
    let acts_alone = match object.type_name.as_str() {
        "webhook" => true,
        "trigger" => object.doc["properties"]["type"] == "schedule",
        _ => false,
    };
    acts_alone && object.doc["system"].get(LIVE).is_none()
}

/// Resumes a paused webhook or schedule. Events and times that passed meanwhile are not made up for.
pub fn resume(tx: &mut dyn DomainTx, key: &InstanceKey, object: &StoredObject) -> Result<(), DomainError> {
    let marked = rewrite(tx, key, object, |document| {
        document.system.insert(LIVE.to_owned(), json!(true));
        document.system.shift_remove(restored::MARK);
    })?;
    if marked.type_name == "trigger" { reschedule(tx, key, &marked) } else { Ok(()) }
}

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
    let cron = properties["cron"].as_str().filter(|_| properties["active"] != false);
    let now = tx.now()?;
    let next = cron.and_then(|text| Cron::parse(text).ok()).and_then(|cron| cron.next_after(now));
    system.insert(NEXT_FIRE_AT.to_owned(), json!(next.map(iso)));
    match next.filter(|_| !lacks_mark(system)) {
        Some(due) => queue::put(tx, Kind::Schedule, id, due),
        None => queue::remove(tx, id),
    }
}
