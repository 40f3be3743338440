//! Leases, operations and rows in memory.
//!
//! This implements the table traits of [`backend`](crate::backend), which document each method. `under(key, least)`
//! lists the entries of a table whose compound key begins with `key`.

use super::MemTables;
use crate::backend::{
    Lease, LeaseTables, OperationTables, RowHead, RowPlacement, RowTables, StoreResult, is_going,
};
use crate::{
    FoundEntry, HistoryEntry, HistoryKey, OwnedObject, Page, Referrer, SavedPlan, StoreError, TypeAtTarget,
};
use formwork_core_model::{
    JournalEntry, Json, OperationId, OperationRecord, Plan, PlanHash, ProjectId, Row, RowId, Sealed, SlotId,
    StackId, Timestamp,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The error for an insert that a SQL database would reject for its primary key.
#[derive(Debug, thiserror::Error)]
#[error("`{0}` exists already")]
pub(super) struct DuplicateKey(pub(super) String);

impl DuplicateKey {
    pub(super) fn error(id: &(impl ToString + ?Sized)) -> StoreError {
        StoreError::Fault { doing: "storing a record", source: Box::new(Self(id.to_string())) }
    }
}

/// Collects one page of a listing.
pub(super) fn page<T>(all: impl Iterator<Item = T>, limit: usize, offset: usize) -> Page<T> {
    let mut items = Vec::new();
    let mut total = 0;
    for item in all {
        if total >= offset && items.len() < limit {
            items.push(item);
        }
        total += 1;
    }
    Page { items, total }
}

impl LeaseTables for MemTables<'_> {
    fn now(&mut self) -> StoreResult<Timestamp> {
        Ok(self.now)
    }

    fn enforces_fences(&self) -> bool {
        self.check_fence
    }

    fn lease(&mut self, stack: &StackId) -> StoreResult<Option<Lease>> {
        Ok(self.state.leases.get(stack).cloned())
    }

    fn leases_of(&mut self, operation: &OperationId) -> StoreResult<Vec<Lease>> {
        let stacks = self.state.leased.under(operation, StackId::new(""));
        Ok(stacks.filter_map(|(stack, ())| self.state.leases.get(stack).cloned()).collect())
    }

    fn held_leases(&mut self) -> StoreResult<Vec<Lease>> {
        let held = self.state.leased.iter();
        Ok(held.filter_map(|((_, stack), ())| self.state.leases.get(stack).cloned()).collect())
    }

    fn delete_lease(&mut self, stack: &StackId) -> StoreResult<()> {
        let state = &mut *self.state;
        if let Some(Lease { holder: Some(holder), .. }) = state.leases.get(stack) {
            state.leased.remove(&(holder.operation.clone(), stack.clone()));
        }
        state.leases.remove(stack);
        Ok(())
    }

    fn put_lease(&mut self, lease: &Lease) -> StoreResult<()> {
        self.delete_lease(&lease.stack)?;
        let state = &mut *self.state;
        if let Some(holder) = &lease.holder {
            state.leased.insert((holder.operation.clone(), lease.stack.clone()), ());
        }
        state.leases.insert(lease.stack.clone(), lease.clone());
        Ok(())
    }
}

