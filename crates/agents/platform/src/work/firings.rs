//! The firings of event triggers, and the limits that stop loops and floods.

use super::queue::{self, Kind};
use super::{NewFiring, causes, names, upgraded};
use crate::{document::Document, rewrite::rewrite, view::iso};
use formwork_core_model::{ActorId, InstanceKey, Json};
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::json;

/// How many event triggers may follow from one another.
const LONGEST_CHAIN: usize = 5;
/// How many events one trigger takes in a minute of the clock.
pub const EVENTS_PER_MINUTE: usize = 1000;
/// Names, in a firing's system part and as a link, its trigger and minute.
pub(crate) const MINUTE: &str = "minute";

/// Whether a trigger fires for an event.
pub(super) fn listens(key: &InstanceKey, trigger: &StoredObject, name: &str) -> Result<bool, DomainError> {
    if trigger.doc["properties"]["type"] != "event" || upgraded::is_paused(trigger) {
        return Ok(false);
    }
    let opened = Document::of(trigger)?.open(key, &trigger.id);
    let properties = opened.properties.expose();
    let pattern = properties["event_pattern"].as_str();
    Ok(properties["active"] != false && pattern.is_some_and(|pattern| names::matches(pattern, name)))
}

/// Records and queues a firing for an event's payload. A firing that a limit stops is recorded as failed.
///
/// The event's `data` stays in the system part until the runtime has checked that the trigger's creator may read it.
pub(super) fn fire(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    trigger: &StoredObject,
    payload: &Json,
) -> Result<(), DomainError> {
    let now = tx.now()?;
    let mut chain = causes::current();
    let minute = format!("{}:{}", trigger.id, now.0 / 60_000);
    // The dropped events of a minute share one firing, so that a flood cannot fill the store either.
    let id = (tx.links_to(&minute, EVENTS_PER_MINUTE)?.len() >= EVENTS_PER_MINUTE).then(|| {
        format!("trg_fire_{}", formwork_secret::hex(&key.token(&[b"flood", minute.as_bytes()])[..12]))
    });
    if let Some(earlier) = id.as_ref().map(|id| tx.get(id)).transpose()?.flatten() {
        let dropped = earlier.doc["system"]["error"]["meta"]["dropped"].as_u64().unwrap_or(0) + 1;
        let count =
            |document: &mut Document| drop(document.system.insert("error".to_owned(), flood(dropped)));
        return rewrite(tx, key, &earlier, count).map(drop);
    }
    let mut input = payload.clone();
    let data = input["data"].take();
    let fired_by = &ActorId::from(&*trigger.id);
    let new = NewFiring { id: id.as_deref(), source: "event", input: &input, fired_by };
    let firing = match new.record(tx, key, trigger) {
        // A trigger whose secret cannot be decrypted must not fail the write that caused the event.
        Err(DomainError::Refused { .. }) => return Ok(()),
        other => other?,
    };
    let Some(error) = id.map(|_| flood(1)).or_else(|| looping(trigger, &chain)) else {
        chain.push(trigger.id.clone());
        let name = &payload["resource_type"];
        let id = &payload["resource_id"];
        let event = json!({ "resource_type": name, "resource_id": id, "data": data });
        rewrite(tx, key, &firing, |document| {
            let members = [(MINUTE, json!(minute)), ("causes", json!(chain)), ("event", event)];
            document.system.extend(members.map(|(name, value)| (name.to_owned(), value)));
        })?;
        return queue::push(tx, Kind::Firing, &firing.id);
    };
    rewrite(tx, key, &firing, |document| {
        document.properties["status"] = json!("failed");
        let members = [(MINUTE, json!(minute)), ("error", error), ("completed_at", json!(iso(now)))];
        document.system.extend(members.map(|(name, value)| (name.to_owned(), value)));
    })
    .map(drop)
}

fn flood(dropped: u64) -> Json {
    let message = format!(
        "The trigger had {EVENTS_PER_MINUTE} events in this minute, so {dropped} more did not fire it. Narrow its \
         `event_pattern`, and check that its target does not cause the event."
    );
    json!({ "code": "TRIGGER_RATE_LIMIT", "message": message, "meta": { "dropped": dropped } })
}

/// The error of a firing that would repeat a trigger of its chain, or make the chain too long.
fn looping(trigger: &StoredObject, chain: &[String]) -> Option<Json> {
    let (reason, problem) = if chain.contains(&trigger.id) {
        ("repeat", "An earlier firing of this trigger caused the event".to_owned())
    } else if chain.len() >= LONGEST_CHAIN {
        ("depth", format!("A chain of {LONGEST_CHAIN} event triggers caused the event"))
    } else {
        return None;
    };
    let message = format!("{problem}, so it did not fire. Narrow the `event_pattern`.");
    let meta = json!({ "reason": reason, "causation_chain": chain, "max_depth": LONGEST_CHAIN });
    Some(json!({ "code": "TRIGGER_CAUSATION_LIMIT", "message": message, "meta": meta }))
}
