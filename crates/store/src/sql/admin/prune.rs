//! Deletes history: finished operations, saved plans and, on request, audit records, usage events and deliveries.

use super::prune_records::{DELIVERY, FIRING, USAGE_EVENT};
use super::{AdminError, Ledger};
use crate::sql::schema::KNOWN_FORMAT;
use crate::sql::{SqlTables, params};
use formwork_core_model::Timestamp;
use formwork_store_core::backend::{LeaseTables as _, ObjectTables as _, Stored};
use serde::Serialize;
use serde_json::json;
use std::time::Instant;

/// How many operations, and how many other records, one transaction deletes.
const OPERATIONS: usize = 20;
const RECORDS: usize = 2_000;

/// The operations that may go. The last one of each stack that has resources stays, since policies count from it. So do
/// those with the highest number and the newest event: the next numbers are derived from them.
const PRUNABLE: &str = "FROM operations WHERE finished_at < $1 \
    AND number < (SELECT MAX(number) FROM operations) \
    AND id NOT IN (SELECT operation FROM events WHERE sequence = (SELECT MAX(sequence) FROM events)) \
    AND number NOT IN (SELECT MAX(number) FROM operation_stacks s GROUP BY stack \
        HAVING EXISTS (SELECT 1 FROM rows r WHERE r.stack = s.stack AND r.live = 1))";

/// What to prune.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command")]
pub struct Prune {
    /// The age in milliseconds, by the store's clock, beyond which history is deleted.
    pub older_than_millis: u64,
    /// Whether audit records are deleted too.
    pub audit: bool,
    /// Whether usage events are deleted too.
    pub usage: bool,
    /// Whether finished webhook deliveries and trigger firings are deleted too.
    pub deliveries: bool,
    /// Whether to count only.
    pub dry_run: bool,
}

/// What was pruned, or would be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Pruned {
    /// Operations, each with its plan, journal and events.
    pub operations: usize,
    /// Saved plans.
    pub saved_plans: usize,
    /// Audit records.
    pub audit_records: usize,
    /// Usage events.
    pub usage_events: usize,
    /// Webhook deliveries.
    pub deliveries: usize,
    /// Trigger firings.
    pub firings: usize,
}

impl Ledger {
    /// Deletes old history in short transactions, so that servers can go on working. If it is interrupted, each
    /// operation is either whole or gone.
    ///
    /// # Errors
    /// There is no ledger of the current format, a record is damaged, or the store fails.
    pub fn prune(&mut self, prune: Prune) -> Result<Pruned, AdminError> {
        let (before, found) = self.snapshot(|tables, format| match format {
            0 => Err(AdminError::NoLedger),
            KNOWN_FORMAT => {
                let age = i64::try_from(prune.older_than_millis).unwrap_or(i64::MAX);
                let before = Timestamp(tables.now()?.0.saturating_sub(age));
                Ok((before, tables.prunable(before, prune.audit)?))
            }
            older => Err(AdminError::Outdated(older)),
        })?;
        let mut records = |is_asked: bool, type_name: &str| {
            if is_asked { self.prune_records(type_name, before, prune.dry_run) } else { Ok(0) }
        };
        let found = Pruned {
            usage_events: records(prune.usage, USAGE_EVENT)?,
            deliveries: records(prune.deliveries, DELIVERY)?,
            firings: records(prune.deliveries, FIRING)?,
            ..found
        };
        if prune.dry_run {
            return Ok(found);
        }
        let operations = self.repeat(|tables| tables.prune_operations(before))?;
        let saved_plans =
            self.repeat(|tables| tables.prune_table("saved_plans", "hash", "created_at", before))?;
        let audit_records = if prune.audit {
            self.repeat(|tables| tables.prune_table("audit", "number", "at", before))?
        } else {
            0
        };
        let pruned = Pruned { operations, saved_plans, audit_records, ..found };
        if pruned != Pruned::default() {
            let detail = json!({ "before": before, "deleted": pruned });
            self.taking_turns(|tables| tables.audit_admin("Prune", detail))?;
        }
        self.sweep_blobs()?;
        Ok(pruned)
    }

