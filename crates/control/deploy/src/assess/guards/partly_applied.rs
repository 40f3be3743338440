//! `--only ADDRESS` stores a call's whole declaration. Policies, rotations and restores must not apply the rest, which no plan showed.

use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::{GuardContext, PlannedCommand};
use crate::terraform::steps::is_partly_applied;
use formwork_core_model::Action;
use formwork_core_model::group::GroupChanges;
use formwork_core_model::restore::RestoreRole;
use formwork_services::error::ControlError;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    match context.front_end.command() {
        PlannedCommand::Apply => check_restore(context, assessment),
        PlannedCommand::Rotate { .. } | PlannedCommand::Policy => check_steps(context, assessment),
        PlannedCommand::Undo { .. } | PlannedCommand::Other => {}
    }
    Ok(())
}

/// Refuses each step that changes objects of a partly applied call.
fn check_steps(context: &GuardContext<'_>, assessment: &mut Assessment) {
    for row in context.prepared.rows.iter().filter(|row| is_partly_applied(row)) {
        for step in context.plan.steps.iter().filter(|step| step.row.existing() == Some(&row.id)) {
            if matches!(step.action, Action::Update | Action::Replace)
                && !GroupChanges::decode(step).objects.is_empty()
            {
                let message = format!(
                    "`{}` was last applied with `--only` or `--exclude`, so this could make the changes that were left out. Apply all of it first.",
                    step.label
                );
                assessment.refuse(RefusalKind::Invalid, ControlError::validation(message).about(step));
            }
        }
    }
}

/// Refuses an apply whose restore would run the whole stored declaration of a partly applied call.
fn check_restore(context: &GuardContext<'_>, assessment: &mut Assessment) {
    if context.plan.restore != Some(RestoreRole::Apply) {
        return;
    }
    for row in context.prepared.rows.iter().filter(|row| is_partly_applied(row)) {
        let mut own = context.plan.steps.iter().filter(|step| step.row.existing() == Some(&row.id));
        if let Some(step) = own.find(|step| step.action.has_effect()) {
            let message = format!(
                "`{}` was last applied with `--only` or `--exclude`, so a restore could make the changes that were left out. Apply it \
                 without `--on-failure restore`.",
                step.label
            );
            assessment.refuse(RefusalKind::Rejected, ControlError::validation(message).about(step));
        }
    }
}
