//! The tables of a store, as typed primitives within one transaction.
//!
//! The rules in `rules/` are written once against these traits. A backend only stores and finds records.
//!
//! An effect is the stored outcome of a job on objects.

use crate::{
    AuditRecord, FoundEntry, HistoryEntry, HistoryKey, KeyRange, LeaseHolder, Link, ListQuery, OwnedObject,
    Page, Referrer, SavedPlan, StoreError, StoredObject, TargetUse, TypeAtTarget, UniqueKey, UseFilter,
};
use formwork_core_model::{
    ClientToken, Event, Fence, IntentKind, JournalEntry, Json, Label, OperationId, OperationRecord, Plan,
    PlanHash, ProjectId, Row, RowId, RowStatus, Sealed, SlotId, StackId, TargetName, Timestamp, TypeName,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The result of a table operation.
pub type StoreResult<T> = Result<T, StoreError>;

/// The steps of a [rehearsal](LeaseTables::rehearse).
pub type Rehearsal<'a> = &'a mut dyn FnMut(&mut dyn Tables) -> StoreResult<()>;

/// The lease of a stack, or of another [`Lock`](crate::Lock). A stack's fence is kept when the lease is released.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lease {
    /// The stack.
    pub stack: StackId,
    /// The fencing token, which increases each time the lease is granted.
    pub fence: Fence,
    /// The unfinished operation that holds the stack. It remains the holder until it finishes, even after the
    /// lease has expired.
    pub holder: Option<LeaseHolder>,
}

/// The columns of a row that can be read without decoding it, so that a damaged row can be overwritten.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowHead {
    /// The row's id.
    pub id: RowId,
    /// The stack.
    pub stack: StackId,
    /// The row's label.
    pub label: Label,
    /// The row's position in its stack.
    pub position: u32,
    /// The number of times the row has been written.
    pub revision: u64,
    /// Whether the row is deleted or being deleted ([`is_going`]).
    pub going: bool,
    /// Whether it refers to other rows.
    pub refers: bool,
    /// Its entries in the index of targets.
    pub targets: Vec<TypeAtTarget>,
}

/// Whether an update keeps the stack and position of a row. Most updates do, and can skip the index on
/// those two columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowPlacement {
    /// Both are unchanged.
    Kept,
    /// At least one has changed.
    Moved,
}

impl RowHead {
    /// Compares the stored stack and position with those of the new version of the row.
    pub fn placement(&self, row: &Row) -> RowPlacement {
        if self.stack == row.stack && self.position == row.position {
            RowPlacement::Kept
        } else {
            RowPlacement::Moved
        }
    }
}

/// Whether a row is a tombstone or is about to become one, through a delete or the rollback of a create.
pub fn is_going(row: &Row) -> bool {
    let goes = |kind| matches!(kind, IntentKind::Delete | IntentKind::Undo);
    row.status == RowStatus::Deleted || row.intent.as_ref().is_some_and(|intent| goes(intent.kind))
}

