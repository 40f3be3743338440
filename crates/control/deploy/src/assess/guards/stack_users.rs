//! Warns of the stacks outside a plan that use a value which it changes, and names those that the caller may see. Refuses a
//! plan that deletes objects whose outputs such a stack has looked up.

use crate::assess::GuardContext;
use crate::assess::PlannedCommand;
use crate::assess::assessment::{Assessment, RefusalKind};
use formwork_core_model::{Diagnostic, ErrorCode, OperationKind, Path, Row, Severity};
use formwork_services::error::ControlError;
use formwork_services::records::stack_users::{UsingStack, ValueEffect, findings};

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = context;
    if prepared.is_unattended {
        return Ok(());
    }
    let mut inside = prepared.declared_stacks.clone();
    if plan.kind == OperationKind::Delete {
        inside.extend(plan.stacks.iter().map(|stack| stack.id.clone()));
    }
    let conventions = assessor.services.conventions;
    let mut users =
        match conventions.stack_users(&*assessor.services.reader, plan, &prepared.records, &inside).await {
            Ok(users) => users,
            // A damaged record of another stack must not keep this one from being applied.
            Err(error) => {
                tracing::error!(%error, "cannot find the users of a plan's stacks");
                let message = "Cannot tell which other stacks use the values that this plan changes";
                let warning = Diagnostic::warning(ErrorCode::DependentNotDeclared, Path::root(), message);
                assessment.warn([warning.hint("run `formwork drift` afterwards")]);
                return Ok(());
            }
        };
    for entry in &mut users {
        if let (ValueEffect::Deleted, Some(user)) = (entry.effect, &entry.user)
            && is_undone(context, user).await?
        {
            entry.effect = ValueEffect::Removed;
        }
        entry.user = entry.user.take().filter(|user| caller.sees(&user.id, &user.name));
    }
    users.sort();
    users.dedup();
    let project = context.options.source.project.as_deref();
    let found = findings(&users, project, prepared.is_of_formation(conventions));
    let (errors, warnings): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|found| found.severity == Severity::Error);
    assessment.warn(warnings);
    if !errors.is_empty() {
        let message = "Another stack uses what this plan deletes. Nothing was changed.";
        let error = ControlError::new(ErrorCode::StillReferenced, message).with_diagnostics(errors);
        assessment.refuse(RefusalKind::Rejected, error);
    }
    assessment.users = users;
    Ok(())
}

/// Whether an undo changes a user too, although it does not declare it, or finds it without objects after a failed first apply.
async fn is_undone(context: &GuardContext<'_>, user: &UsingStack) -> Result<bool, ControlError> {
    if context.plan.stacks.iter().any(|stack| stack.id == user.id) {
        return Ok(true);
    }
    if !matches!(context.front_end.command(), PlannedCommand::Undo { .. }) {
        return Ok(false);
    }
    Ok(!context.assessor.services.reader.rows(&user.id).await?.iter().any(Row::is_live))
}
