//! Nothing in the front end's own records keeps the plan from running, such as a formation that has the new one's name.

use crate::ControlError;
use crate::deploy::{Assessment, GuardContext};

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    context.front_end.check_blockers(context, assessment).await
}
