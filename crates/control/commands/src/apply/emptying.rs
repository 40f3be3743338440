//! Stacks that a forma declares without resources.
//!
//! That means one of three things. The stack's last resource was removed, and is deleted like any other. Or the file
//! holds only the stack's policies. Or it declares a stack for each environment, and fills one of them at a time.

use super::ApplyForma;
use crate::planning::left_behind::{FormaRun, destroy_command, resources, undeclared_by_files, untouched};
use crate::records::stacks::{NamedStack, StackDoc, inputs_digest};
use formwork_core_model::{
    Desired, Diagnostic, ErrorCode, Matching, Mode, OperationRecord, Ownership, Plan, ProjectId,
    StackDesired, StackId, StackKey, is_target_stack,
};
use formwork_forma_model::Stack;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::HistoryKey;

/// How many of a stack's latest operations are searched for one with the forma's other stacks.
const MAX_OPERATIONS: usize = 20;

/// The meaning of a stack without resources.
enum EmptyStackMeaning {
    /// Its last resource was removed.
    Emptied,
    /// This apply is not about its resources.
    Untouched,
    /// It may be either.
    Doubtful,
}

/// A warning for each stack that a forma declares without resources and that keeps some.
///
/// # Errors
/// `VALIDATION_FAILED` if it is one of the `doubtful` ones, which the forma may be meant to empty.
pub(super) async fn emptied_stacks(
    services: &Services,
    request: &ApplyForma,
    known: &[NamedStack],
    doubtful: &[StackId],
    plan: &Plan,
) -> Result<Vec<Diagnostic>, ControlError> {
    let forma = &request.forma;
    let mut warnings = Vec::new();
    if request.mode != Mode::Reconcile {
        return Ok(warnings);
    }
    for stack in &forma.stacks {
        let is_empty = forma.resources.iter().all(|resource| resource.stack != stack.label);
        let Some(known) = known.iter().find(|candidate| is_empty && candidate.label == *stack.label) else {
            continue;
        };
        let count = untouched(&services.reader.rows(&known.id).await?, plan).len();
        if count == 0 {
            continue;
        }
        if doubtful.contains(&known.id) {
            return Err(in_doubt(request, stack));
        }
        let label = &stack.label;
        let message = format!(
            "The stack `{label}` is declared without resources, so it is left as it is and keeps its {}",
            resources(count)
        );
        let warning = Diagnostic::warning(ErrorCode::BlockedDeletion, stack.path.clone(), message)
            .refined(ErrorCode::EmptyStack);
        let command = destroy_command(label, request.project_id.as_ref());
        let hint = format!("to delete the stack's resources, run `{command}`");
        warnings.push(warning.at(forma.source_map.place(&stack.path)).hint(hint));
    }
    Ok(warnings)
}

/// [`undeclared_stacks`] for an apply. A patch is not meant to declare everything.
pub(super) async fn left_by_apply(
    services: &Services,
    principal: &Principal,
    request: &ApplyForma,
    plan: &Plan,
) -> Result<Vec<Diagnostic>, ControlError> {
    if request.mode == Mode::Patch {
        return Ok(Vec::new());
    }
    let project_id = request.project_id.as_ref();
    let origin = &request.origin();
    let run = FormaRun { forma: &request.forma, origin, project_id, destroys: false };
    undeclared_by_files(services, principal, run, plan).await
}

/// Adds the stacks that a reconcile certainly empties to its desired state. Returns those that it may be meant to
/// empty, which is an [error](in_doubt) unless the plan moves their resources out.
pub(crate) async fn add_emptied(
    services: &Services,
    request: &ApplyForma,
    stacks: &[NamedStack],
    desired: &mut Desired,
) -> Result<Vec<StackId>, ControlError> {
    let mut doubtful = Vec::new();
    if request.mode != Mode::Reconcile {
        return Ok(doubtful);
    }
    let own = desired.stacks.iter().filter(|stack| !is_target_stack(&stack.id));
    let with_resources: Vec<(StackKey, StackId)> =
        own.map(|stack| (stack.key.clone(), stack.id.clone())).collect();
    for declared in &request.forma.stacks {
        let Some(stack) = stacks.iter().find(|stack| stack.label == *declared.label) else { continue };
        let Some(doc) = stack.doc() else { continue };
        if with_resources.iter().any(|(_, id)| *id == stack.id) {
            continue;
        }
        let mut filled = Vec::new();
        for (key, id) in &with_resources {
            if request.forma.is_same_file(&stack.label, &key.name) {
                filled.push(id.clone());
            }
        }
        match meaning_of_empty_stack(services, request, &desired.project, &stack.id, doc, &filled).await? {
            EmptyStackMeaning::Emptied => {
                let key = StackKey::new(desired.project.clone(), stack.label.as_str());
                let emptied =
                    StackDesired::nothing(stack.id.clone(), key, Ownership::Full, Matching::TypeLabelTarget);
                desired.stacks.push(StackDesired { on_failure: request.on_failure, ..emptied });
            }
            EmptyStackMeaning::Untouched => {}
            EmptyStackMeaning::Doubtful => doubtful.push(stack.id.clone()),
        }
    }
    Ok(doubtful)
}

/// Infers from a stack's history why the forma declares no resources in it.
///
/// `filled` has the stacks for which its file declares resources.
async fn meaning_of_empty_stack(
    services: &Services,
    request: &ApplyForma,
    project: &ProjectId,
    id: &StackId,
    doc: &StackDoc,
    filled: &[StackId],
) -> Result<EmptyStackMeaning, ControlError> {
    let origin = request.origin_of(&doc.label);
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
    let has_same_inputs = doc.source_inputs == inputs_digest(services, request.forma.inputs_of(&doc.label));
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

/// The error for a stack that keeps resources, although the forma may be meant to empty it.
fn in_doubt(request: &ApplyForma, stack: &Stack) -> ControlError {
    let message = format!("The stack `{}` is declared without resources, but still has some", stack.label);
    let hint = format!(
        "to delete them, run `{}`. To keep them, leave the stack out of this forma, or apply with `--mode patch`",
        destroy_command(&stack.label, request.project_id.as_ref())
    );
    let error = Diagnostic::error(ErrorCode::BlockedDeletion, stack.path.clone(), message)
        .at(request.forma.source_map.place(&stack.path))
        .hint(hint);
    ControlError::validation("Nothing was changed.").with_diagnostics([error])
}
