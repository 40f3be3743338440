//! Starts a step's call to its provider, and polls it while it is in progress.
//!
//! The driver first grants a permit. The call's intent is then journaled before the call is emitted, so that its
//! outcome can be recovered after a crash.

use super::Operation;
use crate::durable_state::{Phase, TrackKey};
use crate::live::{Activity, PendingCall};
use crate::{Act, Answer, CallId, PermitRequest, PollCall, Timer, TimerKey, backoff, unready};
use formwork_core_model::{Attempt, Entry, OpenIntent, Timestamp};
use std::sync::Arc;

impl Operation {
    /// Asks the driver for permission to make a call, which the concurrency and rate limits govern. An operation from a
    /// backup sends no call and so needs none. A retry that the user has not confirmed is given up.
    pub(super) fn request_permit(&mut self, now: Timestamp, key: TrackKey, pending_call: PendingCall) {
        if self.recovery.restored {
            return self.issue(now, key, pending_call);
        }
        if self.recovery.is_withheld(&self.progress, key) {
            return self.abandon(now, key);
        }
        let Some(step) = self.progress.step(key.step) else { return };
        let request =
            PermitRequest { step: step.id, kind: self.progress.kind(key), type_name: step.type_name.clone() };
        self.wait_on(now, key, Activity::Permit(Box::new(pending_call)), Act::RequestPermit(request));
    }

    /// Starts the call that was waiting for this permit, if it still is.
    pub(super) fn on_permit(&mut self, now: Timestamp, key: TrackKey) {
        if !matches!(self.live.state(key), Some(Activity::Permit(_))) {
            return;
        }
        let Some(Activity::Permit(pending_call)) = self.live.take(key) else { return };
        self.issue(now, key, *pending_call);
    }

    /// Records a call's intent, and emits the call.
    fn issue(&mut self, now: Timestamp, key: TrackKey, pending_call: PendingCall) {
        let plan = Arc::clone(&self.progress.plan);
        let Some(step) = plan.step(key.step) else { return };
        let (intent, call) = match self.call_builder().build_call(now, key, step, pending_call) {
            Ok(composed) => composed,
            Err(failure) => return self.fail(now, key, failure),
        };
        let attempt = intent.attempt;
        let row = call.row.clone();
        self.record(now, Entry::Intent { row: row.clone(), intent: Box::new(intent) });
        // A restored operation never calls the provider. A read decides the outcome instead.
        if self.recovery.restored {
            return self.inspect(now, key);
        }
        self.out.emit_started(&self.progress, now, key, &row, attempt);
        self.wait_on(now, key, Activity::Calling, Act::Call(Box::new(call)));
    }

    /// Journals that the provider has accepted the call and is still working on it, and schedules the next poll.
    pub(super) fn accept(&mut self, now: Timestamp, key: TrackKey, answer: Answer) {
        let Answer::InProgress { request_id, native_id } = answer else { return };
        let Some(track) = self.progress.facts.track(key) else { return };
        let attempt = Attempt { step: key.step, kind: self.progress.kind(key), number: track.attempt };
        let poll_at = now.plus(self.limits.poll_millis);
        // A call that was already accepted keeps its first polling deadline.
        let deadline = match track.phase {
            Phase::Accepted { deadline, .. } => deadline,
            _ => now.plus(self.retry_rules().poll_limit(key)),
        };
        // A group's request id changes with each save of its state, which is no news to the user.
        let only_saved = matches!(track.phase, Phase::Accepted { .. })
            && self.progress.step(key.step).is_some_and(|step| self.progress.plan.is_group(&step.type_name));
        self.record(now, Entry::Accepted { attempt, request_id, native_id, poll_at, deadline });
        self.schedule.release_followers(&self.progress.layout, key.step);
        if !only_saved {
            let note = self.notes.get(&key).map_or("in progress at the provider", String::as_str);
            self.out.emit_waiting(&self.progress, now, key, None, note);
        }
        self.poll_later(now, key);
    }

    /// Reports the lines of an unfinished call's log.
    pub(super) fn on_logged(&mut self, now: Timestamp, call: CallId, notes: &[String]) {
        let key = TrackKey::from_intent(call.step, call.kind);
        let track = self.progress.facts.track(key);
        if track.is_some_and(|track| track.is_open() && track.attempt == call.attempt) {
            for note in notes {
                self.out.emit_waiting(&self.progress, now, key, None, note);
            }
        }
    }

    /// Reports the provider's progress note for an unfinished call, each time it changes.
    pub(super) fn on_note(&mut self, now: Timestamp, call: CallId, note: &str) {
        let key = TrackKey::from_intent(call.step, call.kind);
        let Some(track) = self.progress.facts.track(key).filter(|track| track.attempt == call.attempt) else {
            return;
        };
        let is_accepted = matches!(track.phase, Phase::Accepted { .. });
        if self.notes.insert(key, note.to_owned()).is_none_or(|before| before != note) && is_accepted {
            self.out.emit_waiting(&self.progress, now, key, None, note);
        }
    }

    /// Sets the timer for the next poll, which is due no later than the polling deadline.
    pub(super) fn poll_later(&mut self, now: Timestamp, key: TrackKey) {
        // A plugin with receipts holds each poll until the change ends, and asks no service. A pause after a poll that
        // it has held would only delay the result.
        let has_receipts = self
            .progress
            .intent(key)
            .is_some_and(|intent| self.progress.abilities(&intent.type_name).receipts);
        let was_held = has_receipts
            && self.live.calling_since(key).is_some_and(|since| now.since(since) >= backoff::HELD_MILLIS);
        self.live.set(&self.progress, now, key, Activity::PollPause);
        let Some(track) = self.progress.facts.track(key) else { return };
        let pause = if was_held { 0 } else { backoff::poll_pause(&self.limits, now.since(track.since)) };
        let mut at = now.plus(pause);
        if let Phase::Accepted { deadline, .. } = track.phase {
            at = at.min(deadline);
        }
        let timer = Timer { key: TimerKey::Poll(key.step, self.progress.kind(key)), at };
        self.out.then.push(Act::SetTimer(timer));
    }

    /// Polls the status of an accepted call. Past the polling deadline, the call's outcome is in doubt instead.
    pub(super) fn poll(&mut self, now: Timestamp, key: TrackKey) {
        let Some(track) = self.progress.facts.track(key) else { return };
        let Phase::Accepted { request_id, deadline, .. } = &track.phase else { return };
        let request_id = request_id.clone();
        let deadline = *deadline;
        let attempt = track.attempt;
        if now >= deadline {
            self.live.take(key);
            self.doubt(now, key, unready::unfinished(), true);
            return;
        }
        let Some(intent) = self.progress.intent(key) else { return };
        let poll = PollCall {
            id: CallId { step: key.step, kind: self.progress.kind(key), attempt },
            type_name: intent.type_name.clone(),
            target: intent.target.clone(),
            request_id,
            native_id: intent.native_id.clone(),
            deadline: now.plus(self.progress.timeout_millis(key)),
        };
        self.wait_on(now, key, Activity::Polling, Act::Poll(poll));
    }

    /// Journals a call as accepted under `request_id`, with a new polling deadline, and polls it at once.
    pub(super) fn resume_polling(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        intent: &OpenIntent,
        request_id: String,
    ) {
        let attempt = Attempt { step: key.step, kind: intent.kind, number: intent.attempt };
        let deadline = now.plus(self.retry_rules().poll_limit(key));
        let native_id = intent.native_id.clone();
        self.record(now, Entry::Accepted { attempt, request_id, native_id, poll_at: now, deadline });
        self.poll(now, key);
    }
}
