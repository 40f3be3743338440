//! A webhook's position in its project's audit log. A write to the webhook starts or ends its feed.

use crate::automation::{
    names::{AUDIT, AUDIT_ENTRY, asks_for},
    queue::{self, Kind},
};
use crate::pause::lets_through;
use crate::view::iso;
use formwork_core_model::{Json, Timestamp};
use formwork_store_core::{AuditRecord, DomainError, DomainTx, StoredObject, UnreadableRecord};
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};

pub(crate) const CURSOR: &str = "audit_cursor";

/// How far a webhook has been told of the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Cursor {
    /// When it began to ask.
    pub(crate) since: Timestamp,
    /// The last entry that was passed on. Entries have no ids, and pruning changes their positions.
    pub(crate) last: Option<Json>,
}

impl Cursor {
    /// The cursor of a webhook that asks for audit entries.
    pub fn from_webhook(webhook: &StoredObject) -> Result<Option<Self>, UnreadableRecord> {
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

/// An audit entry in the JSON form that the audit log's route returns.
pub(crate) fn shown(record: &AuditRecord) -> Json {
    let AuditRecord { at, actor, project, action, subject, allowed, detail } = record;
    json!({
        "at": iso(*at), "actor": actor, "project_id": project, "action": action, "subject": subject,
        "allowed": allowed, "detail": detail,
    })
}

/// Starts or ends the feed of a webhook, as its properties ask.
pub(crate) fn update_feed(
    tx: &mut dyn DomainTx,
    id: &str,
    properties: &Json,
    system: &mut Map<String, Json>,
) -> Result<(), DomainError> {
    // A webhook that is inactive or paused has no feed.
    let is_live = lets_through(system, AUDIT_ENTRY) && properties["active"] != false;
    if !is_live || !asks_for(properties, AUDIT_ENTRY, AUDIT) {
        system.shift_remove(CURSOR);
        return queue::remove(tx, id);
    }
    // A running feed keeps its position.
    if system.contains_key(CURSOR) {
        return Ok(());
    }
    system.insert(CURSOR.to_owned(), json!(Cursor { since: tx.now()?, last: None }));
    queue::push(tx, Kind::AuditFeed, id)
}
