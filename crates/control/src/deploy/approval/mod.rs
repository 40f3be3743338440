//! A stack that requires approval is changed only by the plan of an approved review, and that runs at most once.
//!
//! The review is marked as applied in the transaction that begins its operation.

mod requirements;
mod review;

pub use requirements::Requirement;
pub(crate) use requirements::Requirements;
pub use review::{Decision, Participant, ReviewStatus};
pub(crate) use review::{REVIEW, ReviewDoc, ReviewRecord};

use super::{Approvals, PreparedPlan};
use crate::access::actors::RECONCILER;
use crate::access::stacks::{APPROVE, LIST, PLAN, stack_request};
use crate::{ControlError, Principal, access};
use formwork_core_model::{
    Action, Diagnostic, DiagnosticCode, ErrorCode, OperationId, Path, Plan, PlannedStack, ProjectId, RowRef,
    Step, TypeName, WireCode, is_target_stack, same,
};
use formwork_store_core::{DomainError, DomainTx, ObjectWrite};
use std::collections::{BTreeMap, BTreeSet};

/// Whether a step changes an object or its row.
pub(crate) fn changes_state(step: &Step) -> bool {
    !matches!(step.action, Action::NoOp | Action::Read)
}

impl Approvals {
    /// The stacks and formations whose resources or settings a plan changes, by name.
    pub(crate) fn changed_stacks(&self, plan: &Plan) -> BTreeSet<String> {
        let steps = || plan.steps.iter().filter(|step| changes_state(step));
        let with_steps: BTreeSet<_> = steps().map(|step| &step.stack).collect();
        let is_changed = |stack: &&PlannedStack| {
            // A deploy always changes its formation's template.
            with_steps.contains(&stack.id)
                || stack.metadata.is_some()
                || !self.conventions.shares_targets(&stack.id)
        };
        let own = plan.stacks.iter().filter(is_changed).filter(|stack| !is_target_stack(&stack.id));
        let sources = steps().filter_map(|step| step.move_source()?.stack);
        let mut names: BTreeSet<String> =
            own.map(|stack| &*stack.key.name).chain(sources).map(str::to_owned).collect();
        names.extend(self.conventions.renamed_stacks(plan).into_iter().map(|(old, _)| old));
        names
    }

    /// Whether a project has a stack or a formation of this name.
    pub(crate) async fn has_stack(&self, project: &ProjectId, name: &str) -> Result<bool, ControlError> {
        Ok(self.conventions.stack_names(&*self.reader, project).await?.values().any(|it| it == name))
    }

