//! Plans a proposal (a change to be approved) and stores it as a pending review.
//!
//! A review's source is the key of its origin, such as a branch. A later submission of that source supersedes it.

use crate::coverage::Coverage;
use crate::proposal::{Proposal, Proposed, Request};
use crate::rivals::{ExistingReview, ExistingReviews, has_newer};
use crate::{Review, Reviews, review_event, sees, teams, view, with_pull_request};
use formwork_access::authorise::Permit;
use formwork_access::stacks::{PLAN, stack_request};
use formwork_commands::apply::ApplyForma;
use formwork_commands::destroy::saved_destroy::declared_roots;
use formwork_commands::start::PlannedForma;
use formwork_core_model::{
    Diagnostic, ErrorCode, Json, Path, PlanHash, ProjectId, Sealed, TARGET_STACK, digest_of,
};
use formwork_deploy::approval::{Requirements, ReviewDoc, ReviewRecord};
use formwork_deploy::assess::assessment::AffectedStacks;
use formwork_deploy::assess::comparison::digest_of_steps;
use formwork_deploy::describe::changed_parts;
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::describe::details::ShownAction;
use formwork_deploy::shared::history::Provenance;
use formwork_deploy::shared::history::confirmations::latest_confirmations;
use formwork_forma_model::wire::write_value;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::records::ids;
use formwork_services::records::writes::write_all;
use formwork_services::request::environment::EnvironmentName;
use formwork_services::request::input::TemplateInput;
use formwork_services::services::notifier::described;
use formwork_store_core::{AuditRecord, DomainTx, NewObject, ObjectWrite, ReviewStatus};
use futures_util::future::BoxFuture;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The most characters of a source.
pub const MAX_SOURCE: usize = 300;
/// How often a submission tries to store its result while other requests change its submitter's reviews.
const ATTEMPTS: usize = 50;

/// Turns a plan into the document that reviewers see.
pub type RenderPlan = fn(PlannedForma) -> Json;

/// A request for a review.
#[derive(Clone, Debug)]
pub struct Submission {
    /// The change.
    pub proposal: Proposal,
    /// The hash of the plan that the submitter saw. Any other plan is rejected.
    pub plan_hash: Option<PlanHash>,
    /// The environment that it is for.
    pub environment: Option<EnvironmentName>,
    /// The key of its origin, such as a branch. It may be empty.
    pub source: String,
}

/// A submission that is planned, and not stored yet.
struct Draft {
    record: ReviewRecord,
    /// A submission without changes has none, and makes no review.
    contents: Option<Contents>,
}

/// The parts of a review that are stored beside its record.
struct Contents {
    /// The plan as it is shown.
    plan: Json,
    request: Request,
    marks: Json,
    coverage: Option<Coverage>,
}

/// The encrypted part of a review's stored request.
#[derive(Deserialize)]
struct SealedRequest {
    sealed: Sealed,
}

/// The effect of a stored submission.
struct Submitted {
    /// The new review, or the open one with an equal plan.
    record: ReviewRecord,
    /// The ids of the reviews that it has outdated, as far as the submitter may see them.
    supersedes: Vec<String>,
}

