//! Copies a ledger to a backup, and a backup to an empty ledger.

use super::file::{LAYOUT, Reader, Writer};
use super::layout::tables_of;
use super::restrictions::Restrictions;
use super::{AdminError, BackupHeader, BackupSummary, LaterAccess, Ledger, Revocations};
use crate::sql::SqlTables;
use crate::sql::schema::{creation, migrate_tables};
use crate::{InstanceRecord, Record as _, RestoreRecord, RestoreStage, StoredObject, mark_restored};
use formwork_core_model::{OperationId, Timestamp};
use formwork_store_core::backend::{LeaseTables as _, ObjectTables as _, OperationTables as _, StoreResult};
use serde_json::json;
use std::collections::BTreeMap;
use std::io::{Read, Write};

/// The most records and, roughly, bytes that one statement inserts.
const BATCH: usize = 64;
const BATCH_BYTES: usize = 1 << 20;

/// The result of a restore.
#[derive(Clone, Debug)]
pub struct Restored {
    /// The contents of the backup.
    pub summary: BackupSummary,
    /// The operations that were running. The next recovery settles them by reading, and continues none.
    pub unfinished: Vec<OperationId>,
    /// The number of open reviews, which it has outdated.
    pub outdated_reviews: usize,
    /// The revocations that were taken from a later backup, if one was given.
    pub revocations: Option<Revocations>,
}

impl Ledger {
    /// Writes one consistent snapshot of the ledger, in the format that it has.
    ///
    /// # Errors
    /// There is no ledger, it cannot be read, or the output cannot be written.
    pub fn backup(&mut self, out: impl Write) -> Result<BackupSummary, AdminError> {
        self.snapshot(|tables, format| {
            if format == 0 {
                return Err(AdminError::NoLedger);
            }
            // A backup copies damaged records too, and one is taken before a restore replaces the ledger.
            let instance =
                InstanceRecord::decode_found(tables.object(InstanceRecord::ID)?).unwrap_or_default();
            let header = BackupHeader {
                formwork_backup: LAYOUT,
                version: env!("CARGO_PKG_VERSION").to_owned(),
                format,
                created_at: tables.now()?,
                key_id: instance.map(|record| record.doc.key_id),
                running: tables.count("SELECT COUNT(*) FROM operations WHERE finished_at IS NULL", &[])?,
            };
            let mut writer = Writer::new(out);
            let mut counts = BTreeMap::new();
            writer.line(&header)?;
            for table in tables_of(format)? {
                let mut count = 0;
                writer.table(&table)?;
                table.scan(tables, |_, record| {
                    count += 1;
                    writer.line(record)
                })?;
                counts.insert(table.name, count);
            }
            writer.finish()?;
            Ok(BackupSummary { header, tables: counts })
        })
    }

    /// Checks that the database has no ledger, or one without any record.
    ///
    /// # Errors
    /// [`AdminError::NotEmpty`]; the ledger cannot be read.
    pub fn require_empty(&mut self) -> Result<(), AdminError> {
        self.transaction(require_empty)
    }