    /// Deletes the old records of a type that nothing needs, or only counts them.
    fn prune_records(
        &mut self,
        type_name: &str,
        before: Timestamp,
        dry_run: bool,
    ) -> Result<usize, AdminError> {
        let (mut next, mut total) = (Some(0), 0);
        while let Some(after) = next {
            let (following, ids) = if dry_run {
                self.snapshot(|tables, _| Ok(tables.finished_records(type_name, before, after)?))?
            } else {
                self.taking_turns(|tables| {
                    let (following, ids) = tables.finished_records(type_name, before, after)?;
                    ids.iter().try_for_each(|id| tables.delete_object(id).map(drop))?;
                    Ok((following, ids))
                })?
            };
            (next, total) = (following, total + ids.len());
        }
        Ok(total)
    }

    /// Repeats a transaction until it deletes nothing.
    fn repeat(&mut self, batch: impl Fn(&mut SqlTables<'_>) -> Stored<usize>) -> Result<usize, AdminError> {
        let mut total = 0;
        loop {
            match self.taking_turns(&batch)? {
                0 => return Ok(total),
                count => total += count,
            }
        }
    }

    /// Runs one transaction of a series, and then leaves other writers as much time as it took.
    pub(super) fn taking_turns<T>(
        &mut self,
        job: impl FnOnce(&mut SqlTables<'_>) -> Stored<T>,
    ) -> Result<T, AdminError> {
        let began = Instant::now();
        let done = self.transaction(|tables, _| Ok(job(tables)?))?;
        std::thread::sleep(began.elapsed());
        Ok(done)
    }
}

/// Deletes the history entries that are true only together with all later ones of their stacks, where an operation
/// between `$1` and `$2` was pruned after them. They would name the wrong origin of a property, or the wrong earlier state.
const BEFORE_A_GAP: &str = "DELETE FROM history WHERE number IN (\
    SELECT kept.number FROM operation_stacks gone \
    JOIN operation_stacks kept ON kept.stack = gone.stack AND kept.number < gone.number \
    WHERE gone.number BETWEEN $1 AND $2 AND NOT EXISTS (SELECT 1 FROM operations o WHERE o.number = gone.number)) \
    AND (key LIKE 'created/%' OR key LIKE 'property/%' OR key LIKE 'earlier/%' OR key LIKE 'unindexed/%')";

impl SqlTables<'_> {
    fn prunable(&mut self, before: Timestamp, audit: bool) -> Stored<Pruned> {
        let mut count = |from: &str| self.count(&format!("SELECT COUNT(*) {from}"), params![before]);
        Ok(Pruned {
            operations: count(PRUNABLE)?,
            saved_plans: count("FROM saved_plans WHERE created_at < $1")?,
            audit_records: if audit { count("FROM audit WHERE at < $1")? } else { 0 },
            ..Pruned::default()
        })
    }

    fn prune_operations(&mut self, before: Timestamp) -> Stored<usize> {
        let sql = format!("SELECT id, number {PRUNABLE} ORDER BY number LIMIT $2");
        let found =
            self.all(&sql, params![before, OPERATIONS], |row| Ok((row.text(0)?.to_owned(), row.number(1)?)))?;
        let (Some((_, first)), Some((_, last))) = (found.first(), found.last()) else { return Ok(0) };
        for (id, number) in &found {
            self.execute("DELETE FROM history WHERE number = $1", params![*number])?;
            for table in ["plans", "journal", "events", "slots"] {
                self.execute(&format!("DELETE FROM {table} WHERE operation = $1"), params![id])?;
            }
            self.execute("DELETE FROM operations WHERE id = $1", params![id])?;
        }
        self.execute(BEFORE_A_GAP, params![*first, *last])?;
        for table in ["operation_stacks", "project_operations"] {
            let sql = format!(
                "DELETE FROM {table} WHERE number BETWEEN $1 AND $2 \
                 AND NOT EXISTS (SELECT 1 FROM operations o WHERE o.number = {table}.number)"
            );
            self.execute(&sql, params![*first, *last])?;
        }
        Ok(found.len())
    }

    fn prune_table(&mut self, table: &str, key: &str, time: &str, before: Timestamp) -> Stored<usize> {
        let sql = format!(
            "DELETE FROM {table} WHERE {key} IN (SELECT {key} FROM {table} WHERE {time} < $1 LIMIT $2)"
        );
        Ok(usize::try_from(self.execute(&sql, params![before, RECORDS])?).unwrap_or(usize::MAX))
    }
}
