//! Ends a step or its undo: journals its outcome, and releases the steps that waited for it.

use super::Operation;
use crate::answer::object_of;
use crate::durable_state::TrackKey;
use crate::schedule::StepState;
use crate::unknown_outcome::as_seen;
use crate::unready::unfinished;
use crate::{unknown_outcome, unready};
use formwork_core_model::{
    Action, Certainty, Entry, Event, Failure, IntentKind, NativeId, Object, OperationErrorCode as Code,
    Outcome, Path, RowId, StepId, Stored, Timestamp, same,
};

impl Operation {
    /// Ends a step, or its undo.
    pub(super) fn settle(&mut self, now: Timestamp, key: TrackKey, mut outcome: Outcome) {
        let Some(step) = self.progress.plan.step(key.step) else { return };
        self.values().complete(step, &mut outcome);
        let row = self.progress.row_id(&step.row);
        let called = self.progress.facts.track(key).is_some_and(|track| track.calls > 0);
        let kind = (called || key.undo).then(|| self.progress.kind(key));
        self.live.take(key);
        self.live.again.remove(&key);
        self.out.emit_settled(&self.progress, now, key, &row, &outcome);
        self.record(now, Entry::Settled { step: key.step, kind, row: row.clone(), outcome });
        if key.undo {
            self.undoing.undone(&self.progress, key.step);
            return;
        }
        let was_done = self.schedule.state(key.step) == StepState::Done;
        let consequence = self.progress.consequence(key.step);
        self.schedule.done(&self.progress.layout, key.step, consequence);
        self.release(&row, key.step);
        // A late answer can settle a step a second time, and then its object may need an undo.
        if was_done {
            self.undoing.settled_again(&self.progress, key.step);
        }
    }

    /// Settles a track that deleted nothing, and says why in its event.
    pub(super) fn settle_undeleted(&mut self, now: Timestamp, key: TrackKey, outcome: Outcome, why: &str) {
        let reported = self.out.events.len();
        self.settle(now, key, outcome);
        if let Some(event) = self.out.events.get_mut(reported) {
            event.note = Some(format!("{} {why}", Event::SHARED));
        }
    }

    /// Lets the next step of a row begin, and those that waited for this step's turn to end.
    pub(super) fn release(&mut self, row: &RowId, step: StepId) {
        self.end_turn(step);
        for step in self.row_locks.unlock(row, step) {
            self.schedule.requeue(step);
        }
    }

    /// Requeues the steps that waited for a step's turn to end.
    fn end_turn(&mut self, step: StepId) {
        let Some(step) = self.progress.plan.step(step) else { return };
        for waiting in self.schedule.turns.end(step) {
            self.schedule.requeue(waiting);
        }
    }

    /// Records that the call took effect and that the row now has this object. If it had a different object, that one
    /// is deposed, to be deleted later.
    pub(super) fn settle_present(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        native_id: NativeId,
        properties: Option<Stored>,
    ) {
        let Some(intent) = self.progress.intent(key) else { return };
        let has_response = properties.is_some();
        let mut object = object_of(intent, native_id, properties, Certainty::Certain);
        // The list of dropped properties is the engine's own, and no part of the provider's response.
        if let Some(Stored::Plain(names)) = object.echo.at(&Path::of([Object::DROPPED])) {
            object.dropped = serde_json::from_value(names).unwrap_or_default();
            let members = object.echo.members().into_iter().flatten();
            object.echo = Stored::object(members.filter(|(name, _)| &**name != Object::DROPPED).collect());
        }
        if let Some(step) = self.progress.step(key.step) {
            let was_seen = has_response && self.values().is_whole(&object);
            self.values().note_unset(step, &mut object, was_seen);
        }
        let deposes = self.progress.replaces(key, &object);
        self.settle(now, key, Outcome::Present { object: Box::new(object), deposes });
    }

