//! Writes ledger rows, with their revisions, references and observations.

use super::distinct;
use crate::backend::{RowHead, RowPlacement, StoreResult, Tables, is_going};
use crate::{Claim, LeaseGuard, Lock, ObservationWrite, OwnedObject, StoreError, TargetAccess, TypeAtTarget};
use formwork_core_model::{Label, Row, RowId, StackId};
use std::collections::{BTreeMap, BTreeSet};

/// The most rows that an error lists.
const MOST_REFERRERS: usize = 10;

/// The stored version of a row, as far as its next write depends on it.
#[derive(Default)]
struct Before {
    head: Option<RowHead>,
    /// They are read only if the new version has any.
    references: Vec<RowId>,
    objects: Vec<OwnedObject>,
}

/// Stores a row that must not exist yet, with revision 1.
pub(super) fn insert(tables: &mut dyn Tables, guard: &LeaseGuard, row: Row) -> StoreResult<()> {
    ensure_writable(tables, guard, &row, None)?;
    put(tables, row, &Before::default())
}

/// Stores the new states of rows and increments their revisions. All reads come first, so that they can be rehearsed.
pub(super) fn write_all(tables: &mut dyn Tables, guard: &LeaseGuard, rows: Vec<Row>) -> StoreResult<()> {
    let stored = rows.iter().map(|row| read_before(tables, guard, row)).collect::<StoreResult<Vec<_>>>()?;
    let mut written = BTreeSet::new();
    for (row, before) in rows.into_iter().zip(stored) {
        let before = if written.insert(row.id.clone()) { before } else { read_before(tables, guard, &row)? };
        put(tables, row, &before)?;
    }
    Ok(())
}

/// Reads the stored version of a row, and checks that it may be replaced.
fn read_before(tables: &mut dyn Tables, guard: &LeaseGuard, row: &Row) -> StoreResult<Before> {
    let head = tables.row_head(&row.id)?;
    ensure_writable(tables, guard, row, head.as_ref())?;
    let references = if row.references.is_empty() { Vec::new() } else { tables.references(&row.id)? };
    Ok(Before { head, references, objects: tables.objects_of(&row.id)? })
}

/// Fails unless the guard's operation may write a row. `before` describes the stored version, if there is one.
fn ensure_writable(
    tables: &mut dyn Tables,
    guard: &LeaseGuard,
    row: &Row,
    before: Option<&RowHead>,
) -> StoreResult<()> {
    let may_write = |stack, label| access(guard, stack, label) > Some(TargetAccess::Use);
    let is_held =
        may_write(&row.stack, &row.label) && before.is_none_or(|head| may_write(&head.stack, &head.label));
    if tables.enforces_fences() && !is_held {
        // An operation changes the stacks and targets that it holds, and no others (INV-14).
        return Err(StoreError::LeaseLost { operation: guard.operation.clone() });
    }
    // This write begins the row's deletion.
    if is_going(row) && !before.is_some_and(|head| head.going) {
        ensure_unreferenced(tables, row, guard)?;
    }
    Ok(())
}

/// Stores a row, and updates the indexes of its references, objects and targets.
fn put(tables: &mut dyn Tables, mut row: Row, before: &Before) -> StoreResult<()> {
    let head = before.head.as_ref();
    row.revision = head.map_or(1, |head| head.revision + 1);
    match head {
        None => tables.insert_row(&row)?,
        Some(head) => tables.update_row(&row, head.placement(&row))?,
    }
    index_targets(tables, &row, head)?;
    let to = distinct(row.references.clone());
    if before.references != to || (to.is_empty() && head.is_some_and(|head| head.refers)) {
        tables.set_references(&row.id, &to)?;
    }
    let objects = objects_of(&row);
    if before.objects != objects {
        tables.set_objects(&row.id, &objects)?;
    }
    Ok(())
}

/// Counts a row under its present targets, in place of those of its stored version.
fn index_targets(tables: &mut dyn Tables, row: &Row, before: Option<&RowHead>) -> StoreResult<()> {
    let mut added = TypeAtTarget::of_row(row);
    if let Some(head) = before {
        for at in &head.targets {
            if head.stack == row.stack && added.contains(at) {
                added.retain(|other| other != at);
            } else {
                tables.remove_use(&head.stack, at)?;
            }
        }
    }
    added.iter().try_for_each(|at| tables.add_use(&row.stack, at))
}

/// The access that an operation's locks give it to a row.
fn access(guard: &LeaseGuard, stack: &StackId, label: &Label) -> Option<TargetAccess> {
    if guard.fence(stack).is_some() {
        return Some(TargetAccess::Change);
    }
    guard.fences.iter().find_map(|(lease, _)| Lock::of_lease(lease).access_to(stack, label))
}

