//! Checks that a plan does no more than its request asks for. Overwriting drift or changing another stack needs a flag.
//!
//! Only the *front end* (the code for formae or for templates) knows what its request names, so it makes this check.

use crate::ControlError;
use crate::deploy::{Assessment, GuardContext};

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    context.front_end.check_request(context, assessment).await
}
