//! Warns of each delete of a built-in platform object that also deletes data written at run time, such as the entries
//! of an agent's memory.

use super::in_use::{PlatformChanges, how_to_keep};
use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Subject};
use formwork_services::error::ControlError;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let PlatformChanges { deletes, deleted, .. } = PlatformChanges::from_context(context);
    if deleted.is_empty() {
        return Ok(());
    }
    let assessor = context.assessor;
    let histories =
        assessor.deletion_rules.histories(&*assessor.store, &context.plan.project, &deleted).await?;
    for (step, id) in deletes.iter().zip(&deleted) {
        let Some(history) = histories.get(id.as_str()) else { continue };
        let message = format!("Deleting `{}` also deletes {history}, which no source declares.", step.label);
        let path = Path::of(["resources"]).key(step.label.as_str());
        let warning =
            Diagnostic::warning(ErrorCode::BlockedDeletion, path, message).about(Subject::from_step(step));
        assessment.warn([warning.refined(ErrorCode::UnmanagedContents).hint(how_to_keep(step))]);
    }
    Ok(())
}
