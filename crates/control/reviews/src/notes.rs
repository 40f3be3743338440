//! Finds what approvers should know of a plan: that it was rejected, overwrites an emergency's change, gives away a
//! guarded stack's secret, or needs an admin.

use crate::Reviews;
use crate::rivals::is_same_plan;
use formwork_core_model::{
    Action, InputLeaf, InputPart, OperationId, Plan, PlannedLeaf, PlannedStack, RefTarget, Step, Visibility,
};
use formwork_deploy::approval::{Requirements, ReviewDoc, ReviewRecord};
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::notifier::some_names;
use formwork_store_core::{HistoryKey, ReviewStatus};
use std::collections::BTreeSet;

/// The number of a stack's latest operations that are searched for emergencies.
const MAX_OPERATIONS: usize = 100;

impl Reviews {
    /// The notes of a new review.
    pub(crate) async fn notes(
        &self,
        submitter: &Principal,
        new: &ReviewDoc,
        plan: &Plan,
    ) -> Result<Vec<String>, ControlError> {
        let mut notes = Vec::new();
        for object in
            self.services.reader.objects(&ReviewRecord::all_of(&plan.project)).await?.items.into_iter().rev()
        {
            let ReviewRecord { id, doc, .. } = ReviewRecord::read(object)?;
            // A submitter's own rejection is a withdrawal.
            if doc.status == ReviewStatus::Rejected
                && is_same_plan(&doc, new)
                && let Some(decision) = &doc.decision
                && decision.by.owner != doc.submitter.owner
            {
                notes.push(format!("The same plan was rejected before, by {} in `{id}`.", decision.by.name));
                break;
            }
        }
        let required = Requirements::load(&*self.services.reader, &plan.project).await?;
        notes.extend(departing_secrets(new, plan, &required));
        for step in &plan.steps {
            if !step.configures_target() {
                continue;
            }
            let stored = match step.row.existing() {
                Some(id) => self.services.reader.row(id).await?,
                None => None,
            };
            if let Some(refusal) = self.pipeline.host.foreseen_refusal(submitter, step, stored.as_ref()) {
                notes
                    .push(format!("Only an admin can apply this review, even after its approval. {refusal}"));
            }
        }
        for stack in &plan.stacks {
            notes.extend(self.overwritten_emergencies(plan, stack).await?);
        }
        Ok(notes)
    }

    /// A note for each emergency that was the last to change one of the resources that a plan changes in a stack.
    async fn overwritten_emergencies(
        &self,
        plan: &Plan,
        stack: &PlannedStack,
    ) -> Result<Vec<String>, ControlError> {
        let mut remaining = changed_labels(plan, stack);
        let mut notes = Vec::new();
        if remaining.is_empty() {
            return Ok(notes);
        }
        let key = HistoryKey::of_stack(&plan.project, &stack.key.name);
        let about_key = HistorySubject::About(&plan.project).key();
        // The operations since the last emergency that was found. Most stacks have none, and no plan is loaded.
        let mut later: Vec<OperationId> = Vec::new();
        for entry in self.services.reader.history(&key, None, MAX_OPERATIONS).await? {
            let Ok(operation) = entry.operation else { continue };
            let about = self.services.reader.history_of(&operation.id, &about_key).await?;
            if about.and_then(|body| read_entry::<Provenance>(body).ok()?.emergency).is_none() {
                later.push(operation.id);
                continue;
            }
            for id in std::mem::take(&mut later) {
                let changed = self.labels_changed_by(&id, stack).await?;
                remaining.retain(|label| !changed.contains(label));
            }
            let changed = self.labels_changed_by(&operation.id, stack).await?;
            let labels: Vec<String> =
                remaining.intersection(&changed).map(|label| format!("`{label}`")).collect();
            remaining.retain(|label| !changed.contains(label));
            if !labels.is_empty() {
                notes.push(format!(
                    "This plan undoes or alters an emergency's change of {}. See `formwork history {}`.",
                    some_names(&labels),
                    operation.id
                ));
            }
        }
        Ok(notes)
    }

    async fn labels_changed_by(
        &self,
        operation: &OperationId,
        stack: &PlannedStack,
    ) -> Result<BTreeSet<String>, ControlError> {
        let plan = self.services.reader.plan_outline(operation).await?;
        Ok(plan.map_or_default(|plan| changed_labels(&plan, stack)))
    }
}

fn changed_labels(plan: &Plan, stack: &PlannedStack) -> BTreeSet<String> {
    let steps = plan.steps.iter().filter(|step| step.stack == stack.id);
    let changes = steps.filter(|step| step.changes_state() && step.action != Action::Record);
    changes.map(|step| step.label.to_string()).collect()
}

/// A note for each guarded stack whose secrets a plan sends to an unguarded one. The approval is all that its submitter
/// needs for that.
fn departing_secrets(new: &ReviewDoc, plan: &Plan, required: &Requirements) -> BTreeSet<String> {
    let mut notes = BTreeSet::new();
    for stack in plan.stacks.iter().filter(|stack| !required.stacks.contains_key(&*stack.key.name)) {
        for step in plan.steps.iter().filter(|step| step.stack == stack.id && step.action != Action::NoOp) {
            for source in sources_of_secrets(step) {
                // A guarded stack's own target may have its password.
                let is_own = step.is_target() && new.affected.contains(&source);
                if required.stacks.contains_key(&source) && !is_own {
                    let receiver = if step.is_target() { step.label.as_str() } else { &*stack.key.name };
                    notes.insert(format!("This plan gives a secret of `{source}` to `{receiver}`, whose users can then read it."));
                }
            }
        }
    }
    notes
}

/// The names of the stacks that a step's secret values refer to.
pub(crate) fn sources_of_secrets(step: &Step) -> BTreeSet<String> {
    let mut sources = BTreeSet::new();
    let (Some(inputs), Some(after)) = (&step.inputs, &step.after) else { return sources };
    inputs.for_each_leaf(&mut |path, leaf| {
        // A reference may select an object with a secret in it.
        let mut is_secret = false;
        if let Some(value) = after.at(path) {
            value.for_each_leaf(&mut |_, inner| {
                is_secret |=
                    matches!(inner, PlannedLeaf::Secret(_) | PlannedLeaf::Unknown { secret: true, .. });
            });
        }
        let parts = match leaf {
            InputLeaf::Ref(bound) => vec![InputPart::Ref(bound.clone())],
            InputLeaf::Template(parts) | InputLeaf::Formula(_, parts) => parts.clone(),
            InputLeaf::Secret { .. } | InputLeaf::Kept(_) => return,
        };
        for part in parts {
            if let InputPart::Ref(bound) = part
                && (is_secret || bound.reference.visibility == Visibility::Opaque)
                && let RefTarget::Resource { stack: Some(stack), .. } = &bound.reference.to
            {
                sources.insert(stack.name.to_string());
            }
        }
    });
    sources
}