/// Leases, the clock by which they expire, and the transaction itself.
pub trait LeaseTables {
    /// Returns the store's time, which may be constant within a transaction.
    fn now(&mut self) -> StoreResult<Timestamp>;
    /// Whether stale fences are rejected. Only the simulator's mutation check turns this off.
    fn enforces_fences(&self) -> bool {
        true
    }
    /// Announces the reads that are about to follow, so that a distant database can fetch them in one round trip. It
    /// runs `steps` on tables in which no write has an effect, and a read finds only what was fetched for an earlier
    /// rehearsal. It ignores their error. Other backends do not run them.
    ///
    /// No result depends on it: a read that was not announced, or whose table was written since, costs a round trip.
    fn rehearse(&mut self, _steps: Rehearsal<'_>) {}
    /// Returns the lease of a stack, if it has ever been granted.
    fn lease(&mut self, stack: &StackId) -> StoreResult<Option<Lease>>;
    /// Returns the leases of an operation, sorted by stack.
    fn leases_of(&mut self, operation: &OperationId) -> StoreResult<Vec<Lease>>;
    /// Returns the leases that have a holder, sorted by operation and stack.
    fn held_leases(&mut self) -> StoreResult<Vec<Lease>>;
    /// Inserts or replaces a lease.
    fn put_lease(&mut self, lease: &Lease) -> StoreResult<()>;
    /// Deletes a lease with its fence.
    fn delete_lease(&mut self, stack: &StackId) -> StoreResult<()>;
}

/// Operations with their plans, journals and encrypted inputs.
pub trait OperationTables {
    /// Returns the record of an operation.
    fn operation(&mut self, id: &OperationId) -> StoreResult<Option<OperationRecord>>;
    /// Inserts an operation and its plan.
    fn insert_operation(&mut self, record: &OperationRecord, plan: &Arc<Plan>) -> StoreResult<()>;
    /// Replaces the record of an operation with its final version.
    fn close_operation(&mut self, record: &OperationRecord) -> StoreResult<()>;
    /// Returns a page of a stack's operations, oldest first.
    fn operations(
        &mut self,
        stack: &StackId,
        limit: usize,
        offset: usize,
    ) -> StoreResult<Page<OperationRecord>>;
    /// Returns a project's operations numbered below `before`, newest first, with their numbers.
    fn latest_operations(
        &mut self,
        project: &ProjectId,
        before: Option<u64>,
        limit: usize,
    ) -> StoreResult<Vec<(u64, StoreResult<OperationRecord>)>>;
    /// Returns the unfinished operations, oldest first. Each has its own result, so that an unreadable record
    /// does not hide the others.
    fn open_operations(&mut self) -> StoreResult<Vec<(OperationId, StoreResult<OperationRecord>)>>;
    /// Returns the operations that ended before `before` and still have a journal, earliest end first.
    fn compactable(&mut self, before: Timestamp, most: usize) -> StoreResult<Vec<OperationId>>;
    /// Deletes the journal and slots of a finished operation and marks it as compacted.
    fn drop_history(&mut self, operation: &OperationId) -> StoreResult<()>;

    /// Inserts history entries of a stored operation.
    fn insert_history(&mut self, operation: &OperationId, entries: &[HistoryEntry]) -> StoreResult<()>;
    /// Returns the history entries with a key whose operations are numbered below `before`, newest first.
    fn history(
        &mut self,
        key: &HistoryKey,
        before: Option<u64>,
        limit: usize,
    ) -> StoreResult<Vec<FoundEntry>>;
    /// Returns the history entry of an operation.
    fn history_of(&mut self, operation: &OperationId, key: &HistoryKey) -> StoreResult<Option<Json>>;

    /// Returns the plan of an operation.
    fn plan(&mut self, operation: &OperationId) -> StoreResult<Option<Arc<Plan>>>;
    /// Returns the plan of an operation, in which very large strings may be empty.
    fn plan_outline(&mut self, operation: &OperationId) -> StoreResult<Option<Arc<Plan>>> {
        self.plan(operation)
    }
    /// Returns the saved plan with this hash.
    fn saved_plan(&mut self, hash: &PlanHash) -> StoreResult<Option<SavedPlan>>;
    /// Deletes saved plans that were created before `before` or are not among the newest `keep`. Deletes the
    /// oldest first, and roughly `most` at most.
    fn forget_plans(&mut self, before: Timestamp, keep: usize, most: usize) -> StoreResult<()>;
    /// Inserts or replaces a saved plan.
    fn save_plan(&mut self, plan: &SavedPlan) -> StoreResult<()>;

    /// Returns the number of the journal's next entry.
    fn next_sequence(&mut self, operation: &OperationId) -> StoreResult<u64>;
    /// Appends consecutive entries of one operation. A backend may store several as one record.
    fn append_entries(&mut self, entries: &[JournalEntry]) -> StoreResult<()>;
    /// Returns the journal of an operation, in order.
    fn journal(&mut self, operation: &OperationId) -> StoreResult<Vec<JournalEntry>>;

