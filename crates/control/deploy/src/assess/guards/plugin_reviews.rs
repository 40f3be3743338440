//! Has plugins review the steps of a plan. Their warnings are attached to changes, and rejections fail the plan.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::describe::changes::{PlanChange, mark_overwritten_drift};
use crate::describe::contents::add_contents;
use crate::shared::request::Intent;
use formwork_core_model::{
    Action, Condition, Diagnostic, Diagnostics, ErrorCode, Observation, Path, RowRef, Segment, Step, Subject,
};
use formwork_engine::ReviewPlan;
use formwork_plugin::PropertyProblem;
use formwork_services::error::ControlError;

/// Lists the changes of a plan, with the warnings of their plugins.
///
/// # Errors
/// `RATE_LIMITED`.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { prepared, assessor, .. } = *context;
    // Nobody reads the warnings of a stack policy's plan, and one rejection must not keep the rest from being restored.
    // The response to the deploy of a template (a formation) has no plan, and a rejected step fails when it runs.
    let deploys_formation = context.intent == Intent::Run
        && !context.options.dry_run
        && prepared.is_of_formation(assessor.services.conventions);
    if !prepared.is_unattended && !deploys_formation {
        assessment.changes = reviewed_changes(context, assessment).await?;
        mark_overwritten_drift(&mut assessment.changes, context.plan, &assessment.drift);
        add_contents(&mut assessment.changes, context.plan, &assessment.facts.contents);
    }
    Ok(())
}

/// Describes the plan's changes, and adds the plugins' warnings to them. Refuses an unconditional step that a plugin
/// rejects.
async fn reviewed_changes(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<Vec<PlanChange>, ControlError> {
    let GuardContext { prepared, caller, assessor, .. } = *context;
    let mut changes = assessor.changes(prepared).await?;
    let steps: Vec<&Step> = prepared.plan.steps.iter().filter(|step| is_reviewed(context, step)).collect();
    if steps.is_empty() {
        return Ok(changes);
    }
    let request = ReviewPlan {
        actor: &caller.actor,
        trace: caller.trace.as_deref(),
        plan: &prepared.plan,
        steps: &steps,
        rows: &prepared.rows,
        observed: &prepared.observed,
        secrets: &prepared.secrets,
    };
    let slot = assessor.handler_limits.enter(&caller.owner)?;
    let mut reviews = slot.read_batch(assessor.engine.review(request)).await;
    let mut found = Diagnostics::default();
    for change in &mut changes {
        for id in change.details.steps.clone() {
            let (Some(review), Some(step)) = (reviews.remove(&id), prepared.plan.step(id)) else {
                continue;
            };
            change.details.warnings.extend(review.warnings);
            for problem in review.rejections {
                if step.when == Condition::Always {
                    found.push(rejection(change, &problem).about(Subject::from_step(step)));
                } else {
                    // The step may turn out to be unnecessary.
                    change.details.warnings.push(format!("fails if it is needed: {}", problem.message));
                }
            }
        }
    }
    assessment.report(&found);
    Ok(changes)
}

/// Whether a step changes an object of a plugin. An object that could not be read has a warning already.
fn is_reviewed(context: &GuardContext<'_>, step: &Step) -> bool {
    let RowRef::Existing(row) = &step.row else { return false };
    matches!(step.action, Action::Update | Action::Replace | Action::Delete { .. } | Action::Cleanup { .. })
        && context.assessor.services.catalog.is_outside(&step.type_name)
        && !matches!(context.prepared.observed.get(row), Some(Observation::Failed { .. }))
}

/// The diagnostic for a rejection, located at the property that it names.
fn rejection(change: &PlanChange, problem: &PropertyProblem) -> Diagnostic {
    let named = problem.path.segments().first();
    let mut properties = change.details.properties.iter().flatten();
    let property =
        properties.find(|property| matches!(named, Some(Segment::Key(name)) if *name == property.name));
    let place = property.and_then(|property| property.place.clone()).or_else(|| change.place.clone());
    let verb = match change.action {
        "replace" => "replace",
        "update" | "adopt" => "update",
        _ => "delete",
    };
    let path = Path::of(["resources", &change.logical_id, "properties"]).join(&problem.path);
    let message = format!("Cannot {verb} `{}`: {}", change.logical_id, problem.message);
    Diagnostic::error(ErrorCode::InvalidValue, path, message).refined(ErrorCode::ChangeRejected).at(place)
}
