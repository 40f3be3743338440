//! Adds the warnings of planning, and runs the checks that need a command's source.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_services::error::ControlError;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    context.front_end.check_request(context, assessment).await
}
