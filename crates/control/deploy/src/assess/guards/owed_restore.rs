//! Blocks a plan while a failed apply of its stacks waits for its restore. The locks of the apply have ended by then,
//! so they cannot do this.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::request::Intent;
use crate::shared::restore::RestoreNote;
use formwork_access::operations::may_know;
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{Diagnostic, ErrorCode, Path};
use formwork_services::error::ControlError;

/// Blocks a run, and warns any other request, for each pending restore that overlaps the plan.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = *context;
    if matches!(plan.restore, Some(RestoreRole::Restore { .. })) {
        return Ok(());
    }
    for note in RestoreNote::all(&*assessor.services.reader).await? {
        if !note.overlaps(plan) {
            continue;
        }
        let Some(apply) = assessor.services.reader.operation(&note.apply).await? else { continue };
        // The apply is unfinished, so the lock guard has warned a preview already. A run may find the lock released.
        if !apply.status.is_final() && context.intent != Intent::Run {
            continue;
        }
        let subject = if may_know(caller, &apply) {
            format!("The apply `{}`", apply.id)
        } else {
            "Another apply".to_owned()
        };
        if context.intent != Intent::Run {
            let message =
                format!("{subject} has failed, so this plan may show work that its restore will undo");
            let warning = Diagnostic::warning(ErrorCode::PlanOutdatedDiagnostic, Path::root(), message);
            let hint =
                "wait for the restore. If its command was killed, repeat that or run `formwork cancel ID`";
            assessment.warn_before_start(warning.refined(ErrorCode::UnfinishedOperation).hint(hint));
        } else if prepared.needs_operation(assessor.services.conventions) {
            let error = match assessor.locks.blocker(plan, &prepared.rows).await? {
                Some(holder) => assessor.locks.held(caller, &holder).await,
                None => ControlError::new(
                    ErrorCode::OperationInProgress,
                    format!(
                        "{subject} has failed, and is not restored yet. Wait for that, or give it up with \
                         `formwork cancel ID --force`."
                    ),
                ),
            };
            assessment.refuse(RefusalKind::Blocked, error);
        }
    }
    Ok(())
}
