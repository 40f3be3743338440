//! Refuses a plan that would change an unmanaged object which it adopts only because discovery found it under a
//! resource's label. Changing it needs an explicit import in the source.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::steps::ResourceKey;
use formwork_core_model::{Action, Diagnostic, ErrorCode, NativeId, Plan, RowRef, Step};
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// The most properties that a message names.
const MAX_NAMED: usize = 5;

/// Rejects each update of an object that may only be adopted unchanged.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let found = changed_adoptions(context.plan, &context.prepared.adopt_unchanged);
    if found.is_empty() {
        return Ok(());
    }
    let message = "The plan would overwrite objects that the source does not import. Nothing was changed.";
    assessment.refuse(RefusalKind::Invalid, ControlError::validation(message).with_diagnostics(found));
    Ok(())
}

/// An error for each resource in `unchanged` that the plan both adopts and updates.
fn changed_adoptions(plan: &Plan, unchanged: &BTreeSet<ResourceKey>) -> Vec<Diagnostic> {
    let adopted: BTreeMap<&RowRef, &NativeId> = (plan.steps.iter())
        .filter_map(|step| match &step.action {
            Action::Adopt { native_id } if unchanged.contains(&step.key()) => Some((&step.row, native_id)),
            _ => None,
        })
        .collect();
    let updates = plan.steps.iter().filter(|step| step.action == Action::Update);
    updates.filter_map(|step| Some(changed_adoption(step, adopted.get(&step.row)?))).collect()
}

/// The error for one such update, which names the changed properties.
fn changed_adoption(step: &Step, native_id: &NativeId) -> Diagnostic {
    let changes = step.patch_operations();
    let mut names: Vec<String> =
        changes.iter().take(MAX_NAMED).map(|change| format!("`{}`", change.path)).collect();
    if changes.len() > MAX_NAMED {
        names.push(format!("{} more", changes.len() - MAX_NAMED));
    }
    let effect =
        if names.is_empty() { "may change it".to_owned() } else { format!("change {}", names.join(", ")) };
    let label = step.label.as_str();
    let message =
        format!("`{label}` would adopt the unmanaged object `{native_id}` by its label, and {effect}");
    let hint = format!(
        "to overwrite that object, give the resource its id as `importId` or pass `--force={}`; to create another, change the label",
        shell_word(label)
    );
    Diagnostic::step_error(step, ErrorCode::ImportRefused, message).hint(hint)
}
