//! Finds the unknown values that come from a generator's draw. Unlike other unknown values, they are sure to be new.

use super::case::DeclaredResource;
use super::draft::PlanDraft;
use super::request_index::Referent;
use super::resolve::property;
use formwork_core_model::generator::{draws_again, is_generator};
use formwork_core_model::{Action, Planned, PlannedLeaf, Ref, Visibility};

impl PlanDraft<'_, '_> {
    /// Whether a part of a value in a stack waits for a draw.
    pub(super) fn awaits_draw(&self, stack: usize, value: &Planned) -> bool {
        let mut awaits = false;
        value.for_each_leaf(&mut |_, leaf| {
            if let PlannedLeaf::Unknown { from, .. } = leaf {
                awaits = awaits || from.iter().any(|reference| self.follows_draw(stack, reference));
            }
        });
        awaits
    }

    /// Whether a value waits for an output of a group in another stack, to which its resource has no applied reference. The stand-in
    /// for that output may contain the group's real secrets.
    pub(super) fn awaits_new_cross_stack_output(
        &self,
        case: &DeclaredResource<'_, '_>,
        value: &Planned,
    ) -> bool {
        let stack = case.node.stack;
        let is_such = |reference: &Ref| {
            let Referent::Node(node) = self.world.find(stack, &reference.to) else { return false };
            let source = self.world.node(node);
            let id = self.world.find_row(stack, &reference.to).map(|row| &self.world.request.rows[row].id);
            let is_applied = case.row.zip(id).is_some_and(|(row, id)| row.references.contains(id));
            source.is_group() && source.stack != stack && !is_applied
        };
        let mut awaits = false;
        value.for_each_leaf(&mut |_, leaf| {
            if let PlannedLeaf::Unknown { from, .. } = leaf {
                awaits |= from.iter().any(is_such);
            }
        });
        awaits
    }

    /// Whether a reference in a stack names a generator that draws, or a value that another resource passes on from there.
    pub(super) fn follows_draw(&self, stack: usize, reference: &Ref) -> bool {
        let Referent::Node(node) = self.world.find(stack, &reference.to) else { return false };
        let Some(outcome) = self.planned_outcomes[node as usize] else { return false };
        let Some(step) = self.steps.get(outcome.step.index()) else { return false };
        if is_generator(&step.type_name) {
            return step.action == Action::Create || draws_again(step);
        }
        if self.consultation.foreseen.get(&node).is_some_and(|opinion| opinion.stand_in_outputs.is_some()) {
            return reference.visibility == Visibility::Opaque;
        }
        // Only secrets are followed, which keeps a long chain of other references cheap.
        let passed = step.after.as_ref().zip(property(reference)).and_then(|(after, path)| after.at(&path));
        passed.is_some_and(|value| {
            matches!(value, Planned::Leaf(PlannedLeaf::Unknown { secret: true, .. }))
                && self.awaits_draw(self.world.node(node).stack, &value)
        })
    }
}
