//! Foresees the failure of an update to an immutable property of a built-in platform type, which rejects it when it
//! runs.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use formwork_core_model::{Action, Condition, ImmutableRule, Plan, Step};
use formwork_services::error::ControlError;

/// Adds a foreseen failure for each update that changes an immutable property of a platform type.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    // The plan of a locked stack may show changes that its operation has yet to record.
    if assessment.facts.is_locked {
        return Ok(());
    }
    for step in &context.plan.steps {
        let updates_platform =
            step.action == Action::Update && !context.assessor.services.catalog.is_outside(&step.type_name);
        if updates_platform && let Some(error) = rejected_update(context.plan, step) {
            assessment.refuse(RefusalKind::Foreseen, error);
        }
    }
    Ok(())
}

/// The error for an update that certainly changes such a property.
fn rejected_update(plan: &Plan, step: &Step) -> Option<ControlError> {
    let rule = &plan.types.get(&step.type_name)?.capabilities.on_immutable;
    if !matches!(rule, ImmutableRule::Refuse { .. }) || step.when != Condition::Always {
        return None;
    }
    let change = step.patch_operations().iter().find(|change| change.immutable && change.after.is_some())?;
    let message = format!(
        "`{}.{}` cannot change after creation. Revert it, or declare a new resource.",
        step.label, change.path
    );
    let meta = serde_json::json!({ "logical_id": step.label, "resource_type": step.type_name });
    Some(ControlError::validation(message).with_meta(meta).about(step))
}