impl OperationTables for MemTables<'_> {
    fn operation(&mut self, id: &OperationId) -> StoreResult<Option<OperationRecord>> {
        Ok(self.state.numbers.get(id).and_then(|number| self.record(*number)))
    }

    fn insert_operation(&mut self, record: &OperationRecord, plan: &Arc<Plan>) -> StoreResult<()> {
        let state = &mut *self.state;
        if state.numbers.get(&record.id).is_some() {
            return Err(DuplicateKey::error(&record.id));
        }
        let number = state.operations.next_number();
        state.numbers.insert(record.id.clone(), number);
        state.open.insert(number, ());
        for stack in &record.stacks {
            state.stack_operations.insert((stack.clone(), number), record.id.clone());
        }
        state.project_operations.insert((record.project.clone(), number), ());
        state.plans.insert(record.id.clone(), plan.clone());
        state.operations.insert(number, Arc::new(record.clone()));
        Ok(())
    }

    fn close_operation(&mut self, record: &OperationRecord) -> StoreResult<()> {
        let state = &mut *self.state;
        let Some(&number) = state.numbers.get(&record.id) else {
            return Ok(());
        };
        state.open.remove(&number);
        if let Some(at) = record.finished_at {
            state.ended.insert((at, record.id.clone()), ());
        }
        state.operations.insert(number, Arc::new(record.clone()));
        Ok(())
    }

    fn operations(
        &mut self,
        stack: &StackId,
        limit: usize,
        offset: usize,
    ) -> StoreResult<Page<OperationRecord>> {
        let numbers = self.state.stack_operations.under(stack, 0).map(|(number, _)| *number);
        let Page { items, total } = page(numbers, limit, offset);
        Ok(Page { items: items.into_iter().filter_map(|number| self.record(number)).collect(), total })
    }

    fn latest_operations(
        &mut self,
        project: &ProjectId,
        before: Option<u64>,
        limit: usize,
    ) -> StoreResult<Vec<(u64, StoreResult<OperationRecord>)>> {
        let keys = (project.clone(), 0)..(project.clone(), before.unwrap_or(u64::MAX));
        let latest = self.state.project_operations.range(keys).rev().take(limit);
        Ok(latest.filter_map(|((_, number), ())| Some((*number, Ok(self.record(*number)?)))).collect())
    }

    fn open_operations(&mut self) -> StoreResult<Vec<(OperationId, StoreResult<OperationRecord>)>> {
        let open = self.state.open.iter().filter_map(|(number, ())| self.record(*number));
        Ok(open.map(|record| (record.id.clone(), Ok(record))).collect())
    }

    /// The operations that ended before `before` and still have a journal, earliest end first.
    fn compactable(&mut self, before: Timestamp, most: usize) -> StoreResult<Vec<OperationId>> {
        let ended = self.state.ended.range(..(before, OperationId::new("")));
        Ok(ended.take(most).map(|((_, id), ())| id.clone()).collect())
    }

    /// Deletes a finished operation's journal and slots. Its history entries stay.
    fn drop_history(&mut self, operation: &OperationId) -> StoreResult<()> {
        self.state.journal.remove_under(operation, 0);
        self.wipe_slots(operation)?;
        if let Some(at) = self.operation(operation)?.and_then(|record| record.finished_at) {
            self.state.ended.remove(&(at, operation.clone()));
        }
        Ok(())
    }

    fn insert_history(&mut self, operation: &OperationId, entries: &[HistoryEntry]) -> StoreResult<()> {
        let Some(&number) = self.state.numbers.get(operation) else {
            return Ok(());
        };
        for entry in entries {
            let place = (entry.key.clone(), number);
            if self.state.history.get(&place).is_some() {
                return Err(DuplicateKey::error(entry.key.as_str()));
            }
            self.state.history.insert(place, Arc::new(entry.body.clone()));
        }
        Ok(())
    }

    fn history(
        &mut self,
        key: &HistoryKey,
        before: Option<u64>,
        limit: usize,
    ) -> StoreResult<Vec<FoundEntry>> {
        let state = &*self.state;
        let entries = state.history.range((key.clone(), 0)..(key.clone(), before.unwrap_or(u64::MAX)));
        let found = entries.rev().take(limit).filter_map(|((_, number), body)| {
            Some(FoundEntry {
                number: *number,
                operation: Ok(self.record(*number)?),
                body: Json::clone(body),
            })
        });
        Ok(found.collect())
    }

    fn history_of(&mut self, operation: &OperationId, key: &HistoryKey) -> StoreResult<Option<Json>> {
        let Some(&number) = self.state.numbers.get(operation) else { return Ok(None) };
        Ok(self.state.history.get(&(key.clone(), number)).map(|body| Json::clone(body)))
    }

    fn plan(&mut self, operation: &OperationId) -> StoreResult<Option<Arc<Plan>>> {
        Ok(self.state.plans.get(operation).cloned())
    }

    fn saved_plan(&mut self, hash: &PlanHash) -> StoreResult<Option<SavedPlan>> {
        Ok(self.state.saved_plans.get(hash).map(|plan| SavedPlan::clone(plan)))
    }

    fn save_plan(&mut self, plan: &SavedPlan) -> StoreResult<()> {
        self.state.saved_plans.insert(plan.hash, Arc::new(plan.clone()));
        Ok(())
    }

    /// Deletes up to `most` saved plans, oldest first, that were made before `before` or are not among the newest
    /// `keep`.
    fn forget_plans(&mut self, before: Timestamp, keep: usize, most: usize) -> StoreResult<()> {
        let plans = self.state.saved_plans.iter();
        let mut ages: Vec<_> = plans.map(|(hash, plan)| (plan.created_at, *hash)).collect();
        ages.sort_unstable();
        let beyond = ages.len().saturating_sub(keep);
        let old = ages.iter().take_while(|(at, _)| *at < before).count();
        for (_, hash) in ages.iter().take(beyond.max(old).min(most)) {
            self.state.saved_plans.remove(hash);
        }
        Ok(())
    }

    fn next_sequence(&mut self, operation: &OperationId) -> StoreResult<u64> {
        let of_it = (operation.clone(), 0)..=(operation.clone(), u64::MAX);
        Ok(self.state.journal.range(of_it).next_back().map_or(0, |((_, last), _)| last + 1))
    }

    fn append_entries(&mut self, entries: &[JournalEntry]) -> StoreResult<()> {
        for entry in entries {
            self.state.journal.insert((entry.operation.clone(), entry.sequence), Arc::new(entry.clone()));
        }
        Ok(())
    }

    fn journal(&mut self, operation: &OperationId) -> StoreResult<Vec<JournalEntry>> {
        let entries = self.state.journal.under(operation, 0);
        Ok(entries.map(|(_, entry)| JournalEntry::clone(entry)).collect())
    }

    fn slots(&mut self, operation: &OperationId) -> StoreResult<Vec<(SlotId, Sealed)>> {
        let slots = self.state.slots.under(operation, SlotId::new(""));
        Ok(slots.map(|(slot, sealed)| (slot.clone(), sealed.clone())).collect())
    }

    fn insert_slot(&mut self, operation: &OperationId, slot: &SlotId, sealed: &Sealed) -> StoreResult<()> {
        let key = (operation.clone(), slot.clone());
        if self.state.slots.get(&key).is_some() {
            return Err(DuplicateKey::error(slot));
        }
        self.state.slots.insert(key, sealed.clone());
        Ok(())
    }

    fn wipe_slots(&mut self, operation: &OperationId) -> StoreResult<()> {
        self.state.slots.remove_under(operation, SlotId::new(""));
        Ok(())
    }
}

