//! Tells why a forma declares a stack without resources. An apply and a destroy delete its resources in the same case.

use super::left_behind::FormaRun;
use crate::records::stacks::{StackDoc, inputs_digest};
use formwork_core_model::{OperationRecord, ProjectId, StackId};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::HistoryKey;

/// How many of a stack's latest operations are searched for one with the forma's other stacks.
const MAX_OPERATIONS: usize = 20;

/// The meaning of a stack without resources.
pub(crate) enum EmptyStackMeaning {
    /// Its last resource was removed.
    Emptied,
    /// This apply is not about its resources.
    Untouched,
    /// It may be either.
    Doubtful,
}

/// Infers from a stack's history why the forma declares no resources in it.
///
/// `filled` has the stacks for which its file declares resources.
pub(crate) async fn meaning_of_empty_stack(
    services: &Services,
    run: FormaRun<'_>,
    project: &ProjectId,
    id: &StackId,
    doc: &StackDoc,
    filled: &[StackId],
) -> Result<EmptyStackMeaning, ControlError> {
    let origin = run.origin.of_stack(run.forma, &doc.label);
    let had_resources = origin.has_declared_resources(doc);
    // An earlier release recorded the file, but not whether that had resources.
    let may_have_had = doc.resources_file.is_none() && origin.has_applied(doc);
    if !had_resources && !may_have_had {
        return Ok(EmptyStackMeaning::Untouched);
    }
    let entries =
        services.reader.history(&HistoryKey::of_stack(project, &doc.label), None, MAX_OPERATIONS).await?;
    let operations: Vec<OperationRecord> =
        entries.into_iter().map(|entry| entry.operation).collect::<Result<_, _>>()?;
    if may_have_had && changed_only_settings(services, operations.first(), id).await? {
        return Ok(EmptyStackMeaning::Untouched);
    }
    // The stacks of different environments are never filled at the same time.
    let is_together = filled.is_empty() || planned_together(services, &operations, id, filled).await?;
    // Other input variables suggest another environment, not a removal.
    let has_same_inputs = doc.source_inputs == inputs_digest(services, run.forma.inputs_of(&doc.label));
    Ok(match (is_together, has_same_inputs) {
        (true, true) if had_resources && origin.has_applied(doc) => EmptyStackMeaning::Emptied,
        (false, false) => EmptyStackMeaning::Untouched,
        _ => EmptyStackMeaning::Doubtful,
    })
}

/// Whether one of these operations planned resources of a stack and of all the others.
async fn planned_together(
    services: &Services,
    operations: &[OperationRecord],
    stack: &StackId,
    others: &[StackId],
) -> Result<bool, ControlError> {
    for operation in operations {
        if !others.iter().all(|other| operation.stacks.contains(other)) {
            continue;
        }
        let Some(plan) = services.reader.plan_outline(&operation.id).await? else { continue };
        if others.iter().chain([stack]).all(|id| plan.steps.iter().any(|step| step.stack == *id)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether an operation planned none of a stack's resources, as that of a file with only policies does.
async fn changed_only_settings(
    services: &Services,
    operation: Option<&OperationRecord>,
    stack: &StackId,
) -> Result<bool, ControlError> {
    let Some(operation) = operation else { return Ok(false) };
    let plan = services.reader.plan_outline(&operation.id).await?;
    Ok(plan.is_some_and(|plan| plan.steps.iter().all(|step| step.stack != *stack)))
}
