//! Rejects the plan of a rotation if it loses an object that holds more than the secret, even for another reason.

use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::{GuardContext, PlannedCommand};
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let PlannedCommand::Rotate { generator } = context.front_end.command() else { return Ok(()) };
    let GuardContext { plan, assessor, .. } = *context;
    // A replacement may have a second step, as its fallback.
    let mut reported = BTreeSet::new();
    for step in &plan.steps {
        let lost = assessor.services.conventions.lost_objects(plan, step, &assessor.services.catalog);
        if lost.is_empty() || !reported.insert(&step.row) {
            continue;
        }
        let message = format!(
            "Cannot rotate `{generator}`: that would replace `{}`. Apply the forma that declares it, then try again.",
            lost.join("`, `")
        );
        assessment.refuse(RefusalKind::Invalid, ControlError::validation(message).about(step));
    }
    Ok(())
}
