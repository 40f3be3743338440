//! The next firing of a schedule trigger.

use super::queue::{self, Kind};
use crate::cron::Cron;
use crate::pause::is_paused;
use crate::view::iso;
use formwork_core_model::Json;
use formwork_store_core::{DomainError, DomainTx};
use serde_json::{Map, json};

/// When a schedule trigger fires next, in its system part.
pub(crate) const NEXT_FIRE_AT: &str = "next_fire_at";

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
        Some(due) if !is_paused(system) => queue::put(tx, Kind::Schedule, id, due),
        _ => queue::remove(tx, id),
    }
}
