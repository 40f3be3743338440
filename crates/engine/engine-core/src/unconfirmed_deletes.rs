//! Keeps an operation from destroying anything if it is resumed for a user who has not confirmed its plan (INV-35).
//!
//! A destructive step that has not begun is parked, and the other steps go on. When only parked steps are left, the
//! operation cancels itself, which leaves them to the next plan. A destructive call that was in flight is not sent again:
//! a read or a poll decides its outcome.
//!
//! Parking is not journaled, so a server that takes over after a second crash runs the whole plan.

use crate::durable_state::TrackKey;
use crate::progress::Progress;
use crate::recovery::Recovery;
use formwork_core_model::group::GroupChanges;
use formwork_core_model::{
    Action, Entry, ErrorCode, Failure, Json, NativeId, OperationKind, Patch, Planned, ResourceKind, Segment,
    Step, StepId, Stored,
};
use std::collections::BTreeSet;

/// The state of an operation that may destroy nothing.
#[derive(Debug)]
pub(crate) struct UnconfirmedDeletes {
    /// The steps whose objects a rollback may delete all the same, because the user has agreed to that.
    confirmed_undos: BTreeSet<StepId>,
    /// Whether a step is parked.
    has_parked: bool,
    /// Whether a rollback has left an object in place.
    has_kept: bool,
}

impl UnconfirmedDeletes {
    pub(crate) fn new(confirmed_undos: BTreeSet<StepId>) -> Self {
        Self { confirmed_undos, has_parked: false, has_kept: false }
    }
}

/// A delete that a rollback has yet to make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingUndo {
    /// The step that created the object.
    pub step: StepId,
    /// The object; `None` if its create was in flight.
    pub native_id: Option<NativeId>,
}

impl Recovery {
    /// Whether a step or its undo must send no call.
    pub(crate) fn is_withheld(&self, progress: &Progress, key: TrackKey) -> bool {
        let Some(unconfirmed_deletes) = &self.unconfirmed_deletes else { return false };
        if self.restored {
            return false;
        }
        if key.undo {
            return !unconfirmed_deletes.confirmed_undos.contains(&key.step);
        }
        let Some(step) = progress.step(key.step) else { return false };
        match step.action {
            // If the source has dropped an import since, the next plan would delete the imported object.
            Action::Delete { .. } | Action::Cleanup { .. } | Action::Adopt { .. } => true,
            Action::Forget | Action::Edit { .. } => progress.plan.kind == OperationKind::Delete,
            // The create of a replacement that has begun destroys nothing more.
            Action::Replace => {
                let own_effects = progress.facts.own.get(&progress.row_id(&step.row));
                let has_called = progress.facts.track(key).is_some_and(|track| track.calls > 0);
                !has_called && !own_effects.is_some_and(|effects| effects.deleted_first)
            }
            // A restore removes only the parts that its apply has added.
            Action::Update if progress.is_restore() && !progress.plan.is_group(&step.type_name) => false,
            Action::Update => removes_part(progress, step),
            _ => false,
        }
    }

    /// Whether a call is a withheld delete whose object can be read.
    pub(crate) fn is_withheld_delete(&self, progress: &Progress, key: TrackKey) -> bool {
        let deletes = key.undo || progress.step(key.step).is_some_and(Step::deletes_object);
        deletes
            && self.is_withheld(progress, key)
            && progress.called_capabilities(key).is_some_and(|capabilities| capabilities.read)
    }

    /// Whether the outcome of a withheld call is asked for by a poll. A provider's bridge names a call by its token, and
    /// finishes a call that it has started even if its host dies, so a read could be too early.
    pub(crate) fn polls_by_token(&self, progress: &Progress, key: TrackKey) -> bool {
        let Some(intent) = progress.intent(key) else { return false };
        if !self.is_withheld(progress, key) {
            return false;
        }
        progress.abilities(&intent.type_name).receipts
            && progress.plan.kind_of(&intent.type_name) == ResourceKind::ProviderPlanned
    }

