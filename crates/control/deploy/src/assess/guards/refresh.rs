//! Enforces the limits of `--refresh`: a plan may change only objects that it has read, and a plan without any reads
//! can only be shown.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::shared::request::{Intent, Refresh};
use formwork_core_model::{Action, ErrorCode, Step};
use formwork_services::error::ControlError;

/// Warns of the known drift in the objects that were not read.
///
/// # Errors
/// `VALIDATION_FAILED` for a plan without reads that is to be applied, saved or submitted.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let prepared = context.prepared;
    if context.options.refresh == Refresh::None {
        if context.intent != Intent::Preview {
            return Err(ControlError::validation(
                "A plan with `--refresh none` cannot be applied, saved or submitted. Pass `--refresh changed` or \
                 `--refresh all`.",
            ));
        }
    } else if let Some(step) = context.plan.steps.iter().find(|step| acts_on_unread(context, step)) {
        let message =
            format!("The plan would change `{}` without having read it. Pass `--refresh all`.", step.label);
        return Err(ControlError::new(ErrorCode::InternalError, message));
    }
    if let Some(report) = &prepared.refresh {
        assessment.warn(report.warnings(context.plan));
    }
    Ok(())
}

/// Whether a step changes, gives up or records an object whose read was skipped.
fn acts_on_unread(context: &GuardContext<'_>, step: &Step) -> bool {
    let needs_read = step.action.has_effect() || step.action == Action::Forget || step.has_inputs();
    needs_read && step.row.existing().is_some_and(|row| context.prepared.unread.contains(row))
}
