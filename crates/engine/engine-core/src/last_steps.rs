//! The order of an apply with a restore, and of that restore: their deletes wait for the other steps of all stacks.
//!
//! A *restore* is a second operation that undoes a failed apply. The last steps are the deletes that wait.

use formwork_core_model::restore::LastSteps;
use formwork_core_model::{Plan, StepId};
use std::collections::BTreeSet;

/// The progress towards a plan's [`LastSteps`]. Volatile, like the schedule.
#[derive(Debug, Default)]
pub(crate) struct LastGate {
    steps: BTreeSet<StepId>,
    /// The number of other steps that have not ended.
    others_left: usize,
    /// Whether one of the others has failed.
    is_closed: bool,
    waiting: Vec<StepId>,
}

/// The effect of a step's end on the last steps.
pub(crate) enum GateChange {
    Unchanged,
    /// These may start.
    Opened(Vec<StepId>),
    /// All are to be skipped.
    Closed,
}

impl LastGate {
    /// The gate of a plan. It holds nothing back unless the plan is a restore, or an apply that has one.
    pub(crate) fn new(plan: &Plan) -> Self {
        if plan.restore.is_none() {
            return Self::default();
        }
        let last = LastSteps::from_plan(plan);
        let steps: BTreeSet<StepId> =
            plan.steps.iter().filter(|step| last.contains(step)).map(|step| step.id).collect();
        Self { others_left: plan.steps.len() - steps.len(), steps, ..Self::default() }
    }

    /// Whether a step has to wait. [`done`](Self::done) returns it when the wait is over.
    pub(crate) fn holds_back(&mut self, step: StepId) -> bool {
        let is_held = (self.others_left > 0 || self.is_closed) && self.steps.contains(&step);
        if is_held {
            self.waiting.push(step);
        }
        is_held
    }

    /// Notes the end of a step.
    pub(crate) fn done(&mut self, step: StepId, has_failed: bool) -> GateChange {
        if self.steps.is_empty() || self.is_closed || self.steps.contains(&step) {
            return GateChange::Unchanged;
        }
        self.others_left -= 1;
        self.is_closed = has_failed;
        if has_failed {
            GateChange::Closed
        } else if self.others_left == 0 {
            GateChange::Opened(std::mem::take(&mut self.waiting))
        } else {
            GateChange::Unchanged
        }
    }

    /// Whether a step is one of the last steps.
    pub(crate) fn contains(&self, step: StepId) -> bool {
        self.steps.contains(&step)
    }

    /// The last steps, whether or not they are waiting yet.
    pub(crate) fn steps(&self) -> Vec<StepId> {
        self.steps.iter().copied().collect()
    }
}
