//! Resumes an interrupted operation for a user who has not confirmed its plan, and so destroys nothing (INV-35).
//!
//! A destructive step that has not begun is parked, and the other steps go on. When only parked steps are left, the
//! operation cancels itself, which leaves them to the next plan. A destructive call that was in flight is not sent again:
//! a read or a poll decides its outcome.
//!
//! Parking is not journaled, so a server that takes over after a second crash runs the whole plan.
//!
//! A call is *withheld* if it must not be sent for this reason.

use crate::durable_state::{CancelMode, Track, TrackKey};
use crate::live::Activity;
use crate::operation::Operation;
use crate::{Act, ReadAnswer};
use formwork_core_model::group::GroupChanges;
use formwork_core_model::{
    Action, Entry, Failure, Json, NativeId, OperationKind, Patch, Planned, ResourceKind, Segment, Step,
    StepId, Stored, Timestamp, Undo, WireCode,
};
use std::collections::BTreeSet;

/// The state of an operation that may destroy nothing.
#[derive(Debug)]
pub(crate) struct Withholding {
    /// The steps whose objects a rollback may delete all the same, because the user has agreed to that.
    confirmed_undos: BTreeSet<StepId>,
    /// Whether a step is parked.
    has_parked: bool,
    /// Whether a rollback has left an object in place.
    has_kept: bool,
}

/// A delete that a rollback has yet to make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingUndo {
    /// The step that created the object.
    pub step: StepId,
    /// The object; `None` if its create was in flight.
    pub native_id: Option<NativeId>,
}

impl Operation {
    /// Forbids all deletes, replacements and imports, except for the undos of these steps. Call this between
    /// [`replay`](Self::replay) and [`resume`](Self::resume).
    pub fn withhold_deletes(&mut self, confirmed_undos: BTreeSet<StepId>) {
        self.withholding = Some(Withholding { confirmed_undos, has_parked: false, has_kept: false });
    }

    /// The deletes of the rollback that is due; none if no rollback is. `is_canceled` says that a cancel is requested
    /// which the journal does not have yet.
    pub fn pending_undos(&self, is_canceled: bool) -> Vec<PendingUndo> {
        if self.restored || self.facts.canceled == Some(CancelMode::Forced) {
            return Vec::new();
        }
        let needed = self.needed();
        let mut pending = Vec::new();
        for step in self.plan.steps.iter().filter(|step| step.undo == Undo::DeleteCreated) {
            let is_stopped = is_canceled || self.is_stopped(TrackKey::forward(step.id));
            let is_undone =
                self.facts.track(TrackKey { step: step.id, undo: true }).is_some_and(Track::is_settled);
            let native_id = self.made_by(step.id);
            let may_exist = native_id.is_some() || self.is_in_flight(TrackKey::forward(step.id));
            if self.layout.rolls_back(step.id)
                && is_stopped
                && may_exist
                && !is_undone
                && !needed.contains_key(&step.id)
            {
                pending.push(PendingUndo { step: step.id, native_id });
            }
        }
        pending
    }

    fn is_in_flight(&self, key: TrackKey) -> bool {
        self.facts.track(key).is_some_and(Track::is_open)
    }

    /// Whether a step or its undo must send no call.
    pub(crate) fn is_withheld(&self, key: TrackKey) -> bool {
        let Some(withholding) = &self.withholding else { return false };
        if self.restored {
            return false;
        }
        if key.undo {
            return !withholding.confirmed_undos.contains(&key.step);
        }
        let Some(step) = self.step(key.step) else { return false };
        match step.action {
            // If the source has dropped an import since, the next plan would delete the imported object.
            Action::Delete { .. } | Action::Cleanup { .. } | Action::Adopt { .. } => true,
            Action::Forget | Action::Edit { .. } => self.plan.kind == OperationKind::Delete,
            // The create of a replacement that has begun destroys nothing more.
            Action::Replace => {
                let own_effects = self.facts.own.get(&self.row_id(&step.row));
                let has_called = self.facts.track(key).is_some_and(|track| track.calls > 0);
                !has_called && !own_effects.is_some_and(|effects| effects.deleted_first)
            }
            // A restore removes only the parts that its apply has added.
            Action::Update if self.is_restore() && !self.plan.is_group(&step.type_name) => false,
            Action::Update => self.removes_part(step),
            _ => false,
        }
    }

    /// Whether an update may remove a part of its object, such as a module's object or a table's column.
    fn removes_part(&self, step: &Step) -> bool {
        // Without a final patch, the changes are known only at the call.
        let Patch::Final(changes) = &step.patch else { return true };
        match GroupChanges::of(&self.plan, step) {
            Some(group) => group.deleted().chain(group.adopted()).next().is_some(),
            None => changes.iter().any(|change| {
                change.before.as_ref().is_some_and(|before| may_lose_part(before, change.after.as_ref()))
            }),
        }
    }

