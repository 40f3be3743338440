//! Rebuilds an operation from its journal, and continues it where an earlier process left it.

use super::Operation;
use crate::durable_state::{CancelMode, Phase, TrackKey};
use crate::live::Activity;
use crate::wind_down::WindDown;
use crate::{Act, Batch, OperationSpec, PendingUndo, ReplayError, Timer, TimerKey, needed};
use formwork_core_model::{Entry, ErrorCode, Failure, JournalEntry, RowId, Step, StepId, Timestamp, Undo};
use std::collections::BTreeSet;

impl Operation {
    /// Rebuilds an operation from its journal. The entries are not folded into its rows again, because the
    /// store commits rows together with the journal.
    ///
    /// # Errors
    /// If the journal does not belong to an operation on this plan.
    pub fn replay(mut spec: OperationSpec, journal: &[JournalEntry]) -> Result<Self, ReplayError> {
        let Some(Entry::Started { plan, actor, seed, minted }) = journal.first().map(|first| &first.entry)
        else {
            return Err(ReplayError::NotStarted);
        };
        let expected = spec.plan.hash();
        if *plan != expected {
            return Err(ReplayError::OtherPlan { expected, found: *plan });
        }
        spec.seed = *seed;
        spec.actor.clone_from(actor);
        spec.minted.clone_from(minted);
        let mut operation = Self::new(spec);
        for entry in journal {
            operation.progress.check_entry(entry)?;
            // `false`: the stored rows already include the entry.
            operation.progress.apply(entry, false, &mut operation.out.touched);
        }
        operation.rebuild();
        Ok(operation)
    }

    /// Rebuilds the schedule from the durable state.
    fn rebuild(&mut self) {
        for at in 0..self.progress.plan.steps.len() {
            let step = self.progress.plan.steps[at].id;
            let track = &self.progress.facts.steps[at].forward;
            if track.is_settled() {
                let consequence = self.progress.consequence(step);
                self.schedule.done(&self.progress.layout, step, consequence);
            } else if track.is_open() {
                self.schedule.begin(&self.progress.layout, step);
                if matches!(track.phase, Phase::Accepted { .. }) {
                    self.schedule.release_followers(&self.progress.layout, step);
                }
                let row = self.progress.row_id(&self.progress.plan.steps[at].row);
                self.row_locks.lock(row, step);
                self.schedule.turns.take(&self.progress, &self.progress.plan.steps[at]);
            }
        }
        self.schedule.queue_all(&self.progress.layout);
        // Stop the stacks that the journaled rollbacks and cancels had stopped.
        for (step, _) in self.progress.facts.rollbacks.clone() {
            for stack in self.stops(step) {
                self.stop(stack);
            }
        }
        if self.progress.facts.canceled.is_some() {
            self.stop_all();
        }
    }

    /// Notes that the process that previously ran the operation is dead, so its calls were interrupted. Call
    /// this between [`replay`](Self::replay) and [`resume`](Self::resume).
    pub fn note_caller_died(&mut self) {
        self.recovery.caller_died = true;
    }

    /// Notes that the operation was taken over from a process that stopped renewing its lease, but may only
    /// be stalled. Call this between [`replay`](Self::replay) and [`resume`](Self::resume).
    pub fn note_caller_may_live(&mut self) {
        self.recovery.caller_may_live = true;
    }

    /// Notes that the operation comes from a backup. Call this between [`replay`](Self::replay) and
    /// [`resume`](Self::resume).
    pub fn note_restored(&mut self) {
        self.recovery.restored = true;
    }

    /// Notes that the store refused to remove a row, before any part of the removal was committed. The steps
    /// and undos that would delete its object then fail. Call this between [`replay`](Self::replay) and
    /// [`resume`](Self::resume). The refusal is not journaled, so after a crash the store is asked again.
    pub fn refuse(&mut self, row: RowId, failure: Failure) {
        self.refused.insert(row, failure);
    }

    /// The store's reason for refusing to remove a step's row, if any.
    pub(super) fn refusal(&self, step: &Step) -> Option<Failure> {
        self.refused.get(&self.progress.row_id(&step.row)).cloned()
    }

