//! Refuses a saved plan if a later operation, or a later apply without changes, covered the resources that it changes.
//!
//! The revisions of the rows do not show that. An apply that declares a resource again as it is leaves its row alone,
//! and an older plan would still delete it.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::describe::changed_parts;
use crate::shared::history::confirmations::later_confirmation;
use crate::shared::outdated::expected_version;
use crate::shared::request::options::SavedAt;
use crate::shared::steps::changes_state;
use formwork_core_model::{Action, ErrorCode, PlannedStack, RowId, Step, is_target_stack};
use formwork_services::error::ControlError;
use formwork_store_core::HistoryKey;
use std::collections::BTreeSet;

/// The most later operations of a stack that are examined. A plan that is older is outdated.
const MAX_LATER: usize = 100;

/// Checks a saved plan against later operations, later applies without changes, and changed settings.
///
/// # Errors
/// `PLAN_OUTDATED`.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let Some(saved_at) = context.options.saved_at else { return Ok(()) };
    let plan = context.plan;
    let steps = plan.steps.iter().filter(|step| changes_state(step) && !is_target_stack(&step.stack));
    let changed: BTreeSet<&RowId> = steps.filter_map(|step| step.row.existing()).collect();
    for stack in plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
        if is_superseded(context, stack, &changed, saved_at).await? {
            let message = format!(
                "`{}` has had another operation since the plan was made, which the plan could undo. Plan again.",
                stack.key.name
            );
            return Err(ControlError::new(ErrorCode::PlanOutdated, message));
        }
    }
    let parts = changed_parts(&context.assessor.services, plan, &assessment.changes);
    let saved = &context.options.saved_confirmations;
    if let Some(reason) = later_confirmation(&context.assessor.services, &plan.project, &parts, saved).await?
    {
        return Err(ControlError::new(ErrorCode::PlanOutdated, format!("{reason} Plan again.")));
    }
    // A run learns this from the transaction that begins it.
    if context.options.dry_run && has_changed_record(context).await? {
        let message = "The settings of a stack or a policy changed since the plan was made. Plan again.";
        return Err(ControlError::new(ErrorCode::PlanOutdated, message));
    }
    Ok(())
}

/// Whether a later operation on a stack outdates the plan. Any does if the plan removes something there, or changes the
/// stack's settings or a target. Otherwise only one that has planned a row which the plan changes, even as unchanged.
async fn is_superseded(
    context: &GuardContext<'_>,
    stack: &PlannedStack,
    changed: &BTreeSet<&RowId>,
    saved_at: SavedAt,
) -> Result<bool, ControlError> {
    let GuardContext { plan, assessor, .. } = *context;
    let has_settings = stack.metadata.is_some() && assessor.services.conventions.shares_targets(&stack.id);
    let reconfigures_shared = |step: &Step| is_target_stack(&step.stack) && step.reconfigures_target();
    let is_outdated_by_any = has_settings
        || plan.steps.iter().any(reconfigures_shared)
        || plan.steps.iter().any(|step| step.stack == stack.id && removes(step));
    if !is_outdated_by_any && changed.is_empty() {
        return Ok(false);
    }
    let key = HistoryKey::of_stack(&plan.project, &stack.key.name);
    let entries = assessor.services.reader.history(&key, None, MAX_LATER).await?;
    let is_whole = entries.len() < MAX_LATER;
    for entry in entries {
        if entry.number <= saved_at.after_operation {
            return Ok(false);
        }
        let operation = entry.operation?;
        // A stack and a formation can have the same name.
        if !operation.stacks.contains(&stack.id) {
            continue;
        }
        if is_outdated_by_any {
            return Ok(true);
        }
        let Some(later) = assessor.services.reader.plan_outline(&operation.id).await? else {
            return Ok(true);
        };
        if later.steps.iter().filter_map(|step| step.row.existing()).any(|row| changed.contains(row)) {
            return Ok(true);
        }
    }
    // If the limit was reached, a later operation may have been missed.
    Ok(!is_whole)
}

fn removes(step: &Step) -> bool {
    step.deletes_object() || matches!(step.action, Action::Replace | Action::Forget)
}

/// Whether a record that the plan writes is not the one that it was made from.
async fn has_changed_record(context: &GuardContext<'_>) -> Result<bool, ControlError> {
    for write in &context.prepared.records {
        let Some((id, expected)) = expected_version(write) else { continue };
        if context.assessor.services.reader.object(id).await?.map(|object| object.version) != expected {
            return Ok(true);
        }
    }
    Ok(false)
}
