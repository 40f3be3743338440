//! Refuses a plan with a target that reaches a part of the server's machine which its caller may not use.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::shared::request::Intent;
use formwork_services::error::ControlError;

/// Checks the caller's access to the machine, and records the targets that can be checked only during the run.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    // This is a permission, and another caller may run a plan that is only shown or saved.
    if context.intent != Intent::Run {
        return Ok(());
    }
    let host = &context.assessor.host;
    assessment.facts.unchecked_targets =
        host.check_host_to_start(context.caller, context.plan, &context.prepared.rows).await?;
    Ok(())
}
