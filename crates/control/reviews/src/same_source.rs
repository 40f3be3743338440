//! Applies a review from a source, such as a merged branch, on the condition that it plans the approved changes.

use crate::decide::APPLY_ATTEMPTS;
use crate::proposal::{Proposal, Proposed, Request};
use crate::{Review, Reviews};
use formwork_core_model::ErrorCode;
use formwork_deploy::approval::ReviewRecord;
use formwork_deploy::consult::limits::UNASKED;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::request::environment::EnvironmentName;
use futures_util::future::BoxFuture;

/// The result of comparing a source's plan with a review.
enum Comparison {
    /// This fresh plan has the approved changes.
    Same(Box<Proposed>),
    /// The first difference, in words.
    Different(String),
}

impl Reviews {
    /// Plans `source`, and starts that plan under the review's approval if it makes the same changes from the same
    /// values, to the same objects at the same places.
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
            let mut attempts = 1;
            loop {
                let record = self.open_record(principal, id).await?;
                // A pending review is compared too, so that nobody is sent for an approval that would be of no use.
                let compared = Box::pin(self.compare(principal, &record, source.clone(), options)).await;
                // Another request may have applied it meanwhile, which explains any difference.
                let record = self.open_record(principal, id).await?;
                let fresh = match compared {
                    Ok(Comparison::Same(fresh)) => *fresh,
                    Ok(Comparison::Different(difference)) => return Err(differs(&difference, &record.id)),
                    Err(error) => return Err(explain_drift(error)),
                };
                let Err(error) = Box::pin(self.start_fresh(principal, &record, fresh, options)).await else {
                    return self.get(principal, id).await;
                };
                // Another operation or a submission may have come between the plan and its start.
                let may_pass = matches!(error.code, ErrorCode::PlanOutdated | ErrorCode::VersionConflict);
                if !may_pass || attempts == APPLY_ATTEMPTS {
                    return Err(explain_drift(error));
                }
                attempts += 1;
            }
        })
    }

    /// Loads a review, and fails if it is closed.
    async fn open_record(&self, principal: &Principal, id: &str) -> Result<ReviewRecord, ControlError> {
        let record = self.record(principal, id).await?;
        if !record.doc.status.is_open() {
            self.check_applicable(principal, &record).await?;
        }
        Ok(record)
    }

    async fn start_fresh(
        &self,
        principal: &Principal,
        record: &ReviewRecord,
        fresh: Proposed,
        options: &RequestOptions,
    ) -> Result<(), ControlError> {
        if !options.dry_run {
            self.pipeline.approvals.audit_if_pending(principal, record).await?;
        }
        self.check_applicable(principal, record).await?;
        let options = RequestOptions {
            review_id: Some(record.id.clone()),
            equivalent_plan: Some(fresh.planned.hash),
            ..options.for_saved_plan()
        };
        self.run(principal, record, fresh.request, options).await
    }

    /// Plans a source with the caller's own permissions, and compares that plan with a review.
    async fn compare(
        &self,
        principal: &Principal,
        record: &ReviewRecord,
        mut source: Proposal,
        options: &RequestOptions,
    ) -> Result<Comparison, ControlError> {
        let request = self.request_of(&record.id).await?;
        if let Some(subject) = other_subject(record, &request, &mut source, options)? {
            return Ok(Comparison::Different(format!("it is for another {subject}")));
        }
        let approved = self.stored_coverage(&record.id).await?.ok_or_else(|| incomparable(record))?;
        approved.impose_on(&mut source);
        let fresh = self.plan_source(principal, source.clone()).await;
        let fresh = fresh.map_err(|error| explain_unasked(error, &record.id))?;
        let plan = &fresh.planned.plan;
        let planned = self.coverage(&source, &fresh).ok_or_else(|| incomparable(record))?;
        let Some(difference) = approved.first_difference(&planned) else {
            return Ok(Comparison::Same(Box::new(fresh)));
        };
        // While the previous merge is being applied, the plan has the rest of its changes too.
        for stack in &plan.stacks {
            self.pipeline.locks.ensure_idle(principal, &stack.id).await?;
        }
        Ok(Comparison::Different(difference))
    }

    /// Plans a source as a submission does.
    async fn plan_source(
        &self,
        principal: &Principal,
        mut source: Proposal,
    ) -> Result<Proposed, ControlError> {
        let planned = Box::pin(self.propose(principal, source.clone())).await;
        // A saved plan can hold only the decisions about a module's objects. Its start takes the others.
        if planned.is_err()
            && let Some(options) = source.options_of_apply()
            && !options.decisions.is_empty()
        {
            options.decisions.clear();
            return Box::pin(self.propose(principal, source)).await;
        }
        planned
    }
}

/// The kind of subject in which a source differs from a review, if any. A source without a tenant gets the review's.
fn other_subject(
    record: &ReviewRecord,
    request: &Request,
    source: &mut Proposal,
    options: &RequestOptions,
) -> Result<Option<&'static str>, ControlError> {
    if options.environment.as_ref().map(EnvironmentName::as_str) != record.doc.environment.as_deref() {
        return Ok(Some("environment"));
    }
    let (project, is_same_formation) = match (request, source) {
        (Request::PlanFile(_), Proposal::Apply(apply)) => (&mut apply.project_id, true),
        (Request::SavedPlan { name: approved_name, .. }, Proposal::Deploy { plan, name }) => {
            // The plan of a new formation has a placeholder for its name.
            let is_same = match &plan.formation_id {
                Some(id) => record.doc.formation.as_ref() == Some(id),
                None => approved_name.is_some() && *approved_name == *name,
            };
            (&mut plan.project_id, is_same)
        }
        _ => return Err(incomparable(record)),
    };
    if *project.get_or_insert_with(|| record.project.clone()) != record.project {
        return Ok(Some("tenant"));
    }
    Ok((!is_same_formation).then_some("formation"))
}

fn incomparable(record: &ReviewRecord) -> ControlError {
    ControlError::validation(format!(
        "The review is not the apply of this kind of source, so they cannot be compared. Run `formwork review apply {}`.",
        record.id
    ))
}

fn differs(difference: &str, review: &str) -> ControlError {
    let message = format!(
        "The source does not plan the same as the review: {difference}. Nothing was changed. If it lacks changes that others \
         have applied, update it and try again, which keeps the approval. If it lacks a secret that the submitter gave, run \
         `formwork review apply {review}`. Otherwise submit its plan with `formwork plan --submit`."
    );
    ControlError::new(ErrorCode::PlanOutdated, message)
}

/// Words drift as an obstacle to the review. The usual advice, to add `--force`, would only give a plan that differs.
fn explain_drift(error: ControlError) -> ControlError {
    if error.code != ErrorCode::Drifted {
        return error;
    }
    let message = format!(
        "The review does not cover a change that was made outside Formwork, so nothing was changed. Run `formwork drift`, \
         and submit a new plan. {}",
        error.message
    );
    ControlError::new(ErrorCode::PlanOutdated, message)
}

/// Rewords the refusal to submit a plan that lacks answers, for a caller who only compares that plan with a review.
fn explain_unasked(mut error: ControlError, review: &str) -> ControlError {
    if let Some(cause) = error.meta.as_ref().and_then(|meta| meta[UNASKED].as_str()) {
        error.message = format!(
            "Cannot compare the source with the review: {cause}. Run `formwork review apply {review}`, which applies the \
             stored plan."
        );
    }
    error
}
