//! The contents of the in-memory store.

use super::table::Table;
use crate::backend::Lease;
use crate::{AuditRecord, HistoryKey, Link, OwnedObject, SavedPlan, StoredObject, TypeAtTarget, UniqueKey};
use formwork_core_model::{
    ClientToken, Event, JournalEntry, Json, OperationId, OperationRecord, Plan, PlanHash, ProjectId, Row,
    RowId, Sealed, SlotId, StackId, Timestamp,
};
use std::sync::Arc;

/// An object with its place in lists, its keys and its links.
#[derive(Clone, Debug)]
pub(super) struct IndexedObject {
    pub(super) number: u64,
    pub(super) object: StoredObject,
    pub(super) keys: Vec<UniqueKey>,
    pub(super) links: Vec<Link>,
}

/// A unique key with its scope: the project (empty for a global object), the type and the key.
pub(super) type ScopedKey = (String, String, UniqueKey);

macro_rules! state {
    ($($(#[$doc:meta])* $name:ident: $table:ty,)+) => {
        /// The tables. Values are shared, so that a copy costs its number of entries only.
        #[derive(Clone, Debug, Default)]
        pub(super) struct State {
            $($(#[$doc])* pub(super) $name: $table,)+
        }

        impl State {
            /// Commits the transaction's changes.
            pub(super) fn keep(&mut self) {
                $(self.$name.keep();)+
            }

            /// Rolls back the transaction's changes.
            pub(super) fn undo(&mut self) {
                $(self.$name.undo();)+
            }
        }
    };
}

state! {
    leases: Table<StackId, Lease>,
    /// Which stacks an unfinished operation has.
    leased: Table<(OperationId, StackId), ()>,
    /// All operations, by their numbers.
    operations: Table<u64, Arc<OperationRecord>>,
    numbers: Table<OperationId, u64>,
    /// Those that are not finished.
    open: Table<u64, ()>,
    /// Those that are finished and still have their journal.
    ended: Table<(Timestamp, OperationId), ()>,
    stack_operations: Table<(StackId, u64), OperationId>,
    project_operations: Table<(ProjectId, u64), ()>,
    plans: Table<OperationId, Arc<Plan>>,
    history: Table<(HistoryKey, u64), Arc<Json>>,
    saved_plans: Table<PlanHash, Arc<SavedPlan>>,
    journal: Table<(OperationId, u64), Arc<JournalEntry>>,
    slots: Table<(OperationId, SlotId), Sealed>,
    rows: Table<RowId, Arc<Row>>,
    stack_rows: Table<(StackId, RowId), ()>,
    /// From referrer to referred.
    references: Table<(RowId, RowId), ()>,
    /// From referred to referrer.
    referrers: Table<(RowId, RowId), ()>,
    row_objects: Table<(RowId, OwnedObject), ()>,
    owners: Table<(OwnedObject, RowId), ()>,
    /// How many rows of a stack have a type at a target.
    stack_targets: Table<(StackId, TypeAtTarget), usize>,
    row_slots: Table<(RowId, SlotId), Sealed>,
    events: Table<u64, Arc<Event>>,
    operation_events: Table<(OperationId, u64), ()>,
    objects: Table<String, Arc<IndexedObject>>,
    /// A type's objects in the order of lists.
    typed: Table<(String, u64), String>,
    object_numbers: Table<u64, ()>,
    keys: Table<ScopedKey, String>,
    /// For each linked id, the objects that link to it and the fields that hold the links.
    linkers: Table<(String, (String, String)), ()>,
    effects: Table<ClientToken, Arc<Json>>,
    audit: Table<u64, Arc<AuditRecord>>,
}

impl<V> Table<u64, V> {
    /// The number after the last.
    pub(super) fn next_number(&self) -> u64 {
        self.last_key().map_or(1, |last| last + 1)
    }
}
