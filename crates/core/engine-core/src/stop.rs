//! Stops an operation, after a failure under `OnFailure::RollBack` or a cancel.

use crate::durable_state::{CancelMode, Phase, TrackKey};
use crate::live::Activity;
use crate::operation::Operation;
use crate::schedule::{Blocked, Consequence, StepState};
use crate::{Act, CallId};
use formwork_core_model::{Entry, EventStatus, Failure, IntentKind, Outcome, StepId, Timestamp, WireCode};
use std::collections::BTreeSet;

impl Operation {
    /// Skips the steps that a failure blocks, and starts a rollback if one is due.
    pub(crate) fn on_blocked(&mut self, now: Timestamp, blocked: Blocked) {
        match blocked {
            Blocked::Dependents(step) => {
                self.roll_back_if_due(now, step);
                self.stop_for_restore(now, step);
                for dependent in self.layout.dependents(step).collect::<Vec<_>>() {
                    if !self.layout.only_follows(dependent, step) {
                        self.skip(now, dependent, step);
                    }
                }
            }
            Blocked::LaterWaves(stack, cause) => {
                for step in self.schedule.later_waves(&self.layout, stack).collect::<Vec<_>>() {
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
        if self.is_leak(step) || self.restored {
            return;
        }
        let due: Vec<_> = self.stops(Some(step)).into_iter().filter(|stack| !self.stopped[*stack]).collect();
        if due.is_empty() {
            return;
        }
        let failure = self.skip_reason(step);
        self.record(now, Entry::RollbackStarted { step: Some(step), failure });
        for stack in due {
            self.stop(stack);
        }
        self.abandon_retries(now);
    }

    /// The stacks that a failed step stops; after a cancel, all that roll back.
    pub(crate) fn stops(&self, step: Option<StepId>) -> BTreeSet<usize> {
        match step {
            Some(step) => self.layout.stops(step),
            None => self.layout.rolling_back().collect(),
        }
    }

    /// Skips a step that has not started, because the step `cause` did not succeed.
    fn skip(&mut self, now: Timestamp, step: StepId, cause: StepId) {
        if matches!(self.schedule.state(step), StepState::Idle | StepState::Queued) {
            // A cleanup that would have had nothing to delete is not reported as skipped.
            let needless = if self.is_leak(cause) { self.needless_cleanup(step) } else { None };
            let skipped = || Outcome::Skipped { failure: self.skip_reason(cause) };
            let outcome = needless.unwrap_or_else(skipped);
            self.settle(now, TrackKey::forward(step), outcome);
        }
    }

    /// The reason to skip the dependents of a step. It names the root failure.
    pub(crate) fn skip_reason(&self, step: StepId) -> Failure {
        let track = self.facts.steps.get(step.index()).map(|facts| &facts.forward);
        if let Some(failure) = track.and_then(|track| track.failure.as_deref()) {
            let skipped = track
                .and_then(|track| track.ending())
                .is_some_and(|ending| ending.how == crate::durable_state::OutcomeKind::Skipped);
            if skipped {
                return failure.clone();
            }
            let label = self.step(step).map_or("", |step| step.label.as_str());
            let message = format!("not started, because `{label}` failed: {}", failure.message);
            return Failure { code: failure.code.clone(), message, meta: None };
        }
        if self.facts.canceled.is_some() {
            return canceled();
        }
        let rolled = self.facts.rollbacks.last().map(|(_, failure)| failure.clone());
        rolled.unwrap_or_else(|| {
            Failure::new(WireCode::Unknown, "not started, because its stack is rolling back")
        })
    }

    /// Stops new steps from starting in a stack. Steps that have not started are dropped without a journal
    /// entry, because replay can derive that.
    pub(crate) fn stop(&mut self, stack: usize) {
        if std::mem::replace(&mut self.stopped[stack], true) {
            return;
        }
        for wave in 0..self.layout.stacks[stack].waves.len() {
            for at in 0..self.layout.stacks[stack].waves[wave].steps.len() {
                let step = StepId(self.layout.stacks[stack].waves[wave].steps[at]);
                if !self.has_begun(step) {
                    self.drop_unstarted(step);
                }
            }
        }
    }

    /// Whether a step has a journal entry.
    fn has_begun(&self, step: StepId) -> bool {
        self.facts.steps[step.index()].forward.phase != Phase::Waiting
    }

    /// Removes a step that has no journal entry from the schedule, and frees its row.
    fn drop_unstarted(&mut self, step: StepId) {
        let key = TrackKey::forward(step);
        self.take_live(key);
        self.again.remove(&key);
        self.schedule.done(&self.layout, step, Consequence { pass: false, closes_later_waves: false });
        let row = self.plan.step(step).map(|step| self.row_id(&step.row));
        if let Some(row) = row {
            self.release(&row, step);
        }
    }

    pub(crate) fn stop_all(&mut self) {
        for stack in 0..self.layout.stacks.len() {
            self.stop(stack);
        }
    }

    /// Whether a step's stack has stopped. Undos are never stopped.
    pub(crate) fn is_stopped(&self, key: TrackKey) -> bool {
        !key.undo && self.stopped[self.layout.stack_of(key.step)]
    }

    /// Abandons the pending retries in stopped stacks.
    pub(crate) fn abandon_retries(&mut self, now: Timestamp) {
        let waiting = self.live.keys().chain(&self.again).copied();
        let is_backing_off = |key: &TrackKey| {
            self.facts.track(*key).is_some_and(|track| matches!(track.phase, Phase::Backoff { .. }))
        };
        let abandoned: Vec<_> = waiting.filter(|key| self.is_stopped(*key) && is_backing_off(key)).collect();
        for key in abandoned {
            self.abandon(now, key);
        }
    }

    /// Abandons a pending retry. The step fails, or is uncertain if an update or delete may have had an
    /// effect.
    pub(crate) fn abandon(&mut self, now: Timestamp, key: TrackKey) {
        let failure = self.last_failure(key);
        let called = self.facts.track(key).is_some_and(|track| track.calls > 0);
        let in_doubt = self.facts.track(key).is_some_and(|track| track.in_doubt);
        let outcome = match self.kind(key) {
            IntentKind::Update if in_doubt => Outcome::Uncertain { failure },
            IntentKind::Create | IntentKind::Update => Outcome::Failed { failure },
            _ if called => Outcome::Uncertain { failure },
            _ => Outcome::Failed { failure },
        };
        self.settle(now, key, outcome);
    }

    /// Handles a cancel. The operation stops as after a failure or, with `force`, at once and without undos.
    pub(crate) fn on_cancel(&mut self, now: Timestamp, force: bool) {
        // A second cancel counts only if it turns a graceful one into a forced one.
        if self.facts.canceled.is_some_and(|mode| mode == CancelMode::Forced || !force) {
            return;
        }
        self.record(now, Entry::CancelRequested { force });
        let note = if force { "canceled by force" } else { "canceled" };
        let events = self.operation_events(now, EventStatus::Waiting, None, Some(note));
        self.out.events.extend(events);
        self.stop_all();
        if force {
            self.abandon_all(now);
        } else {
            self.abandon_retries(now);
        }
    }

    /// Stops waiting for anything. The outcomes of calls in flight are recorded as unknown.
    pub(crate) fn abandon_all(&mut self, now: Timestamp) {
        self.stop_all();
        let open: Vec<_> =
            self.live.keys().chain(&self.again).copied().collect::<BTreeSet<_>>().into_iter().collect();
        for key in open {
            self.abandon_open(now, key);
        }
    }

    /// Ends one step or undo after a forced cancel, and cancels its call if that is in flight.
    fn abandon_open(&mut self, now: Timestamp, key: TrackKey) {
        let Some(track) = self.facts.track(key).filter(|track| track.is_open()) else {
            self.take_live(key);
            self.again.remove(&key);
            return;
        };
        let attempt = track.attempt;
        let is_backing_off = matches!(track.phase, Phase::Backoff { .. });
        if matches!(self.state(key), Some(Activity::Calling | Activity::Polling)) {
            let call = CallId { step: key.step, kind: self.kind(key), attempt };
            self.out.then.push(Act::CancelCall(call));
        }
        if is_backing_off {
            self.abandon(now, key);
        } else {
            let failure = canceled();
            self.end_in_doubt(now, key, failure);
        }
    }
}

/// The failure of a canceled operation and of its unfinished steps.
pub(crate) fn canceled() -> Failure {
    Failure::new(WireCode::Canceled, "The operation was canceled.")
}
