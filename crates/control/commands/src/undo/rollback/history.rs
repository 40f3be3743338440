//! Selects the changes of a rollback from a stack's history: the resources that have changed since an operation.

use crate::records::stacks::NamedStack;
use crate::undo::change::{Applied, Change, Changes, UndoAction};
use crate::undo::older_objects::BATCH;
use formwork_core_model::{ErrorCode, Metadata, OperationId, ProjectId, Row, RowId, Stored};
use formwork_deploy::shared::history::{EarlierRows, HistorySubject, read_entry};
use formwork_services::error::ControlError;
use formwork_store_core::{HistoryKey, Reader};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The obstacle for a row that has gained or lost existing objects.
const EDITED: &str = "its objects were moved, imported or removed from the state since, and a rollback could delete them or create them again";

/// The changes of all later operations, with each row as the earliest of them found it.
#[derive(Default)]
struct LaterChanges {
    rows: BTreeMap<RowId, Option<Row>>,
    /// The sent properties of each row as each of them found it, newest first.
    versions: BTreeMap<RowId, Vec<(OperationId, Stored)>>,
    adopted: BTreeSet<RowId>,
    forgotten: BTreeSet<RowId>,
    edited: BTreeSet<RowId>,
}

/// The resources of a stack that differ between its rows `now` and after the operation `to`. Those that cannot be rolled back stay.
///
/// # Errors
/// `RESOURCE_NOT_FOUND` if the operation is not of the stack; `VALIDATION_FAILED` if a later one has no history entries.
pub(super) async fn changes_since(
    reader: &dyn Reader,
    project: &ProjectId,
    stack: &NamedStack,
    now: &[Row],
    to: &OperationId,
) -> Result<Changes, ControlError> {
    let LaterChanges { rows, mut versions, adopted, forgotten, edited } =
        since(reader, project, stack, to).await?;
    let live: HashMap<&RowId, &Row> =
        now.iter().filter(|row| row.is_live()).map(|row| (&row.id, row)).collect();
    // A resource that was deleted and declared again can have another row.
    let is_new = |row: &&&Row| matches!(rows.get(&row.id), Some(None));
    let mut new: HashMap<_, &Row> =
        live.values().filter(is_new).map(|row| ((&row.type_name, &row.label, row.target()), *row)).collect();
    // The row that has each type, label and target now.
    let holders: HashMap<_, &RowId> =
        live.values().map(|row| ((&row.type_name, &row.label, row.target()), &row.id)).collect();
    let mut changes = Changes::new();
    for (id, earlier) in rows.iter().filter_map(|(id, row)| Some((id, row.as_ref()?))) {
        let was_here = earlier.stack == stack.id;
        let own = live.get(id).copied();
        let key = (&earlier.type_name, &earlier.label, earlier.target());
        let now = own.or_else(|| {
            let recreated = new.remove(&key);
            if was_here { recreated } else { None }
        });
        let obstacle = match (was_here, now) {
            (false, None) => continue,
            _ if edited.contains(id) => Some(EDITED.to_owned()),
            (false, Some(_)) => Some("it was moved here from another stack since".to_owned()),
            (true, None) if reader.row(id).await?.is_some_and(|row| row.is_live()) => {
                Some("it was moved to another stack since".to_owned())
            }
            (true, None) if forgotten.contains(id) => {
                Some("it was removed from the state since, and its object may still exist".to_owned())
            }
            // The planner matches by label, so it would give this declaration to the other object.
            (true, now)
                if holders.get(&key).is_some_and(|holder| Some(*holder) != now.map(|row| &row.id)) =>
            {
                Some(format!("its earlier label `{}` now belongs to another resource", earlier.label))
            }
            (true, _) => None,
        };
        let applied = Applied { versions: versions.remove(id).unwrap_or_default(), ..Applied::default() };
        let now = now.cloned().unwrap_or_else(|| deleted(earlier));
        let mut change = Change::new(was_here.then(|| earlier.clone()), now, applied);
        if let Some(obstacle) = obstacle {
            change.intended = UndoAction::stay(&obstacle);
        }
        changes.insert(change.now.id.clone(), change);
    }
    // The remaining changed rows are new since the operation, so the rollback deletes them.
    for row in now.iter().filter(|row| row.is_live() && rows.contains_key(&row.id)) {
        let mut change = Change::new(None, row.clone(), Applied::default());
        if adopted.contains(&row.id) {
            change.intended = UndoAction::stay(
                "it was adopted since, and a rollback would delete an object that may be older",
            );
        } else if edited.contains(&row.id) {
            change.intended = UndoAction::stay(EDITED);
        }
        changes.entry(row.id.clone()).or_insert(change);
    }
    Ok(changes)
}

