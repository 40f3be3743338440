//! A root module with a state elsewhere must be imported, or else its objects would be created a second time.

use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::{GuardContext, PlannedCommand};
use crate::terraform::absent_root_id;
use formwork_core_model::{Action, FindingCode};
use formwork_services::error::ControlError;

/// Refuses to create such a root, unless Formwork has destroyed it or was told that it is new. A preview has only the warning.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    if !matches!(context.front_end.command(), PlannedCommand::Apply) {
        return Ok(());
    }
    let code = FindingCode::StateElsewhere;
    let reader = &context.assessor.services.reader;
    for step in &context.plan.steps {
        if step.action == Action::Create
            && context.prepared.findings.has(step, code)
            && reader.object(&absent_root_id(&step.stack, step.label.as_str())).await?.is_none()
        {
            let message = format!(
                "`{}`: {}, so an apply would create its objects again. Import it with `formwork import terraform STATE \
                 --as-is`. If the root is new, pass `--new` in place of STATE.",
                step.label,
                code.message(None)
            );
            assessment.refuse(RefusalKind::NeedsFlag, ControlError::validation(message).about(step));
        }
    }
    Ok(())
}
