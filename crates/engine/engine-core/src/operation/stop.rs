//! Stops an operation after a failure under `OnFailure::RollBack` or a cancel, and starts the undos that are then due.

use super::Operation;
use crate::durable_state::{CancelMode, Phase, TrackKey};
use crate::live::{Activity, PendingCall};
use crate::schedule::{Blocked, Consequence, StepState};
use crate::step_outcome::canceled;
use crate::{Act, CallId, events, finish, rollback, step_object};
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{Entry, EventStatus, IntentKind, Outcome, StepId, Timestamp, Undo};
use std::collections::BTreeSet;

impl Operation {
    /// Skips the steps that a failure blocks, and starts a rollback if one is due.
    pub(super) fn on_blocked(&mut self, now: Timestamp, blocked: Blocked) {
        match blocked {
            Blocked::Dependents(step) => {
                self.roll_back_if_due(now, step);
                self.stop_for_restore(now, step);
                for dependent in self.progress.layout.dependents(step).collect::<Vec<_>>() {
                    if !self.progress.layout.only_follows(dependent, step) {
                        self.skip(now, dependent, step);
                    }
                }
            }
            Blocked::LaterWaves(stack, cause) => {
                for step in self.schedule.later_waves(&self.progress.layout, stack).collect::<Vec<_>>() {
                    self.skip(now, step, cause);
                }
            }
            Blocked::Barrier(barrier, cause) => {
                let held = self.schedule.barriers.held_by(barrier).to_vec();
                for step in held {
                    self.skip(now, step, cause);
                }
            }
            Blocked::LastSteps(cause) => {
                for step in self.schedule.last_gate.steps() {
                    self.skip(now, step, cause);
                }
            }
        }
    }

    /// Journals the start of a rollback and stops its stacks, if a step's failure requires one that has not started
    /// yet.
    fn roll_back_if_due(&mut self, now: Timestamp, step: StepId) {
        if self.progress.is_leak(step) || self.recovery.restored {
            return;
        }
        let due: Vec<_> = self.stops(Some(step)).into_iter().filter(|stack| !self.stopped[*stack]).collect();
        if due.is_empty() {
            return;
        }
        let failure = self.progress.skip_reason(step);
        self.record(now, Entry::RollbackStarted { step: Some(step), failure });
        for stack in due {
            self.stop(stack);
        }
        self.abandon_retries(now);
    }

    /// Stops an apply that is going to be restored: any further step would be one more to undo.
    fn stop_for_restore(&mut self, now: Timestamp, failed: StepId) {
        if self.progress.plan.restore == Some(RestoreRole::Apply)
            && !self.schedule.last_gate.contains(failed)
            && !self.progress.is_leak(failed)
            && self.stopped.contains(&false)
        {
            self.stop_all();
            self.abandon_retries(now);
        }
    }

    /// The stacks that a failed step stops; after a cancel, all that roll back.
    pub(super) fn stops(&self, step: Option<StepId>) -> BTreeSet<usize> {
        match step {
            Some(step) => self.progress.layout.stops(step),
            None => self.progress.layout.rolling_back().collect(),
        }
    }

    /// Skips a step that has not started, because the step `cause` did not succeed.
    fn skip(&mut self, now: Timestamp, step: StepId, cause: StepId) {
        if matches!(self.schedule.state(step), StepState::Idle | StepState::Queued) {
            // A cleanup that would have had nothing to delete is not reported as skipped.
            let needless = if self.progress.is_leak(cause) {
                step_object::needless_cleanup(&self.progress, step)
            } else {
                None
            };
            let skipped = || Outcome::Skipped { failure: self.progress.skip_reason(cause) };
            let outcome = needless.unwrap_or_else(skipped);
            self.settle(now, TrackKey::forward(step), outcome);
        }
    }

