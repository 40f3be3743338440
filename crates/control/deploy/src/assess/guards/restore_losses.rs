//! Refuses the resources whose drift a restore would overwrite, and its deletes of objects with unmanaged contents.
//!
//! No user reviews a restore. It leaves out the resources that the error names, and plans again.

use crate::assess::assessment::Assessment;
use crate::assess::{GuardContext, PlannedCommand};
use crate::shared::request::Intent;
use crate::shared::steps::key_of;
use formwork_core_model::{Diagnostic, ErrorCode, RowId, Subject};
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let PlannedCommand::Restore { keeps_drift } = context.front_end.command() else { return Ok(()) };
    let overwrites = context.overwrites().await?;
    let mut reasons = Vec::new();
    for step in &context.plan.steps {
        if let Some(row) = step.row.existing()
            && keeps_drift.contains(row)
            && overwrites.iter().any(|overwrite| overwrite.resource == key_of(step))
        {
            reasons.push((row.clone(), "it was changed outside Formwork meanwhile".to_owned()));
        }
    }
    let deletes = context.plan.steps.iter().filter(|step| step.deletes_object());
    let deleted: BTreeSet<&RowId> = deletes.filter_map(|step| step.row.existing()).collect();
    for warning in assessment.warnings(Intent::Run) {
        if warning.precise_code == Some(ErrorCode::UnmanagedContents)
            && let Some(Subject::Row(row)) = warning.subject.as_deref()
            && deleted.contains(row)
        {
            reasons.push((row.clone(), warning.message.clone()));
        }
    }
    refuse(reasons)
}

/// The error by which a restore refuses to change some rows, each for a reason. `Ok` if there are none.
pub fn refuse(reasons: Vec<(RowId, String)>) -> Result<(), ControlError> {
    refuse_as(ErrorCode::InvalidValue, reasons)
}

/// [`refuse`], with this code.
pub fn refuse_as(code: ErrorCode, reasons: Vec<(RowId, String)>) -> Result<(), ControlError> {
    if reasons.is_empty() {
        return Ok(());
    }
    let errors =
        reasons.into_iter().map(|(row, reason)| Diagnostic::error(code, Subject::rebuilt_path(&row), reason));
    Err(ControlError::validation("Some resources cannot be restored.").with_diagnostics(errors))
}
