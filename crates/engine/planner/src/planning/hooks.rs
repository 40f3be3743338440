//! Gives each step the hooks that it runs. They can depend on the whole plan, so this pass comes last.
//!
//! A hook is a job that a step runs besides its own change, such as a Helm `pre-upgrade` hook.

use super::request_index::{ReadResult, RequestIndex};
use formwork_core_model::{
    Action, Catalog, HookQuery, Json, Observation, Plan, Row, RowId, RowRef, Step, StepHooks,
};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

/// Sets the hooks of each step, as its type reports them. `announced` has the hooks that dry runs named, by
/// row.
pub(crate) fn add_hooks(index: &RequestIndex<'_>, plan: &mut Plan, announced: &FxHashMap<RowRef, Json>) {
    set_hooks(plan, |plan, step| {
        let rules = index.rules_of(&step.type_name)?;
        let position = step.row.existing().and_then(|id| index.row_index.get(id));
        let observed = match position.map(|position| index.seen[*position]) {
            Some(ReadResult::Present(properties)) => Some(properties),
            _ => None,
        };
        let announced = announced.get(&step.row);
        rules.hooks(&HookQuery { plan, rows: index.request.rows, step, observed, announced })
    });
}

/// Recomputes the hooks of a plan with facts that the planner lacked: that it is a restore, further rows,
/// or later reads.
pub fn name_hooks_again(
    plan: &mut Plan,
    catalog: &dyn Catalog,
    rows: &[Row],
    observations: &BTreeMap<RowId, Observation>,
) {
    set_hooks(plan, |plan, step| {
        let observation = step.row.existing().and_then(|id| observations.get(id));
        let observed = observation.and_then(Observation::properties);
        let query = HookQuery { plan, rows, step, observed, announced: None };
        let hooks = catalog.get(&step.type_name)?.hooks(&query)?;
        // No hooks run for an object that is gone.
        let is_gone = observation.is_some_and(Observation::is_gone);
        Some(if is_gone { StepHooks { leaves_objects: true, ..StepHooks::default() } } else { hooks })
    });
}

/// Stores the result of `hooks_of` in each step that changes an object at a provider.
fn set_hooks(plan: &mut Plan, hooks_of: impl Fn(&Plan, &Step) -> Option<StepHooks>) {
    for index in 0..plan.steps.len() {
        let step = &plan.steps[index];
        if step.action.has_effect() && step.action != Action::Resolve {
            let hooks = hooks_of(plan, step);
            plan.steps[index].hooks = hooks.map(Box::new);
        }
    }
}
