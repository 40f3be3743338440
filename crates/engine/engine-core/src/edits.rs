//! The steps of a state edit. They need no call and no read, so all of them are settled in one batch.
//!
//! A state edit changes rows without touching their objects.

use crate::progress::Progress;
use formwork_core_model::{EditRole, ErrorCode, Failure, Object, Outcome, Step, StepId};
use rustc_hash::FxHashMap;

/// The objects that the steps of a state edit give their rows.
#[derive(Debug, Default)]
pub(crate) struct Edits {
    objects: FxHashMap<StepId, Object>,
}

impl Edits {
    pub(crate) fn insert(&mut self, step: StepId, object: Object) {
        self.objects.insert(step, object);
    }

    /// The outcome of a step. Only the first can fail, and the others wait for it. `refusal` is the store's reason for
    /// not removing the step's row.
    pub(crate) fn outcome(
        &self,
        progress: &Progress,
        step: &Step,
        role: &EditRole,
        refusal: Option<Failure>,
    ) -> Outcome {
        let lacks_object = |step: &Step| {
            let needs_object =
                matches!(step.edit_role(), Some(EditRole::Changes | EditRole::Gives | EditRole::Receives(_)));
            needs_object && !self.objects.contains_key(&step.id)
        };
        if progress.plan.steps.iter().any(lacks_object) {
            let message = "The edited state was not stored with the operation. Repeat the command.";
            Outcome::Failed { failure: Failure::new(ErrorCode::InternalError, message) }
        } else if *role == EditRole::Leaves {
            refusal.map_or(Outcome::Forgotten, |failure| Outcome::Failed { failure })
        } else {
            Outcome::Recorded { object: self.objects.get(&step.id).cloned().map(Box::new) }
        }
    }
}
