//! The steps of a plan that can lose data, and the steps that may have caused them.

use formwork_core_model::{Action, Plan, RowRef, Step};
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::describe::details::ShownAction;
use std::collections::{BTreeMap, BTreeSet};

/// The steps of the changes that can lose data. An update counts if its plugin warns about it, as for one that drops a
/// column.
pub(crate) fn destroying_steps<'p>(plan: &'p Plan, changes: &[PlanChange]) -> Vec<&'p Step> {
    let destroying = changes.iter().filter(|change| {
        let details = &change.details;
        details.destroys() || details.shown_action == ShownAction::Update && !details.warnings.is_empty()
    });
    destroying.flat_map(|change| &change.details.steps).filter_map(|id| plan.step(*id)).collect()
}

/// The steps that can pass a new value on: those that change something, and those of data sources.
pub(crate) struct ValueSources<'p> {
    by_row: BTreeMap<&'p RowRef, Vec<&'p Step>>,
    /// The rows of the targets among them, by label.
    targets: BTreeMap<&'p str, &'p RowRef>,
}

impl<'p> ValueSources<'p> {
    pub(crate) fn from_plan(plan: &'p Plan) -> Self {
        let mut sources = Self { by_row: BTreeMap::new(), targets: BTreeMap::new() };
        let may_change = |step: &&Step| step.action != Action::NoOp || plan.is_data_source(&step.type_name);
        for step in plan.steps.iter().filter(may_change) {
            sources.by_row.entry(&step.row).or_default().push(step);
            if step.is_target() {
                sources.targets.insert(step.label.as_str(), &step.row);
            }
        }
        sources
    }

    /// The steps of these rows, and of all rows that pass values to them, directly or not.
    pub(crate) fn behind(&self, mut open: Vec<&'p RowRef>) -> Vec<&'p Step> {
        let mut seen = BTreeSet::new();
        let mut steps = Vec::new();
        while let Some(row) = open.pop() {
            if !seen.insert(row) {
                continue;
            }
            for step in self.by_row.get(row).into_iter().flatten().copied() {
                steps.push(step);
                // A resource that is not declared takes no value from anywhere.
                if !step.action.is_removal() {
                    open.extend(&step.references);
                    open.extend(self.targets.get(step.target.name.as_str()).copied());
                }
            }
        }
        steps
    }
}