    /// Returns the encrypted inputs of an operation.
    fn slots(&mut self, operation: &OperationId) -> StoreResult<Vec<(SlotId, Sealed)>>;
    /// Inserts an encrypted input of an operation.
    fn insert_slot(&mut self, operation: &OperationId, slot: &SlotId, sealed: &Sealed) -> StoreResult<()>;
    /// Deletes the encrypted inputs of an operation.
    fn wipe_slots(&mut self, operation: &OperationId) -> StoreResult<()>;
}

/// The ledger: rows and their indexes.
pub trait RowTables {
    /// Returns a row.
    fn row(&mut self, id: &RowId) -> StoreResult<Option<Row>>;
    /// Returns a stack's rows, sorted by position and then id.
    fn rows(&mut self, stack: &StackId) -> StoreResult<Vec<Row>>;
    /// Returns the head of a row.
    fn row_head(&mut self, id: &RowId) -> StoreResult<Option<RowHead>>;
    /// Returns the heads of a stack's rows.
    fn row_heads(&mut self, stack: &StackId) -> StoreResult<Vec<RowHead>>;
    /// Inserts a row.
    fn insert_row(&mut self, row: &Row) -> StoreResult<()>;
    /// Replaces a row.
    fn update_row(&mut self, row: &Row, placement: RowPlacement) -> StoreResult<()>;
    /// Replaces the list of rows that a row refers to. `to` is sorted.
    fn set_references(&mut self, from: &RowId, to: &[RowId]) -> StoreResult<()>;
    /// Returns the rows that a row refers to, sorted.
    fn references(&mut self, from: &RowId) -> StoreResult<Vec<RowId>>;
    /// Returns `(referrer, referred)` for the live rows of other stacks that refer to this stack, sorted.
    fn inbound(&mut self, stack: &StackId) -> StoreResult<Vec<(RowId, RowId)>>;
    /// Returns up to `most` live rows that refer to `row`, sorted by stack and label. Rows in its own stack and in
    /// the stacks that `operation` holds are excluded.
    fn foreign_referrers(
        &mut self,
        row: &Row,
        operation: &OperationId,
        most: usize,
    ) -> StoreResult<Vec<Referrer>>;
    /// Returns the provider objects under which a row is indexed, sorted.
    fn objects_of(&mut self, row: &RowId) -> StoreResult<Vec<OwnedObject>>;
    /// Replaces the provider objects under which a row is indexed. `objects` is sorted.
    fn set_objects(&mut self, row: &RowId, objects: &[OwnedObject]) -> StoreResult<()>;
    /// Returns the rows indexed under a provider object, sorted.
    fn owners(&mut self, object: &OwnedObject) -> StoreResult<Vec<RowId>>;
    /// Returns the encrypted secrets of a row.
    fn row_slots(&mut self, row: &RowId) -> StoreResult<Vec<(SlotId, Sealed)>>;
    /// Stores an encrypted secret of a row; `None` deletes it.
    fn put_row_slot(&mut self, row: &RowId, slot: &SlotId, sealed: Option<&Sealed>) -> StoreResult<()>;
}

/// Objects of in-process types and of `control`.
pub trait ObjectTables {
    /// Returns an object.
    fn object(&mut self, id: &str) -> StoreResult<Option<StoredObject>>;
    /// Inserts an object, which comes last in lists.
    fn insert_object(&mut self, object: &StoredObject) -> StoreResult<()>;
    /// Replaces an object.
    fn update_object(&mut self, object: &StoredObject) -> StoreResult<()>;
    /// Deletes an object with its keys and links.
    fn delete_object(&mut self, id: &str) -> StoreResult<()>;
    /// Returns the id of the object that has a unique key.
    fn key_owner(
        &mut self,
        project: Option<&ProjectId>,
        type_name: &str,
        key: &UniqueKey,
    ) -> StoreResult<Option<String>>;
    /// Returns the object that has a unique key.
    fn find_object(
        &mut self,
        project: Option<&ProjectId>,
        type_name: &str,
        key: &UniqueKey,
    ) -> StoreResult<Option<StoredObject>> {
        self.key_owner(project, type_name, key)?.map_or(Ok(None), |id| self.object(&id))
    }
    /// Replaces an object's unique keys.
    fn set_keys(&mut self, object: &StoredObject, keys: &[UniqueKey]) -> StoreResult<()>;
    /// Replaces an object's links.
    fn set_links(&mut self, id: &str, links: &[Link]) -> StoreResult<()>;
    /// Returns `(id, type, field)` for up to `most` objects that link to `id`, sorted.
    fn links_to(&mut self, id: &str, most: usize) -> StoreResult<Vec<(String, String, String)>>;
    /// Returns a page of objects, oldest first.
    fn objects(&mut self, query: &ListQuery) -> StoreResult<Page<StoredObject>>;
    /// Returns the outcome stored under an idempotency token.
    fn effect(&mut self, token: &ClientToken) -> StoreResult<Option<Json>>;
    /// Stores an outcome under an idempotency token.
    fn put_effect(&mut self, token: &ClientToken, outcome: &Json) -> StoreResult<()>;
}

/// Events, the audit log, and the dump from which the digest is computed.
pub trait RecordTables {
    /// Stores events under the next numbers. A backend may store several as one record.
    fn append_events(&mut self, events: &[Event]) -> StoreResult<()>;
    /// Returns up to `limit` events of an operation numbered above `after`, in order.
    fn events(&mut self, operation: &OperationId, after: u64, limit: usize) -> StoreResult<Vec<Event>>;
    /// Appends a record to the audit log.
    fn append_audit(&mut self, record: &AuditRecord) -> StoreResult<()>;
    /// Returns a page of the audit log, newest first.
    fn audit_log(
        &mut self,
        project: Option<&ProjectId>,
        limit: usize,
        offset: usize,
    ) -> StoreResult<Page<AuditRecord>>;
    /// Calls `each` with the fields of every record of the [`DUMPED`] tables, in order of table and key.
    fn dump(&mut self, each: &mut dyn FnMut(&str, &[&str])) -> StoreResult<()>;
}

/// The indexes over stacks, and the reads of several records at once. [`Reader`](crate::Reader) documents the reads.
pub trait IndexTables {
    /// Counts one more row of a stack with a type at a target.
    fn add_use(&mut self, stack: &StackId, at: &TypeAtTarget) -> StoreResult<()>;
    /// Counts one less. The entry goes with the last row.
    fn remove_use(&mut self, stack: &StackId, at: &TypeAtTarget) -> StoreResult<()>;
    /// Returns entries of the index of targets, sorted.
    fn target_uses(&mut self, project: &ProjectId, filter: &UseFilter) -> StoreResult<Vec<TargetUse>>;
    /// Returns the types in that index, sorted.
    fn used_types(&mut self) -> StoreResult<Vec<TypeName>>;
    /// Returns the names of the targets in that index, sorted.
    fn used_targets(&mut self) -> StoreResult<Vec<TargetName>>;
    /// Returns `(value, id)` for a range of a unique key, sorted.
    fn key_range(&mut self, range: &KeyRange) -> StoreResult<Vec<(String, String)>>;
    /// Returns those of the objects that exist, in any order.
    fn objects_by_id(&mut self, ids: &[String]) -> StoreResult<Vec<StoredObject>>;
    /// Returns the rows of several stacks, in any order.
    fn rows_of_stacks(&mut self, stacks: &[StackId]) -> StoreResult<Vec<Row>>;
    /// Returns the operation of each key's newest history entry, if it can be read.
    fn newest_operations(
        &mut self,
        keys: &[HistoryKey],
    ) -> StoreResult<BTreeMap<HistoryKey, OperationRecord>>;
    /// Returns the first event of each operation, in any order.
    fn first_events(&mut self, operations: &[OperationId]) -> StoreResult<Vec<Event>>;
}

/// All tables, within one transaction.
pub trait Tables:
    LeaseTables + OperationTables + RowTables + ObjectTables + RecordTables + IndexTables
{
}

impl<T: LeaseTables + OperationTables + RowTables + ObjectTables + RecordTables + IndexTables> Tables for T {}

/// The tables that the logical digest covers, in order.
///
/// It excludes the indexes of provider objects and of targets (which are derived from the rows), the audit log, saved plans,
/// history entries, the expiry of leases, and the mark on compacted operations.
pub const DUMPED: [&str; 14] = [
    "lease",
    "operation",
    "plan",
    "journal",
    "slot",
    "row",
    "reference",
    "row_slot",
    "event",
    "object",
    "key",
    "link",
    "effect",
    "operation_stack",
];
