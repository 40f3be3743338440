//! The firings of event triggers, and the limits that stop loops and floods.

use super::queue::Kind;
use super::{names, queue};
use crate::definition::Env;
use crate::document::Document;
use crate::draft::{self, WriteInput};
use crate::findings::Refusal;
use crate::marks::COPY_OF;
use crate::pause;
use crate::properties::Completeness;
use crate::rewrite::rewrite;
use crate::view::iso;
use formwork_core_model::{ActorId, ErrorCode, InstanceKey, Json};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::{Map, json};
use std::cell::RefCell;

/// How many event triggers may follow from one another.
const LONGEST_CHAIN: usize = 5;
/// How many events one trigger takes in a minute of the clock.
pub const EVENTS_PER_MINUTE: usize = 1000;
/// Names, in a firing's system part and as a link, its trigger and minute.
pub(crate) const MINUTE: &str = "minute";

/// A firing that is to be recorded.
#[derive(Clone, Copy, Debug)]
pub struct NewFiring<'a> {
    /// Its id; `None` for a random one.
    pub id: Option<&'a str>,
    /// `manual`, `schedule`, `webhook` or `event`.
    pub source: &'a str,
    /// An object that is merged over the trigger's input, or null.
    pub input: &'a Json,
    /// Who fired it.
    pub fired_by: &'a ActorId,
}

impl NewFiring<'_> {
    /// Records the firing as `pending`. It is not queued.
    ///
    /// # Errors
    /// `TRIGGER_NOT_ACTIVE`, or a fault of the store.
    pub fn record(
        &self,
        tx: &mut dyn DomainTx,
        env: Env<'_>,
        object: &StoredObject,
    ) -> Result<StoredObject, DomainError> {
        let trigger = Document::from_object(object)?.open_whole(env.key, &object.id)?;
        let properties = trigger.properties.expose();
        if properties.get("active") == Some(&Json::Bool(false)) {
            let message = format!("Trigger '{}' is not active.", object.id);
            return Err(Refusal::new(ErrorCode::TriggerNotActive, message).into());
        }
        let entry = env.catalog.entry("trigger_firing");
        let (Some(entry), Some(project)) = (entry, object.project.as_ref()) else {
            return Err(DomainError::NotFound { id: object.id.clone() });
        };
        let members = |value: &Json| value.as_object().cloned().unwrap_or_default();
        // The firing's own input overrides the trigger's, member by member.
        let mut input: Map<String, Json> = members(&properties["input"]);
        input.extend(members(self.input));
        let given = WriteInput {
            properties: Secret::new(json!({
                "trigger_id": object.id,
                "source": self.source,
                "input": input,
                "fired_by": self.fired_by,
            })),
            // What is secret in the trigger is secret in its firing.
            secret_paths: trigger
                .secrets
                .iter()
                .filter(|path| path.get(&json!({ "input": input })).is_some())
                .cloned()
                .collect(),
            kept_paths: Vec::new(),
            completeness: Completeness::Whole,
            actor: self.fired_by.clone(),
        };
        Ok(draft::create(tx, env, entry, self.id, Some(project), &given)?.object)
    }
}

/// Whether a trigger fires for an event.
pub(super) fn listens(key: &InstanceKey, trigger: &StoredObject, name: &str) -> Result<bool, DomainError> {
    if trigger.doc["properties"]["type"] != "event" {
        return Ok(false);
    }
    let document = Document::from_object(trigger)?;
    if pause::is_paused(&document.system) {
        return Ok(false);
    }
    let opened = document.open(key, &trigger.id);
    let properties = opened.properties.expose();
    let pattern = properties["event_pattern"].as_str();
    Ok(properties["active"] != false && pattern.is_some_and(|pattern| names::matches(pattern, name)))
}

