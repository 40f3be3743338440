//! Lets the front end refuse a plan because of its own records, such as a formation that already has the new one's
//! name.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_services::error::ControlError;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    context.front_end.check_blockers(context, assessment).await
}
