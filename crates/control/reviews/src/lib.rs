//! Reviews: plans that are kept on the server, approved by a person, and applied once.
//!
//! This crate submits, lists and decides them. The rule that a stack is changed only by an approved review is enforced
//! where operations start, in [`formwork_deploy::approval`].
//!
//! The terms that all use cases share are defined in [`formwork_services`].
//!
//! # Terms
//!
//! - A *requirement* makes a stack's changes need a review. To *lift* it is to remove or weaken it.

#![allow(missing_docs, reason = "most public items only serve the other crates of the use cases")]

mod concealment;
mod coverage;
mod decide;
mod notes;
pub mod outcome;
pub mod proposal;
mod requirements;
mod rivals;
mod same_source;
mod stack_users;
mod status_changes;
pub mod submit;
mod teams;
mod triggerers;

pub use stack_users::hide_users_in_warnings;

use formwork_access::stacks::{APPLY, APPROVE, PLAN, stack_request};
use formwork_access::{Authoriser, authorise, projects};
use formwork_commands::formae::{Formae, State};
use formwork_commands::records::selection::Owner;
use formwork_commands::template::Formations;
use formwork_core_model::{ErrorCode, Json, OperationId, PlanHash, ProjectId, Timestamp};
use formwork_deploy::approval::{Decision, Participant, Requirements, ReviewRecord, may_name};
use formwork_deploy::assess::guards::assumptions::LaterChanges;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::history::confirmations::later_confirmation;
use formwork_identity::{ClientReport, Principal};
use formwork_platform::work::Event;
use formwork_services::error::ControlError;
use formwork_services::records::writes::write_all;
use formwork_services::services::Services;
use formwork_store_core::{AuditRecord, DomainTx, HistoryKey, ObjectWrite, Page, ReviewStatus, Store};
use futures_util::future::BoxFuture;
use outcome::ReviewOutcome;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of days after which a review is outdated.
const LIFETIME_DAYS: u64 = 30;

/// A review, as one caller sees it.
#[derive(Clone, Debug)]
pub struct Review {
    /// Its id.
    pub id: String,
    /// Its project.
    pub project: ProjectId,
    /// Its state.
    pub status: ReviewStatus,
    /// Why it is outdated.
    pub reason: Option<String>,
    /// Whether its stored plan is outdated, so that it can be applied only from a source that plans the same changes.
    pub needs_source: bool,
    /// Facts that its approvers should know, such as the stacks that still lack approvals.
    pub notes: Vec<String>,
    /// The formae that its plan leaves out, by file. They need a plan of their own.
    pub waiting: Vec<String>,
    /// The command that it stands for, such as `apply`.
    pub command: String,
    /// The hash of the one plan that an approval covers.
    pub plan_hash: PlanHash,
    /// The stacks and formations that it affects, by name.
    pub stacks: Vec<String>,
    /// The environment that it was submitted for.
    pub environment: Option<String>,
    /// The key of its origin, such as a branch. It may be empty.
    pub source: String,
    /// When an equal plan was last submitted.
    pub resubmitted_at: Option<Timestamp>,
    /// The ids of the reviews that its submission has outdated. Only in the answer to that.
    pub supersedes: Vec<String>,
    /// The number of changes, by action.
    pub changes: BTreeMap<String, usize>,
    /// Who submitted it.
    pub submitter: Participant,
    /// When.
    pub submitted_at: Timestamp,
    /// The source, as the submitter's client reported it.
    pub report: ClientReport,
    /// The people who triggered the CI jobs that submitted its plan, by their names at the CI platform.
    pub triggered_by: Vec<String>,
    /// The approvals that count, oldest first.
    pub approvals: Vec<Decision>,
    /// The number of people who must approve it.
    pub approvals_required: u32,
    /// Its rejection, or the last of enough approvals.
    pub decision: Option<Decision>,
    /// The operation that applied it.
    pub operation: Option<OperationId>,
    /// The outcome of that operation.
    pub outcome: Option<ReviewOutcome>,
    /// Why the caller may not approve it, if it is pending.
    pub cannot_approve: Option<String>,
    /// The plan as it was shown at submission. Only for a single review.
    pub plan: Option<Json>,
}

