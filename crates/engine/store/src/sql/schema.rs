//! The tables in SQL and their versions.

use super::operations::record;
use super::{SqlRow, SqlTables, SqlTx, params, unreadable};
use crate::{HistoryEntry, HistoryKey, StoreError};
use formwork_store_core::backend::{OperationTables as _, StoreResult};

/// The pieces of SQL that differ between the databases.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Dialect {
    /// Text that sorts by its bytes.
    pub(crate) text: &'static str,
    /// A table that is kept in the order of its primary key.
    pub(crate) clustered: &'static str,
    /// A number that is the primary key, without an index beside the table where that can be.
    pub(crate) serial: &'static str,
}

/// The statements that lead from each format to the next. One that was released never changes.
const MIGRATIONS: [&[&str]; 16] = [
    FORMAT_1, FORMAT_2, FORMAT_3, FORMAT_4, FORMAT_5, FORMAT_6, FORMAT_7, FORMAT_8, FORMAT_9, FORMAT_10,
    FORMAT_11, FORMAT_12, FORMAT_13, FORMAT_14, FORMAT_15, FORMAT_16,
];

/// The newest format this program knows.
pub(crate) const KNOWN_FORMAT: u32 = 16;

/// The format of the first release.
const OLDEST_FORMAT: u32 = 3;

const META: &str = "CREATE TABLE IF NOT EXISTS meta (key {text} PRIMARY KEY, value {text} NOT NULL)";

const FORMAT_1: &[&str] = &[
    "CREATE TABLE leases (stack {text} PRIMARY KEY, fence BIGINT NOT NULL, operation {text}, owner {text}, \
     since BIGINT, expires_at BIGINT){clustered}",
    "CREATE INDEX leases_operation ON leases (operation) WHERE operation IS NOT NULL",
    "CREATE TABLE operations (id {text} PRIMARY KEY, number BIGINT NOT NULL UNIQUE, finished_at BIGINT, \
     compacted BIGINT NOT NULL, body {text} NOT NULL)",
    "CREATE INDEX operations_open ON operations (number) WHERE finished_at IS NULL",
    "CREATE INDEX operations_ended ON operations (finished_at, id) WHERE compacted = 0",
    "CREATE TABLE operation_stacks (stack {text}, number BIGINT, operation {text} NOT NULL, \
     PRIMARY KEY (stack, number)){clustered}",
    "CREATE TABLE plans (operation {text} PRIMARY KEY, body {text} NOT NULL)",
    "CREATE TABLE saved_plans (hash {text} PRIMARY KEY, project {text} NOT NULL, created_at BIGINT NOT NULL, \
     plan {text} NOT NULL, slots {text} NOT NULL, request {text} NOT NULL)",
    "CREATE TABLE journal (operation {text}, sequence BIGINT, body {text} NOT NULL, \
     PRIMARY KEY (operation, sequence)){clustered}",
    "CREATE TABLE slots (operation {text}, slot {text}, sealed {text} NOT NULL, \
     PRIMARY KEY (operation, slot))",
    "CREATE TABLE rows (id {text} PRIMARY KEY, stack {text} NOT NULL, label {text} NOT NULL, \
     position BIGINT NOT NULL, revision BIGINT NOT NULL, live BIGINT NOT NULL, going BIGINT NOT NULL, \
     refers BIGINT NOT NULL, body {text} NOT NULL)",
    "CREATE INDEX rows_stack ON rows (stack, position, id)",
    "CREATE TABLE row_refs (from_row {text}, to_row {text}, PRIMARY KEY (from_row, to_row)){clustered}",
    "CREATE INDEX row_refs_to ON row_refs (to_row)",
    "CREATE TABLE row_slots (row_id {text}, slot {text}, sealed {text} NOT NULL, \
     PRIMARY KEY (row_id, slot))",
    "CREATE TABLE events (sequence {serial}, operation {text} NOT NULL, body {text} NOT NULL)",
    "CREATE INDEX events_operation ON events (operation, sequence)",
    "CREATE TABLE objects (id {text} PRIMARY KEY, number BIGINT NOT NULL UNIQUE, type {text} NOT NULL, \
     project {text} NOT NULL, doc {text} NOT NULL, version BIGINT NOT NULL, created_at BIGINT NOT NULL, \
     updated_at BIGINT NOT NULL)",
    "CREATE INDEX objects_type ON objects (type, project, number)",
    "CREATE TABLE object_keys (project {text}, type {text}, key {text}, value {text}, object {text} NOT NULL, \
     PRIMARY KEY (project, type, key, value)){clustered}",
    "CREATE INDEX object_keys_object ON object_keys (object)",
    "CREATE TABLE object_links (from_id {text}, field {text}, to_id {text}, \
     PRIMARY KEY (from_id, field, to_id)){clustered}",
    "CREATE INDEX object_links_to ON object_links (to_id)",
    "CREATE TABLE object_effects (token {text} PRIMARY KEY, outcome {text} NOT NULL)",
    "CREATE TABLE audit (number {serial}, project {text} NOT NULL, at BIGINT NOT NULL, \
     actor {text} NOT NULL, action {text} NOT NULL, subject {text} NOT NULL, allowed BIGINT NOT NULL, \
     detail {text} NOT NULL)",
    "CREATE INDEX audit_project ON audit (project, number)",
];

