//! Fails an operation if one of its deletes has damaged a *bystander*: an object that was meant to stay.
//!
//! Two objects of a provider can overlap although nothing shows it, as two grants on one table do. The driver therefore
//! reads the others before the deletes and again at the end. The check is repeated after a crash, so it has no record.

use crate::operation::Operation;
use crate::{Act, may_be_shared};
use formwork_core_model::{Failure, PinnedType, Row, Step};

/// The progress of the check at the end of an operation.
#[derive(Debug, Default)]
pub(crate) enum BystanderCheck {
    #[default]
    NotStarted,
    Running,
    Done(Option<Failure>),
}

/// Whether the delete of one object of a type may damage another, in a way that a read shows.
pub fn may_overlap(pinned: &PinnedType) -> bool {
    pinned.abilities.plans && pinned.capabilities.read && may_be_shared(pinned)
}

impl Operation {
    /// Starts the check if it is due. Returns whether the operation has to wait for it.
    pub(crate) fn awaits_bystanders(&mut self) -> bool {
        if self.facts.first_failure.is_some() {
            return false;
        }
        let has_deleted = |step: &Step| {
            step.deletes_object()
                && self.facts.steps[step.id.index()].forward.calls > 0
                && self.pinned(&step.type_name).is_some_and(may_overlap)
        };
        if matches!(self.bystanders, BystanderCheck::NotStarted) && self.plan.steps.iter().any(has_deleted) {
            self.bystanders = BystanderCheck::Running;
            self.out.then.push(Act::CheckBystanders);
        }
        matches!(self.bystanders, BystanderCheck::Running)
    }

    /// Stores the result of the running check: the damage, if there is any.
    pub(crate) fn on_bystanders(&mut self, damage: Option<Failure>) {
        if matches!(self.bystanders, BystanderCheck::Running) {
            self.bystanders = BystanderCheck::Done(damage);
        }
    }

    /// The row of a step that has created or updated its object.
    pub fn written_by(&self, step: &Step) -> Option<&Row> {
        self.made_by(step.id).and(self.row_for(&step.row))
    }

    /// The damage that the check has found.
    pub(crate) fn damage(&self) -> Option<Failure> {
        if let BystanderCheck::Done(damage) = &self.bystanders { damage.clone() } else { None }
    }
}