    /// Records the object that a lookup found. If its create was still in progress, it exists but is not ready.
    pub(super) fn settle_found(&mut self, now: Timestamp, key: TrackKey, native_id: NativeId, seen: Stored) {
        let failure = self.progress.last_failure(key);
        if self.progress.kind(key) == IntentKind::Create && failure == unfinished() {
            self.settle_partial(now, key, native_id, Some(seen), failure.waiting_again());
        } else {
            self.settle_present(now, key, native_id, Some(seen));
        }
    }

    /// Adopts the object that the user named for an unanswered create. If it visibly differs from the sent
    /// properties, it may be a different object. Its observed values then count as sent, so that the next
    /// plan shows and repairs the difference. It is also marked uncertain, so that unreadable values are sent
    /// again.
    pub(super) fn settle_adopted(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        native_id: NativeId,
        seen: Stored,
    ) {
        let Some(intent) = self.progress.intent(key) else { return };
        let Some(pinned) = self.progress.pinned(&intent.type_name) else {
            return self.settle_present(now, key, native_id, Some(seen));
        };
        let sent = as_seen(&pinned.schema, &intent.sent, &seen);
        let differs = !same(&sent.comparable(), &intent.sent.comparable());
        let certainty = if differs { Certainty::Uncertain } else { Certainty::Certain };
        let object = Object { sent, ..object_of(intent, native_id, Some(seen), certainty) };
        let deposes = self.progress.replaces(key, &object);
        self.settle(now, key, Outcome::Present { object: Box::new(object), deposes });
    }

    /// Ends a delete or a cleanup whose object was gone already.
    pub(super) fn settle_not_found(&mut self, now: Timestamp, step: StepId, native_id: NativeId) {
        let is_removed =
            self.progress.step(step).is_some_and(|step| step.action == Action::Delete { replacing: false });
        let reported = self.out.events.len();
        self.settle(now, TrackKey::forward(step), Outcome::Absent { native_id });
        // The object may only be out of sight, as on a volume that is not mounted, so this is not reported as a delete.
        if is_removed && let Some(event) = self.out.events.get_mut(reported) {
            event.note = Some(format!("{} the object was not found", Event::SHARED));
        }
    }

    /// Records a create that failed and left an object behind. The object is tainted, unless it may still become ready.
    pub(super) fn partial(&mut self, now: Timestamp, key: TrackKey, native_id: NativeId, failure: Failure) {
        self.settle_partial(now, key, native_id, None, failure);
    }

    /// Records an accepted create whose poll failed.
    pub(super) fn partial_after_poll(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        native_id: NativeId,
        code: Code,
        failure: Failure,
    ) {
        let failure = unready::failure_after_poll(&self.progress, key, code, failure);
        self.partial(now, key, native_id, failure);
    }

    /// Ends a step with a partly created object: uncertain if the failure says that it may still become ready, and
    /// otherwise tainted.
    fn settle_partial(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        native_id: NativeId,
        seen: Option<Stored>,
        failure: Failure,
    ) {
        let Some(intent) = self.progress.intent(key) else { return };
        let certainty = if failure.waits_again() { Certainty::Uncertain } else { Certainty::Tainted };
        let object = object_of(intent, native_id, seen, certainty);
        self.settle(now, key, Outcome::Partial { object: Box::new(object), failure });
    }

    /// Ends a step that cannot continue: as failed or, if an earlier attempt may have had an effect, as
    /// uncertain or unknown.
    pub(super) fn fail(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        if self.progress.is_in_doubt(key) {
            self.end_in_doubt(now, key, failure);
        } else {
            self.settle(now, key, Outcome::Failed { failure });
        }
    }

    /// Stops trying to determine the outcome. The user decides about a create, and a later read about any
    /// other call.
    pub(super) fn end_in_doubt(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        if self.progress.kind(key) != IntentKind::Create {
            self.settle(now, key, Outcome::Uncertain { failure });
            return;
        }
        let Some(step) = self.progress.step(key.step) else { return };
        let unknown = unknown_outcome::unknown_create(&self.progress, key, step, failure);
        self.settle(now, key, Outcome::Unknown { failure: unknown });
    }
}
