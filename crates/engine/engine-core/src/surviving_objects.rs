//! Fails an operation if one of its deletes has damaged a surviving object: an object that was meant to stay.
//!
//! Two objects of a provider can overlap although nothing shows it, as two grants on one table do. The driver therefore
//! reads the others before the deletes and again at the end. The check is repeated after a crash, so it has no record.

use crate::finish::is_cancel_too_late;
use crate::progress::Progress;
use crate::{Act, may_be_shared};
use formwork_core_model::{Failure, PinnedType, Step};

/// The progress of the check at the end of an operation.
#[derive(Debug, Default)]
pub(crate) enum SurvivingObjectCheck {
    #[default]
    NotStarted,
    Running,
    Done(Option<Failure>),
}

/// Whether the delete of one object of a type may damage another, in a way that a read shows.
pub fn may_overlap(pinned: &PinnedType) -> bool {
    pinned.abilities.plans && pinned.capabilities.read && may_be_shared(pinned)
}

impl SurvivingObjectCheck {
    /// Starts the check if it is due. Returns whether the operation has to wait for it.
    pub(crate) fn delays_finish(&mut self, progress: &Progress, actions: &mut Vec<Act>) -> bool {
        if progress.facts.first_failure.is_some() && !is_cancel_too_late(progress) {
            return false;
        }
        let has_deleted = |step: &Step| {
            step.deletes_object()
                && progress.facts.steps[step.id.index()].forward.calls > 0
                && progress.pinned(&step.type_name).is_some_and(may_overlap)
        };
        if matches!(self, Self::NotStarted) && progress.plan.steps.iter().any(has_deleted) {
            *self = Self::Running;
            actions.push(Act::CheckSurvivingObjects);
        }
        matches!(self, Self::Running)
    }

    /// Stores the result of the running check: the damage, if there is any.
    pub(crate) fn on_checked(&mut self, damage: Option<Failure>) {
        if matches!(self, Self::Running) {
            *self = Self::Done(damage);
        }
    }

    /// The damage that the check has found.
    pub(crate) fn damage(&self) -> Option<Failure> {
        if let Self::Done(damage) = self { damage.clone() } else { None }
    }
}
