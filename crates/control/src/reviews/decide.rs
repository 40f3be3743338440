//! Approves, rejects and applies reviews.

use super::{Review, Reviews};
use crate::access::authorise::Permit;
use crate::access::stacks::{APPROVE, stack_request};
use crate::deploy::approval::{Decision, Requirements, ReviewRecord, ReviewStatus, may_name};
use crate::{ControlError, Principal, RequestOptions, access};
use formwork_core_model::{PlanHash, WireCode};
use futures_util::future::BoxFuture;

/// The most characters of a comment.
const MAX_COMMENT: usize = 2000;

/// Checks that a principal may approve a review.
pub(super) fn may_approve(
    p: &Principal,
    record: &ReviewRecord,
    required: &Requirements,
) -> Result<(), ControlError> {
    demand_approver(p, record)?;
    let forbidden = |message: &str| Err(ControlError::new(WireCode::Forbidden, message));
    if p.via.login_id.is_none() || p.via.is_job {
        return forbidden(
            "Only a person who is signed in can approve, not a key or a token. Run `formwork login`.",
        );
    }
    let needs_another =
        record.doc.affected.iter().filter_map(|name| required.stacks.get(name)).any(|it| !it.allow_self);
    if needs_another && p.owner == record.doc.submitter.owner {
        return forbidden("You submitted this review, so another person must approve it.");
    }
    Ok(())
}

fn demand_approver(p: &Principal, record: &ReviewRecord) -> Result<(), ControlError> {
    for name in &record.doc.affected {
        let is_known = record.doc.stacks.contains(name) || may_name(p, &record.project, name);
        access::demand(p, &stack_request(APPROVE, &record.project, name)).map_err(|mut error| {
            if !is_known {
                error.message = format!(
                    "Forbidden: this needs `{APPROVE}` on a stack that uses a target or a policy of the plan."
                );
                error.meta = None;
            }
            error
        })?;
    }
    Ok(())
}

impl Reviews {
    /// Approves a pending review. With `plan_hash`, only if that is its plan.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, `PLAN_OUTDATED`; `VALIDATION_FAILED` if it is already decided.
    pub fn approve<'a>(
        &'a self,
        p: &'a Principal,
        id: &'a str,
        comment: Option<String>,
        plan_hash: Option<PlanHash>,
    ) -> BoxFuture<'a, Result<Review, ControlError>> {
        Box::pin(async move {
            let record = self.record(p, id).await?;
            may_approve(p, &record, &Requirements::load(&*self.reader, &record.project).await?)?;
            if record.doc.status != ReviewStatus::Pending {
                return Err(record.wrong_status());
            }
            if plan_hash.is_some_and(|hash| hash != record.doc.plan_hash) {
                return Err(ControlError::new(
                    WireCode::PlanOutdated,
                    "The review has another plan than `plan_hash`.",
                ));
            }
            self.decide(p, record, ReviewStatus::Approved, comment).await
        })
    }

    /// Rejects an open review. Its submitter may do that too, to withdraw it.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`; `PLAN_OUTDATED` or `VALIDATION_FAILED` if it is closed.
    pub fn reject<'a>(
        &'a self,
        p: &'a Principal,
        id: &'a str,
        comment: Option<String>,
    ) -> BoxFuture<'a, Result<Review, ControlError>> {
        Box::pin(async move {
            let record = self.record(p, id).await?;
            let submitter = &record.doc.submitter;
            if p.actor != submitter.actor && p.actor != submitter.owner {
                demand_approver(p, &record)?;
            }
            if !record.doc.status.is_open() {
                return Err(record.wrong_status());
            }
            self.decide(p, record, ReviewStatus::Rejected, comment).await
        })
    }

    async fn decide(
        &self,
        p: &Principal,
        mut record: ReviewRecord,
        status: ReviewStatus,
        comment: Option<String>,
    ) -> Result<Review, ControlError> {
        if comment.as_ref().is_some_and(|it| it.chars().count() > MAX_COMMENT) {
            return Err(ControlError::validation(format!(
                "`comment` is longer than {MAX_COMMENT} characters"
            )));
        }
        record.doc.status = status;
        record.doc.decision =
            Some(Decision { by: self.participant(p).await?, at: self.clock.now(), comment });
        let detail = serde_json::json!({ "review": status, "plan_hash": record.doc.plan_hash });
        let audit = record.doc.affected.iter().map(|name| {
            let judged =
                self.authoriser.judged(p, &stack_request(APPROVE, &record.project, name), &record.id);
            Permit::implied(judged).record(&record.id, detail.clone())
        });
        self.commit(record.writes(), audit.collect()).await?;
        self.get(p, &record.id).await
    }

    /// Starts the plan of an approved review. That needs the permissions of its command. A dry run makes the same
    /// checks, and leaves the review as it is.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`; `APPROVAL_REQUIRED` if it is pending; `PLAN_OUTDATED` if it is applied or outdated; and
    /// those of its command.
    pub fn apply<'a>(
        &'a self,
        p: &'a Principal,
        id: &'a str,
        options: &'a RequestOptions,
    ) -> BoxFuture<'a, Result<Review, ControlError>> {
        Box::pin(async move {
            let record = self.record(p, id).await?;
            record.demand_approved()?;
            let options = RequestOptions { review_id: Some(id.to_owned()), ..options.for_saved_plan() };
            let is_dry_run = options.dry_run;
            let started = match self.request_of(id).await {
                Ok(request) => self.run(p, &record, request, options).await,
                Err(error) => Err(error),
            };
            let Err(error) = started else { return self.get(p, id).await };
            // Another request may have applied it, which explains any error of this one.
            let mut record = self.record(p, id).await?;
            record.demand_approved()?;
            if is_dry_run || !matches!(error.code, WireCode::PlanOutdated | WireCode::SecretNotDecryptable) {
                return Err(error);
            }
            (record.doc.status, record.doc.reason) = (ReviewStatus::Outdated, Some(error.message));
            self.commit(record.writes(), Vec::new()).await?;
            Err(record.wrong_status())
        })
    }
}