/// Rows are found by their objects.
const FORMAT_2: &[&str] = &[
    "CREATE TABLE row_objects (row_id {text}, native_id {text}, type {text}, \
     PRIMARY KEY (row_id, native_id, type)){clustered}",
    "CREATE INDEX row_objects_native ON row_objects (native_id, type)",
];

/// A project's operations in their order.
const FORMAT_3: &[&str] =
    &["CREATE TABLE project_operations (project {text}, number BIGINT, operation {text} NOT NULL, \
     PRIMARY KEY (project, number)){clustered}"];

/// The tables stay as they are. Records have members that an older program would drop when it rewrites them, and plans
/// have moves that it would recover as mere renames, so it must not open the store. The scope of a target is a record
/// that `control` adds when it first reaches the target.
const FORMAT_4: &[&str] = &[];

/// Text that records share. Records from before stay as they are.
const FORMAT_5: &[&str] =
    &["CREATE TABLE blobs (id {serial}, hash {text} NOT NULL UNIQUE, body {text} NOT NULL)"];

/// The tables stay as they are. An older program would ignore what the safety laws keep in rows, plans and journals, and
/// could then delete an object that a resource still has.
const FORMAT_6: &[&str] = &[];

/// The tables stay as they are. An older program would accept credentials that have expired or were revoked, and would
/// start the work that a restore has paused.
const FORMAT_7: &[&str] = &[];

/// History entries; [`list_operations`] adds those that find an older operation by its stacks. An older program would also
/// revert the changes that a resource ignores, and could not read the documents and operations in references.
const FORMAT_8: &[&str] = &[
    "CREATE TABLE history (key {text}, number BIGINT, body {text} NOT NULL, \
     PRIMARY KEY (key, number)){clustered}",
    "CREATE INDEX history_number ON history (number)",
];

/// The tables stay as they are. An older program would resume the deletes of any project's interrupted operation, and would
/// ignore the safeguards and the secrecy that records keep.
const FORMAT_9: &[&str] = &[];

/// The tables stay as they are. An older program would resume a restore without checking its result, and would drop a
/// target's `place` and a resource's newer options.
const FORMAT_10: &[&str] = &[];

/// The types that each stack has at each target, with each row's share in that, and the links that index the records of stacks.
/// An older program could also not decode a plan that creates a lost object again, and would resume others without reading
/// the objects that name a replaced one.
const FORMAT_11: &[&str] = &[
    "ALTER TABLE rows ADD COLUMN targets {text} NOT NULL DEFAULT '[]'",
    "CREATE TABLE stack_targets (stack {text}, target {text}, type {text}, resources BIGINT NOT NULL, \
     PRIMARY KEY (stack, target, type)){clustered}",
    "CREATE INDEX stack_targets_target ON stack_targets (target)",
    "CREATE INDEX stack_targets_type ON stack_targets (type)",
];

/// The tables stay as they are, and the records are [converted](Stage::Records). An older program would ignore the addresses
/// that a target's record keeps for its stacks, and could then delete the objects of another server.
const FORMAT_12: &[&str] = &[];

/// The tables stay as they are. An older program would ignore the input files of plans, and upload whatever is on disk.
const FORMAT_13: &[&str] = &[];

/// The tables stay as they are. An older program would delete a stack that is declared without resources, with its outputs
/// and policies.
const FORMAT_14: &[&str] = &[];

/// The tables stay as they are, and the response to a row's last write is its baseline. An older program's next write would
/// forget the drift of the properties that it leaves alone.
const FORMAT_15: &[&str] = &[];

/// The tables stay as they are. An older program would give the readers of a destroyed root its retired state, and resume an
/// operation with other providers than a root's lock file has.
const FORMAT_16: &[&str] = &[];

/// The statements that make the empty tables of a format.
pub(super) fn creation(format: u32, dialect: Dialect) -> impl Iterator<Item = String> {
    let migrations = MIGRATIONS.into_iter().take(format as usize).flatten();
    std::iter::once(&META).chain(migrations).map(move |statement| spelled(statement, dialect))
}

