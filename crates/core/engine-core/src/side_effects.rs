//! Records the changes that an operation's writes have made to other resources' objects, so that they are not drift.
//!
//! The driver finds them by reads at the end. A cancel or a crash loses them, and they are then reported as drift.

use crate::operation::Operation;
use crate::{Act, may_overlap};
use formwork_core_model::{Entry, RowId, Step, Stored, Timestamp};

/// The progress of the reads at the end of an operation.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SideEffectReads {
    NotStarted,
    Running,
    Done,
}

impl Operation {
    /// Starts the reads if they are due. Returns whether the operation has to wait for them.
    pub(crate) fn awaits_side_effects(&mut self) -> bool {
        // The user is told to repair damage as drift.
        if self.facts.canceled.is_some() || self.damage().is_some() {
            return false;
        }
        let has_written = |step: &Step| {
            self.facts.steps[step.id.index()].forward.calls > 0
                && self.pinned(&step.type_name).is_some_and(may_overlap)
        };
        if self.side_effects == SideEffectReads::NotStarted && self.plan.steps.iter().any(has_written) {
            self.side_effects = SideEffectReads::Running;
            self.out.then.push(Act::ReadSideEffects);
        }
        self.side_effects == SideEffectReads::Running
    }

    pub(crate) fn on_side_effects(&mut self, now: Timestamp, effects: Vec<(RowId, Stored)>) {
        self.side_effects = SideEffectReads::Done;
        for (row, values) in effects {
            self.record(now, Entry::Affected { row, values });
        }
    }
}