/// Records and queues a firing for an event's payload. A firing that a limit stops is recorded as failed.
///
/// The event's `data` stays in the system part until the runtime has checked that the trigger's creator may read it.
pub(super) fn fire(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    trigger: &StoredObject,
    payload: &Json,
) -> Result<(), DomainError> {
    let now = tx.now()?;
    let mut chain = current_causes();
    // Each firing links to its trigger and minute, so counting those links gives the rate.
    let minute = format!("{}:{}", trigger.id, now.0 / 60_000);
    // The dropped events of a minute share one firing, so that a flood cannot fill the store either.
    let id = (tx.links_to(&minute, EVENTS_PER_MINUTE)?.len() >= EVENTS_PER_MINUTE).then(|| {
        format!("trg_fire_{}", formwork_secret::hex(&env.key.token(&[b"flood", minute.as_bytes()])[..12]))
    });
    // `id` is set only beyond the rate limit. If that minute's failed firing exists, only its count rises.
    if let Some(earlier) = id.as_ref().map(|id| tx.get(id)).transpose()?.flatten() {
        let dropped = earlier.doc["system"]["error"]["meta"]["dropped"].as_u64().unwrap_or(0) + 1;
        let count = |document: &mut Document| {
            drop(document.system.insert("error".to_owned(), rate_limit_error(dropped)));
        };
        return rewrite(tx, env, &earlier, count).map(drop);
    }
    let mut input = payload.clone();
    let data = input["data"].take();
    let fired_by = &ActorId::from(&*trigger.id);
    let new = NewFiring { id: id.as_deref(), source: "event", input: &input, fired_by };
    let firing = match new.record(tx, env, trigger) {
        // A trigger whose secret cannot be decrypted must not fail the write that caused the event.
        Err(DomainError::Refused { .. }) => return Ok(()),
        other => other?,
    };
    // The firing is queued, unless the rate limit or a loop of triggers stops it.
    let Some(error) = id.map(|_| rate_limit_error(1)).or_else(|| loop_error(trigger, &chain)) else {
        chain.push(trigger.id.clone());
        let name = &payload["resource_type"];
        let id = &payload["resource_id"];
        let event = json!({ "resource_type": name, "resource_id": id, "data": data });
        rewrite(tx, env, &firing, |document| {
            let members = [(MINUTE, json!(minute)), ("causes", json!(chain)), ("event", event)];
            document.system.extend(members.map(|(name, value)| (name.to_owned(), value)));
            if name == "generation" {
                document.system.insert(COPY_OF.to_owned(), id.clone());
            }
        })?;
        return queue::push(tx, Kind::Firing, &firing.id);
    };
    rewrite(tx, env, &firing, |document| {
        document.properties["status"] = json!("failed");
        let members = [(MINUTE, json!(minute)), ("error", error), ("completed_at", json!(iso(now)))];
        document.system.extend(members.map(|(name, value)| (name.to_owned(), value)));
    })
    .map(drop)
}

/// The error of the firing that stands for the events dropped in one minute.
fn rate_limit_error(dropped: u64) -> Json {
    let message = format!(
        "The trigger had {EVENTS_PER_MINUTE} events in this minute, so {dropped} more did not fire it. Narrow its \
         `event_pattern`, and check that its target does not cause the event."
    );
    json!({ "code": "TRIGGER_RATE_LIMIT", "message": message, "meta": { "dropped": dropped } })
}

/// The error of a firing that would repeat a trigger of its chain, or make the chain too long.
fn loop_error(trigger: &StoredObject, chain: &[String]) -> Option<Json> {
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

thread_local! {
    static CAUSES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Restores the earlier chain, also after a panic.
struct EarlierCauses(Vec<String>);

impl Drop for EarlierCauses {
    fn drop(&mut self) {
        CAUSES.set(std::mem::take(&mut self.0));
    }
}

/// Runs a job whose events these triggers have caused, the first cause first.
///
/// Any write can emit an event, so the chain is set around a whole job. A job runs on one thread and never waits.
pub fn caused_by<T>(triggers: Vec<String>, job: impl FnOnce() -> T) -> T {
    let _restore = EarlierCauses(CAUSES.replace(triggers));
    job()
}

/// The triggers that caused the running job, the first cause first.
pub fn current_causes() -> Vec<String> {
    CAUSES.with_borrow(Clone::clone)
}
