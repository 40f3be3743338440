//! The plan of a command that runs for a coding assistant: it is saved, and neither shown nor started.
//!
//! Such a command has a [`Supervision`], which checks its forma and receives its plan.

use super::work::{PlanWorkflow, Route, plan_text, warns_of};
use super::{plan_file, selection};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::session::supervision::{CapturedPlan, Supervision};
use formwork_api::FormaCommand;
use formwork_api::view::{FormaResult, decode};
use formwork_core_model::{ErrorCode, SourceMap};
use std::sync::Arc;

impl PlanWorkflow<'_> {
    /// Plans and saves as [`run`](Self::run) does with `--plan-out`, and gives the plan to the supervision.
    pub(super) async fn plan_for_assistant(
        &self,
        session: &Session,
        supervision: &Supervision,
        mut request: FormaCommand,
        sources: &Arc<SourceMap>,
    ) -> Result<Exit, CommandError> {
        request.forma.as_ref().map_or(Ok(()), |forma| supervision.check_allowed(forma))?;
        let mut answer = self.submit(session, &request, None, sources).await?;
        let planned: FormaResult = decode(&answer)?;
        let warnings = &planned.plan.warnings;
        // Without `--force`, reject a plan for which live objects could not be read.
        if !selection::is_forced(&request, &planned) {
            crate::commands::unread::reject_blind_plan(warnings)
                .inspect_err(|_| supervision.warnings.add(warnings.clone()))?;
        }
        if let Route::Formation(change) = &self.route {
            change.reject_drift(&planned)?;
        }
        // A plan that the server would refuse to apply is not saved.
        let text = planned.plan.refusals.is_empty().then(|| plan_text(session, &planned)).transpose()?;
        if let Some((path, text)) = self.plan_out.zip(text.as_ref()) {
            plan_file::write(path, text)?;
        }
        request.plan_out = false;
        // If the plan needs approval, prepare the request with which the assistant can submit it.
        let needs_review = warns_of(&planned, ErrorCode::NeedsApproval);
        let review =
            needs_review.then(|| self.review_request(session, request, None, &planned)).transpose()?;
        answer["plan_file"].take();
        supervision.plan.replace(Some(CapturedPlan { answer, text, review }));
        Ok(Exit::Done)
    }
}
