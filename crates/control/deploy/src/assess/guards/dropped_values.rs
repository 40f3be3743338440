//! Warns of the declared values that a plugin dropped in an earlier apply. The plan has no change for them, and the apply
//! would otherwise succeed the second time.

use crate::assess::assessment::Assessment;
use crate::assess::{GuardContext, PlannedCommand};
use formwork_core_model::{Action, Diagnostic, ErrorCode, Path};
use formwork_planner::dropped_message;
use formwork_services::error::ControlError;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    if !matches!(context.front_end.command(), PlannedCommand::Apply | PlannedCommand::Other) {
        return Ok(());
    }
    for row in &context.prepared.rows {
        let Some(object) = row.current.as_ref().filter(|object| !object.dropped.is_empty()) else { continue };
        let own = context.plan.steps.iter().filter(|step| step.row.existing() == Some(&row.id));
        for step in own.filter(|step| matches!(step.action, Action::NoOp | Action::Record)) {
            let Some(message) = dropped_message(step, object) else { continue };
            let warning = Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message);
            assessment.warn([warning.refined(ErrorCode::ValueDropped).at_step(step)]);
        }
    }
    Ok(())
}
