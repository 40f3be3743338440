//! The steps of a state edit. They need no call and no read, so all of them are settled in one batch.
//!
//! A *state edit* changes rows without touching their objects.

use crate::durable_state::TrackKey;
use crate::operation::Operation;
use formwork_core_model::{EditRole, Failure, Object, Outcome, Step, StepId, Timestamp, WireCode};

impl Operation {
    /// Notes the object that the step of a state edit gives its row. It is not journaled, so call this before
    /// [`start`](Self::start) and before [`resume`](Self::resume).
    pub fn set_edited(&mut self, step: StepId, object: Object) {
        self.edited.insert(step, object);
    }

    /// Ends the step of a state edit. Only the first can fail, and the others wait for it.
    pub(crate) fn edit(&mut self, now: Timestamp, step: &Step, role: &EditRole) {
        let lacks_object = |step: &Step| {
            let needs_object =
                matches!(step.edit_role(), Some(EditRole::Changes | EditRole::Gives | EditRole::Receives(_)));
            needs_object && !self.edited.contains_key(&step.id)
        };
        let outcome = if self.plan.steps.iter().any(lacks_object) {
            let message = "The edited state was not stored with the operation. Repeat the command.";
            Outcome::Failed { failure: Failure::new(WireCode::InternalError, message) }
        } else if *role == EditRole::Leaves {
            self.refusal(step).map_or(Outcome::Forgotten, |failure| Outcome::Failed { failure })
        } else {
            Outcome::Recorded { object: self.edited.get(&step.id).cloned().map(Box::new) }
        };
        self.settle(now, TrackKey::forward(step.id), outcome);
    }
}
