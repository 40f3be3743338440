//! Facts about the steps of a plan.

use formwork_core_model::group::GroupChanges;
use formwork_core_model::{Action, InputLeaf, Plan, RowId, StackId, Step};
use std::collections::BTreeSet;

pub use formwork_planner::ResourceKey;

/// The label of one of a plan's stacks.
pub fn stack_name<'p>(plan: &'p Plan, stack: &StackId) -> &'p str {
    plan.stack(stack).map_or("", |planned| &planned.key.name)
}

/// Whether a step changes a target to a configuration that may be complete only during the run. Its objects could then
/// be read only with the old one, whose credentials may be the very thing that the plan repairs.
pub(crate) fn is_pending_target(step: &Step) -> bool {
    let is_derived = |leaf: &InputLeaf| {
        matches!(leaf, InputLeaf::Ref(_) | InputLeaf::Template(_) | InputLeaf::Formula(..))
    };
    step.reconfigures_target() && step.inputs.as_ref().is_some_and(|inputs| inputs.leaves().any(is_derived))
}

/// Whether a step deletes its resource's object without replacing it, or deletes one in its group.
pub fn deletes_for_good(plan: &Plan, step: &Step) -> bool {
    step.action == (Action::Delete { replacing: false }) && !step.is_target()
        || GroupChanges::from_step(plan, step).is_some_and(|changes| changes.deleted().next().is_some())
}

/// The existing rows that have a step of some kind.
pub(crate) fn rows_with(plan: &Plan, is_selected: fn(&Step) -> bool) -> BTreeSet<&RowId> {
    plan.steps.iter().filter(|step| is_selected(step)).filter_map(|step| step.row.existing()).collect()
}
