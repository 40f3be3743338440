//! Foresees the failure of the steps at a target whose plugin could not report which account or cluster it leads to.
//! The engine sends no call to such a target, and finishes the steps at the others.

use super::assumptions::changed_targets;
use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::locate::places::PlaceFinding;
use formwork_core_model::{Condition, ErrorCode, Plan, Step};
use formwork_services::error::ControlError;

/// Adds a foreseen failure for the first call to each unverified target that the plan does not change.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let mut errors = Vec::new();
    for (target, finding) in &assessment.facts.places.found {
        let PlaceFinding::Unverified(failure) = finding else { continue };
        // A target that the plan changes may respond by then.
        if changed_targets(context.plan).contains(target.as_str()) {
            continue;
        }
        if let Some(step) = first_call(context.plan, target) {
            let message = format!(
                "`{}` would fail, because the target `{target}` cannot be checked: {}. Restore access and plan again.",
                step.label, failure.message
            );
            errors.push(ControlError::new(ErrorCode::PluginUnavailable, message).about(step));
        }
    }
    for error in errors {
        assessment.refuse(RefusalKind::Foreseen, error);
    }
    Ok(())
}

/// The first step that certainly calls a target.
fn first_call<'p>(plan: &'p Plan, target: &str) -> Option<&'p Step> {
    plan.steps.iter().find(|step| {
        step.when == Condition::Always && step.action.has_effect() && step.target.name.as_str() == target
    })
}