/// The conditions of a list of reviews. The default selects all.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReviewFilter<'a> {
    /// Their status.
    pub status: Option<ReviewStatus>,
    /// A stack or formation that they affect.
    pub stack: Option<&'a str>,
    /// Their source.
    pub source: Option<&'a str>,
}

/// Submits, decides and applies reviews, and sets the stacks that require them.
pub struct Reviews {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    formae: Arc<Formae>,
    state: Arc<State>,
    formations: Arc<Formations>,
    pipeline: Arc<Pipeline>,
    store: Arc<dyn Store>,
    later_changes: LaterChanges,
}

impl Reviews {
    pub fn new(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        authoriser: &Arc<Authoriser>,
        formae: &Arc<Formae>,
        state: &Arc<State>,
        formations: &Arc<Formations>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            formae: formae.clone(),
            state: state.clone(),
            formations: formations.clone(),
            pipeline: pipeline.clone(),
            store: store.clone(),
            later_changes: LaterChanges::default(),
        }
    }

    /// A page of the reviews that the principal may see, newest first.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        filter: ReviewFilter<'a>,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<Review>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            projects::check_project_known(&*self.services.reader, principal, &project).await?;
            let required = Requirements::load(&*self.services.reader, &project).await?;
            let mut found = self.all(&project).await?;
            let ReviewFilter { status, stack, source } = filter;
            found.retain(|record| {
                let project = if stack.is_none() { record.doc.report.project.clone() } else { None };
                let owner = Owner { project, environment: record.doc.environment.clone() };
                sees(principal, record)
                    && owner.is_selected_by(principal)
                    && status.is_none_or(|status| record.doc.status == status)
                    && source.is_none_or(|source| record.doc.source == source)
                    && stack
                        .is_none_or(|stack| shown_stacks(principal, record).iter().any(|name| name == stack))
            });
            let total = found.len();
            let mut items = Vec::new();
            for record in found.into_iter().rev().skip(offset).take(limit) {
                let outcome = self.outcome(&record.doc).await?;
                items.push(Review { outcome, ..view(principal, record, &required) });
            }
            Ok(Page { items, total })
        })
    }

    /// One review, with its plan.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not see it.
    pub fn get<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Review, ControlError>> {
        Box::pin(async move {
            let record = self.record_to_judge(principal, id).await?;
            let required = Requirements::load(&*self.services.reader, &record.project).await?;
            let mut plan =
                self.services.reader.object(&ReviewRecord::plan_id(id)).await?.map(|object| object.doc);
            if let Some(plan) = &mut plan
                && (!record.doc.status.is_open() || record.doc.overtaken.is_some())
            {
                self.conceal_later_secrets(&record, plan).await?;
            }
            let mut hidden = None;
            if let Some(plan) = &mut plan {
                if !sees_whole(principal, &record) {
                    hidden = teams::describe_hidden_findings(plan);
                    *plan = teams::part_of(plan, &|name| record.shows_stack_to(principal, name));
                }
                stack_users::conceal(plan, &knows_stack(principal, &record));
            }
            let outcome = self.outcome(&record.doc).await?;
            let mut review = Review { outcome, plan, ..view(principal, record, &required) };
            review.notes.extend(hidden);
            Ok(review)
        })
    }

    /// Loads a review that the principal may see whole, with its present status.
    async fn record(&self, principal: &Principal, id: &str) -> Result<ReviewRecord, ControlError> {
        let record = self.record_to_judge(principal, id).await?;
        if !sees_whole(principal, &record) {
            let message = "Forbidden: this review also has stacks that you may not see. Ask someone who may apply all of them.";
            return Err(ControlError::new(ErrorCode::Forbidden, message));
        }
        Ok(record)
    }

    /// Loads a review of which the principal may see at least a part, with its present status.
    async fn record_to_judge(&self, principal: &Principal, id: &str) -> Result<ReviewRecord, ControlError> {
        let found =
            ReviewRecord::load(&*self.services.reader, id).await?.filter(|record| sees(principal, record));
        let mut record = self.refreshed(found.ok_or_else(|| ControlError::not_found("Review", id))?).await?;
        if !sees_whole(principal, &record) {
            teams::conceal_reason(&mut record.doc);
        }
        Ok(record)
    }

    /// The reviews of a project, oldest first, with their present status.
    async fn all(&self, project: &ProjectId) -> Result<Vec<ReviewRecord>, ControlError> {
        let mut all = Vec::new();
        for object in self.services.reader.objects(&ReviewRecord::all_of(project)).await?.items {
            all.push(self.refreshed(ReviewRecord::read(object)?).await?);
        }
        Ok(all)
    }

    /// Recounts the approvals of an open review, and marks it as outdated or overtaken by what has happened since its
    /// submission. Nothing is written.
    async fn refreshed(&self, mut record: ReviewRecord) -> Result<ReviewRecord, ControlError> {
        if !record.doc.status.is_open() {
            return Ok(record);
        }
        let required = Requirements::load(&*self.services.reader, &record.project).await?;
        self.pipeline.approvals.tally(&mut record, &required).await?;
        let is_old = self.services.clock.now().since(record.created_at) > LIFETIME_DAYS * 86_400_000;
        let mut reason =
            is_old.then(|| format!("It is over {LIFETIME_DAYS} days old. Submit the plan again."));
        for (stack, operation) in &record.doc.after {
            if self.last_operation(&record.project, stack).await? != *operation {
                record.doc.overtaken = Some(format!("`{stack}` has changed since it was submitted."));
            }
        }
        if let Some(cause) = &record.doc.overtaken
            && let Some(advice) = self.later_changes.conflict(&*self.services.reader, &record).await?
        {
            reason = Some(format!("{cause} {advice}"));
        }
        if reason.is_none() {
            let confirmed = later_confirmation(
                &self.services,
                &record.project,
                &record.doc.parts,
                &record.doc.confirmations,
            )
            .await?;
            // An apply of the main branch says nothing against the changes of a branch that is not merged yet.
            if record.doc.source.is_empty() || record.doc.generations.is_none() {
                reason = confirmed.map(|reason| format!("{reason} Submit the plan again."));
            } else if confirmed.is_some() {
                record.doc.overtaken = confirmed;
            }
        }
        if reason.is_some() {
            record.doc.status = ReviewStatus::Outdated;
            record.doc.reason = reason;
            record.doc.overtaken = None;
        }
        Ok(record)
    }

    /// The latest operation on the stack with this name, if any.
    async fn last_operation(
        &self,
        project: &ProjectId,
        stack: &str,
    ) -> Result<Option<OperationId>, ControlError> {
        let last = self.services.reader.history(&HistoryKey::of_stack(project, stack), None, 1).await?.pop();
        Ok(last.map(|entry| entry.operation).transpose()?.map(|record| record.id))
    }

    /// The caller as a review records it, with a display name.
    async fn participant(&self, principal: &Principal) -> Result<Participant, ControlError> {
        let name = formwork_deploy::shared::history::person_of(&*self.services.reader, principal).await?;
        Ok(Participant {
            actor: principal.actor.clone(),
            owner: principal.owner.clone(),
            name: name.unwrap_or_else(|| principal.owner.to_string()),
        })
    }

    /// Stores objects and audit records in one transaction.
    async fn commit(&self, writes: Vec<ObjectWrite>, audit: Vec<AuditRecord>) -> Result<(), ControlError> {
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            write_all(tx, writes)?;
            audit.into_iter().try_for_each(|record| tx.audit(record)).map(|()| Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Ok(())
    }
}

