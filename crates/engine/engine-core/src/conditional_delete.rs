//! Decides whether the delete of a conditional delete-first replacement is needed.
//!
//! The delete sends nothing, so its condition is that of the create which follows it.
//!
//! A replacement is *conditional* if it runs only when a value that the resource refers to has changed.

use crate::preconditions::Preconditions;
use formwork_core_model::{Action, Condition, Step, StepId};

impl Preconditions<'_> {
    /// Whether a step is the delete of a conditional replacement whose references have kept their values, so that the
    /// delete is not needed.
    pub(crate) fn precedes_idle_replacement(&self, step: &Step) -> bool {
        let Action::Delete { replacing: true } = &step.action else { return false };
        let Condition::RefChanged(listed) = &step.when else { return false };
        // The object lies inside the replaced one, or holds a value that was computed for it. Either belongs to the old
        // object, even if the new one has the same.
        if listed.iter().any(|(on, _)| self.has_run_replacement(*on)) {
            return false;
        }
        let mut later = self.progress.plan.steps.iter().skip(step.id.index());
        let replacement = later.find(|other| other.row == step.row && other.action == Action::Replace);
        replacement.is_some_and(|replacement| {
            self.values.prepare(replacement).is_ok_and(|prepared| self.values.is_idle(replacement, &prepared))
        })
    }

    /// Whether a step was planned as a replacement, and has replaced its object.
    fn has_run_replacement(&self, id: StepId) -> bool {
        self.progress.plan.step(id).is_some_and(|step| step.action == Action::Replace)
            && self.progress.was_replaced(id)
    }
}
