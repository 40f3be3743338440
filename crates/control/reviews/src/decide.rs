//! Approves, rejects and applies reviews.

use crate::requirements::MAX_APPROVERS;
use crate::{Review, Reviews, knows_stack, review_event, sees, teams, view, with_pull_request};
use formwork_access::authorise::{self, Permit};
use formwork_access::stacks::{APPROVE, stack_request};
use formwork_core_model::{ErrorCode, PlanHash};
use formwork_deploy::approval::{Decision, Requirements, ReviewRecord};
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::notifier::{described, some_names};
use formwork_store_core::{ObjectWrite, Original, ReviewStatus};
use futures_util::future::BoxFuture;

/// The most characters of a comment.
const MAX_COMMENT: usize = 2000;
/// How often an apply starts while other requests rewrite its review.
pub(crate) const APPLY_ATTEMPTS: usize = 3;

/// Checks that a principal may approve a review.
pub(crate) fn may_approve(
    principal: &Principal,
    record: &ReviewRecord,
    required: &Requirements,
) -> Result<(), ControlError> {
    check_approve_permission(principal, record, required)?;
    let forbidden = |message: &str| Err(ControlError::new(ErrorCode::Forbidden, message));
    if principal.via.login_id.is_none() || principal.via.is_job {
        return forbidden(
            "Only a person who is signed in can approve, not a key or a token. Run `formwork login`.",
        );
    }
    if let Some(objection) = record.doc.objection(principal, record.doc.requirement(required), None) {
        return forbidden(&objection);
    }
    let has_approved = record.doc.approvals.iter().any(|approval| approval.by.owner == principal.owner);
    if has_approved && record.doc.status == ReviewStatus::Pending {
        let rest = teams::describe_lacking(principal, record).unwrap_or_else(|| {
            format!("It needs {} more from other people.", record.doc.missing_approvals())
        });
        return Err(ControlError::validation(format!("You have already approved this review. {rest}")));
    }
    Ok(())
}

/// Checks that a principal's approval would count for a stack of a review.
fn check_approve_permission(
    principal: &Principal,
    record: &ReviewRecord,
    required: &Requirements,
) -> Result<(), ControlError> {
    let ReviewRecord { project, doc, .. } = record;
    let check = |name: &str| authorise::check_allowed(principal, &stack_request(APPROVE, project, name));
    if doc.is_approved_by_stack(required) || doc.affected.iter().all(|name| check(name).is_ok()) {
        if !record.stacks_approved_by(principal, required).is_empty() {
            return Ok(());
        }
        if let Some(name) = doc.affected.iter().find(|name| check(name).is_ok()) {
            let message = format!(
                "Forbidden: parts of this plan that you may not see affect `{name}` or use its secrets. Ask an approver \
                 of `{name}` who may also plan the other stacks."
            );
            return Err(ControlError::new(ErrorCode::Forbidden, message));
        }
    }
    for name in &doc.affected {
        let Err(mut error) = check(name) else { continue };
        // The approvers of the changed stacks must learn whom to ask. Nobody else learns of a stack in this way.
        if let Some(reason) = doc.reasons.get(name)
            && doc.stacks.iter().all(|own| check(own).is_ok())
        {
            let changed: Vec<String> = doc.stacks.iter().map(|own| format!("`{own}`")).collect();
            error.message = format!(
                "Forbidden: this also needs `{APPROVE}` on `{name}`, which requires approval. {reason} Ask someone who \
                 may approve both `{name}` and {}.",
                some_names(&changed)
            );
        } else if !knows_stack(principal, record)(name.as_str()) {
            let relation = if doc.stacks.contains(name) {
                "you may not see"
            } else {
                "uses a target or a policy of the plan"
            };
            error.message = format!(
                "Forbidden: this needs `{APPROVE}` on a stack that {relation}. Ask someone who may approve all stacks."
            );
            error.meta = None;
        }
        return Err(error);
    }
    Ok(())
}

/// Fails if a review's stored plan is outdated. The review stays open, so that its merge can still use the approval.
fn check_not_overtaken(record: &ReviewRecord) -> Result<(), ControlError> {
    let Some(cause) = &record.doc.overtaken else { return Ok(()) };
    let message = format!(
        "The review's stored plan is outdated. {cause} The approval holds for the same changes: update the source, and run \
         `formwork apply --review {}`.",
        record.id
    );
    let meta = serde_json::json!({ "review_status": record.doc.status });
    Err(ControlError::new(ErrorCode::PlanOutdated, message).with_meta(meta))
}

/// The verdict of one person.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReviewVerdict {
    Approved,
    Rejected,
    /// The submitter has rejected it.
    Withdrawn,
    /// The job that applies its pull request has found that the merged source does not plan it.
    Obsolete,
}

impl ReviewVerdict {
    fn withdraws(self) -> bool {
        matches!(self, Self::Withdrawn | Self::Obsolete)
    }
}

