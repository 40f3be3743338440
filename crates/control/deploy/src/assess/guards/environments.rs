//! Refuses a plan that changes a stack of another environment or project, or a target that another environment uses.
//!
//! The owners are in the front end's records, so it makes the comparison.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_services::error::ControlError;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    context.front_end.check_environments(context, assessment).await
}