/// The row of a resource that the stack no longer has.
fn deleted(earlier: &Row) -> Row {
    let mut row = Row { current: None, deposed: Vec::new(), intent: None, ..earlier.clone() };
    row.declare_metadata(Metadata::default());
    row
}

/// Walks a stack's history back to the operation `to`, and collects the changes of the later ones.
async fn since(
    reader: &dyn Reader,
    project: &ProjectId,
    stack: &NamedStack,
    to: &OperationId,
) -> Result<LaterChanges, ControlError> {
    let is_own = |record: &formwork_core_model::OperationRecord| record.stacks.contains(&stack.id);
    if !reader.operation(to).await?.is_some_and(|record| is_own(&record)) {
        let message = format!(
            "The stack `{0}` has no operation `{to}`. `formwork history {1}` lists its operations. A formation is rolled \
             back with `update-formation --revision`.",
            stack.label,
            formwork_rules::shell_word(&stack.label)
        );
        return Err(ControlError::new(ErrorCode::ResourceNotFound, message));
    }
    let key = HistoryKey::of_stack(project, &stack.label);
    let mut before = None;
    let mut since = LaterChanges::default();
    loop {
        let batch = reader.history(&key, before, BATCH).await?;
        let Some(last) = batch.last() else { return Err(unrecorded(to)) };
        before = Some(last.number);
        for entry in batch {
            let record = entry.operation?;
            if record.id == *to {
                return check_history_complete(reader, project, stack, to).await.map(|()| since);
            }
            if !is_own(&record) {
                continue;
            }
            let body = reader.history_of(&record.id, &HistorySubject::Earlier(&stack.id).key()).await?;
            let earlier: EarlierRows = read_entry(body.ok_or_else(|| unrecorded(to))?)?;
            for row in &earlier.rows {
                let Some(object) = &row.current else { continue };
                since
                    .versions
                    .entry(row.id.clone())
                    .or_default()
                    .push((record.id.clone(), object.sent.clone()));
            }
            // The history is newest first, so older entries overwrite newer ones.
            since.rows.extend(earlier.rows.into_iter().map(|row| (row.id.clone(), Some(row))));
            since.rows.extend(earlier.absent.into_iter().map(|id| (id, None)));
            since.adopted.extend(earlier.adopted);
            since.forgotten.extend(earlier.forgotten);
            since.edited.extend(earlier.edited);
        }
    }
}

/// Fails if a later operation on the stack was pruned, which also removes these entries of the earlier ones.
async fn check_history_complete(
    reader: &dyn Reader,
    project: &ProjectId,
    stack: &NamedStack,
    to: &OperationId,
) -> Result<(), ControlError> {
    for key in [HistorySubject::Earlier(&stack.id).key(), HistoryKey::of_unindexed(project)] {
        if reader.history_of(to, &key).await?.is_some() {
            return Ok(());
        }
    }
    Err(ControlError::validation(format!(
        "Cannot roll back to `{to}`: later operations were pruned. Apply the source of that operation instead."
    )))
}

/// The error for a history that lacks the earlier rows of some operation.
fn unrecorded(to: &OperationId) -> ControlError {
    ControlError::validation(format!(
        "Cannot roll back to `{to}`: an older release of Formwork changed the stack after it, and did not record what \
         it replaced. Apply the source of that operation instead."
    ))
}
