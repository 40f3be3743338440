//! Sends a project's audit entries to the webhooks that name them.
//!
//! The store writes audit entries itself, so the log is the record of these events. Each such webhook has an entry in the
//! queue, and a cursor that moves in the transaction that writes the deliveries.

use super::events::{Event, is_allowed};
use super::names::{AUDIT, AUDIT_ENTRY, asks_for};
use super::notifications::{SUBSCRIBER, Subscription};
use super::queue::{self, Kind};
use super::upgraded::{acts_at, lacks_mark};
use crate::{document::Document, draft::CHANGED_BY, rewrite::rewrite, view::iso};
use formwork_core_model::{ActorId, InstanceKey, Json, Timestamp};
use formwork_store_core::{AuditRecord, DomainError, DomainTx, ObjectWrite, StoredObject, UnreadableRecord};
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};

const CURSOR: &str = "audit_cursor";

/// How far a webhook has been told of the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Cursor {
    /// When it began to ask.
    since: Timestamp,
    /// The last entry that was passed on. Entries have no ids, and pruning changes their positions.
    last: Option<Json>,
}

impl Cursor {
    /// The cursor of a webhook that asks for audit entries.
    pub fn of(webhook: &StoredObject) -> Result<Option<Self>, UnreadableRecord> {
        Option::deserialize(&webhook.doc["system"][CURSOR])
            .map_err(|_| UnreadableRecord::at(webhook, "system.audit_cursor"))
    }

    /// Whether a reader that goes back from the newest entry stops at this one.
    pub fn is_reached(&self, record: &AuditRecord) -> bool {
        self.last.as_ref().map_or(record.at < self.since, |last| *last == shown(record))
    }

    /// Whether an entry is from before the webhook asked.
    pub fn predates(&self, record: &AuditRecord) -> bool {
        record.at < self.since
    }
}

/// Whose permissions decide whether a webhook is told.
pub fn subscriber(webhook: &StoredObject) -> ActorId {
    let system = &webhook.doc["system"];
    system[SUBSCRIBER].as_str().or(system[CHANGED_BY].as_str()).unwrap_or_default().into()
}

/// An entry as the audit log's route shows it.
fn shown(record: &AuditRecord) -> Json {
    let AuditRecord { at, actor, project, action, subject, allowed, detail } = record;
    json!({
        "at": iso(*at), "actor": actor, "project_id": project, "action": action, "subject": subject,
        "allowed": allowed, "detail": detail,
    })
}

/// Starts or ends the feed of a webhook, as its properties ask.
pub(crate) fn follow(
    tx: &mut dyn DomainTx,
    id: &str,
    properties: &Json,
    system: &mut Map<String, Json>,
) -> Result<(), DomainError> {
    let is_live = !lacks_mark(system) && acts_at(system, 0) && properties["active"] != false;
    if !is_live || !asks_for(properties, AUDIT_ENTRY, AUDIT) {
        system.shift_remove(CURSOR);
        return queue::remove(tx, id);
    }
    if system.contains_key(CURSOR) {
        return Ok(());
    }
    system.insert(CURSOR.to_owned(), json!(Cursor { since: tx.now()?, last: None }));
    queue::push(tx, Kind::AuditFeed, id)
}

/// Lets a webhook's feed go on from now, without the entries that it has missed.
pub(super) fn restart(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    webhook: &StoredObject,
) -> Result<(), DomainError> {
    let document = Document::of(webhook)?;
    let opened = document.open(key, &webhook.id);
    let mut system = document.system;
    system.shift_remove(CURSOR);
    queue::remove(tx, &webhook.id)?;
    follow(tx, &webhook.id, opened.properties.expose(), &mut system)?;
    rewrite(tx, key, webhook, |document| document.system = system).map(drop)
}

/// Moves a webhook's cursor past these entries, oldest first. They are delivered if `permitted` names its subscriber.
pub fn pass_on(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    webhook: &StoredObject,
    records: &[AuditRecord],
    permitted: Option<&ActorId>,
) -> Result<(), DomainError> {
    let (Some(last), Some(cursor), Some(project)) = (records.last(), Cursor::of(webhook)?, &webhook.project)
    else {
        return Ok(());
    };
    let subscription = Subscription { webhook: webhook.id.clone(), subscriber: subscriber(webhook) };
    let event =
        Event { project, name: AUDIT_ENTRY, resource_type: "audit", resource_id: "", data: &Json::Null };
    let opened = Document::of(webhook)?.open(key, &webhook.id);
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
    let moved = rewrite(tx, key, webhook, |document| {
        document.system.insert(CURSOR.to_owned(), json!(Cursor { last: Some(shown(last)), ..cursor }));
        document.system.insert(SUBSCRIBER.to_owned(), json!(subscription.subscriber));
    });
    moved.map(drop)
}
