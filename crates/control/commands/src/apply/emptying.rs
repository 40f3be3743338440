//! Stacks that a forma declares without resources.
//!
//! That means one of three things. The stack's last resource was removed, and is deleted like any other. Or the file
//! holds only the stack's policies. Or it declares a stack for each environment, and fills one of them at a time.

use super::ApplyForma;
use crate::planning::empty_stacks::{EmptyStackMeaning, meaning_of_empty_stack};
use crate::planning::left_behind::{FormaRun, destroy_command, resources, undeclared_by_files, untouched};
use crate::records::stacks::NamedStack;
use formwork_core_model::{
    Desired, Diagnostic, ErrorCode, Matching, Mode, Ownership, Plan, StackDesired, StackId, StackKey,
    is_target_stack,
};
use formwork_forma_model::Stack;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;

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
    let run =
        FormaRun { forma: &request.forma, origin: &request.origin(), project_id: None, destroys: false };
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
        match meaning_of_empty_stack(services, run, &desired.project, &stack.id, doc, &filled).await? {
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
