//! Refuses a plan whose hash is not the approved one that its request names.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_core_model::{ErrorCode, Plan, Step};
use formwork_services::error::ControlError;

/// Fails with `PLAN_OUTDATED`, and names the first step that differs, if the request has another hash than the plan.
pub(super) async fn check(context: &GuardContext<'_>, _: &mut Assessment) -> Result<(), ControlError> {
    let planned = context.prepared.hash;
    let Some(approved) = context.options.plan_hash.filter(|approved| *approved != planned) else {
        return Ok(());
    };
    // The saved plan only improves the message, so a failure to read it does not replace this error.
    let saved = context.assessor.services.reader.saved_plan(&approved).await.ok().flatten();
    let difference =
        saved.and_then(|saved| first_difference(&saved.plan, context.plan)).unwrap_or_else(|| {
            "A live object, the recorded state or an input has changed since it was shown.".to_owned()
        });
    let message = format!("The plan is not the one that was approved. {difference} Plan again.");
    Err(ControlError::new(ErrorCode::PlanOutdated, message)
        .with_meta(serde_json::json!({ "approved": approved, "planned": planned })))
}

/// Describes the first step in which two plans differ.
fn first_difference(approved: &Plan, planned: &Plan) -> Option<String> {
    let differs = |index: &usize| match (approved.steps.get(*index), planned.steps.get(*index)) {
        // A new formation has its id by now, and had a placeholder when its plan was saved.
        (Some(old), Some(new)) => {
            Step { stack: new.stack.clone(), ..old.whole().into_owned() } != *new.whole()
        }
        _ => true,
    };
    let position = (0..approved.steps.len().max(planned.steps.len())).find(differs)?;
    let describe = |plan: &Plan| match plan.steps.get(position) {
        Some(step) => format!("{} `{}`", step.action.name(), step.label),
        None => "nothing".to_owned(),
    };
    Some(format!(
        "The first step that differs: the approved plan has {}, the new one has {}.",
        describe(approved),
        describe(planned)
    ))
}
