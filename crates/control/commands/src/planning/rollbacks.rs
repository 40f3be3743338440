//! Stops an apply that would bring back what a rollback has taken back.

use crate::records::from_rows::by_id;
use crate::records::stacks::StackDoc;
use crate::records::stacks::rolled_back::RolledBack;
use formwork_core_model::{Diagnostic, ErrorCode};
use formwork_deploy::assess::GuardContext;
use formwork_deploy::assess::assessment::{Assessment, RefusalKind};
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::secrets::kept_secrecy::sent;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use formwork_services::services::{Services, loaded};
use std::collections::BTreeSet;

/// Refuses each step that repeats a change which was rolled back, unless `--force` allows it. `is_whole` says that the plan
/// covers all of its source.
pub(super) async fn check(
    services: &Services,
    context: &GuardContext<'_>,
    is_whole: bool,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, options, intent, .. } = *context;
    let Some(consent) = prepared.overwrite_consent.as_ref().filter(|_| !options.force) else { return Ok(()) };
    let writes = || plan.steps.iter().filter(|step| step.action.has_effect());
    let rows = by_id(&prepared.rows);
    let mut errors = Vec::new();
    for stack in writes().map(|step| &step.stack).collect::<BTreeSet<_>>() {
        let Some(record) = loaded::record::<StackDoc>(&*services.reader, stack.as_str()).await? else {
            continue;
        };
        let own = plan.steps.iter().filter(|step| step.stack == *stack);
        let steps: Vec<_> =
            own.map(|step| (step, step.row.existing().and_then(|id| sent(rows.get(id)?)))).collect();
        // A source that has revised any of these changes is a fix, and may keep the new resources of its release.
        let mut changes = record.doc.rolled_back;
        if changes.iter().any(|change| change.is_revised(&steps, is_whole, &services.key)) {
            changes.retain(|change| !matches!(change, RolledBack::Create { .. }));
        }
        for (step, present) in steps {
            let mut all = changes.iter();
            let Some(change) = all.find_map(|change| change.repeated_by(step, present, &services.key)) else {
                continue;
            };
            if !consent.forced.contains(&step.key()) {
                let name = shell_word(step.label.as_str());
                let hint = format!(
                    "revert or fix it in the source. `--exclude {name}` keeps the rollback, `--force={name}` makes the change again"
                );
                errors.push(
                    Diagnostic::step_error(step, ErrorCode::DriftedDiagnostic, format!("The plan {change}"))
                        .hint(hint),
                );
            }
        }
    }
    if !errors.is_empty() {
        let error =
            ControlError::new(ErrorCode::Drifted, "The apply would undo a rollback. Nothing was changed.");
        // A preview lists the refusal, so that nobody is asked to confirm a plan that cannot run.
        let kind = if intent == Intent::Preview { RefusalKind::Rejected } else { RefusalKind::NeedsFlag };
        assessment.refuse(kind, error.with_diagnostics(errors));
    }
    Ok(())
}