    /// Notes that a step is parked.
    pub(crate) fn note_parked(&mut self) {
        if let Some(unconfirmed_deletes) = &mut self.unconfirmed_deletes {
            unconfirmed_deletes.has_parked = true;
        }
    }

    /// The reason to keep the object of a step, if its undo is withheld.
    pub(crate) fn withhold_undo(&mut self, progress: &Progress, step: StepId) -> Option<Failure> {
        if !self.is_withheld(progress, TrackKey { step, undo: true }) {
            return None;
        }
        self.unconfirmed_deletes.as_mut()?.has_kept = true;
        let message = "kept, because the operation was interrupted and nobody has confirmed this delete.";
        Some(Failure::new(ErrorCode::Canceled, message))
    }

    /// The cancel that leaves the parked steps to the next plan; `None` if there are none, or a cancel is journaled already.
    pub(crate) fn cancel_of_parked(&self, progress: &Progress) -> Option<Entry> {
        let unconfirmed_deletes = self.unconfirmed_deletes.as_ref()?;
        if !unconfirmed_deletes.has_parked || progress.facts.canceled.is_some() {
            return None;
        }
        // Nothing has failed, so this cancel must not cause a rollback of its own.
        let force = unconfirmed_deletes.confirmed_undos.is_empty() && progress.facts.rollbacks.is_empty();
        Some(Entry::CancelRequested { force })
    }

    /// The operation's failure, if it fails only because steps were withheld.
    pub(crate) fn withheld_failure(&self, progress: &Progress) -> Option<Failure> {
        let failures = &progress.facts.failures;
        // A delete that was in flight and left its object is a leak in a stack that rolls back, and otherwise a failure.
        let is_unfinished = self.unconfirmed_deletes.as_ref()?.has_parked
            || !failures.is_empty()
            || !progress.facts.leaks.is_empty();
        let is_cause =
            is_unfinished && failures.iter().all(|step| self.is_withheld(progress, TrackKey::forward(*step)));
        let message = "The operation was interrupted. Its remaining deletes, replacements and imports were not \
                       started, and are left to the next plan.";
        is_cause.then(|| Failure::new(ErrorCode::Canceled, message))
    }

    /// Adds to the operation's failure that its rollback has kept objects, if it has.
    pub(crate) fn mention_kept(&self, mut failure: Failure) -> Failure {
        if self.unconfirmed_deletes.as_ref().is_some_and(|unconfirmed_deletes| unconfirmed_deletes.has_kept) {
            let cause = failure.message.trim_end_matches('.');
            failure.message =
                format!("{cause}. It was not rolled back: the objects that it created stay in the state.");
        }
        failure
    }
}

/// Whether an update may remove a part of its object, such as a module's object or a table's column.
fn removes_part(progress: &Progress, step: &Step) -> bool {
    // Without a final patch, the changes are known only at the call.
    let Patch::Final(changes) = &step.patch else { return true };
    match GroupChanges::from_step(&progress.plan, step) {
        Some(group) => group.deleted().chain(group.adopted()).next().is_some(),
        None => changes.iter().any(|change| {
            change.before.as_ref().is_some_and(|before| may_lose_part(before, change.after.as_ref()))
        }),
    }
}

/// Whether a value is removed, or may lose a member or an element at any depth.
pub fn may_lose_part(before: &Stored, after: Option<&Planned>) -> bool {
    let Some(after) = after else { return !before.as_plain().is_some_and(Json::is_null) };
    if let Some(members) = before.members() {
        return members
            .into_iter()
            .any(|(name, member)| may_lose_part(&member, after.child(&Segment::Key(name)).as_ref()));
    }
    match (before.as_plain(), after.as_plain()) {
        (Some(Json::Array(before)), Some(Json::Array(after))) => {
            before.iter().any(|element| !after.contains(element))
        }
        // Elements with a secret or a reference cannot be compared.
        (Some(Json::Array(before)), _) => !before.is_empty(),
        _ => matches!(before, Stored::Array(_)),
    }
}
