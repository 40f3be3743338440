//! Finds the unknown values that come from a generator's draw. Unlike other unknown values, they are sure to be new.

use super::draft::PlanDraft;
use super::request_index::Referent;
use crate::change::awaited_by;
use crate::opinion::Opinion;
use formwork_core_model::generator::{draws_again, is_generator};
use formwork_core_model::{Action, Planned, PlannedLeaf, Ref, Visibility};
use rustc_hash::FxHashMap;

/// The draws among the steps so far.
pub(crate) struct Draws<'d, 'a> {
    draft: &'d PlanDraft<'d, 'a>,
    /// Providers' opinions, which show the groups that pass a drawn value on.
    foreseen: &'d FxHashMap<u32, &'d Opinion>,
}

impl<'d, 'a> Draws<'d, 'a> {
    pub(crate) fn new(draft: &'d PlanDraft<'d, 'a>, foreseen: &'d FxHashMap<u32, &'d Opinion>) -> Self {
        Self { draft, foreseen }
    }

    /// Whether a part of a value in a stack waits for a draw.
    pub(super) fn are_awaited_by(&self, stack: usize, value: &Planned) -> bool {
        awaited_by(value).any(|reference| self.reach(stack, reference))
    }

    /// Whether a reference in a stack names a generator that draws, or a value that another resource passes on from there.
    pub(super) fn reach(&self, stack: usize, reference: &Ref) -> bool {
        let Referent::Node(node) = self.draft.index.find(stack, &reference.to) else { return false };
        let Some(step) = self.draft.last_step(node) else { return false };
        if is_generator(&step.type_name) {
            return step.action == Action::Create || draws_again(step);
        }
        if self.foreseen.get(&node).is_some_and(|opinion| opinion.dummy_value_outputs.is_some()) {
            return reference.visibility == Visibility::Opaque;
        }
        // Only secrets are followed, which keeps a long chain of other references cheap.
        let passed =
            step.after.as_ref().zip(reference.path.property()).and_then(|(after, path)| after.at(&path));
        passed.is_some_and(|value| {
            matches!(value, Planned::Leaf(PlannedLeaf::Unknown { secret: true, .. }))
                && self.are_awaited_by(self.draft.index.node(node).stack, &value)
        })
    }
}
