//! Deletes history: finished operations, saved plans, unused input files and, on request, audit records and old objects.

use super::{AdminError, Ledger};
use crate::DeletionRules;
use crate::sql::schema::{KNOWN_FORMAT, Stage};
use crate::sql::{SqlTables, params};
use formwork_core_model::Timestamp;
use formwork_store_core::backend::{LeaseTables as _, ObjectTables as _, StoreResult, domain_tx};
use formwork_store_core::{FileVersions, Record as _, StoredFile};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Instant;

/// How many operations, and how many other records, one transaction deletes.
const OPERATIONS: usize = 20;
const RECORDS: usize = 2_000;
/// How many objects one transaction reads.
const OBJECTS: usize = 500;

/// The operations that may go. The last one of each stack that has resources stays, since policies count from it. So do
/// those with the highest number and the newest event: the next numbers are derived from them.
const PRUNABLE: &str = "FROM operations WHERE finished_at < $1 \
    AND number < (SELECT MAX(number) FROM operations) \
    AND id NOT IN (SELECT operation FROM events WHERE sequence = (SELECT MAX(sequence) FROM events)) \
    AND number NOT IN (SELECT MAX(number) FROM operation_stacks s GROUP BY stack \
        HAVING EXISTS (SELECT 1 FROM rows r WHERE r.stack = s.stack AND r.live = 1))";

/// The options of pruning.
#[derive(Clone, Copy, Debug, Default)]
pub struct Prune<'a> {
    /// The age in milliseconds, by the store's clock, beyond which history is deleted.
    pub older_than_millis: u64,
    /// Whether audit records are deleted too.
    pub audit: bool,
    /// Those of the rules' prunable types whose objects are deleted too.
    pub object_types: &'a [&'a str],
    /// Whether to count only.
    pub dry_run: bool,
}

/// The numbers of records that were pruned, or would be in a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pruned {
    /// Operations, each with its plan, journal and events.
    pub operations: usize,
    /// Saved plans.
    pub saved_plans: usize,
    /// Input files that none of a resource's last versions has.
    pub input_files: usize,
    /// Audit records.
    pub audit_records: usize,
    /// Objects, by type. A type without any is left out.
    pub objects: BTreeMap<&'static str, usize>,
}

impl Pruned {
    /// The number of objects of a type.
    pub fn objects_of(&self, type_name: &str) -> usize {
        self.objects.get(type_name).copied().unwrap_or(0)
    }
}

impl Ledger {
    /// Deletes old history in short transactions, so that servers can go on working. If it is interrupted, each
    /// operation is either whole or gone.
    ///
    /// # Errors
    /// There is no ledger of the current format, a record is damaged, or the store fails.
    pub fn prune(&mut self, prune: Prune<'_>, rules: &dyn DeletionRules) -> Result<Pruned, AdminError> {
        let (before, mut found) = self.snapshot(|tables, format| match format {
            0 => Err(AdminError::NoLedger),
            KNOWN_FORMAT if Stage::read(tables.tx)? == Stage::Done => {
                let age = i64::try_from(prune.older_than_millis).unwrap_or(i64::MAX);
                let before = Timestamp(tables.now()?.0.saturating_sub(age));
                Ok((before, tables.prunable(before, prune.audit)?))
            }
            older => Err(AdminError::Outdated(older)),
        })?;
        for prunable in rules.prunable_types() {
            if prune.object_types.contains(&prunable.type_name) {
                let count = self.prune_objects(rules, prunable.type_name, before, prune.dry_run)?;
                if count > 0 {
                    found.objects.insert(prunable.type_name, count);
                }
            }
        }
        if prune.dry_run {
            return Ok(found);
        }
        // A review's outcome is that of its operation, so it is copied before the operation is deleted.
        if found.operations > 0 {
            let reviews = self.snapshot(|tables, _| Ok(tables.reviews_without_outcome()?))?;
            for ids in reviews.chunks(OBJECTS) {
                self.taking_turns(|tables| ids.iter().try_for_each(|id| tables.keep_review_outcome(id)))?;
            }
        }
        let operations = self.repeat(|tables| tables.prune_operations(before))?;
        let saved_plans =
            self.repeat(|tables| tables.prune_table("saved_plans", "hash", "created_at", before))?;
        let input_files = self.repeat(|tables| tables.prune_input_files(before))?;
        let audit_records = if prune.audit {
            self.repeat(|tables| tables.prune_table("audit", "number", "at", before))?
        } else {
            0
        };
        let pruned = Pruned { operations, saved_plans, input_files, audit_records, ..found };
        if pruned != Pruned::default() {
            let mut deleted = json!({ "operations": operations, "saved_plans": saved_plans, "audit_records": audit_records });
            deleted["input_files"] = input_files.into();
            for prunable in rules.prunable_types() {
                deleted[prunable.counted_as] = pruned.objects_of(prunable.type_name).into();
            }
            let detail = json!({ "before": before, "deleted": deleted });
            self.taking_turns(|tables| tables.audit_admin("Prune", detail))?;
        }
        self.sweep_blobs()?;
        Ok(pruned)
    }

