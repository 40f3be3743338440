//! Refuses creates whose object a stack outside the plan manages: most likely the resource was moved from there.

use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::{GuardContext, PlannedCommand};
use formwork_core_model::{
    Action, Diagnostic, ErrorCode, Json, LookupRule, NativeId, Plan, Planned, StackId, Step,
};
use formwork_services::error::ControlError;
use futures_util::future::try_join_all;

/// The most creates per plan that are checked for an object that another stack manages. Each costs a query.
const MAX_CHECKED: usize = 100;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    if !matches!(context.front_end.command(), PlannedCommand::Apply) {
        return Ok(());
    }
    let GuardContext { plan, caller, assessor, .. } = *context;
    let conventions = assessor.services.conventions;
    let creates = plan.steps.iter().filter(|step| step.action == Action::Create);
    let named: Vec<_> =
        creates.filter_map(|step| Some((step, chosen_id(plan, step)?))).take(MAX_CHECKED).collect();
    let mut errors = Vec::new();
    let searches = named.iter().map(|(step, native_id)| assessor.locator.owners(&step.type_name, native_id));
    for ((step, native_id), owners) in named.iter().zip(try_join_all(searches).await?) {
        for owner in owners {
            let is_planned = plan.stacks.iter().any(|stack| stack.id == owner.stack);
            if is_planned || owner.target() != Some(&step.target.name) {
                continue;
            }
            let Some(stack) = conventions.stack_label(&*assessor.services.reader, &owner.stack).await? else {
                continue;
            };
            if conventions.stack_id(&plan.project, &stack) != owner.stack || !caller.sees_stack(&stack) {
                continue;
            }
            let message = format!(
                "`{}` cannot be created: stack `{stack}` manages `{native_id}` as `{}`",
                step.label, owner.label
            );
            let error = Diagnostic::step_error(step, ErrorCode::LooksRenamed, message);
            let renamed = stack_alias_advice(context, step, &owner.stack, &stack);
            let hint = format!("to move it here, add `alias = \"{stack}/{}\"`{renamed}", owner.label);
            errors.push(error.hint(hint));
        }
    }
    if !errors.is_empty() {
        let message = "The plan creates objects that other stacks manage. Nothing was changed.";
        assessment.refuse(RefusalKind::Rejected, ControlError::validation(message).with_diagnostics(errors));
    }
    Ok(())
}

/// The end of a hint for a create whose object the stack `owner` has, if the step's stack may be that one under a new
/// label: it has no resources yet, and the plan lacks the other. Otherwise it is empty.
pub(super) fn stack_alias_advice(
    context: &GuardContext<'_>,
    step: &Step,
    owner: &StackId,
    label: &str,
) -> String {
    let is_new = context.prepared.rows.iter().all(|row| row.stack != step.stack);
    if is_new && context.plan.stacks.iter().all(|stack| stack.id != *owner) {
        format!(". If you renamed the stack, only add `alias = \"{label}\"` to the stack")
    } else {
        String::new()
    }
}

/// The id that a create will give its object, where the declaration chooses it.
fn chosen_id(plan: &Plan, step: &Step) -> Option<NativeId> {
    let LookupRule::ByNativeId(path) = &plan.types.get(&step.type_name)?.capabilities.lookup else {
        return None;
    };
    match step.after.as_ref()?.at(path)? {
        Planned::Plain(Json::String(id)) => Some(id.into()),
        _ => None,
    }
}