    /// Stops new steps from starting in a stack. Steps that have not started are dropped without a journal
    /// entry, because replay can derive that.
    pub(super) fn stop(&mut self, stack: usize) {
        if std::mem::replace(&mut self.stopped[stack], true) {
            return;
        }
        for wave in 0..self.progress.layout.stacks[stack].waves.len() {
            for at in 0..self.progress.layout.stacks[stack].waves[wave].steps.len() {
                let step = StepId(self.progress.layout.stacks[stack].waves[wave].steps[at]);
                if !self.progress.has_begun(step) {
                    self.drop_unstarted(step);
                }
            }
        }
    }

    /// Removes a step that has no journal entry from the schedule, and frees its row.
    fn drop_unstarted(&mut self, step: StepId) {
        let key = TrackKey::forward(step);
        self.live.take(key);
        self.live.again.remove(&key);
        self.schedule.done(
            &self.progress.layout,
            step,
            Consequence { pass: false, closes_later_waves: false },
        );
        let row = self.progress.plan.step(step).map(|step| self.progress.row_id(&step.row));
        if let Some(row) = row {
            self.release(&row, step);
        }
    }

    pub(super) fn stop_all(&mut self) {
        for stack in 0..self.progress.layout.stacks.len() {
            self.stop(stack);
        }
    }

    /// Whether a step's stack, or the whole operation, has stopped. Undos are never stopped.
    pub(super) fn is_stopped(&self, key: TrackKey) -> bool {
        !key.undo
            && (self.recovery.wind_down.is_some() || self.stopped[self.progress.layout.stack_of(key.step)])
    }

    /// Abandons the pending retries in stopped stacks.
    fn abandon_retries(&mut self, now: Timestamp) {
        let waiting = self.live.keys().copied();
        let is_backing_off = |key: &TrackKey| {
            self.progress.facts.track(*key).is_some_and(|track| matches!(track.phase, Phase::Backoff { .. }))
        };
        let abandoned: Vec<_> = waiting.filter(|key| self.is_stopped(*key) && is_backing_off(key)).collect();
        for key in abandoned {
            self.abandon(now, key);
        }
    }

    /// Abandons a pending retry. The step fails, or is uncertain if an update or delete may have had an
    /// effect.
    pub(super) fn abandon(&mut self, now: Timestamp, key: TrackKey) {
        let failure = self.progress.last_failure(key);
        let called = self.progress.facts.track(key).is_some_and(|track| track.calls > 0);
        let in_doubt = self.progress.is_in_doubt(key);
        let outcome = match self.progress.kind(key) {
            IntentKind::Update if in_doubt => Outcome::Uncertain { failure },
            IntentKind::Create | IntentKind::Update => Outcome::Failed { failure },
            _ if called => Outcome::Uncertain { failure },
            _ => Outcome::Failed { failure },
        };
        self.settle(now, key, outcome);
    }

    /// Handles a cancel. The operation stops as after a failure or, with `force`, at once and without undos.
    pub(super) fn on_cancel(&mut self, now: Timestamp, force: bool) {
        // A second cancel counts only if it turns a graceful one into a forced one.
        if self.progress.facts.canceled.is_some_and(|mode| mode == CancelMode::Forced || !force) {
            return;
        }
        self.record(now, Entry::CancelRequested { force });
        let note = if force { "canceled by force" } else { "canceled" };
        let events = events::operation_events(&self.progress, now, EventStatus::Waiting, None, Some(note));
        self.out.events.extend(events);
        self.stop_all();
        if force {
            self.abandon_all(now);
        } else {
            self.abandon_retries(now);
        }
    }

    /// Cancels an operation that only settles its calls, once it has. Returns whether it was canceled now.
    pub(super) fn cancel_if_settled(&mut self, now: Timestamp) -> bool {
        if !self.live.is_empty() {
            return false;
        }
        let Some(cancel) = self.recovery.closing_cancel(&self.progress, self.schedule.open > 0) else {
            return false;
        };
        self.record(now, cancel);
        self.stop_all();
        true
    }

    /// Stops waiting for anything. The outcomes of calls in flight are recorded as unknown.
    pub(super) fn abandon_all(&mut self, now: Timestamp) {
        self.stop_all();
        for key in self.live.keys().copied().collect::<BTreeSet<_>>() {
            self.abandon_open(now, key);
        }
    }

