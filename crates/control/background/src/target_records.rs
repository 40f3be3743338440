//! Updates the health and discovery records of targets when an operation ends.

use crate::health;
use formwork_commands::records::unmanaged;
use formwork_core_model::{Action, OperationStatus, RowRef, is_target_stack, target_stack};
use formwork_deploy::authorise::forgotten_owning_credential;
use formwork_engine::Ending;
use formwork_forma_model::is_forma_stack;
use formwork_store_core::{ObjectWrite, Reader, StoreError};
use std::collections::BTreeSet;

/// The writes for the end of an operation: a deleted target loses its records, and a successful write ends an
/// outage.
pub async fn target_records(
    reader: &dyn Reader,
    ending: &Ending<'_>,
) -> Result<Vec<ObjectWrite>, StoreError> {
    let mut writes = Vec::new();
    let mut written = BTreeSet::new();
    let has_succeeded = ending.status == OperationStatus::Succeeded;
    for step in ending.plan.steps.iter().filter(|step| is_forma_stack(&step.stack)) {
        match (&step.action, &step.row) {
            (Action::Delete { .. }, RowRef::Existing(id)) if is_target_stack(&step.stack) => {
                writes.push(health::forgotten(id));
                // The record of who configured the target stays unless the delete took effect.
                if (ending.rows)(&step.row).is_some_and(|row| !row.is_live()) {
                    writes.push(forgotten_owning_credential(&ending.plan.project, step.label.as_str()));
                }
                writes.extend(unmanaged::forgotten(reader, &ending.plan.project, step.label.as_str()).await?);
            }
            (Action::Create | Action::Update | Action::Delete { .. }, _) if has_succeeded => {
                written.insert(step.target.name.as_str());
            }
            _ => {}
        }
    }
    if written.is_empty() {
        return Ok(writes);
    }
    for target in reader.rows(&target_stack(&ending.plan.project)).await? {
        if written.contains(target.label.as_str()) && health::has_outage(reader, &target.id).await? {
            writes.push(health::forgotten(&target.id));
        }
    }
    Ok(writes)
}
