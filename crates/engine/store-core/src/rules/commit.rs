//! Commits the units of a running operation, and compacts old journals.
//!
//! A unit is the content of one commit: journal entries, the rows that they change, and events.

use super::{cancel, lease, objects, rows};
use crate::backend::{Lease, StoreResult, Tables};
use crate::{Finish, LeaseGuard, StoreError, Unit};
use formwork_core_model::{JournalEntry, OperationId, Timestamp};

/// Stores a unit if the guard's leases are still held, and ends the operation if the unit says so.
pub(crate) fn commit(tables: &mut dyn Tables, guard: &LeaseGuard, unit: Unit) -> StoreResult<()> {
    tables.rehearse(&mut |tables| {
        tables.leases_of(&guard.operation)?;
        tables.next_sequence(&guard.operation)?;
        tables.operation(&guard.operation)?;
        tables.append_entries(&unit.entries)?;
        store(tables, guard, unit.clone(), Vec::new())
    });
    let leases = lease::held(tables, guard)?;
    append(tables, &guard.operation, &unit.entries)?;
    store(tables, guard, unit, leases)
}

/// Stores all of a unit but its entries.
fn store(tables: &mut dyn Tables, guard: &LeaseGuard, unit: Unit, leases: Vec<Lease>) -> StoreResult<()> {
    rows::write_all(tables, guard, unit.rows)?;
    for slot in unit.row_slots {
        tables.put_row_slot(&slot.row, &slot.slot, slot.sealed.as_ref())?;
    }
    tables.append_events(&unit.events)?;
    objects::write_all(tables, unit.objects)?;
    match unit.finish {
        Some(finish) => close(tables, &guard.operation, leases, finish),
        None => Ok(()),
    }
}

/// Appends entries, which must go on where the journal ends.
pub(super) fn append(
    tables: &mut dyn Tables,
    operation: &OperationId,
    entries: &[JournalEntry],
) -> StoreResult<()> {
    if entries.is_empty() {
        return Ok(());
    }
    for (expected, entry) in (tables.next_sequence(operation)?..).zip(entries) {
        if entry.operation != *operation {
            return Err(StoreError::LeaseLost { operation: entry.operation.clone() });
        }
        if entry.sequence != expected {
            let operation = operation.clone();
            let found = entry.sequence;
            return Err(StoreError::OutOfSequence { operation, expected, found });
        }
    }
    tables.append_entries(entries)
}

/// Ends an operation: its record is final, its leases are free, its plaintexts are gone.
fn close(
    tables: &mut dyn Tables,
    operation: &OperationId,
    leases: Vec<Lease>,
    finish: Finish,
) -> StoreResult<()> {
    let Some(mut record) = tables.operation(operation)? else {
        return Err(StoreError::LeaseLost { operation: operation.clone() });
    };
    record.status = finish.status;
    record.failure = finish.failure;
    record.updated_at = finish.at;
    record.finished_at = Some(finish.at);
    tables.close_operation(&record)?;
    tables.wipe_slots(operation)?;
    cancel::forget(tables, operation)?;
    lease::release(tables, leases)
}

/// Deletes the journals and secrets of up to `most` operations that ended before `before`. Returns their number.
pub(crate) fn compact(tables: &mut dyn Tables, before: Timestamp, most: usize) -> StoreResult<usize> {
    let operations = tables.compactable(before, most)?;
    for operation in &operations {
        tables.drop_history(operation)?;
    }
    Ok(operations.len())
}