impl MemTables<'_> {
    fn record(&self, number: u64) -> Option<OperationRecord> {
        self.state.operations.get(&number).map(|record| OperationRecord::clone(record))
    }

    fn row_ids(&self, stack: &StackId) -> impl Iterator<Item = &RowId> {
        self.state.stack_rows.under(stack, RowId::new("")).map(|(row, ())| row)
    }

    /// The columns of a row that the store's rules check without decoding it.
    fn head(&self, row: &Row) -> RowHead {
        RowHead {
            id: row.id.clone(),
            stack: row.stack.clone(),
            label: row.label.clone(),
            position: row.position,
            revision: row.revision,
            going: is_going(row),
            refers: self.state.references.under(&row.id, RowId::new("")).next().is_some(),
            targets: TypeAtTarget::of_row(row),
        }
    }

    /// The live rows that refer to a row from another stack than `stack`.
    fn foreign<'a>(&'a self, to: &'a RowId, stack: &'a StackId) -> impl Iterator<Item = &'a Arc<Row>> {
        let from = self.state.referrers.under(to, RowId::new(""));
        from.filter_map(|(from, ())| self.state.rows.get(from))
            .filter(move |row| row.stack != *stack && row.is_live())
    }
}

impl RowTables for MemTables<'_> {
    fn row(&mut self, id: &RowId) -> StoreResult<Option<Row>> {
        Ok(self.state.rows.get(id).map(|row| Row::clone(row)))
    }

    fn rows(&mut self, stack: &StackId) -> StoreResult<Vec<Row>> {
        let rows = self.row_ids(stack).filter_map(|id| self.state.rows.get(id));
        let mut rows: Vec<_> = rows.map(|row| Row::clone(row)).collect();
        rows.sort_by_key(|row| row.position);
        self.listed += rows.len();
        Ok(rows)
    }

    fn row_head(&mut self, id: &RowId) -> StoreResult<Option<RowHead>> {
        Ok(self.state.rows.get(id).map(|row| self.head(row)))
    }

    fn row_heads(&mut self, stack: &StackId) -> StoreResult<Vec<RowHead>> {
        let rows = self.row_ids(stack).filter_map(|id| self.state.rows.get(id));
        Ok(rows.map(|row| self.head(row)).collect())
    }

    fn insert_row(&mut self, row: &Row) -> StoreResult<()> {
        if self.state.rows.get(&row.id).is_some() {
            return Err(DuplicateKey::error(&row.id));
        }
        self.state.stack_rows.insert((row.stack.clone(), row.id.clone()), ());
        self.state.rows.insert(row.id.clone(), Arc::new(row.clone()));
        Ok(())
    }

    fn update_row(&mut self, row: &Row, _: RowPlacement) -> StoreResult<()> {
        if let Some(before) = self.state.rows.get(&row.id).filter(|before| before.stack != row.stack) {
            let place = (before.stack.clone(), row.id.clone());
            self.state.stack_rows.remove(&place);
            self.state.stack_rows.insert((row.stack.clone(), row.id.clone()), ());
        }
        self.state.rows.insert(row.id.clone(), Arc::new(row.clone()));
        Ok(())
    }

    fn set_references(&mut self, from: &RowId, to: &[RowId]) -> StoreResult<()> {
        for old in self.state.references.remove_under(from, RowId::new("")) {
            self.state.referrers.remove(&(old, from.clone()));
        }
        for new in to {
            self.state.references.insert((from.clone(), new.clone()), ());
            self.state.referrers.insert((new.clone(), from.clone()), ());
        }
        Ok(())
    }

    fn references(&mut self, from: &RowId) -> StoreResult<Vec<RowId>> {
        Ok(self.state.references.under(from, RowId::new("")).map(|(to, ())| to.clone()).collect())
    }

    /// `(referrer, referred)` for each live row of another stack that refers to a row of this one.
    fn inbound(&mut self, stack: &StackId) -> StoreResult<Vec<(RowId, RowId)>> {
        let mut found = Vec::new();
        for to in self.row_ids(stack) {
            found.extend(self.foreign(to, stack).map(|from| (from.id.clone(), to.clone())));
        }
        found.sort_unstable();
        Ok(found)
    }

    /// Up to `most` live rows that refer to `row`, apart from those in its own stack and in stacks that `operation`
    /// holds.
    fn foreign_referrers(
        &mut self,
        row: &Row,
        operation: &OperationId,
        most: usize,
    ) -> StoreResult<Vec<Referrer>> {
        let held: BTreeSet<StackId> =
            self.leases_of(operation)?.into_iter().map(|lease| lease.stack).collect();
        let referrer = |from: &Arc<Row>| Referrer {
            stack: from.stack.clone(),
            label: from.label.clone(),
            row: from.id.clone(),
        };
        let others = self.foreign(&row.id, &row.stack).filter(|from| !held.contains(&from.stack));
        let mut found: Vec<_> = others.map(referrer).collect();
        found.sort_unstable();
        found.truncate(most);
        Ok(found)
    }

    /// The provider objects under which a row is indexed.
    fn objects_of(&mut self, row: &RowId) -> StoreResult<Vec<OwnedObject>> {
        let least = OwnedObject { native_id: "".into(), type_name: "".into() };
        Ok(self.state.row_objects.under(row, least).map(|(object, ())| object.clone()).collect())
    }

    fn set_objects(&mut self, row: &RowId, objects: &[OwnedObject]) -> StoreResult<()> {
        for old in self.objects_of(row)? {
            self.state.row_objects.remove(&(row.clone(), old.clone()));
            self.state.owners.remove(&(old, row.clone()));
        }
        for new in objects {
            self.state.row_objects.insert((row.clone(), new.clone()), ());
            self.state.owners.insert((new.clone(), row.clone()), ());
        }
        Ok(())
    }

    /// The rows that are indexed under a provider object.
    fn owners(&mut self, object: &OwnedObject) -> StoreResult<Vec<RowId>> {
        Ok(self.state.owners.under(object, RowId::new("")).map(|(row, ())| row.clone()).collect())
    }

    fn row_slots(&mut self, row: &RowId) -> StoreResult<Vec<(SlotId, Sealed)>> {
        let slots = self.state.row_slots.under(row, SlotId::new(""));
        Ok(slots.map(|(slot, sealed)| (slot.clone(), sealed.clone())).collect())
    }

    fn put_row_slot(&mut self, row: &RowId, slot: &SlotId, sealed: Option<&Sealed>) -> StoreResult<()> {
        let key = (row.clone(), slot.clone());
        match sealed {
            Some(sealed) => self.state.row_slots.insert(key, sealed.clone()),
            None => _ = self.state.row_slots.remove(&key),
        }
        Ok(())
    }
}
