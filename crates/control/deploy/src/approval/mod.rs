//! Decides which approvals a plan needs.
//!
//! A takeover accepts a different place for an existing target.

mod applier;
mod guarded_places;
mod objects;
mod place;
mod requirements;
mod review;
mod tally;

pub(crate) use guarded_places::{
    GuardedPlace, PlaceInventory, PlaceRecord, SharedTargets, Sharers, StackTarget,
};
pub use objects::RefusedChange;
use place::overlaps;
pub(crate) use place::{distinguishing_scope, leads_to};
pub use requirements::{Coverage, Requirement, Requirements};
pub use review::{Decision, Generations, NewResources, Participant, ReviewDoc, ReviewRecord, RootObjects};
pub use tally::Triggerer;

use crate::locate::Locator;
use crate::locate::places::Places;
use crate::shared::targets::is_target_named;
use formwork_access::authorise;
use formwork_access::stacks::{APPROVE, LIST, PLAN, stack_request};
use formwork_core_model::{
    Action, ErrorCode, OperationId, Plan, PlannedStack, ProjectId, Step, is_target_stack,
};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{DomainError, DomainTx, ObjectWrite, ReviewStatus};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// An approved review that covers the plan which is about to start.
pub(crate) struct AppliedReview {
    pub(crate) record: ReviewRecord,
    /// The requirements of the project, if the plan changes their record.
    pub(crate) new_requirements: Option<Requirements>,
}

impl AppliedReview {
    /// Marks the review as applied. The writes fail if another request has changed it since it was read.
    pub(crate) fn mark_applied(&mut self, operation: &OperationId) -> Vec<ObjectWrite> {
        self.record.doc.status = ReviewStatus::Applied;
        self.record.doc.operation = Some(operation.clone());
        let mut writes = self.record.writes();
        writes.extend(self.new_requirements.as_ref().map(Requirements::write));
        writes
    }
}

/// Finds the stacks that a change affects, and the approvals that they require.
pub struct Approvals {
    pub(crate) services: Arc<Services>,
    pub(crate) locator: Arc<Locator>,
}

impl Approvals {
    /// The stacks and formations whose resources or settings a plan changes, by name.
    pub(crate) fn changed_stacks(&self, plan: &Plan) -> BTreeSet<String> {
        // If there is an operation, it stores the values that a data source gives for its new arguments.
        let runs = !plan.is_no_op();
        let stores_read =
            |step: &Step| runs && step.action == Action::Read && plan.is_data_source(&step.type_name);
        let steps = || plan.steps.iter().filter(|step| step.changes_state() || stores_read(step));
        let with_steps: BTreeSet<_> = steps().map(|step| &step.stack).collect();
        let is_changed = |stack: &&PlannedStack| {
            // A deploy always changes its formation's template.
            with_steps.contains(&stack.id)
                || stack.metadata.is_some()
                || !self.services.conventions.shares_targets(&stack.id)
        };
        let own = plan.stacks.iter().filter(is_changed).filter(|stack| !is_target_stack(&stack.id));
        // A move also changes the stack that the resource leaves.
        let sources = steps().filter_map(|step| step.move_source()?.stack);
        let mut names: BTreeSet<String> =
            own.map(|stack| &*stack.key.name).chain(sources).map(str::to_owned).collect();
        names.extend(self.services.conventions.renamed_stacks(plan).into_iter().map(|(old, _)| old));
        names
    }

    /// Whether a project has a stack or a formation of this name.
    pub async fn has_stack(&self, project: &ProjectId, name: &str) -> Result<bool, ControlError> {
        let conventions = self.services.conventions;
        Ok(!conventions
            .stacks_called(&*self.services.reader, project, [name.to_owned()].into())
            .await?
            .is_empty())
    }

    /// The requirements of the stacks that a plan changes, or whose targets or policies it changes. `redirected` has
    /// the targets that it takes over, for which it has no step.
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
        affected.extend(
            self.services.conventions.stacks_with_changed_policies(&*self.services.reader, plan).await?,
        );
        let of_targets =
            plan.steps.iter().filter(|step| is_target_stack(&step.stack) && step.changes_state());
        let targets: BTreeSet<&str> =
            of_targets.map(|step| step.label.as_str()).chain(redirected.iter().map(String::as_str)).collect();
        // A change of a target affects every guarded stack that has a resource there.
        if !targets.is_empty() {
            let names = targets.iter().map(|label| (*label).into()).collect();
            let near = BTreeSet::from_iter(self.locator.stacks_at(&plan.project, names).await?);
            for name in guarded.keys() {
                let stack = self.services.conventions.stack_id(&plan.project, name);
                let rows =
                    if near.contains(&stack) { self.services.reader.rows(&stack).await? } else { Vec::new() };
                if rows.iter().filter_map(|row| row.target()).any(|target| targets.contains(target.as_str()))
                {
                    affected.insert(name.clone());
                }
            }
        }
        guarded.retain(|name, _| affected.contains(name));
        Ok(guarded)
    }

    /// Whether the takeover of these places may need an approval: a guarded stack uses the target, or guards its new
    /// place.
    pub async fn guards_takeover(&self, plan: &Plan, places: &Places) -> Result<bool, ControlError> {
        let taken_over = places.taken_over();
        if taken_over.is_empty() {
            return Ok(false);
        }
        let required = Requirements::load(&*self.services.reader, &plan.project).await?;
        if required.stacks.is_empty() {
            return Ok(false);
        }
        if !self.guarded_stacks(&required, plan, &taken_over).await?.is_empty() {
            return Ok(true);
        }
        let inventory = self.place_inventory(&plan.project, &required).await?;
        let takeovers: Vec<_> = places.takeovers().collect();
        for (label, [_, scope]) in takeovers {
            let Some(target) = inventory.targets.iter().find(|row| is_target_named(row, label)) else {
                continue;
            };
            let place = self.stored_place(target).await?.with_scope(scope.unwrap_or_default());
            if inventory
                .places
                .iter()
                .any(|guarded| overlaps(&place, &guarded.target.place, &self.services.catalog))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Deletes the reviews and the requirements of a project.
pub fn delete_all(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<(), DomainError> {
    for review in tx.list(&ReviewRecord::all_of(project))?.items {
        for id in ReviewRecord::object_ids(&review.id) {
            tx.delete(&id)?;
        }
    }
    tx.delete(&Requirements::id(project)).map(drop)
}

/// The error for a direct change of stacks that require approval.
pub(crate) fn approval_required<'a>(
    principal: &Principal,
    project: &ProjectId,
    names: impl Iterator<Item = &'a String>,
    advice: &str,
) -> ControlError {
    let message = format!(
        "Approval is required to change {}. Nothing was changed. {advice}",
        stacks_in_words(principal, project, names)
    );
    ControlError::new(ErrorCode::ApprovalRequired, message)
}

/// Whether a principal may learn that a stack exists.
pub fn may_name(principal: &Principal, project: &ProjectId, name: &str) -> bool {
    [LIST, PLAN, APPROVE]
        .iter()
        .any(|action| authorise::may(principal, &stack_request(action, project, name)))
}

/// Formats stack names for a message, leaving out the stacks that the principal may not know of.
pub(crate) fn stacks_in_words<'a>(
    principal: &Principal,
    project: &ProjectId,
    names: impl Iterator<Item = &'a String>,
) -> String {
    let known: Vec<String> =
        names.filter(|name| may_name(principal, project, name)).map(|name| format!("`{name}`")).collect();
    if known.is_empty() { "a stack that requires it".to_owned() } else { known.join(", ") }
}