/// Whether a principal may see a review, or at least its own part of a plan of several formae.
fn sees(principal: &Principal, record: &ReviewRecord) -> bool {
    let ReviewRecord { project, doc, .. } = record;
    let may_approve = |name: &String| authorise::may(principal, &stack_request(APPROVE, project, name));
    sees_whole(principal, record) || !doc.merged_stacks.is_empty() && doc.affected.iter().any(may_approve)
}

/// Whether a principal may see all of a review: it may plan, apply or approve each stack that the plan shows.
fn sees_whole(principal: &Principal, record: &ReviewRecord) -> bool {
    let project = &record.project;
    let may_see = |name: &str| {
        let may = |action| authorise::may(principal, &stack_request(action, project, name));
        may(APPROVE)
            || match &record.doc.formation {
                Some(id) => authorise::may(principal, &Formations::planning(project, Some(id))),
                None => may(PLAN) || may(APPLY),
            }
    };
    authorise::sees(principal, project)
        && (principal.actor == record.doc.submitter.actor
            || record.doc.stacks.iter().all(|name| may_see(name)))
}

/// The test of whether a reader of a review may learn a stack's name from it.
fn knows_stack<'a>(principal: &'a Principal, record: &'a ReviewRecord) -> impl Fn(&str) -> bool + 'a {
    let is_whole = record.doc.merged_stacks.is_empty() || sees_whole(principal, record);
    move |name: &str| {
        is_whole && record.doc.stacks.contains(name) || may_name(principal, &record.project, name)
    }
}

