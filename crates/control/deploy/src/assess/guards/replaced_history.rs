//! Refuses a replacement that would delete the history of a built-in platform object. For example, changing one
//! property of an agent's session must not delete the session's messages.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use formwork_core_model::{Action, Condition, DeletionPolicy, Diagnostic, ErrorCode, Path, Step, Subject};
use formwork_services::error::ControlError;

/// Rejects a plan that replaces one of the platform's objects and so deletes its history.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { prepared, assessor, .. } = *context;
    let mut found = Vec::new();
    let steps: Vec<&Step> = prepared.plan.steps.iter().filter(|step| deletes_replaced(step)).collect();
    for step in steps {
        let row = step.row_in(&prepared.rows);
        let Some(object) = row.and_then(|row| row.current.as_ref()) else { continue };
        let project = &prepared.plan.project;
        let id = object.native_id.as_str();
        if let Some(history) =
            assessor.deletion_rules.history_of(&*assessor.store, project, &object.type_name, id).await?
        {
            let label = &step.label;
            let type_name = &object.type_name;
            let message = format!(
                "Replacing `{label}` would delete the {type_name} '{id}' with {history}. Undo the change. To \
                 start anew, remove the resource from the source and deploy, then declare it again."
            );
            found.push(
                Diagnostic::error(ErrorCode::ImmutableProperty, Path::root(), message)
                    .about(Subject::from_step(step)),
            );
        }
    }
    if !found.is_empty() {
        let error = ControlError::validation("A replacement would delete history. Nothing was changed.");
        assessment.refuse(RefusalKind::Invalid, error.with_diagnostics(found));
    }
    Ok(())
}

/// Whether a step deletes an object that this plan replaces.
/// An unconditional cleanup is of an object that an earlier operation replaced.
fn deletes_replaced(step: &Step) -> bool {
    let deletes = match step.action {
        Action::Delete { replacing } => replacing,
        Action::Cleanup { .. } => step.when != Condition::Always,
        _ => false,
    };
    deletes && step.deletion_policy != DeletionPolicy::Retain && !matches!(step.when, Condition::Collided(_))
}
