//! Refuses a plan that would run code which its caller may not send, and keeps the code of any other from being pruned.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::sent_code::CodeUse;
use crate::shared::request::Intent;
use formwork_core_model::restore::RestoreRole;
use formwork_services::error::ControlError;

/// Checks the plan's calls. Planning has not seen those of a saved plan, or those whose target is not known yet.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, caller, assessor, intent, .. } = *context;
    let sent_code = &assessor.sent_code;
    let uses = CodeUse::in_plan(plan);
    // A restore returns to the code that the stack had just before.
    let is_restore = matches!(plan.restore, Some(RestoreRole::Restore { .. }));
    // The sender of a review's code is its submitter, who was checked then.
    let sender = if is_restore || assessment.facts.review.is_some() { None } else { Some(&**caller) };
    sent_code.check(sender, &plan.project, &uses).await?;
    if sent_code.access.is_none()
        || intent == Intent::Preview
        || context.options.dry_run
        || assessment.stops(intent)
    {
        return Ok(());
    }
    sent_code.record_uses(&plan.project, &uses, intent == Intent::Run).await
}
