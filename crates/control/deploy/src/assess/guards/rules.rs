//! Checks a plan's changes against the plan rules: those that an admin has stored, and those of the request's project.

use crate::approval::Requirements;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::emergency::may_skip_approval;
use crate::assess::rules::RuleResults;
use crate::assess::{Assessor, GuardContext};
use crate::shared::request::Intent;
use crate::shared::request::options::RequestOptions;
use formwork_core_model::{Diagnostics, Plan};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, options, intent, assessor, .. } = *context;
    // Neither a plan file nor a review keeps an emergency.
    let is_urgent = matches!(intent, Intent::Preview | Intent::Run)
        && is_emergency(assessor, caller, plan, options).await?;
    let results = assessor.rules.judge(prepared, options, is_urgent).await?;
    record(results, assessment);
    Ok(())
}

/// Whether a request is an emergency that will be audited and announced. The flag alone is not, since anybody can pass it.
pub(crate) async fn is_emergency(
    assessor: &Assessor,
    caller: &Principal,
    plan: &Plan,
    options: &RequestOptions,
) -> Result<bool, ControlError> {
    if options.emergency.is_none() || options.review_id.is_some() {
        return Ok(false);
    }
    let required = Requirements::load(&*assessor.services.reader, &plan.project).await?;
    let guarded = assessor.approvals.guarded_stacks(&required, plan, &BTreeSet::new()).await?;
    Ok(!guarded.is_empty() && may_skip_approval(caller, &plan.project, guarded.keys()))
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
    let place = first.place.as_ref().map_or_default(|place| format!(" ({}:{})", place.file, place.line));
    let more = match found.error_count() - 1 {
        0 => String::new(),
        count => format!(", and {count} more"),
    };
    let error = ControlError::validation(format!("{}{place}{more}", first.message));
    Some(error.with_diagnostics(found.errors().cloned()))
}
