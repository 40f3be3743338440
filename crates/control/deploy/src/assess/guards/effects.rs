//! Checks that the caller is permitted all effects of the plan on stacks, targets and secrets.
//!
//! The effects are derived from the plan itself, so a front end that forgets one still cannot show or start that plan.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_services::error::ControlError;

pub(super) async fn check(context: &GuardContext<'_>, _: &mut Assessment) -> Result<(), ControlError> {
    context.caller.authorise_plan(context.plan, &context.prepared.rows).await
}