    /// Deletes the old objects of a type that nothing needs, or only counts them.
    fn prune_objects(
        &mut self,
        rules: &dyn DeletionRules,
        type_name: &str,
        before: Timestamp,
        dry_run: bool,
    ) -> Result<usize, AdminError> {
        let mut next = Some(0);
        let mut total = 0;
        while let Some(after) = next {
            let (following, ids) = if dry_run {
                self.snapshot(|tables, _| Ok(tables.prunable_objects(rules, type_name, before, after)?))?
            } else {
                self.taking_turns(|tables| {
                    let (following, ids) = tables.prunable_objects(rules, type_name, before, after)?;
                    ids.iter().try_for_each(|id| tables.delete_object(id))?;
                    Ok((following, ids))
                })?
            };
            next = following;
            total += ids.len();
        }
        Ok(total)
    }

    /// Repeats a transaction until it deletes nothing.
    fn repeat(
        &mut self,
        batch: impl Fn(&mut SqlTables<'_>) -> StoreResult<usize>,
    ) -> Result<usize, AdminError> {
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
        job: impl FnOnce(&mut SqlTables<'_>) -> StoreResult<T>,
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

/// The condition that `v` lists the input files of a row which has been gone since before `$1`. An unfinished operation may
/// still create that row.
fn is_of_gone_row() -> String {
    format!(
        "v.type = '{}' AND v.updated_at < $1 \
         AND NOT EXISTS (SELECT 1 FROM rows r WHERE r.id = substr(v.id, {}) AND r.live = 1) \
         AND NOT EXISTS (SELECT 1 FROM operations WHERE finished_at IS NULL)",
        FileVersions::TYPE,
        FileVersions::ID_PREFIX.len() + 1
    )
}

/// The input files `f` that no other list has.
fn unused_files() -> String {
    format!(
        "FROM objects f WHERE f.type = '{}' AND NOT EXISTS \
         (SELECT 1 FROM object_links l JOIN objects v ON v.id = l.from_id WHERE l.to_id = f.id AND NOT ({}))",
        StoredFile::TYPE,
        is_of_gone_row()
    )
}

impl SqlTables<'_> {
    /// Deletes the lists of the rows that are gone, and one batch of unused input files. Returns the number of files.
    fn prune_input_files(&mut self, before: Timestamp) -> StoreResult<usize> {
        let mut delete = |sql: String| -> StoreResult<usize> {
            let ids = self.all(&sql, params![before], |row| Ok(row.text(0)?.to_owned()))?;
            ids.iter().try_for_each(|id| self.delete_object(id))?;
            Ok(ids.len())
        };
        delete(format!("SELECT v.id FROM objects v WHERE {}", is_of_gone_row()))?;
        delete(format!("SELECT f.id {} LIMIT {OPERATIONS}", unused_files()))
    }

    /// Counts the operations, saved plans, input files and, with `audit`, audit records that pruning would delete.
    fn prunable(&mut self, before: Timestamp, audit: bool) -> StoreResult<Pruned> {
        let mut count = |from: &str| self.count(&format!("SELECT COUNT(*) {from}"), params![before]);
        Ok(Pruned {
            operations: count(PRUNABLE)?,
            saved_plans: count("FROM saved_plans WHERE created_at < $1")?,
            input_files: count(&unused_files())?,
            audit_records: if audit { count("FROM audit WHERE at < $1")? } else { 0 },
            ..Pruned::default()
        })
    }

    /// Reads the next objects of a type that were last changed before a time, from the number `after`. Returns the
    /// number to go on from, unless none is left, and the ids of those that nothing needs.
    fn prunable_objects(
        &mut self,
        rules: &dyn DeletionRules,
        type_name: &str,
        before: Timestamp,
        after: u64,
    ) -> StoreResult<(Option<u64>, Vec<String>)> {
        let sql = "SELECT id, number FROM objects WHERE type = $1 AND updated_at < $2 AND number > $3 \
                   ORDER BY number LIMIT $4";
        let found: Vec<(String, u64)> = self.all(sql, params![type_name, before, after, OBJECTS], |row| {
            Ok((row.text(0)?.to_owned(), row.number(1)?))
        })?;
        let mut old = Vec::new();
        for (id, _) in &found {
            old.extend(self.object(id)?);
        }
        let next = found.last().map(|(_, number)| *number);
        Ok((next, rules.prunable(&mut domain_tx(self), old)?))
    }

    /// Deletes one batch of the oldest prunable operations, with all their records. Returns their number.
    fn prune_operations(&mut self, before: Timestamp) -> StoreResult<usize> {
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
            // The report of its restore.
            self.delete_object(&format!("rsr_{id}"))?;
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

    /// Deletes one batch of a table's records whose column `time` is before `before`. `key` is its primary key's
    /// column.
    fn prune_table(&mut self, table: &str, key: &str, time: &str, before: Timestamp) -> StoreResult<usize> {
        let sql = format!(
            "DELETE FROM {table} WHERE {key} IN (SELECT {key} FROM {table} WHERE {time} < $1 LIMIT $2) RETURNING 1"
        );
        Ok(self.all(&sql, params![before, RECORDS], |_| Ok(()))?.len())
    }
}
