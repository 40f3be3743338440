//! Records the changes that an operation's writes have made to other resources' objects, so that they are not drift.
//!
//! The driver finds them by reads at the end. A cancel or a crash loses them, and they are then reported as drift.

use crate::finish::is_cancel_too_late;
use crate::progress::Progress;
use crate::surviving_objects::SurvivingObjectCheck;
use crate::{Act, may_overlap};
use formwork_core_model::Step;

/// The progress of the reads at the end of an operation.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SideEffectReads {
    NotStarted,
    Running,
    Done,
}

impl SideEffectReads {
    /// Starts the reads if they are due. Returns whether the operation has to wait for them.
    pub(crate) fn delays_finish(
        &mut self,
        progress: &Progress,
        surviving_objects: &SurvivingObjectCheck,
        actions: &mut Vec<Act>,
    ) -> bool {
        let is_canceled = progress.facts.canceled.is_some() && !is_cancel_too_late(progress);
        // The user is told to repair damage as drift.
        if is_canceled || surviving_objects.damage().is_some() {
            return false;
        }
        let has_written = |step: &Step| {
            progress.facts.steps[step.id.index()].forward.calls > 0
                && progress.pinned(&step.type_name).is_some_and(may_overlap)
        };
        if *self == Self::NotStarted && progress.plan.steps.iter().any(has_written) {
            *self = Self::Running;
            actions.push(Act::ReadSideEffects);
        }
        *self == Self::Running
    }
}
