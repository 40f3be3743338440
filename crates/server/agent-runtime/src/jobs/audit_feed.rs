//! Turns new audit log entries into deliveries for a webhook that subscribes to `audit.entry_created`. The worker holds
//! a lease, an exclusive claim on this job, while it runs.

use super::lease::{Lease, after};
use crate::{Lineage, Record, Result, Runtime, StoredCaller};
use formwork_model::ProjectId;
use formwork_platform::work::audit_feed::{self, Cursor};
use formwork_platform::work::queue::{self, Kind};
use formwork_store_core::AuditRecord;
use std::collections::VecDeque;
use std::time::Duration;

/// How often the log is read.
const INTERVAL: Duration = Duration::from_secs(2);
/// How many entries are read, and how many are passed on, at once.
const PAGE: usize = 200;

/// Writes the deliveries of the next entries, if the webhook's subscriber may read the log.
pub(super) async fn advance(runtime: &Runtime, lease: &Lease, webhook: Record) -> Result<()> {
    let records = match Cursor::from_webhook(&webhook)? {
        Some(cursor) => unsent(runtime, &webhook.project, &cursor).await?,
        None => Vec::new(),
    };
    let actor = audit_feed::subscriber(&webhook);
    let project = webhook.project;
    let subscriber = StoredCaller { actor, project, lineage: Lineage::default() };
    let may_read = !records.is_empty()
        && match runtime.restore(&subscriber).await {
            Ok(caller) => caller.may_any("audit:ListAuditEntries", &subscriber.project, "audit"),
            Err(error) if error.status == 401 => false,
            Err(error) => return Err(error),
        };
    // A full page means that more entries may be waiting.
    let pause = if records.len() == PAGE { Duration::ZERO } else { INTERVAL };
    lease
        .write(runtime, move |tx, webhook| {
            // Without the permission, the cursor still moves on, but nothing is delivered.
            audit_feed::pass_on(tx.raw, tx.env, &webhook, &records, may_read.then_some(&subscriber.actor))?;
            let due = after(tx.now()?, pause);
            Ok(queue::put(tx.raw, Kind::AuditFeed, &webhook.id, due)?)
        })
        .await
}

/// The first entries after a cursor, oldest first. The log can be read only from its newest entry.
async fn unsent(runtime: &Runtime, project: &ProjectId, cursor: &Cursor) -> Result<Vec<AuditRecord>> {
    let mut oldest = VecDeque::new();
    let mut read = 0;
    let mut first_total = None;
    // Entries that are written meanwhile move the others back by as many places.
    let mut moved = 0;
    loop {
        let page = runtime.reader.audit_log(Some(project), PAGE, read + moved).await?;
        let grown = page.total.saturating_sub(*first_total.get_or_insert(page.total));
        let repeated = grown.saturating_sub(moved);
        let is_last = page.items.len() < PAGE;
        moved = grown;
        for record in page.items.into_iter().skip(repeated) {
            if cursor.is_reached(&record) {
                return Ok(oldest.into());
            }
            read += 1;
            if !cursor.predates(&record) {
                // The log is read newest first, so this keeps the oldest page of unsent entries.
                oldest.push_front(record);
                oldest.truncate(PAGE);
            }
        }
        if is_last {
            return Ok(oldest.into());
        }
    }
}
