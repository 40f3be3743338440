//! The step that moves a row to another stack or target. It calls no provider, and the row's other steps follow it.

use super::{NativeIdEffect, PlanDraft};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::cause_about;
use crate::planning::request_index::{Referent, stack_key};
use formwork_core_model::{Action, BaseRow, Patch, Row, RowRef, Step, TargetName, TargetRev};

impl PlanDraft<'_, '_> {
    /// Adds the step that moves and renames a resource's row. Returns `false` if the resource does not move.
    pub(crate) fn add_move(&mut self, case: &DeclaredResource<'_, '_>) -> bool {
        let index = self.index;
        let Some(at) = case.node.row.filter(|at| index.moved.contains(at)) else { return false };
        let row = &index.request.rows[at];
        let resource = case.resource();
        let stacks =
            (stack_key(index, row).map_or("", |key| &*key.name), &*index.stack(case.node.stack).key.name);
        let old_target = row.target().map_or("", TargetName::as_str);
        let targets = (old_target, index.new_target(at).map_or(old_target, TargetName::as_str));

        let mut step = self.step(case, Action::Rename { from: row.label.clone() });
        // Waiting for the resource's dependencies could close a cycle with a delete-first replacement.
        step.after_steps = self.resolving.get(&at).copied().into_iter().collect();
        if let Some(Referent::Node(target)) =
            index.new_target(at).map(|name| index.find_target(case.node.stack, name))
        {
            step.after_steps
                .extend(self.planned_outcomes[target as usize].map(|planned_outcome| planned_outcome.step));
        }
        step.references = self.references_after_move(at);
        step.patch = Patch::of_move(stacks, targets);
        let labels = (row.label.as_str(), resource.label.as_str());
        let changed = [("stack", stacks), ("target", targets), ("label", labels)].into_iter();
        let from: Vec<String> = changed
            .filter(|(_, (old, new))| old != new)
            .map(
                |(what, (old, _))| {
                    if old.is_empty() { format!("no {what}") } else { format!("{what} `{old}`") }
                },
            )
            .collect();
        step.cause = cause_about(index, resource, &format!("moves from {}", from.join(", ")));
        let stack = step.stack.clone();
        let label = step.label.clone();
        let id = self.push_with_outcome(case, step, NativeIdEffect::Stays, true);
        self.move_steps.insert(at, id);
        if stack != row.stack {
            // This base rejects the plan if the label is taken in the new stack before the plan starts.
            let beside = index.rows_labelled(&stack, &label);
            self.bases.push(BaseRow { step: id, stack, label, row: None, beside });
        }
        true
    }

    /// The references of a row once it has moved: its new target takes the place of the old one.
    pub(super) fn references_after_move(&self, at: usize) -> Vec<RowRef> {
        let index = self.index;
        let row = &index.request.rows[at];
        let references = row.references.iter();
        let Some((new, stack)) = index.new_target(at).zip(index.row_stacks[at]) else {
            return references.cloned().map(RowRef::Existing).collect();
        };
        let is_old = |other: &Row| other.is_target() && row.is_at(other.label.as_str());
        let kept = references.filter(|id| !index.row_with_id(id).is_some_and(is_old));
        let mut after: Vec<RowRef> = kept.cloned().map(RowRef::Existing).collect();
        let target = match index.find_target(stack, new) {
            Referent::Node(node) => Some(index.node(node).name.clone()),
            found => index.row_of(found).map(|row| RowRef::Existing(row.id.clone())),
        };
        after.extend(target.filter(|target| !after.contains(target)));
        after
    }

    /// Puts a step of a row that moves into the new stack and, if it comes after the move, on the new target.
    pub(super) fn follow_move(&self, step: &mut Step, at: usize) {
        let index = self.index;
        if !index.moved.contains(&at) {
            return;
        }
        let Some(stack) = index.row_stacks[at] else { return };
        step.stack = index.stack(stack).id.clone();
        let Some(moved) = self.move_steps.get(&at) else { return };
        step.after_steps.push(*moved);
        if let Some(new) = index.new_target(at)
            && index.request.rows[at].target() == Some(&step.target.name)
        {
            step.target = TargetRev { name: new.clone(), revision: 0 };
        }
    }
}