    /// The requirements of the stacks that a plan changes, or whose targets or policies it changes. `redirected` has the
    /// targets that it takes over, for which it has no step.
    pub(crate) async fn guarded_stacks(
        &self,
        required: &Requirements,
        plan: &Plan,
        redirected: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, Requirement>, ControlError> {
        let mut guarded = required.stacks.clone();
        if guarded.is_empty() {
            return Ok(guarded);
        }
        let mut affected = self.changed_stacks(plan);
        affected.extend(self.conventions.stacks_with_changed_policies(&*self.reader, plan).await?);
        let of_targets = plan.steps.iter().filter(|step| is_target_stack(&step.stack) && changes_state(step));
        let targets: BTreeSet<&str> =
            of_targets.map(|step| step.label.as_str()).chain(redirected.iter().map(String::as_str)).collect();
        for name in guarded.keys().filter(|_| !targets.is_empty()) {
            let rows = self.reader.rows(&self.conventions.stack_id(&plan.project, name)).await?;
            if rows.iter().filter_map(|row| row.target()).any(|target| targets.contains(target.as_str())) {
                affected.insert(name.clone());
            }
        }
        guarded.retain(|name, _| affected.contains(name));
        Ok(guarded)
    }

    /// The warning for a preview whose plan cannot be applied directly.
    pub(super) async fn approval_warning(
        &self,
        p: &Principal,
        prepared: &PreparedPlan,
    ) -> Result<Option<Diagnostic>, ControlError> {
        let plan = &*prepared.plan;
        let required = Requirements::load(&*self.reader, &plan.project).await?;
        let guarded = self.guarded_stacks(&required, plan, &prepared.places.taken_over()).await?;
        Ok((!guarded.is_empty()).then(|| {
            let message = format!(
                "This plan needs approval: it changes {}",
                in_words(p, &plan.project, guarded.keys())
            );
            let warning = Diagnostic::warning(DiagnosticCode::ProtectedResource, Path::root(), message);
            warning.refined(ErrorCode::NeedsApproval).hint("add `--submit` to request a review")
        }))
    }

    /// Checks that a plan may start, and adds the writes that belong to that. Returns the review that it applies.
    ///
    /// # Errors
    /// `APPROVAL_REQUIRED`; `PLAN_OUTDATED` if the review does not cover the plan.
    pub(super) async fn demand_approval(
        &self,
        p: &Principal,
        prepared: &PreparedPlan,
        operation: &OperationId,
        records: &mut Vec<ObjectWrite>,
    ) -> Result<Option<ReviewDoc>, ControlError> {
        let plan = &*prepared.plan;
        let mut required = Requirements::load(&*self.reader, &plan.project).await?;
        let guarded = self.guarded_stacks(&required, plan, &prepared.places.taken_over()).await?;
        let Some(id) = &p.via.review_id else {
            if guarded.is_empty() || p.actor.as_str() == RECONCILER && only_restores(prepared) {
                return Ok(None);
            }
            return Err(approval_required(
                p,
                &plan.project,
                guarded.keys(),
                "Add `--submit` to request a review.",
            ));
        };
        let mut review = ReviewRecord::load(&*self.reader, id)
            .await?
            .ok_or_else(|| ControlError::not_found("Review", id))?;
        review.demand_approved()?;
        let is_covered = guarded.iter().all(|(name, requirement)| review.doc.satisfies(name, *requirement));
        if review.project != plan.project || review.doc.plan_hash != prepared.hash || !is_covered {
            let message = "The approval does not cover this plan: it or the required approvals have changed. Submit it again.";
            return Err(ControlError::new(WireCode::PlanOutdated, message));
        }
        (review.doc.status, review.doc.operation) = (ReviewStatus::Applied, Some(operation.clone()));
        records.extend(review.writes());
        // A new name must not lift the requirement.
        let mut is_carried = false;
        for (old, new) in self.conventions.renamed_stacks(plan) {
            if let Some(requirement) = guarded.get(&old) {
                let known = required.stacks.entry(new).or_insert(*requirement);
                known.allow_self &= requirement.allow_self;
                is_carried = true;
            }
        }
        records.extend(is_carried.then(|| required.write()));
        Ok(Some(review.doc))
    }

    /// Rejects the takeover of a target by a plan without an operation, if a stack that requires approval uses it.
    pub(super) async fn demand_unguarded_places(
        &self,
        p: &Principal,
        prepared: &PreparedPlan,
    ) -> Result<(), ControlError> {
        let (plan, taken_over) = (&*prepared.plan, prepared.places.taken_over());
        if taken_over.is_empty() {
            return Ok(());
        }
        let required = Requirements::load(&*self.reader, &plan.project).await?;
        let guarded = self.guarded_stacks(&required, plan, &taken_over).await?;
        if guarded.is_empty() {
            return Ok(());
        }
        Err(approval_required(
            p,
            &plan.project,
            guarded.keys(),
            "Submit the takeover with a change of that stack: `formwork plan --take-over --submit`.",
        ))
    }

    /// Rejects a direct change of a platform resource whose stack or formation requires approval.
    pub(crate) async fn demand_unguarded(
        &self,
        p: &Principal,
        project: Option<&ProjectId>,
        (type_name, id): (&TypeName, &str),
    ) -> Result<(), ControlError> {
        let Some(project) = project else { return Ok(()) };
        let required = Requirements::load(&*self.reader, project).await?;
        if required.stacks.is_empty() {
            return Ok(());
        }
        let names = self.conventions.stack_names(&*self.reader, project).await?;
        let owners = self.locator.owners(type_name, &id.into()).await?;
        let guarded = owners
            .iter()
            .filter_map(|row| names.get(&row.stack))
            .find(|it| required.stacks.contains_key(*it));
        let advice = "Change its source, and run `formwork plan --submit`.";
        guarded.map_or(Ok(()), |name| Err(approval_required(p, project, [name].into_iter(), advice)))
    }
}

/// Whether a plan sends only the values that were last sent, and so approved. A reference may have another value by now.
fn only_restores(prepared: &PreparedPlan) -> bool {
    let rows: BTreeMap<_, _> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
    prepared.plan.steps.iter().filter(|step| changes_state(step)).all(|step| {
        let (RowRef::Existing(id), Some(after)) = (&step.row, &step.after) else { return true };
        let Some(object) = rows.get(id).and_then(|row| row.current.as_ref()) else { return true };
        super::history::leaves(&object.sent).iter().all(|path| {
            // An unknown value comes from an object that this plan restores.
            let planned = after.at(path).and_then(|it| it.comparable());
            planned.zip(object.sent.at(path)).is_none_or(|(planned, sent)| same(&planned, &sent.comparable()))
        })
    })
}

/// Deletes the reviews and the requirements of a project.
pub(crate) fn delete_all(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<(), DomainError> {
    for review in tx.list(&ReviewRecord::all_of(project))?.items {
        for id in ReviewRecord::object_ids(&review.id) {
            tx.delete(&id)?;
        }
    }
    tx.delete(&Requirements::id(project)).map(drop)
}

fn approval_required<'a>(
    p: &Principal,
    project: &ProjectId,
    names: impl Iterator<Item = &'a String>,
    advice: &str,
) -> ControlError {
    let message = format!(
        "Approval is required to change {}. Nothing was changed. {advice}",
        in_words(p, project, names)
    );
    ControlError::of(ErrorCode::ApprovalRequired, message)
}

/// Whether a principal may learn that a stack exists.
pub(crate) fn may_name(p: &Principal, project: &ProjectId, name: &str) -> bool {
    [LIST, PLAN, APPROVE].iter().any(|action| access::may(p, &stack_request(action, project, name)))
}

fn in_words<'a>(p: &Principal, project: &ProjectId, names: impl Iterator<Item = &'a String>) -> String {
    let known: Vec<String> =
        names.filter(|name| may_name(p, project, name)).map(|name| format!("`{name}`")).collect();
    if known.is_empty() { "a stack that requires it".to_owned() } else { known.join(", ") }
}
