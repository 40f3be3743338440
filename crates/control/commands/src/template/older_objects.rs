//! Keeps the deploy of a revision from deleting an object that no deploy has created.
//!
//! Deploying a revision is a rollback.

use formwork_core_model::{
    Action, Condition, DeletionPolicy, Diagnostic, ErrorCode, Object, Path, Plan, Row, Step,
};
use formwork_deploy::shared::history::{EarlierRows, HistorySubject, read_entry};
use formwork_deploy::shared::takeover::Takeover;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::Reader;

/// The number of history entries that one query reads.
const BATCH: usize = 100;

/// Checks the deletes in the plan of a revision.
///
/// # Errors
/// `VALIDATION_FAILED` if the plan deletes an object that was imported, or that a create took over.
pub(super) async fn check_none_deleted(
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
            refusals.push(refusal(
                row,
                "it was imported, and a rollback would delete an object that may be older",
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
            refusals.push(refusal(row, &format!("{}, and a rollback would delete that", takeover.reason())));
        }
    }
    if refusals.is_empty() {
        return Ok(());
    }
    Err(ControlError::validation("Some resources cannot be rolled back. Nothing was changed.")
        .with_diagnostics(refusals))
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

fn refusal(row: &Row, reason: &str) -> Diagnostic {
    let label = row.label.as_str();
    let message = format!("Cannot roll back `{label}`: {reason}");
    Diagnostic::error(ErrorCode::InvalidValue, Path::of(["resources", label]), message)
        .refined(ErrorCode::CannotRollBack)
        .hint(
            "to keep the object, first deploy it with `deletion_policy: retain`. To delete it, deploy a template \
             without it",
        )
}
