//! Checks a plan's changes against the plan rules: those that an admin has stored, and those of the request's project.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::rules::RuleResults;
use formwork_control_core::error::ControlError;
use formwork_core_model::Diagnostics;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let results = context.assessor.rules.judge(context.prepared, &context.options.project_rules).await?;
    record(results, assessment);
    Ok(())
}

/// Adds the rules' warnings and rejections to an assessment.
pub(crate) fn record(results: RuleResults, assessment: &mut Assessment) {
    let RuleResults { found, checks } = results;
    assessment.rule_checks = checks;
    assessment.warn(found.warnings().cloned());
    if let Some(rejection) = rejection(&found) {
        assessment.refuse(RefusalKind::Rejected, rejection);
    }
}

/// One error for all rejections, which names the first.
fn rejection(found: &Diagnostics) -> Option<ControlError> {
    let first = found.errors().next()?;
    let place =
        first.place.as_ref().map(|place| format!(" ({}:{})", place.file, place.line)).unwrap_or_default();
    let more = match found.error_count() - 1 {
        0 => String::new(),
        count => format!(", and {count} more"),
    };
    let error = ControlError::validation(format!("{}{place}{more}", first.message));
    Some(error.with_diagnostics(found.errors().cloned()))
}
