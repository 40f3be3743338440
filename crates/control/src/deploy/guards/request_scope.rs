//! A plan does no more than its request asks for: it overwrites no drift and changes no other stack without a flag.
//!
//! Only the front end knows what its request names, so it makes this check.

use crate::ControlError;
use crate::deploy::{Assessment, GuardContext};

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    context.front_end.check_request(context, assessment).await
}
