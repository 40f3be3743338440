//! Sends a project's audit entries to the webhooks that name them.
//!
//! The store writes audit entries itself, so the log is the record of these events. Each such webhook has an entry in the
//! queue, and a cursor that moves in the transaction that writes the deliveries.

use super::notifications::Subscription;
use crate::automation::{
    audit_cursor::{CURSOR, shown, update_feed},
    events::{Event, is_allowed},
    names::AUDIT_ENTRY,
    queue,
    subscriber::SUBSCRIBER,
};
use crate::definition::Env;
use crate::document::Document;
use crate::draft::CHANGED_BY;
use crate::rewrite::rewrite;
use formwork_core_model::{ActorId, InstanceKey, Json};
use formwork_store_core::{AuditRecord, DomainError, DomainTx, ObjectWrite, StoredObject};
use serde_json::json;

pub use crate::automation::audit_cursor::Cursor;

/// Whose permissions decide whether a webhook is told.
pub fn subscriber(webhook: &StoredObject) -> ActorId {
    let system = &webhook.doc["system"];
    system[SUBSCRIBER].as_str().or(system[CHANGED_BY].as_str()).unwrap_or_default().into()
}

/// Lets a webhook's feed go on from now, without the entries that it has missed.
pub(super) fn restart(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    webhook: &StoredObject,
) -> Result<(), DomainError> {
    let document = Document::from_object(webhook)?;
    let opened = document.open(key, &webhook.id);
    let mut system = document.system;
    system.shift_remove(CURSOR);
    queue::remove(tx, &webhook.id)?;
    update_feed(tx, &webhook.id, opened.properties.expose(), &mut system)?;
    rewrite(tx, Env::new(key), webhook, |document| document.system = system).map(drop)
}

/// Moves a webhook's cursor past these entries, oldest first. They are delivered if `permitted` names its subscriber.
pub fn pass_on(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    webhook: &StoredObject,
    records: &[AuditRecord],
    permitted: Option<&ActorId>,
) -> Result<(), DomainError> {
    let (Some(last), Some(cursor), Some(project)) =
        (records.last(), Cursor::from_webhook(webhook)?, &webhook.project)
    else {
        return Ok(());
    };
    let subscription = Subscription { webhook: webhook.id.clone(), subscriber: subscriber(webhook) };
    let event =
        Event { project, name: AUDIT_ENTRY, resource_type: "audit", resource_id: "", data: &Json::Null };
    let opened = Document::from_object(webhook)?.open(env.key, &webhook.id);
    // The webhook's policy is asked once for all entries, with a wildcard as the resource.
    let passes = match opened.properties.expose()["policy_id"].as_str() {
        Some(id) => is_allowed(id, tx.get(id)?.as_ref(), &Event { resource_id: "*", ..event }),
        None => true,
    };
    if passes && permitted == Some(&subscription.subscriber) {
        for record in records {
            let event = Event { resource_id: &record.subject, data: &shown(record), ..event };
            for write in subscription.writes(&event, tx.now()?) {
                if let ObjectWrite::Insert(object) = write {
                    tx.insert(object)?;
                }
            }
        }
    }
    // The cursor moves even if nothing was delivered, so entries that were held back are not sent later.
    let moved = rewrite(tx, env, webhook, |document| {
        document.system.insert(CURSOR.to_owned(), json!(Cursor { last: Some(shown(last)), ..cursor }));
        document.system.insert(SUBSCRIBER.to_owned(), json!(subscription.subscriber));
    });
    moved.map(drop)
}