    /// Makes the operation start nothing but the undos of these steps. `cancel_request` is the stored one, which says
    /// whether it is forced. Call this between [`replay`](Self::replay) and [`resume`](Self::resume).
    pub fn wind_down(&mut self, confirmed_undos: BTreeSet<StepId>, cancel_request: Option<bool>) {
        // An operation from a backup sends no call anyway, and must read the objects of all its steps.
        if !self.recovery.restored {
            self.recovery.wind_down = Some(WindDown::new(&self.progress, confirmed_undos, cancel_request));
        }
    }

    /// The deletes of the rollback that is due; none if no rollback is. `is_canceled` says that a cancel is requested
    /// which the journal does not have yet.
    pub fn pending_undos(&self, is_canceled: bool) -> Vec<PendingUndo> {
        if self.recovery.restored || self.progress.facts.canceled == Some(CancelMode::Forced) {
            return Vec::new();
        }
        let needed = needed::find(&self.progress);
        let mut pending = Vec::new();
        for step in self.progress.plan.steps.iter().filter(|step| step.undo == Undo::DeleteCreated) {
            let is_stopped = is_canceled || self.is_stopped(TrackKey::forward(step.id));
            let is_undone = self.progress.undo_ending(step.id).is_some();
            let native_id = self.progress.made_by(step.id);
            let may_exist = native_id.is_some() || self.progress.is_in_flight(TrackKey::forward(step.id));
            if self.progress.layout.rolls_back(step.id)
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

    /// Continues after a replay, with the retries, polls, lookups and undos that the journal requires.
    pub fn resume(&mut self, now: Timestamp) -> Batch {
        if let Some((status, failure)) = self.progress.facts.finished.clone() {
            self.out.then.push(Act::Finish { status, failure });
            return self.flush();
        }
        self.reinstate(now);
        for at in 0..self.progress.plan.steps.len() {
            let step = self.progress.plan.steps[at].id;
            for key in [TrackKey::forward(step), TrackKey { step, undo: true }] {
                if self.progress.is_in_flight(key) {
                    self.resume_track(now, key);
                }
            }
        }
        if self.progress.facts.canceled == Some(CancelMode::Forced) {
            self.abandon_all(now);
        }
        self.advance(now);
        self.flush()
    }

    /// Resumes a step or undo where an earlier process left it.
    fn resume_track(&mut self, now: Timestamp, key: TrackKey) {
        // An operation from a backup may only read, so a read decides the outcome of its open call.
        if self.recovery.restored && self.progress.intent(key).is_some() {
            return self.inspect(now, key);
        }
        let Some(track) = self.progress.facts.track(key) else { return };
        let kind = self.progress.kind(key);
        let (state, timer, at) = match track.phase {
            Phase::Calling => {
                // The call was journaled, but its answer was not. Poll for it if the provider can find it by its token;
                // otherwise its outcome is in doubt.
                if self.recovery.caller_died {
                    self.cut_off(now, key);
                }
                if self.recovery.polls_by_token(&self.progress, key)
                    && let Some(intent) = self.progress.intent(key).cloned()
                {
                    return self.resume_polling(now, key, &intent, intent.token.to_string());
                }
                let failure = Failure::new(
                    ErrorCode::OutcomeUnknown,
                    "The process exited before the provider responded.",
                );
                match self.recovery.stray_call_ends(&self.progress, now, key) {
                    Some(over) => self.schedule_resolution(now, key, over, failure),
                    None => self.doubt(now, key, failure, false),
                }
                return;
            }
            Phase::Accepted { poll_at, .. } => (Activity::PollPause, TimerKey::Poll(key.step, kind), poll_at),
            Phase::Backoff { at } => (Activity::Backoff, TimerKey::Retry(key.step, kind), at),
            Phase::Doubtful { resolve_at } => {
                (Activity::Doubt, TimerKey::Resolve(key.step, kind), resolve_at)
            }
            Phase::Waiting | Phase::Settled(_) => return,
        };
        if matches!(state, Activity::Backoff) && self.is_stopped(key) {
            self.abandon(now, key);
            return;
        }
        self.wait_on(now, key, state, Act::SetTimer(Timer { key: timer, at: at.max(now) }));
    }
}