/// Repeats a decision whose review another request has changed meanwhile, so that approvals at the same time all count.
async fn retry_on_conflict<F>(attempt: impl Fn() -> F) -> Result<Review, ControlError>
where
    F: Future<Output = Result<Review, ControlError>>,
{
    // Each conflict is another approver's success.
    for _ in 0..MAX_APPROVERS {
        match attempt().await {
            Err(error) if error.code == ErrorCode::VersionConflict => {}
            decided => return decided,
        }
    }
    attempt().await
}

impl Reviews {
    /// Approves a pending review, which stays so until it has enough approvals. With `plan_hash`, only if that is its
    /// plan.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, `PLAN_OUTDATED`; `VALIDATION_FAILED` if it is already decided, or the caller
    /// has already approved it.
    pub fn approve<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
        comment: Option<String>,
        plan_hash: Option<PlanHash>,
    ) -> BoxFuture<'a, Result<Review, ControlError>> {
        Box::pin(retry_on_conflict(move || self.approve_once(principal, id, comment.clone(), plan_hash)))
    }

    /// One attempt at [`approve`](Self::approve).
    async fn approve_once(
        &self,
        principal: &Principal,
        id: &str,
        comment: Option<String>,
        plan_hash: Option<PlanHash>,
    ) -> Result<Review, ControlError> {
        let record = self.record_to_judge(principal, id).await?;
        may_approve(principal, &record, &Requirements::load(&*self.services.reader, &record.project).await?)?;
        if record.doc.status != ReviewStatus::Pending {
            return Err(record.wrong_status());
        }
        if plan_hash.is_some_and(|hash| hash != record.doc.plan_hash) {
            return Err(ControlError::new(
                ErrorCode::PlanOutdated,
                "The review has another plan than `plan_hash`.",
            ));
        }
        self.decide(principal, record, ReviewVerdict::Approved, comment).await
    }

    /// Rejects an open review. Its submitter may do that too, to withdraw it. So may whoever could apply the review of
    /// a pull request, which then becomes outdated.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`; `PLAN_OUTDATED` or `VALIDATION_FAILED` if it is closed.
    pub fn reject<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
        comment: Option<String>,
    ) -> BoxFuture<'a, Result<Review, ControlError>> {
        Box::pin(retry_on_conflict(move || self.reject_once(principal, id, comment.clone())))
    }

    /// One attempt at [`reject`](Self::reject).
    async fn reject_once(
        &self,
        principal: &Principal,
        id: &str,
        comment: Option<String>,
    ) -> Result<Review, ControlError> {
        let record = self.record_to_judge(principal, id).await?;
        let submitter = &record.doc.submitter;
        let verdict = if principal.actor == submitter.actor || principal.actor == submitter.owner {
            ReviewVerdict::Withdrawn
        } else {
            let is_of_pull_request = record.doc.report.pull_request.is_some();
            let required = Requirements::load(&*self.services.reader, &record.project).await?;
            match check_approve_permission(principal, &record, &required) {
                Ok(()) => ReviewVerdict::Rejected,
                Err(_) if is_of_pull_request && record.may_be_applied_by(principal) => {
                    ReviewVerdict::Obsolete
                }
                Err(error) => return Err(error),
            }
        };
        if !record.doc.status.is_open() {
            return Err(record.wrong_status());
        }
        self.decide(principal, record, verdict, comment).await
    }

    /// Stores one person's verdict, with its audit records and webhook deliveries.
    async fn decide(
        &self,
        principal: &Principal,
        mut record: ReviewRecord,
        verdict: ReviewVerdict,
        comment: Option<String>,
    ) -> Result<Review, ControlError> {
        if comment.as_ref().is_some_and(|comment| comment.chars().count() > MAX_COMMENT) {
            return Err(ControlError::validation(format!(
                "`comment` is longer than {MAX_COMMENT} characters"
            )));
        }
        let required = Requirements::load(&*self.services.reader, &record.project).await?;
        let decision =
            Decision { by: self.participant(principal).await?, at: self.services.clock.now(), comment };
        let mut detail = serde_json::json!({ "review": "rejected", "plan_hash": record.doc.plan_hash });
        if verdict == ReviewVerdict::Approved {
            detail["review"] = "approved".into();
            record.doc.approvals.push(decision.clone());
            self.pipeline.approvals.tally(&mut record, &required).await?;
            // A login has the claims of its own sign-in, and an approval is counted with those of the last one.
            if record.doc.approvals.last().is_none_or(|last| last.by.owner != principal.owner) {
                let message =
                    "Your last sign-in does not allow you to approve this review. Run `formwork login`.";
                return Err(ControlError::new(ErrorCode::Forbidden, message));
            }
        } else if verdict == ReviewVerdict::Obsolete {
            let comment = decision.comment.as_deref().unwrap_or("Submit the plan again.");
            record.doc.status = ReviewStatus::Outdated;
            record.doc.reason = Some(format!("It was withdrawn by {}. {comment}", decision.by.name));
        } else {
            record.doc.status = ReviewStatus::Rejected;
            record.doc.decision = Some(decision.clone());
        }
        if verdict.withdraws() {
            detail["withdrawn"] = true.into();
        } else {
            record.doc.is_announced_as_approved = record.doc.status == ReviewStatus::Approved;
        }
        let mut writes = record.writes();
        writes.extend(self.announce_verdict(&record, &required, verdict, &decision).await?);
        let mut stacks = record.stacks_approved_by(principal, &required);
        if verdict.withdraws() || stacks.is_empty() {
            stacks = record.doc.affected.iter().collect();
        }
        let audit = stacks.into_iter().map(|name| {
            let judged = self.authoriser.decision_record(
                principal,
                &stack_request(APPROVE, &record.project, name),
                &record.id,
            );
            Permit::implied(judged).record(&record.id, detail.clone())
        });
        self.commit(writes, audit.collect()).await?;
        self.get(principal, &record.id).await
    }

    /// The writes that queue the webhook deliveries of an approval or a rejection. The comment is left out, since it
    /// may quote a property's value.
    async fn announce_verdict(
        &self,
        record: &ReviewRecord,
        required: &Requirements,
        verdict: ReviewVerdict,
        decision: &Decision,
    ) -> Result<Vec<ObjectWrite>, ControlError> {
        let approvals = record.doc.approvals.len();
        let approvals_required = record.doc.approvals_required.unwrap_or(1);
        let opening = match verdict {
            ReviewVerdict::Approved if approvals_required > 1 => {
                format!("Approved ({approvals} of {approvals_required})")
            }
            ReviewVerdict::Approved => "Approved".to_owned(),
            ReviewVerdict::Rejected => "Rejected".to_owned(),
            ReviewVerdict::Withdrawn | ReviewVerdict::Obsolete => "Withdrawn".to_owned(),
        };
        let name = if verdict == ReviewVerdict::Approved {
            "stacks.review.approved"
        } else {
            "stacks.review.rejected"
        };
        let event = review_event(record, name);
        let person = &decision.by.name;
        let audience = self.services.notifier.audience(event, decision.at).await?;
        Ok(audience.writes(|subscriber| {
            if !sees(subscriber, record) {
                return None;
            }
            let Review { command, stacks, changes, status, .. } = view(subscriber, record.clone(), required);
            let data = serde_json::json!({
                "summary": format!("{opening} by {person}: {}", described(&command, &stacks, &changes)),
                "command": command,
                "stacks": stacks,
                "changes": changes,
                "person": person,
                "status": status,
                "approvals": approvals,
                "approvals_required": approvals_required,
            });
            // The job that withdraws a review sets the commit's status itself.
            Some(if verdict.withdraws() { data } else { with_pull_request(data, record) })
        }))
    }

    /// Starts the plan of an approved review. That needs the permissions of its command. If one of its objects has
    /// changed, it becomes outdated and nothing starts. A dry run makes the same checks, and leaves the review as it
    /// is.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`; `APPROVAL_REQUIRED` if it is pending; `PLAN_OUTDATED` if it is applied or outdated; and
    /// those of its command.
    pub fn apply<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
        options: &'a RequestOptions,
    ) -> BoxFuture<'a, Result<Review, ControlError>> {
        Box::pin(async move {
            let options = RequestOptions {
                review_id: Some(id.to_owned()),
                equivalent_plan: None,
                ..options.for_saved_plan()
            };
            let mut record = self.record(principal, id).await?;
            if !options.dry_run {
                self.pipeline.approvals.audit_if_pending(principal, &record).await?;
            }
            self.check_applicable(principal, &record).await?;
            check_not_overtaken(&record)?;
            let mut attempts = 1;
            let error = loop {
                let started = match self.request_of(id).await {
                    Ok(request) => self.run(principal, &record, request, options.clone()).await,
                    Err(error) => Err(error),
                };
                let Err(error) = started else { return self.get(principal, id).await };
                let version = record.original.as_ref().map(Original::version);
                // Another request may have applied or superseded it, which explains any error of this one.
                record = self.record(principal, id).await?;
                self.check_applicable(principal, &record).await?;
                check_not_overtaken(&record)?;
                if record.original.as_ref().map(Original::version) == version {
                    break error;
                }
                // The submission of an equal plan rewrites the record, which fails the start and leaves the plan good.
                if attempts == APPLY_ATTEMPTS {
                    let message = "Other requests keep changing the review. Nothing was changed. Try again.";
                    return Err(ControlError::new(ErrorCode::VersionConflict, message));
                }
                attempts += 1;
            };
            // These errors would recur with this plan, so the review is closed as outdated.
            let is_final = matches!(
                error.code,
                ErrorCode::PlanOutdated | ErrorCode::Drifted | ErrorCode::SecretNotDecryptable
            );
            if options.dry_run || !is_final {
                return Err(error);
            }
            record.doc.status = ReviewStatus::Outdated;
            record.doc.reason = Some(error.message);
            self.commit(record.writes(), Vec::new()).await?;
            Err(record.wrong_status())
        })
    }
}