    /// Parks a step instead of making its call. A step whose call has already begun is ended instead of retried.
    pub(crate) fn withhold(&mut self, now: Timestamp, key: TrackKey) {
        if self.is_in_flight(key) {
            return self.abandon(now, key);
        }
        self.take_live(key);
        // The creates of its type must not wait for it.
        self.end_turn(key.step);
        if let Some(withholding) = &mut self.withholding {
            withholding.has_parked = true;
        }
    }

    /// The reason to keep the object of a step, if its undo is withheld.
    pub(crate) fn withhold_undo(&mut self, step: StepId) -> Option<Failure> {
        if !self.is_withheld(TrackKey { step, undo: true }) {
            return None;
        }
        self.withholding.as_mut()?.has_kept = true;
        let message = "kept, because the operation was interrupted and nobody has confirmed this delete.";
        Some(Failure::new(WireCode::Canceled, message))
    }

    /// Cancels the operation if only parked steps and their dependents are left. Returns whether it has.
    pub(crate) fn cancel_if_parked(&mut self, now: Timestamp) -> bool {
        let Some(withholding) = &self.withholding else { return false };
        let is_idle = self.live.is_empty() && self.again.is_empty();
        if !withholding.has_parked || !is_idle || self.facts.canceled.is_some() {
            return false;
        }
        // Nothing has failed, so this cancel must not cause a rollback of its own.
        let force = withholding.confirmed_undos.is_empty() && self.facts.rollbacks.is_empty();
        self.record(now, Entry::CancelRequested { force });
        self.stop_all();
        true
    }

    /// Whether the outcome of a withheld call is asked for by a poll. A provider's bridge names a call by its token, and
    /// finishes a call that it has started even if its host dies, so a read could be too early.
    pub(crate) fn polls_by_token(&self, key: TrackKey) -> bool {
        let Some(intent) = self.intent(key) else { return false };
        if !self.is_withheld(key) {
            return false;
        }
        self.abilities(&intent.type_name).receipts
            && self.plan.kind_of(&intent.type_name) == ResourceKind::ProviderPlanned
    }

    /// Reads the object of a withheld delete that was in flight. Returns `false` for any other call.
    pub(crate) fn review_withheld_delete(&mut self, now: Timestamp, key: TrackKey) -> bool {
        if !self.is_withheld_delete(key) {
            return false;
        }
        let Some(read) = self.read_of_deleted(now, key) else { return false };
        self.set_live(now, key, Activity::Reviewing);
        self.out.then.push(Act::Read(read));
        true
    }

    /// Whether a call is a withheld delete whose object can be read.
    pub(crate) fn is_withheld_delete(&self, key: TrackKey) -> bool {
        let deletes = key.undo || self.step(key.step).is_some_and(Step::deletes_object);
        deletes
            && self.is_withheld(key)
            && self.called_capabilities(key).is_some_and(|capabilities| capabilities.read)
    }

    /// Handles the read of a withheld delete's object. The read is repeated once the delete can no longer take effect,
    /// unless the object is gone and no other can get its id.
    pub(crate) fn on_withheld_delete_read(&mut self, now: Timestamp, key: TrackKey, answer: &ReadAnswer) {
        let settle_millis =
            self.called_capabilities(key).map_or(0, |capabilities| capabilities.settle_millis);
        let call_ends = self.intent(key).map_or(now, |intent| intent.not_after.plus(settle_millis));
        let is_final = *answer == ReadAnswer::Gone && self.delete_may_land_until(now, key).is_none();
        if is_final || call_ends <= now {
            self.on_delete_reviewed(now, key, answer);
        } else {
            self.schedule_resolution(now, key, call_ends, self.last_failure(key));
        }
    }

    /// The operation's failure, if it fails only because steps were withheld.
    pub(crate) fn withheld_failure(&self) -> Option<Failure> {
        let failures = &self.facts.failures;
        // A delete that was in flight and left its object is a leak in a stack that rolls back, and otherwise a failure.
        let is_unfinished =
            self.withholding.as_ref()?.has_parked || !failures.is_empty() || !self.facts.leaks.is_empty();
        let is_cause =
            is_unfinished && failures.iter().all(|step| self.is_withheld(TrackKey::forward(*step)));
        let message = "The operation was interrupted. Its remaining deletes, replacements and imports were not \
                       started, and are left to the next plan.";
        is_cause.then(|| Failure::new(WireCode::Canceled, message))
    }

    /// Adds to the operation's failure that its rollback has kept objects, if it has.
    pub(crate) fn mention_kept(&self, mut failure: Failure) -> Failure {
        if self.withholding.as_ref().is_some_and(|withholding| withholding.has_kept) {
            let cause = failure.message.trim_end_matches('.');
            failure.message =
                format!("{cause}. It was not rolled back: the objects that it created stay in the state.");
        }
        failure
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