/// The work that is left of a migration. The table `meta` holds it, so it survives a kill and is part of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// The records have their old shapes. Converting them needs the instance key.
    Records,
    /// The database's free space may still hold the old records.
    Remains,
    Done,
}

impl Stage {
    pub(super) fn read(tx: &mut dyn SqlTx) -> StoreResult<Self> {
        let sql = "SELECT value FROM meta WHERE key = 'migration'";
        let of_row =
            |row: &dyn SqlRow| Ok(if row.text(0)? == "remains" { Self::Remains } else { Self::Records });
        Ok(SqlTables::new(tx).one(sql, &[], of_row)?.unwrap_or(Self::Done))
    }

    pub(super) fn write(self, tx: &mut dyn SqlTx) -> StoreResult<()> {
        match self {
            Self::Records => set_meta(tx, "migration", "records"),
            Self::Remains => set_meta(tx, "migration", "remains"),
            Self::Done => tx.execute("DELETE FROM meta WHERE key = 'migration'", &[]),
        }
    }
}

fn set_meta(tx: &mut dyn SqlTx, key: &str, value: &str) -> StoreResult<()> {
    let sql = "INSERT INTO meta (key, value) VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = excluded.value";
    tx.execute(sql, params![key, value])
}

/// Creates the tables of a new store, and refuses one that still needs a migration. To be called within a transaction
/// that no other writer can have at the same time.
pub(crate) fn create_or_check(tx: &mut dyn SqlTx, dialect: Dialect) -> StoreResult<()> {
    tx.execute(&spelled(META, dialect), &[])?;
    match require_known_format(tx)? {
        0 => migrate_tables(tx, dialect),
        _ if is_current(tx)? => Ok(()),
        _ => Err(StoreError::Unmigrated),
    }
}

/// Whether the store has the newest format, and its migration is finished.
pub(super) fn is_current(tx: &mut dyn SqlTx) -> StoreResult<bool> {
    Ok((require_known_format(tx)?, Stage::read(tx)?) == (KNOWN_FORMAT, Stage::Done))
}

/// Brings the tables to the newest format, and notes that their records are still to be converted.
pub(super) fn migrate_tables(tx: &mut dyn SqlTx, dialect: Dialect) -> StoreResult<()> {
    let found = require_known_format(tx)?;
    let missing = MIGRATIONS.iter().skip(found as usize);
    for statement in missing.copied().flatten() {
        tx.execute(&spelled(statement, dialect), &[])?;
    }
    // A table that a later format added is filled from the existing records.
    if (OLDEST_FORMAT..8).contains(&found) {
        list_operations(tx)?;
    }
    if (OLDEST_FORMAT..11).contains(&found) {
        let mut tables = SqlTables::new(tx);
        tables.index_targets()?;
        tables.index_stacks()?;
    }
    if (OLDEST_FORMAT..KNOWN_FORMAT).contains(&found) {
        Stage::Records.write(tx)?;
    }
    set_meta(tx, "format", &KNOWN_FORMAT.to_string())
}

/// Lists the operations of a store of an older format by stack, except those that can't be read.
fn list_operations(tx: &mut dyn SqlTx) -> StoreResult<()> {
    let sql = "SELECT id, body FROM operations WHERE id > $1";
    SqlTables::new(tx).for_each_by_id(sql, record, |tables, _, record| {
        let Ok(record) = record else { return Ok(()) };
        let mut entries = HistoryEntry::of_stacks(&record);
        entries.push(HistoryEntry::mark(HistoryKey::of_unindexed(&record.project)));
        tables.insert_history(&record.id, &entries)
    })
}

/// The store's format, if this program knows it; 0 for one that has no tables yet.
pub(super) fn require_known_format(tx: &mut dyn SqlTx) -> StoreResult<u32> {
    let sql = "SELECT value FROM meta WHERE key = 'format'";
    let parse =
        |row: &dyn SqlRow| row.text(0)?.parse::<u32>().map_err(|error| unreadable("meta", "format", &error));
    match SqlTables::new(tx).one(sql, &[], parse)?.unwrap_or(0) {
        found if found > KNOWN_FORMAT => Err(StoreError::Newer { found, known: KNOWN_FORMAT }),
        found @ 1..OLDEST_FORMAT => Err(StoreError::Unreleased { found }),
        found => Ok(found),
    }
}

/// Fills in a statement's placeholders for one database.
fn spelled(statement: &str, dialect: Dialect) -> String {
    let Dialect { text, clustered, serial } = dialect;
    statement.replace("{text}", text).replace("{clustered}", clustered).replace("{serial}", serial)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_known_format_is_the_last_migration() {
        assert_eq!(KNOWN_FORMAT as usize, MIGRATIONS.len());
    }
}
