//! Pauses the work that a restored backup holds, and resumes or discards it.
//!
//! The original may have finished or cancelled that work after the backup. The pause is part of each record or of its
//! queue entry, so it ends when the record is cancelled or deleted. A migration sets the same marks.

use super::{audit_feed, reschedule};
use crate::automation::approvals::withdraw;
use crate::automation::queue::{self, Entry, Kind};
use crate::definition::Env;
use crate::marks::{PAUSED, RUNNING, marked};
use crate::pause::{ACTS_FROM, PAUSED_EVENTS, RESTORED};
use crate::records;
use crate::rewrite::{clear, rewrite};
use crate::types::{document::ingested::Ingestion, queued, task as tasks};
use crate::view::iso;
use formwork_core_model::{ActorId, ErrorCode, InstanceKey, Json};
use formwork_store_core::{DomainError, DomainTx, ListQuery, StoredObject};
use serde_json::json;

pub use crate::pause::is_restored as is_marked;

const DISCARDED: &str = "An operator discarded it after a restore.";

/// Pauses all queued work and schedules, and the expiry of approvals. It causes no event.
pub fn pause(tx: &mut dyn DomainTx, key: &InstanceKey) -> Result<(), DomainError> {
    for entry in queue::all(tx)? {
        if entry.kind != Kind::Schedule {
            queue::write(tx, &Entry { claim: None, counts_in: None, paused: true, ..entry })?;
            continue;
        }
        // A schedule leaves the queue, and its trigger is marked instead.
        queue::remove(tx, &entry.record)?;
        if let Some(trigger) = tx.get(&entry.record)? {
            rewrite(tx, Env::new(key), &trigger, |document| {
                document.system.insert(RESTORED.to_owned(), json!(true));
            })?;
        }
    }
    for approval in tx.list(&marked("approval", PAUSED, usize::MAX))?.items {
        rewrite(tx, Env::new(key), &approval, |document| {
            document.system.insert(RESTORED.to_owned(), json!(true));
        })?;
    }
    // No process continues a generation. Failing it later would tell webhooks of a failure that may not have happened.
    let now = iso(tx.now()?);
    for generation in tx.list(&marked("generation", RUNNING, usize::MAX))?.items {
        rewrite(tx, Env::new(key), &generation, |document| {
            document.properties["status"] = json!("failed");
            if !document.system.contains_key(records::PURGED) {
                let message = "The generation was running when the backup was taken. Its outcome is unknown.";
                document.properties["error"] =
                    json!({ "code": "GENERATION_INTERRUPTED", "message": message });
            }
            document.system.shift_remove(RUNNING);
            document.system.insert("completed_at".to_owned(), json!(now));
        })?;
        records::end_reply(tx, Env::new(key), &generation)?;
    }
    Ok(())
}

/// The marked objects of a type.
fn marked_objects(tx: &mut dyn DomainTx, type_name: &str) -> Result<Vec<StoredObject>, DomainError> {
    Ok(tx.list(&ListQuery::of_type(type_name))?.items.into_iter().filter(is_marked).collect())
}

/// The paused webhooks and workflows. They have no work that could be discarded, so they can only be resumed.
pub fn paused_definitions(tx: &mut dyn DomainTx) -> Result<Vec<StoredObject>, DomainError> {
    let mut all = marked_objects(tx, "webhook")?;
    all.extend(marked_objects(tx, "workflow")?);
    Ok(all)
}

/// The other records that are paused: triggers, then queued work, then approvals.
pub fn paused(tx: &mut dyn DomainTx) -> Result<Vec<StoredObject>, DomainError> {
    let mut all = marked_objects(tx, "trigger")?;
    for entry in queue::paused(tx)? {
        all.extend(tx.get(&entry.record)?);
    }
    all.extend(tx.list(&marked("approval", PAUSED, usize::MAX))?.items.into_iter().filter(is_marked));
    Ok(all)
}

/// Lets a paused record go on. Events and times that have passed meanwhile are not made up for.
pub fn resume(tx: &mut dyn DomainTx, key: &InstanceKey, id: &str) -> Result<(), DomainError> {
    if let Some(entry) = queue::get(tx, id)? {
        queue::write(tx, &Entry { paused: false, ..entry })?;
    }
    match tx.get(id)?.filter(is_marked) {
        Some(object) => unmark(tx, key, &object),
        None => Ok(()),
    }
}

/// Removes the marks of a pause from an object, and queues its next work.
fn unmark(tx: &mut dyn DomainTx, key: &InstanceKey, object: &StoredObject) -> Result<(), DomainError> {
    let object = rewrite(tx, Env::new(key), object, |document| {
        document.system.retain(|name, _| ![ACTS_FROM, PAUSED_EVENTS, RESTORED].contains(&name.as_str()));
    })?;
    match object.type_name.as_str() {
        "trigger" => reschedule(tx, key, &object),
        "webhook" => audit_feed::restart(tx, key, &object),
        _ => Ok(()),
    }
}

/// Ends a paused record without running it, and without an event. A trigger becomes inactive.
pub fn discard(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    id: &str,
    actor: &ActorId,
) -> Result<(), DomainError> {
    let Some(object) = tx.get(id)? else { return Ok(()) };
    // Schedules and approvals have no queue entry.
    let Some(Entry { kind, .. }) = queue::get(tx, id)? else {
        // A run has neither an entry nor the mark if it was cancelled with its parent.
        return if is_marked(&object) { discard_marked(tx, key, &object, actor) } else { Ok(()) };
    };
    if let Some(state) = Ingestion::from_document(&object)? {
        let failure = (ErrorCode::Canceled.as_str().to_owned(), DISCARDED.to_owned());
        return state.ended(Some(failure)).save(tx, Env::new(key), &object).map(drop);
    }
    let error = json!({ "code": ErrorCode::Canceled.as_str(), "message": DISCARDED });
    match kind {
        Kind::Task => return tasks::discard(tx, Env::new(key), &object, error, actor),
        Kind::Run | Kind::EvalRun => return queued::cancel_as(tx, Env::new(key), object, actor),
        Kind::AuditFeed => return audit_feed::restart(tx, key, &object),
        _ => {}
    }

    // The rest are deliveries and trigger firings, which are recorded as failed.
    queue::remove(tx, id)?;
    let now = iso(tx.now()?);
    rewrite(tx, Env::new(key), &object, |document| {
        let ending = if matches!(kind, Kind::Delivery | Kind::DeliveryRetry) {
            [
                ("status", json!("failed")),
                ("next_attempt_at", Json::Null),
                ("response_body", json!(DISCARDED)),
            ]
        } else {
            document.properties["status"] = json!("failed");
            [("error", error), ("result", Json::Null), ("completed_at", json!(now))]
        };
        document.system.extend(ending.map(|(name, value)| (name.to_owned(), value)));
    })
    .map(drop)
}

/// Discards a paused trigger, which becomes inactive, or a paused approval, which expires.
fn discard_marked(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: &StoredObject,
    actor: &ActorId,
) -> Result<(), DomainError> {
    // A task that waits for the approval stays in its state.
    for task in tasks::awaiting(tx, &object.id)? {
        tasks::release(tx, Env::new(key), &task, DISCARDED, actor)?;
    }
    if object.type_name == "trigger" {
        let inactive = rewrite(tx, Env::new(key), object, |document| {
            clear(document, "active");
            document.properties["active"] = json!(false);
        })?;
        // An inactive trigger is not queued.
        return unmark(tx, key, &inactive);
    }
    withdraw(tx, Env::new(key), object, DISCARDED)
}
