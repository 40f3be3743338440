//! Keeps an undo from deleting an object that is, or may be, older than its create.

use super::change::{Changes, UndoAction};
use formwork_core_model::{
    Action, Condition, DeletionPolicy, Diagnostic, ErrorCode, Object, Path, Plan, Row, Step,
};
use formwork_deploy::shared::history::{EarlierRows, HistorySubject, read_entry};
use formwork_deploy::shared::takeover::Takeover;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::Reader;

/// The number of history entries that one query reads.
pub(super) const BATCH: usize = 100;

/// Finds the objects that creates have taken over, among the present rows of those that were `created`. One that was as declared
/// leaves the state, and any other stays.
pub(super) fn keep_older_objects(changes: &mut Changes, created: &[Row], catalog: &TypeCatalog) {
    let mut takeovers = Takeover::among(&Vec::from_iter(created), catalog);
    // If a create has taken over the object of an earlier resource, the undo writes that again.
    for change in changes.values_mut() {
        let Some(object) = change.earlier() else { continue };
        let count = takeovers.len();
        takeovers.retain(|_, takeover| !takeover.is_recorded_as(object));
        change.applied.is_overwritten = takeovers.len() < count;
    }
    for (id, takeover) in takeovers {
        let Some(change) = changes.get_mut(&id) else { continue };
        change.applied.is_taken_over = true;
        if change.then.is_none() && Takeover::is_import(&change.now) {
            change.intended = UndoAction::Release;
        } else if !change.is_forced && !change.is_staying() && change.intended != UndoAction::Release {
            change.intended = UndoAction::stay(takeover.reason());
        }
    }
}

/// Checks the deletes in the plan of a formation's return to a revision.
///
/// # Errors
/// `VALIDATION_FAILED` if the plan deletes an object that was imported, or that a create took over.
pub(crate) async fn check_none_deleted(
    reader: &dyn Reader,
    catalog: &TypeCatalog,
    plan: &Plan,
    rows: &[Row],
) -> Result<(), ControlError> {
    let mut refusals = Vec::new();
    let mut created = Vec::new();
    for step in plan.steps.iter().filter(|step| deletes_current_object(step)) {
        let Some(row) = rows.iter().find(|row| step.row.existing() == Some(&row.id)) else { continue };
        if step.action == (Action::Delete { replacing: false }) && was_imported(reader, row).await? {
            refusals.push((
                row,
                "it was imported, and a rollback would delete an object that may be older".to_owned(),
            ));
        } else {
            created.push(row);
        }
    }
    let takeovers = Takeover::among(&created, catalog);
    for row in created {
        if let (Some(takeover), Some(object)) = (takeovers.get(&row.id), &row.current)
            && takeover.binds_formations()
            && !is_written_again(plan, object, takeover)
        {
            refusals.push((row, format!("{}, and a rollback would delete that", takeover.reason())));
        }
    }
    let hint = "to keep the object, first deploy it with `deletion_policy: retain`. To delete it, deploy a template without it";
    cannot_roll_back(refusals, |_| hint.to_owned())
}

/// Whether a step deletes the object that its row has now. A delete that runs only after a name collision does
/// not count.
fn deletes_current_object(step: &Step) -> bool {
    step.deletion_policy == DeletionPolicy::Delete
        && match &step.action {
            Action::Delete { .. } => !matches!(step.when, Condition::Collided(_)),
            Action::Cleanup { native_id } => native_id.is_some() && step.when != Condition::Always,
            _ => false,
        }
}

/// Whether the plan creates the taken-over object again on the same target, so that it is not lost.
fn is_written_again(plan: &Plan, object: &Object, takeover: &Takeover<'_>) -> bool {
    plan.steps.iter().any(|step| {
        matches!(step.action, Action::Create | Action::Replace)
            && step.target.name == object.target.name
            && step.after.as_ref().is_some_and(|after| takeover.is_declared_as(&step.type_name, after))
    })
}

/// Whether the operation that last found a row without an object has imported one.
async fn was_imported(reader: &dyn Reader, row: &Row) -> Result<bool, ControlError> {
    let key = HistorySubject::Earlier(&row.stack).key();
    let mut before = None;
    loop {
        let batch = reader.history(&key, before, BATCH).await?;
        let Some(last) = batch.last() else { return Ok(false) };
        before = Some(last.number);
        for entry in batch {
            let earlier: EarlierRows = read_entry(entry.body)?;
            if earlier.absent.contains(&row.id) {
                return Ok(earlier.adopted.contains(&row.id));
            }
        }
    }
}

/// The error for the rows that stop a rollback, each with its reason. `Ok` if there are none.
pub(super) fn cannot_roll_back(
    refusals: Vec<(&Row, String)>,
    hint: impl Fn(&Row) -> String,
) -> Result<(), ControlError> {
    if refusals.is_empty() {
        return Ok(());
    }
    let errors = refusals.into_iter().map(|(row, reason)| {
        let label = &row.label;
        let message = format!("Cannot roll back `{label}`: {reason}");
        Diagnostic::error(ErrorCode::CannotRollBack, Path::of(["resources", label.as_str()]), message)
            .hint(hint(row))
    });
    Err(ControlError::validation("Some resources cannot be rolled back. Nothing was changed.")
        .with_diagnostics(errors))
}
