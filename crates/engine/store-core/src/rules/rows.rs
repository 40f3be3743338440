//! Writes ledger rows, with their revisions, references and observations.

use crate::backend::{RowHead, RowPlacement, StoreResult, Tables, is_going};
use crate::{Claim, LeaseGuard, Lock, ObservationWrite, OwnedObject, StoreError, TargetAccess, TypeAtTarget};
use formwork_core_model::{Label, Row, RowId, StackId};

/// The most rows that an error lists.
const MOST_REFERRERS: usize = 10;

/// Stores a row that must not exist yet, with revision 1.
pub(super) fn insert(tables: &mut dyn Tables, guard: &LeaseGuard, row: Row) -> StoreResult<()> {
    put(tables, guard, row, None)
}

/// Stores the new state of a row and increments its revision.
pub(super) fn write(tables: &mut dyn Tables, guard: &LeaseGuard, row: Row) -> StoreResult<()> {
    let before = tables.row_head(&row.id)?;
    put(tables, guard, row, before)
}

/// Stores a row that the guard's operation may write, and updates the indexes of its references, objects and targets.
/// `before` describes the stored version, if there is one.
fn put(
    tables: &mut dyn Tables,
    guard: &LeaseGuard,
    mut row: Row,
    before: Option<RowHead>,
) -> StoreResult<()> {
    let may_write = |stack, label| access(guard, stack, label) > Some(TargetAccess::Use);
    let is_held = may_write(&row.stack, &row.label)
        && before.as_ref().is_none_or(|head| may_write(&head.stack, &head.label));
    if tables.enforces_fences() && !is_held {
        // An operation changes the stacks and targets that it holds, and no others (INV-14).
        return Err(StoreError::LeaseLost { operation: guard.operation.clone() });
    }
    // This write begins the row's deletion.
    if is_going(&row) && !before.as_ref().is_some_and(|head| head.going) {
        ensure_unreferenced(tables, &row, guard)?;
    }
    row.revision = before.as_ref().map_or(1, |head| head.revision + 1);
    match &before {
        None => tables.insert_row(&row)?,
        Some(head) => tables.update_row(&row, head.placement(&row))?,
    }
    index_targets(tables, &row, before.as_ref())?;
    let is_new = before.is_none();
    if before.is_some_and(|head| head.refers) || !row.references.is_empty() {
        let to = sorted(&row.references);
        if tables.references(&row.id)? != to {
            tables.set_references(&row.id, &to)?;
        }
    }
    let objects = objects_of(&row);
    // A new row has no index entries yet.
    if (!is_new || !objects.is_empty()) && tables.objects_of(&row.id)? != objects {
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
    let mut objects: Vec<_> = owned.collect();
    objects.sort_unstable();
    objects.dedup();
    objects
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

/// Indexes a row under an object that it is about to import, until the row is written again.
pub(super) fn claim(tables: &mut dyn Tables, claim: Claim) -> StoreResult<()> {
    let Claim { row, object, elsewhere } = claim;
    for owner in
        tables.owners(&object)?.into_iter().filter(|owner| *owner != row && !elsewhere.contains(owner))
    {
        if has_or_takes(tables, &owner, &object)? {
            return Err(StoreError::Owned { row, native_id: object.native_id });
        }
    }
    let mut objects = tables.objects_of(&row)?;
    if let Err(place) = objects.binary_search(&object) {
        objects.insert(place, object);
        tables.set_objects(&row, &objects)?;
    }
    Ok(())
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

fn sorted(references: &[RowId]) -> Vec<RowId> {
    let mut to = references.to_vec();
    to.sort_unstable();
    to.dedup();
    to
}

/// Stores the results of reads in their rows, and returns how many it stored. A row is skipped if its stack is leased
/// or its object was written since the read began.
///
/// The revision does not rise: an observation is no change of the ledger, and must not make a plan outdated.
pub(crate) fn observe(tables: &mut dyn Tables, observations: Vec<ObservationWrite>) -> StoreResult<usize> {
    let now = tables.now()?;
    let mut written = 0;
    for seen in observations {
        let mut row = match tables.row(&seen.row) {
            Ok(Some(row)) => row,
            // An unreadable row is skipped, so that the other rows are not affected.
            Ok(None) | Err(StoreError::Unreadable { .. }) => continue,
            Err(error) => return Err(error),
        };
        let leased = tables.lease(&row.stack)?.is_some_and(|lease| lease.is_running(now));
        let Some(object) = row.current.as_mut().filter(|object| object.native_id == seen.native_id) else {
            continue;
        };
        if leased || row.generation != seen.generation {
            continue;
        }
        object.drifted_since = seen.drifted.then(|| object.drifted_since.unwrap_or(seen.at));
        object.observed = Some((seen.properties, seen.at));
        tables.update_row(&row, RowPlacement::Kept)?;
        written += 1;
    }
    Ok(written)
}