/// Returns the provider objects under which a row is indexed, sorted.
pub fn objects_of(row: &Row) -> Vec<OwnedObject> {
    let owned = row.objects().map(|(type_name, native_id)| OwnedObject {
        native_id: native_id.clone(),
        type_name: type_name.clone(),
    });
    distinct(owned.collect())
}

/// Whether a row that is found by an object has it, or is about to take it over. A claim of an
/// operation that ended without taking the object counts no more.
fn has_or_takes(tables: &mut dyn Tables, row: &RowId, object: &OwnedObject) -> StoreResult<bool> {
    let row = match tables.row(row) {
        Ok(Some(row)) => row,
        Ok(None) => return Ok(false),
        // It is not known which objects a damaged row owns.
        Err(StoreError::Unreadable { .. }) => return Ok(true),
        Err(error) => return Err(error),
    };
    let taken = objects_of(&row).contains(object);
    Ok(taken || tables.lease(&row.stack)?.is_some_and(|lease| lease.holder.is_some()))
}

/// Indexes rows under the objects that they are about to import, until they are written again.
pub(super) fn claim_all(tables: &mut dyn Tables, claims: &[Claim]) -> StoreResult<()> {
    let mut claimants: BTreeMap<&OwnedObject, Vec<RowId>> = BTreeMap::new();
    let mut indexed: BTreeMap<&RowId, BTreeSet<OwnedObject>> = BTreeMap::new();
    for Claim { row, object, elsewhere } in claims {
        let earlier = claimants.entry(object).or_default();
        for owner in tables.owners(object)?.iter().chain(&*earlier) {
            if owner != row && !elsewhere.contains(owner) && has_or_takes(tables, owner, object)? {
                return Err(StoreError::Owned { row: row.clone(), native_id: object.native_id.clone() });
            }
        }
        earlier.push(row.clone());
        indexed.entry(row).or_default().extend(tables.objects_of(row)?.into_iter().chain([object.clone()]));
    }
    indexed.into_iter().try_for_each(|(row, objects)| tables.set_objects(row, &Vec::from_iter(objects)))
}

/// Fails if a row outside the operation's locks refers to a row whose deletion begins. Within those locks, the plan's
/// order decides.
///
/// The check runs when the delete's intent is stored, because once the delete may have happened its outcome must always
/// be storable. Writers take turns, so no reference can be added in between.
fn ensure_unreferenced(tables: &mut dyn Tables, row: &Row, guard: &LeaseGuard) -> StoreResult<()> {
    let mut by = tables.foreign_referrers(row, &guard.operation, MOST_REFERRERS + guard.fences.len())?;
    by.retain(|from| access(guard, &from.stack, &from.label).is_none());
    by.truncate(MOST_REFERRERS);
    if by.is_empty() { Ok(()) } else { Err(StoreError::Referenced { row: row.id.clone(), by }) }
}

/// Stores the results of reads in their rows, and returns how many it stored. A row is skipped if its stack is leased
/// or its object was written since the read began.
///
/// The revision does not rise: an observation is no change of the ledger, and must not make a plan outdated.
pub(crate) fn observe(tables: &mut dyn Tables, observations: Vec<ObservationWrite>) -> StoreResult<usize> {
    let mut read = |tables: &mut dyn Tables| {
        for seen in &observations {
            drop(tables.row(&seen.row));
        }
        Ok(())
    };
    tables.rehearse(&mut read);
    let mut leases = tables.held_leases()?;
    // The rows have arrived, and now tell which large strings they need.
    tables.rehearse(&mut read);
    let now = tables.now()?;
    leases.retain(|lease| lease.is_running(now));
    let mut changed = Vec::new();
    for seen in observations {
        let mut row = match tables.row(&seen.row) {
            Ok(Some(row)) => row,
            // An unreadable row is skipped, so that the other rows are not affected.
            Ok(None) | Err(StoreError::Unreadable { .. }) => continue,
            Err(error) => return Err(error),
        };
        let leased = leases.iter().any(|lease| lease.stack == row.stack);
        let Some(object) = row.current.as_mut().filter(|object| object.native_id == seen.native_id) else {
            continue;
        };
        if leased || row.generation != seen.generation {
            continue;
        }
        object.drifted_since = seen.drifted.then(|| object.drifted_since.unwrap_or(seen.at));
        object.observed = Some((seen.properties, seen.at));
        changed.push(row);
    }
    let mut update = |tables: &mut dyn Tables| {
        changed.iter().try_for_each(|row| tables.update_row(row, RowPlacement::Kept))
    };
    tables.rehearse(&mut update);
    update(tables).map(|()| changed.len())
}
