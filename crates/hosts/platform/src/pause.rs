//! The marks in an object's system part that keep it from acting, until an operator runs `resume-automation`.

use formwork_core_model::Json;
use formwork_store_core::StoredObject;
use serde_json::Map;

/// Marks a schedule or an approval that a restore has paused. A migration gives it to a webhook, a trigger or a workflow
/// that would begin to act.
pub(crate) const RESTORED: &str = "restored";
/// The events that a migration has paused for a webhook, which still gets its others.
pub(crate) const PAUSED_EVENTS: &str = "paused_events";
/// The first version of a workflow that may act, if not all may.
pub(crate) const ACTS_FROM: &str = "acts_from";

/// Whether the object with this system part is paused as a whole.
pub(crate) fn is_paused(system: &Map<String, Json>) -> bool {
    system.contains_key(RESTORED)
}

/// Whether the webhook or trigger with this system part may act on an event.
pub(crate) fn lets_through(system: &Map<String, Json>, event: &str) -> bool {
    let mut paused = system.get(PAUSED_EVENTS).and_then(Json::as_array).into_iter().flatten();
    !is_paused(system) && !paused.any(|name| name == event)
}

/// Whether a version of the workflow with this system part may act.
pub(crate) fn acts_at(system: &Map<String, Json>, version: u64) -> bool {
    !is_paused(system) && system.get(ACTS_FROM).and_then(Json::as_u64).unwrap_or(0) <= version
}

/// Whether an object, or some of its events, wait for an operator's decision.
pub fn is_restored(object: &StoredObject) -> bool {
    [RESTORED, PAUSED_EVENTS].iter().any(|mark| object.doc["system"].get(mark).is_some())
}
