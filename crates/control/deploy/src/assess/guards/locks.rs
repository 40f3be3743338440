//! Checks that no other operation holds a lock that the plan needs. The engine checks that again when it takes the
//! locks.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use formwork_core_model::{Diagnostic, ErrorCode, Path};
use formwork_services::error::ControlError;

/// Warns if another operation holds a needed lock, and foresees the failure if the lock will still be held.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let locks = &context.assessor.locks;
    let Some(holder) = locks.blocker(context.plan, &context.prepared.rows).await? else { return Ok(()) };
    assessment.facts.is_locked = true;
    // The error that a start would fail with.
    let held = locks.held(context.caller, &holder).await;
    let is_alive = context.assessor.engine.is_alive(&holder);
    assessment.warn_before_start(unfinished_work(&held, is_alive));
    // An interrupted operation of the same project is ended first, and a plan that starts nothing needs no lock.
    let stays_locked = is_alive || !locks.would_resume(context.caller, &holder).await?;
    if stays_locked && context.prepared.needs_operation(context.assessor.services.conventions) {
        assessment.refuse(RefusalKind::Foreseen, held);
    }
    Ok(())
}

/// The warning that the plan may show the unfinished work of a running or interrupted operation.
fn unfinished_work(held: &ControlError, is_alive: bool) -> Diagnostic {
    // The error has the id only if the caller may know it.
    let id = held.meta.as_ref().and_then(|meta| meta["operation_id"].as_str());
    let operation = id.map_or_else(|| "Another operation".to_owned(), |id| format!("The operation `{id}`"));
    let (state, hint) = if is_alive {
        ("is in progress", "plan again when it has ended")
    } else {
        ("was interrupted", "to finish it, repeat its command")
    };
    let message = format!("{operation} {state}, so this plan may show its unfinished work");
    let warning = Diagnostic::warning(ErrorCode::PlanOutdatedDiagnostic, Path::root(), message);
    warning.refined(ErrorCode::UnfinishedOperation).hint(hint)
}
