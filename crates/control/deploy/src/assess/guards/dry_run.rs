//! Foresees the steps that the built-in platform would refuse, such as one with a taken name, in a dry run.
//!
//! A template's deploy with such a step still starts and then fails, as the API specifies. The apply of a forma is refused
//! beforehand. So is a return to an earlier revision, since a partial return would match no revision.

use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::dry_run::{MAX_CALLS, RefusedStep, Script, advice};
use crate::assess::{GuardContext, PlannedCommand};
use crate::shared::request::Intent;
use formwork_core_model::{Action, Diagnostic, ErrorCode, Path, Severity, Step};
use formwork_platform::Platform;
use formwork_services::error::ControlError;
use serde_json::json;

/// Makes a dry run of the plan, and reports each refused step as a warning, a foreseen failure or a rejection.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let prepared = context.prepared;
    let revision = prepared.notes.origin.as_ref().and_then(|origin| origin.revision);
    let is_apply = matches!(context.front_end.command(), PlannedCommand::Apply);
    // Any other run finds the refusals by itself. If an earlier guard has refused the plan, its message is better.
    let is_needless = context.intent == Intent::Run && !context.options.dry_run && !is_apply
        || assessment.has_failing_step();
    if is_needless && revision.is_none() || prepared.is_incomplete || assessment.facts.is_locked {
        return Ok(());
    }
    let Some(script) = Script::from_plan(prepared) else { return Ok(()) };
    if script.is_too_long() {
        let message = format!(
            "Only the first {MAX_CALLS} changes of the platform's objects were checked against the store"
        );
        assessment.warn_before_start(Diagnostic::warning(ErrorCode::InputTooLarge, Path::root(), message));
    }
    let platform = Platform::new(context.assessor.store.clone(), context.assessor.services.key.clone());
    let project = context.plan.project.clone();
    let actor = context.caller.actor.clone();
    let mut errors = Vec::new();
    for refused in platform.dry_run(project, actor, move |stage| script.play(stage)).await? {
        let Some(step) = context.plan.step(refused.step) else { continue };
        let warning = warning(context, step, &refused);
        // A failed cleanup fails no deploy. Someone else may apply the plan, and may be allowed to.
        let may_succeed = matches!(step.action, Action::Cleanup { .. })
            || refused.code == ErrorCode::Forbidden && context.intent != Intent::Run;
        if may_succeed {
            assessment.warn_before_start(warning);
        } else if revision.is_some() {
            errors.push(Diagnostic { severity: Severity::Error, ..warning });
        } else {
            let meta = json!({ "logical_id": step.label, "resource_type": step.type_name });
            let error = ControlError::new(refused.code, &warning.message).with_meta(meta).about(step);
            assessment.refuse(if is_apply { RefusalKind::Blocked } else { RefusalKind::Foreseen }, error);
            assessment.warn_before_start(warning);
        }
    }
    if let Some(number) = revision
        && !errors.is_empty()
    {
        let message = format!(
            "Cannot return to revision {number}. Nothing was changed. Deploy an edited template instead."
        );
        assessment.refuse(RefusalKind::Rejected, ControlError::validation(message).with_diagnostics(errors));
    }
    Ok(())
}

/// The warning for a step that the platform refused in the dry run.
fn warning(context: &GuardContext<'_>, step: &Step, refused: &RefusedStep) -> Diagnostic {
    let (code, failure) = match step.action {
        Action::Cleanup { .. } => (ErrorCode::BlockedDeletion, "Cannot delete the old object of"),
        Action::Delete { .. } => (ErrorCode::BlockedDeletion, "Cannot delete"),
        Action::Update => (ErrorCode::InvalidValue, "Cannot update"),
        _ => (ErrorCode::InvalidValue, "Cannot create"),
    };
    let message = format!("{failure} `{}`: {}.", step.label, refused.message.trim_end_matches('.'));
    Diagnostic { hint: advice::hint(context, step, refused), ..Diagnostic::step_warning(step, code, message) }
}