impl Reviews {
    /// Plans a change and keeps it for review. That outdates the open reviews of the same submitter, stacks and source.
    /// If one of them has the same changes, it stays and is returned.
    ///
    /// # Errors
    /// Those of the change's preview; `VALIDATION_FAILED` for a plan without changes. If that is the plan of an apply,
    /// it outdates the earlier reviews all the same.
    pub fn submit<'a>(
        &'a self,
        principal: &'a Principal,
        submission: Submission,
        render: RenderPlan,
    ) -> BoxFuture<'a, Result<Review, ControlError>> {
        Box::pin(async move {
            let saved_inputs = saved_inputs(&submission.proposal);
            let proposal = submission.proposal.clone();
            let (proposed, mut record) = self.plan_submission(principal, submission).await?;
            let coverage = self.coverage(&proposal, &proposed);
            if let Some(Coverage { resources, .. }) = &coverage {
                record.doc.generations = Some(resources.generations.clone());
                record.doc.new_resources.clone_from(&resources.new_resources);
                record.doc.root_objects.clone_from(&resources.root_objects);
            }
            let Proposed { mut planned, request, formation, .. } = proposed;
            let recording = describe_recording(&planned);
            if formation.is_none() && !planned.changes_anything() && recording.is_none() {
                let mut message = "The plan changes nothing, so there is nothing to review.".to_owned();
                if matches!(request, Request::PlanFile(_)) {
                    let stored = self.store_draft(principal, &Draft { record, contents: None }).await?;
                    if !stored.supersedes.is_empty() {
                        message = format!("{message} It outdates {}.", stored.supersedes.join(", "));
                    }
                }
                return Err(ControlError::validation(message));
            }
            // These describe the submitter's preview, and not the review.
            planned.warnings.retain(|warning| warning.precise_code != Some(ErrorCode::NeedsApproval));
            planned.warnings.extend(recording);
            planned.unauthorized.clear();
            planned
                .settings
                .iter_mut()
                .for_each(formwork_commands::records::stacks::settings::SettingChange::hide_users);
            let marks = serde_json::json!(planned.reviewed.objects);
            let steps = std::sync::Arc::clone(&planned.plan);
            let mut plan = render(planned);
            if let Proposal::Destroy(destroy) = &proposal {
                let roots = declared_roots(destroy, &steps);
                if !roots.is_empty() {
                    plan["roots"] = roots.into();
                }
            }
            // A saved plan is encrypted anew each time. Its hash covers its secrets by their digests.
            let inputs = match &request {
                Request::PlanFile(_) | Request::SavedPlan { .. } => saved_inputs,
                other => serde_json::json!(other),
            };
            // A digest of all that the review shows and would run, by which an equal submission is recognised.
            let doc = &record.doc;
            let content = serde_json::json!([
                doc.plan_hash,
                doc.environment,
                doc.stacks,
                doc.affected,
                self.pipeline.versions.saved(),
                digest_of(&self.services.key, &plan),
                marks,
                inputs
            ]);
            record.doc.content = Some(digest_of(&self.services.key, &content));
            record.doc.notes = self.notes(principal, &record.doc, &steps).await?;
            let contents = Some(Contents { plan: plan.clone(), request, marks, coverage });
            let Submitted { record, supersedes } =
                self.store_draft(principal, &Draft { record, contents }).await?;
            let required = Requirements::load(&*self.services.reader, &record.project).await?;
            Ok(Review { plan: Some(plan), supersedes, ..view(principal, record, &required) })
        })
    }

    /// Outdates the open reviews that a submission would, and makes none: its source has nothing left to change.
    /// Returns their ids.
    ///
    /// # Errors
    /// Those of the change's preview.
    pub fn submit_unchanged<'a>(
        &'a self,
        principal: &'a Principal,
        submission: Submission,
    ) -> BoxFuture<'a, Result<Vec<String>, ControlError>> {
        Box::pin(async move {
            // Most runs of a pipeline have no change and no open review, and need not read every object again.
            if let Proposal::Apply(request) = &submission.proposal {
                let project = formwork_access::authorise::project_of(principal, request.project_id.as_ref())?;
                if !self.existing_reviews(&project).await?.has_open(&principal.owner, &submission.source) {
                    return Ok(Vec::new());
                }
            }
            let (_, record) = self.plan_submission(principal, submission).await?;
            Ok(self.store_draft(principal, &Draft { record, contents: None }).await?.supersedes)
        })
    }

    /// Plans a submission, and makes the record of its review.
    async fn plan_submission(
        &self,
        principal: &Principal,
        submission: Submission,
    ) -> Result<(Proposed, ReviewRecord), ControlError> {
        let Submission { mut proposal, plan_hash, environment, source } = submission;
        if source.chars().count() > MAX_SOURCE || source.chars().any(formwork_rules::is_invisible) {
            return Err(ControlError::validation(format!(
                "The source of a review must be at most {MAX_SOURCE} visible characters."
            )));
        }
        // With the hash, planning repeats the values that data sources gave to the preview.
        match &mut proposal {
            Proposal::Apply(request) => request.options.plan_hash = plan_hash,
            Proposal::RollBack(request) => request.options.plan_hash = plan_hash,
            Proposal::Rotate(request) => request.options.plan_hash = plan_hash,
            Proposal::Deploy { plan, .. } => plan.options.plan_hash = plan_hash,
            _ => {}
        }
        let changed =
            || ControlError::new(ErrorCode::PlanOutdated, "The plan has just changed. Submit it again.");
        let proposed = Box::pin(self.propose(principal, proposal)).await.map_err(|error| {
            let has_other_hash = error.meta.as_ref().is_some_and(|meta| meta.get("approved").is_some());
            if has_other_hash { changed() } else { error }
        })?;
        if plan_hash.is_some_and(|seen| seen != proposed.planned.hash) {
            return Err(changed());
        }
        let doc = ReviewDoc {
            environment: environment.map(|name| name.as_str().to_owned()),
            formation: proposed.formation.clone(),
            source,
            ..self.new_doc(principal, &proposed.planned, &proposed.request).await?
        };
        let record = ReviewRecord {
            id: ids::mint("review"),
            project: proposed.planned.plan.project.clone(),
            original: None,
            created_at: self.services.clock.now(),
            doc,
        };
        Ok((proposed, record))
    }

    /// Stores a submission with its effects on other reviews, in one transaction. If another request submits, decides
    /// or applies one of the submitter's reviews in between, that transaction does nothing, and the effects are found
    /// again.
    async fn store_draft(&self, principal: &Principal, draft: &Draft) -> Result<Submitted, ControlError> {
        for _ in 0..ATTEMPTS {
            let existing = self.existing_reviews(&draft.record.project).await?;
            let (stored, writes) = self.effects(principal, draft, &existing).await?;
            let audit = self.submission_record(principal, draft, &stored);
            let project = draft.record.project.clone();
            let owner = principal.owner.clone();
            let known = existing.ids();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                if has_newer(tx, &project, &owner, &known)? {
                    return Ok(Json::Bool(false));
                }
                write_all(tx, writes)?;
                audit.into_iter().try_for_each(|record| tx.audit(record)).map(|()| Json::Bool(true))
            });
            match self.store.domain(None, None, job).await.map_err(ControlError::from) {
                Ok(Json::Bool(true)) => return Ok(stored),
                Err(error) if error.code != ErrorCode::VersionConflict => return Err(error),
                _ => {}
            }
        }
        let message = "Other requests keep changing your reviews. Nothing was submitted. Try again.";
        Err(ControlError::new(ErrorCode::VersionConflict, message))
    }

    /// The reviews of a project, each with its present status.
    async fn existing_reviews(&self, project: &ProjectId) -> Result<ExistingReviews, ControlError> {
        let mut existing = Vec::new();
        for object in self.services.reader.objects(&ReviewRecord::all_of(project)).await?.items {
            let stored = ReviewRecord::read(object)?;
            let ReviewDoc { status, reason, .. } = self.refreshed(stored.clone()).await?.doc;
            existing.push(ExistingReview { stored, status, reason });
        }
        Ok(ExistingReviews(existing))
    }

    /// The effect of a submission among these reviews, and the writes that bring it about.
    async fn effects(
        &self,
        principal: &Principal,
        draft: &Draft,
        existing: &ExistingReviews,
    ) -> Result<(Submitted, Vec<ObjectWrite>), ControlError> {
        let mut record = draft.record.clone();
        let mut superseded = existing.superseded_by(&record.doc);
        let mut writes = existing.tidy_up();
        let mut reason = "A later plan of its source has no changes.".to_owned();
        if let Some(contents) = &draft.contents {
            let required = Requirements::load(&*self.services.reader, &record.project).await?;
            record.doc.triggered_by = self.triggerers(principal, &record.project, &record.doc).await?;
            self.pipeline.approvals.tally(&mut record, &required).await?;
            if let Some(index) = self.repeated(&superseded, &record.doc, contents).await? {
                let earlier = superseded.remove(index).stored.clone();
                record = resubmitted(earlier, record);
                let replaced = [ReviewRecord::plan_id(&record.id), ReviewRecord::request_id(&record.id)];
                writes.extend(replaced.map(|id| ObjectWrite::Delete { id }));
                // The person who triggered this submission may be one of its approvers.
                self.pipeline.approvals.tally(&mut record, &required).await?;
            } else {
                if let Some((oldest, reason)) = existing.crowded_out_by(&record.doc, &required) {
                    writes.extend(oldest.outdate(reason));
                }
                writes.extend(self.announce(&record, &required).await?);
            }
            writes.extend(self.insertions(&record, contents)?);
            writes.extend(record.writes());
            reason = format!("`{}` has a later plan of its source.", record.id);
        }
        let mut supersedes = Vec::new();
        for review in superseded {
            writes.extend(review.outdate(reason.clone()));
            if sees(principal, &review.stored) {
                supersedes.push(review.stored.id.clone());
            }
        }
        Ok((Submitted { record, supersedes }, writes))
    }

    /// The index of the open review whose changes a submission repeats.
    async fn repeated(
        &self,
        open: &[&ExistingReview],
        new: &ReviewDoc,
        contents: &Contents,
    ) -> Result<Option<usize>, ControlError> {
        for (index, review) in open.iter().enumerate() {
            let old = &review.stored.doc;
            if old.content == new.content {
                return Ok(Some(index));
            }
            // A template is stored whole, so only a merge of other changes may explain that it differs.
            let may_differ = old.formation.is_none() || old.after != new.after;
            if may_differ
                && old.formation == new.formation
                && old.environment == new.environment
                && old.affected == new.affected
                && let Some(later) = &contents.coverage
                && let Some(earlier) = self.stored_coverage(&review.stored.id).await?
                && earlier.is_repeated_by(later)
            {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    /// The writes that store the plan and the request of a review.
    fn insertions(
        &self,
        record: &ReviewRecord,
        contents: &Contents,
    ) -> Result<[ObjectWrite; 2], ControlError> {
        // The request may contain secrets, so it is stored encrypted.
        let text = serde_json::to_vec(&contents.request).map_err(|_| crate::proposal::unreadable())?;
        let sealed = self.services.key.seal(aad(&record.id).as_bytes(), &text);
        let insertion = |id: String, type_name: &str, doc: Json| {
            ObjectWrite::Insert(NewObject {
                id,
                type_name: type_name.to_owned(),
                project: Some(record.project.clone()),
                doc,
                keys: Vec::new(),
                links: Vec::new(),
            })
        };
        let request = serde_json::json!({ "sealed": sealed, "object_marks": contents.marks, "coverage": contents.coverage });
        Ok([
            insertion(ReviewRecord::plan_id(&record.id), "review_plan", contents.plan.clone()),
            insertion(ReviewRecord::request_id(&record.id), "review_request", request),
        ])
    }

    /// The audit record of a submission, unless it has neither made nor outdated a review.
    fn submission_record(
        &self,
        principal: &Principal,
        draft: &Draft,
        stored: &Submitted,
    ) -> Option<AuditRecord> {
        let ReviewRecord { id, project, doc, .. } = &stored.record;
        let has_review = draft.contents.is_some();
        let subject = if has_review { id } else { stored.supersedes.first()? };
        let event = if has_review { "submitted" } else { "outdated" };
        let mut detail = serde_json::json!({ "review": event, "plan_hash": doc.plan_hash });
        if !stored.supersedes.is_empty() {
            detail["supersedes"] = serde_json::json!(stored.supersedes);
        }
        if doc.stacks.len() > 1 {
            detail["stacks"] = serde_json::json!(doc.stacks);
        }
        if doc.resubmitted_at.is_some() {
            detail["resubmitted"] = true.into();
        }
        // The preview has authorised the request.
        let stack = doc.stacks.first().map_or("*", String::as_str);
        let judged =
            self.authoriser.decision_record(principal, &stack_request(PLAN, project, stack), subject);
        Some(Permit::implied(judged).record(subject, detail))
    }

    /// The writes that queue the webhook deliveries of a new review.
    async fn announce(
        &self,
        record: &ReviewRecord,
        required: &Requirements,
    ) -> Result<Vec<ObjectWrite>, ControlError> {
        let event = review_event(record, "stacks.review.submitted");
        let audience = self.services.notifier.audience(event, record.created_at).await?;
        Ok(audience.writes(|principal| {
            let Review { command, stacks, changes, submitter, .. } =
                sees(principal, record).then(|| view(principal, record.clone(), required))?;
            let plan = described(&command, &stacks, &changes);
            let person = submitter.name;
            let origin = match &record.doc.report.pull_request {
                Some(request) => format!("{} in {}", request.author.as_ref().unwrap_or(&person), request.url),
                None => person.clone(),
            };
            let data = serde_json::json!({
                "summary": format!("Waiting for approval: {plan}, by {origin}"),
                "command": command,
                "stacks": stacks,
                "changes": changes,
                "person": person,
            });
            Some(with_pull_request(data, record))
        }))
    }

    /// The record of a pending review of a planned request.
    async fn new_doc(
        &self,
        principal: &Principal,
        planned: &PlannedForma,
        request: &Request,
    ) -> Result<ReviewDoc, ControlError> {
        let plan = &*planned.plan;
        let AffectedStacks { changed, guarded, reasons, targets_of_own_updates, .. } = &planned.stacks;
        // Any later operation on one of these stacks outdates the stored plan.
        let mut after = BTreeMap::new();
        for stack in changed {
            after.insert(stack.clone(), self.last_operation(&plan.project, stack).await?);
        }
        let shown = plan.stacks.iter().map(|stack| &*stack.key.name).filter(|name| *name != TARGET_STACK);
        let mut stacks: BTreeSet<String> = shown.map(str::to_owned).collect();
        let mut affected = changed | guarded;
        if let Request::Lift { stack, .. } = request {
            stacks.insert(stack.clone());
            affected.insert(stack.clone());
        }
        // A change of targets or policies alone belongs to no stack.
        for names in [&mut stacks, &mut affected].into_iter().filter(|names| names.is_empty()) {
            names.insert("*".to_owned());
        }
        let parts = changed_parts(&self.services, plan, &planned.changes);
        let confirmations = latest_confirmations(&self.services, &plan.project, &parts).await?;
        let of_resources = plan.steps.iter().filter_map(|step| Provenance::counted_action(plan, step));
        let of_objects = planned.changes.iter().flat_map(|change| &change.details.inner_changes);
        Ok(ReviewDoc {
            status: ReviewStatus::Pending,
            command: request.command().to_owned(),
            plan_hash: planned.hash,
            stacks,
            merged_stacks: planned.composition.stacks(),
            waiting: planned.composition.waiting_files(),
            environment: None,
            formation: None,
            source: String::new(),
            content: None,
            resubmitted_at: None,
            pruned_operation: None,
            after,
            generations: None,
            new_resources: BTreeMap::new(),
            root_objects: BTreeMap::new(),
            overtaken: None,
            notes: Vec::new(),
            parts,
            confirmations,
            affected,
            separable: teams::separable_stacks(planned),
            lacking: BTreeMap::new(),
            reasons: reasons.clone(),
            targets_of_own_updates: targets_of_own_updates.clone(),
            changes: Provenance::count_by_name(of_resources.chain(of_objects.map(|object| object.action))),
            submitter: self.participant(principal).await?,
            report: formwork_identity::ClientReport {
                commit_url: principal.via.commit_url(),
                ..principal.via.report.as_deref().cloned().unwrap_or_default()
            },
            triggered_by: Vec::new(),
            steps: digest_of_steps(plan, &self.services.key),
            approvals: Vec::new(),
            approvals_required: None,
            is_announced_as_approved: false,
            decision: None,
            operation: None,
            reason: None,
        })
    }

    /// The stored request of an open review.
    pub(crate) async fn request_of(&self, id: &str) -> Result<Request, ControlError> {
        let object = self.services.reader.object(&ReviewRecord::request_id(id)).await?;
        let stored = object.and_then(|object| serde_json::from_value::<SealedRequest>(object.doc).ok());
        let text = stored.and_then(|stored| self.services.key.open(aad(id).as_bytes(), &stored.sealed).ok());
        let text = text.and_then(|text| String::from_utf8(text.into_exposed()).ok());
        text.and_then(|text| formwork_core_model::read_stored(&text).ok())
            .ok_or_else(crate::proposal::unreadable)
    }
}

/// The warning for the reviewers of a plan that only records objects which are already as declared, as after absorbed
/// drift. Such a plan shows no change, but needs approval, since it decides which values a policy restores.
fn describe_recording(planned: &PlannedForma) -> Option<Diagnostic> {
    if planned.stacks.guarded.is_empty() || planned.changes_anything() {
        return None;
    }
    let is_recorded =
        |change: &&PlanChange| change.action == "no-op" && change.details.shown_action == ShownAction::Record;
    let labels: Vec<String> =
        planned.changes.iter().filter(is_recorded).map(|change| format!("`{}`", change.logical_id)).collect();
    if labels.is_empty() {
        return None;
    }
    let message = format!(
        "This plan changes no object, and records the present values of {} as declared",
        labels.join(", ")
    );
    let warning = Diagnostic::warning(ErrorCode::ProtectedResource, Path::root(), message);
    Some(
        warning
            .refined(ErrorCode::NeedsApproval)
            .hint("to see those that were changed by hand, run `formwork drift`"),
    )
}

/// An open review after another submission of its changes. It keeps its id, age and approvals, and has the later plan.
fn resubmitted(earlier: ReviewRecord, later: ReviewRecord) -> ReviewRecord {
    let mut doc = later.doc;
    doc.resubmitted_at = Some(later.created_at);
    doc.approvals = earlier.doc.approvals;
    doc.is_announced_as_approved = earlier.doc.is_announced_as_approved;
    for triggerer in earlier.doc.triggered_by {
        match doc.triggered_by.iter_mut().find(|known| known.person == triggerer.person) {
            Some(known) => known.since = known.since.min(triggerer.since),
            None => doc.triggered_by.push(triggerer),
        }
    }
    ReviewRecord { doc, ..earlier }
}

/// The inputs that are saved with the plan of a forma or a template, although its hash does not cover them.
fn saved_inputs(proposal: &Proposal) -> Json {
    match proposal {
        Proposal::Apply(ApplyForma { forma, options, .. }) => {
            // A plan has only a mask for a secret output.
            let outputs = forma.all_outputs();
            let outputs = outputs
                .map(|output| serde_json::json!([output.stack, output.name, write_value(output.value)]));
            serde_json::json!([
                outputs.collect::<Json>(),
                forma.selection,
                options.decisions,
                options.take_over
            ])
        }
        Proposal::Deploy { plan, .. } => {
            let template = plan.template.as_ref().map(|template| match template {
                TemplateInput::Text { text, .. } => Json::from(text.as_str()),
                TemplateInput::Json(template) => template.clone(),
            });
            let parameters = plan.parameters.as_ref().map(|parameters| &parameters.0);
            serde_json::json!([template, plan.revision, parameters, plan.options.take_over])
        }
        _ => Json::Null,
    }
}

/// The associated data that binds an encrypted request to its review.
fn aad(id: &str) -> String {
    format!("review:{id}")
}
