//! Applies a review on the condition that a source, such as a merged branch, plans the same.

use crate::proposal::{Proposal, Request};
use crate::{Review, Reviews};
use formwork_control_core::error::ControlError;
use formwork_control_core::request::environment::EnvironmentName;
use formwork_core_model::WireCode;
use formwork_deploy::approval::ReviewRecord;
use formwork_deploy::options::RequestOptions;
use formwork_identity::Principal;
use futures_util::future::BoxFuture;

impl Reviews {
    /// Plans `source`, and [applies](Self::apply) the review if that plan has the same changes. It is the approved plan
    /// that runs, so a change of the state after the comparison stops it as it stops any review.
    ///
    /// # Errors
    /// `PLAN_OUTDATED` if the plans differ, which leaves the review as it is; those of planning and of
    /// [`apply`](Self::apply).
    pub fn apply_if_same<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
        source: Proposal,
        options: &'a RequestOptions,
    ) -> BoxFuture<'a, Result<Review, ControlError>> {
        Box::pin(async move {
            let record = self.record(principal, id).await?;
            if !record.doc.status.is_open() {
                self.check_applicable(&record).await?;
            }
            // A pending review is compared too, so that nobody is sent for an approval that would be of no use.
            let compared = Box::pin(self.difference(principal, &record, source, options)).await;
            if matches!(compared, Ok(None)) {
                return self.apply(principal, id, options).await;
            }
            // Another request may have applied it meanwhile, which explains any difference.
            let record = self.record(principal, id).await?;
            if !record.doc.status.is_open() {
                self.check_applicable(&record).await?;
            }
            let difference = compared?.unwrap_or_default();
            // If a dry run shows that the review itself is outdated, report that: drift changes the plan of any source.
            let trial = RequestOptions { dry_run: true, ..options.clone() };
            if let Err(error) = self.apply(principal, id, &trial).await
                && (error.code == WireCode::Drifted
                    || error.code == WireCode::PlanOutdated && is_same_environment(&record, options))
            {
                let message =
                    format!("The review cannot be applied, so nothing was changed: {}", error.message);
                return Err(ControlError::new(WireCode::PlanOutdated, message));
            }
            let message = format!(
                "The source does not plan the same as the review: {difference}. Nothing was changed. Submit this source's plan with \
                 `formwork plan --submit`."
            );
            Err(ControlError::new(WireCode::PlanOutdated, message))
        })
    }

    /// Describes the first difference between a review's plan and a source's.
    async fn difference(
        &self,
        principal: &Principal,
        record: &ReviewRecord,
        source: Proposal,
        options: &RequestOptions,
    ) -> Result<Option<String>, ControlError> {
        if !is_same_environment(record, options) {
            return Ok(Some("it is for another environment".to_owned()));
        }
        match (self.request_of(&record.id).await?, source) {
            (Request::PlanFile(text), Proposal::Apply(mut request)) => {
                request.options.dry_run = options.dry_run;
                self.formae.difference_from_file(principal, &request, &text).await
            }
            (Request::SavedPlan { name: approved_name, inputs }, Proposal::Deploy { mut plan, name }) => {
                // The plan of a new formation has a placeholder for its name.
                let is_same_formation = match &plan.formation_id {
                    Some(id) => record.doc.formation.as_ref() == Some(id),
                    None => approved_name.is_some() && approved_name == name,
                };
                let project = plan.project_id.get_or_insert_with(|| record.project.clone());
                if *project != record.project {
                    return Ok(Some("it is for another tenant".to_owned()));
                }
                if !is_same_formation {
                    return Ok(Some("it is for another formation".to_owned()));
                }
                self.formations.difference_from_saved(principal, plan, record.doc.plan_hash, &inputs).await
            }
            _ => Err(ControlError::validation(format!(
                "The review is not the apply of this kind of source, so they cannot be compared. Run `formwork review apply {}`.",
                record.id
            ))),
        }
    }
}

fn is_same_environment(record: &ReviewRecord, options: &RequestOptions) -> bool {
    options.environment.as_ref().map(EnvironmentName::as_str) == record.doc.environment.as_deref()
}
