//! Warns of the stacks outside a plan that use a value which it changes, and names those that the caller may see.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::shared::stack_users::warnings;
use formwork_core_model::{Diagnostic, DiagnosticCode, OperationKind, Path};
use formwork_services::error::ControlError;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, clearance, assessor, .. } = context;
    if prepared.is_unattended {
        return Ok(());
    }
    let mut inside = prepared.declared_stacks.clone();
    if plan.kind == OperationKind::Delete {
        inside.extend(plan.stacks.iter().map(|stack| stack.id.clone()));
    }
    let conventions = assessor.conventions;
    let mut users = match conventions.stack_users(&*assessor.reader, plan, &prepared.records, &inside).await {
        Ok(users) => users,
        // A damaged record of another stack must not keep this one from being applied.
        Err(error) => {
            tracing::error!(%error, "cannot find the users of a plan's stacks");
            let message = "Cannot tell which other stacks use the values that this plan changes";
            let warning = Diagnostic::warning(DiagnosticCode::DependentNotDeclared, Path::root(), message);
            assessment.warn([warning.hint("run `formwork drift` afterwards")]);
            return Ok(());
        }
    };
    for entry in &mut users {
        entry.user = entry.user.take().filter(|user| {
            if conventions.shares_targets(&user.id) {
                clearance.sees_stack(&user.name)
            } else {
                clearance.sees_formation(&user.id)
            }
        });
    }
    users.sort();
    users.dedup();
    let project = context.options.source.project.as_deref();
    assessment.warn(warnings(&users, project, prepared.is_of_formation(conventions)));
    assessment.users = users;
    Ok(())
}