    /// Fills an empty ledger from a backup and brings its tables to the newest format, all in one transaction. The records
    /// of an older format still need [`migrate`](Self::migrate). The ledger gets a [`RestoreRecord`], which makes the first
    /// process that opens it pause its work. The credentials that a `later` backup lacks stay revoked.
    ///
    /// # Errors
    /// The ledger is not empty, the backup is damaged, or the store fails; [`AdminError::NotLater`].
    pub fn restore(&mut self, input: impl Read, later: Option<&LaterAccess>) -> Result<Restored, AdminError> {
        let reader = Reader::new(input)?;
        let dialect = self.dialect;
        self.transaction(|tables, format| {
            require_empty(tables, format)?;
            // The tables are created in the backup's format, filled, and only then migrated.
            if format > 0 {
                for table in tables_of(format)? {
                    tables.execute(&format!("DROP TABLE {}", table.name), &[])?;
                }
            }
            for statement in creation(reader.header.format, dialect) {
                tables.execute(&statement, &[])?;
            }
            let mut batch = Vec::new();
            let mut bytes = 0;
            let mut restrictions = Restrictions::default();
            let summary = reader.records(|table, record| {
                let is_last = record.is_none();
                if let Some((record, size)) = record {
                    if later.is_some() {
                        restrictions.note(table, &record);
                    }
                    batch.push(record);
                    bytes += size;
                }
                if is_last || batch.len() >= BATCH || bytes >= BATCH_BYTES {
                    table.insert_all(tables, &std::mem::take(&mut batch))?;
                    bytes = 0;
                }
                Ok(())
            })?;
            migrate_tables(tables.tx, dialect)?;
            let revocations = later
                .map(|later| later.revoke(tables, summary.header.created_at, &restrictions))
                .transpose()?;
            let unfinished = tables.mark_unfinished()?;
            let outdated_reviews = tables.outdate_reviews()?;
            tables.record_restore(summary.header.created_at)?;
            let mut detail = json!({ "taken_at": summary.header.created_at, "unfinished": unfinished });
            if let Some(revocations) = &revocations {
                detail["revoked"] = revocations.revoked.len().into();
                detail["lost_restrictions"] = revocations.lost.len().into();
            }
            if outdated_reviews > 0 {
                detail["outdated_reviews"] = outdated_reviews.into();
            }
            tables.audit_admin("Restore", detail)?;
            Ok(Restored { summary, unfinished, outdated_reviews, revocations })
        })
    }
}

/// Fails if any table but `meta` has a record.
fn require_empty(tables: &mut SqlTables<'_>, format: u32) -> Result<(), AdminError> {
    for table in tables_of(format)?.into_iter().filter(|table| table.name != "meta") {
        let any = format!("SELECT COUNT(*) FROM (SELECT 1 FROM {} LIMIT 1) AS found", table.name);
        if tables.count(&any, &[])? > 0 {
            return Err(AdminError::NotEmpty(table.name));
        }
    }
    Ok(())
}

impl SqlTables<'_> {
    /// Records this restore, in place of any that the backup records.
    fn record_restore(&mut self, taken_at: Timestamp) -> StoreResult<()> {
        let now = self.now()?;
        self.delete_object(RestoreRecord::ID)?;
        self.insert_object(&StoredObject {
            id: RestoreRecord::ID.to_owned(),
            type_name: RestoreRecord::ID.to_owned(),
            project: None,
            doc: json!(RestoreRecord { taken_at, restored_at: now, stage: RestoreStage::Unpaused }),
            version: 1,
            created_at: now,
            updated_at: now,
        })
    }

    /// Marks the open operations as restored and ends their leases, whose owners belong to the original ledger.
    fn mark_unfinished(&mut self) -> StoreResult<Vec<OperationId>> {
        self.execute(
            "UPDATE leases SET owner = 'restored', expires_at = 0 WHERE operation IS NOT NULL",
            &[],
        )?;
        let mut unfinished = Vec::new();
        for (id, record) in self.open_operations()? {
            // Recovery does not continue an operation whose record is damaged either.
            if let Ok(mut record) = record {
                mark_restored(&mut record);
                // The record has no end time, so the operation stays open.
                self.close_operation(&record)?;
            }
            unfinished.push(id);
        }
        Ok(unfinished)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::Access;
    use formwork_rig::TestPostgres;

    #[test]
    fn only_a_snapshot_of_postgresql_may_be_idle_without_a_limit() {
        let Some(server) = TestPostgres::shared() else { return };
        let mut ledger = Ledger::postgres(&server.fresh_database(), Access::Read).unwrap();
        let limit = |tables: &mut SqlTables<'_>, _| {
            let sql = "SELECT current_setting('idle_in_transaction_session_timeout')";
            Ok(tables.all(sql, &[], |row| Ok(row.text(0)?.to_owned()))?)
        };
        assert_eq!(ledger.snapshot(limit).unwrap(), ["0"]);
        assert_eq!(ledger.transaction(limit).unwrap(), ["30s"]);
    }
}