/// The affected stacks that a principal may know of.
fn shown_stacks(principal: &Principal, record: &ReviewRecord) -> Vec<String> {
    let is_known = knows_stack(principal, record);
    record.doc.affected.iter().filter(|name| *name != "*" && is_known(name.as_str())).cloned().collect()
}

/// A review as this principal sees it, without its plan and its outcome.
fn view(principal: &Principal, mut record: ReviewRecord, required: &Requirements) -> Review {
    let is_pending = record.doc.status == ReviewStatus::Pending;
    let cannot_approve = if is_pending {
        decide::may_approve(principal, &record, required).err().map(|error| error.message)
    } else {
        None
    };
    let stacks = shown_stacks(principal, &record);
    if !record.doc.merged_stacks.is_empty() && !sees_whole(principal, &record) {
        teams::conceal_rest(principal, &mut record.doc);
    }
    let lacking = teams::describe_lacking(principal, &record);
    record.doc.notes.extend(lacking);
    let ReviewRecord { id, project, created_at, doc, .. } = record;
    Review {
        stacks,
        id,
        project,
        status: doc.status,
        reason: doc.reason,
        needs_source: doc.overtaken.is_some(),
        notes: doc.notes,
        waiting: doc.waiting,
        command: doc.command,
        plan_hash: doc.plan_hash,
        environment: doc.environment,
        source: doc.source,
        resubmitted_at: doc.resubmitted_at,
        supersedes: Vec::new(),
        outcome: None,
        changes: doc.changes,
        submitter: doc.submitter,
        submitted_at: created_at,
        report: doc.report,
        triggered_by: doc.triggered_by.into_iter().map(|triggerer| triggerer.person.name).collect(),
        approvals: doc.approvals,
        approvals_required: doc.approvals_required.unwrap_or(1),
        decision: doc.decision,
        operation: doc.operation,
        cannot_approve,
        plan: None,
    }
}

/// Adds a review's pull request, if it has one, to the data of an event.
fn with_pull_request(mut data: Json, record: &ReviewRecord) -> Json {
    if let Some(pull_request) = &record.doc.report.pull_request {
        data["pull_request"] = serde_json::json!(pull_request);
    }
    data
}

/// An event about a review. Each subscriber gets data of its own.
fn review_event<'a>(record: &'a ReviewRecord, name: &'static str) -> Event<'a> {
    Event {
        project: &record.project,
        name,
        resource_type: "review",
        resource_id: &record.id,
        data: &Json::Null,
    }
}