    /// Ends one step or undo after a forced cancel, and cancels its call if that is in flight.
    fn abandon_open(&mut self, now: Timestamp, key: TrackKey) {
        let Some(track) = self.progress.facts.track(key).filter(|track| track.is_open()) else {
            self.live.take(key);
            self.live.again.remove(&key);
            return;
        };
        let attempt = track.attempt;
        let is_backing_off = matches!(track.phase, Phase::Backoff { .. });
        if matches!(self.live.state(key), Some(Activity::Calling | Activity::Polling)) {
            let call = CallId { step: key.step, kind: self.progress.kind(key), attempt };
            self.out.then.push(Act::CancelCall(call));
        }
        if is_backing_off {
            self.abandon(now, key);
        } else {
            self.end_in_doubt(now, key, canceled());
        }
    }

    /// Whether a rollback is due or has undos left to start.
    pub(super) fn undo_is_open(&self) -> bool {
        self.will_undo() && (!self.undoing.has_started() || self.undoing.has_ready())
    }

    /// Whether the stacks that roll back have stopped, and neither a forced cancel nor a restore from a backup rules
    /// out their undos.
    fn will_undo(&self) -> bool {
        self.progress.layout.rolling_back().next().is_some_and(|stack| self.stopped[stack])
            && self.progress.facts.canceled != Some(CancelMode::Forced)
            && !self.recovery.restored
            && !finish::is_cancel_too_late(&self.progress)
    }

    /// Advances the rollback by one move. Returns whether it made progress.
    pub(super) fn advance_undo(&mut self, now: Timestamp) -> bool {
        if !self.will_undo() {
            return false;
        }
        if !self.undoing.has_started() {
            let is_drained = rollback::is_drained(&self.progress, &self.schedule, &self.live);
            if is_drained {
                self.order_undos(now);
            }
            return is_drained;
        }
        if !self.has_free_permit() {
            return false;
        }
        let Some(step) = self.undoing.next_undo() else { return false };
        self.undo(now, step);
        true
    }

    /// Orders the undos. If only a cancel has caused the rollback, its start is journaled first.
    fn order_undos(&mut self, now: Timestamp) {
        if self.progress.facts.canceled.is_some() && self.progress.facts.rollbacks.is_empty() {
            self.record(now, Entry::RollbackStarted { step: None, failure: canceled() });
        }
        self.undoing.start(&self.progress);
    }

    /// Starts the delete of a step's object, or settles the undo at once if the object must stay.
    fn undo(&mut self, now: Timestamp, step: StepId) {
        let key = TrackKey { step, undo: true };
        let Some(planned) = self.progress.step(step) else { return };
        let Some(native_id) = self.progress.made_by(step) else { return };
        if planned.undo == Undo::KeepRetained {
            self.settle(now, key, Outcome::Kept { native_id });
            return;
        }
        if planned.undo == Undo::Release {
            // Only the record is removed and the object stays, so its dependents do not matter.
            let outcome = match self.refusal(planned) {
                Some(failure) => Outcome::Failed { failure },
                None => Outcome::Forgotten,
            };
            self.settle(now, key, outcome);
            return;
        }
        let withheld = self.recovery.withhold_undo(&self.progress, step);
        if let Some(failure) = withheld.or_else(|| self.undoing.why_held(&self.progress, step)) {
            self.settle(now, key, Outcome::Skipped { failure });
            return;
        }
        // The store refuses if a stack outside this operation refers to the row.
        if let Some(failure) =
            self.refusal(planned).or_else(|| self.undoing.why_not_undone(&self.progress, &self.stopped, step))
        {
            self.settle(now, key, Outcome::Failed { failure });
            return;
        }
        if let Some(failure) = self.undoing.why_needed(step) {
            self.settle(now, key, Outcome::Skipped { failure });
            return;
        }
        self.undoing.begin_undo(&self.progress, step);
        // If another row may have the same object, the delete waits for the search for such rows.
        if !self.find_owners(now, key, &native_id) {
            self.request_permit(now, key, PendingCall::Delete(native_id));
        }
    }
}
