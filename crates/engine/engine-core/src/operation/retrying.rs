//! Schedules and starts the next attempt of a call or a read.

use super::Operation;
use crate::call::missing_object;
use crate::durable_state::TrackKey;
use crate::live::{Activity, PendingCall};
use crate::step_properties::ResolvedProperties;
use crate::unknown_outcome::findable;
use crate::{Act, LookupResult, Timer, TimerKey, unknown_outcome};
use formwork_core_model::{
    Action, Attempt, Entry, ErrorCode, Failure, IntentKind, Lookup, OperationErrorCode as Code, Outcome,
    RetryRule, Step, Timestamp,
};
use std::sync::Arc;

impl Operation {
    /// Handles a call that had no effect. An earlier attempt with an unknown outcome may still have had one.
    ///
    /// `certain` means that the request itself was rejected as invalid. For a create with a token this covers
    /// earlier attempts too, because the provider would otherwise have returned their result.
    pub(super) fn not_made(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        retriable: bool,
        certain: bool,
        failure: Failure,
    ) {
        let resolves = self.progress.resolves(key);
        let in_doubt = resolves || self.progress.is_in_doubt(key);
        let creates = self.progress.kind(key) == IntentKind::Create;
        let certain =
            certain && creates && self.progress.intent(key).is_some_and(|own| own.lookup == Lookup::Token);
        if in_doubt && retriable && !creates {
            self.repeat_change(now, key, failure);
        } else if in_doubt && creates && !certain {
            self.doubt(now, key, failure, true);
        } else if in_doubt && !certain {
            self.end_in_doubt(now, key, failure);
        } else if retriable
            && self.retry_rules().has_attempt_left(key, failure.asked_attempts())
            && !self.is_stopped(key)
        {
            self.back_off(now, key, failure);
        } else if resolves {
            self.settle(now, key, Outcome::NoOp);
        } else {
            self.settle(now, key, Outcome::Failed { failure });
        }
    }

    /// Handles an answer that the provider is unavailable or not ready.
    pub(super) fn on_transient(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        if self.progress.kind(key) != IntentKind::Create {
            return self.repeat_change(now, key, failure);
        }
        let in_doubt = self.progress.resolves(key) || self.progress.is_in_doubt(key);
        // A create reports that it had no effect. If its object can be looked up, that is verified before a retry.
        if in_doubt || !self.progress.intent(key).is_some_and(findable) {
            return self.not_made(now, key, self.retry_rules().retries(key), false, failure);
        }
        // The lookup is not journaled: after a crash during it, the create counts as unanswered.
        let settle = self.progress.settle_millis(key);
        let timer = Timer { key: TimerKey::Resolve(key.step, IntentKind::Create), at: now.plus(settle) };
        self.wait_on(now, key, Activity::CheckPause(Box::new(failure)), Act::SetTimer(timer));
    }

    /// Handles the lookup that verifies a create which reported no effect. Only finding the object overrides the
    /// provider's answer, because during an outage the lookup fails too.
    pub(super) fn on_checked(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        found: LookupResult,
        failure: Failure,
    ) {
        match found {
            LookupResult::One { native_id, properties } => {
                self.settle_present(now, key, native_id, Some(properties));
            }
            LookupResult::Nothing | LookupResult::Unsure { .. } | LookupResult::Failed { .. } => {
                self.not_made(now, key, self.retry_rules().retries(key), false, failure);
            }
        }
    }

    /// Repeats an update or a delete that may have had some effect. If no attempt succeeds, the object is uncertain.
    fn repeat_change(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        let has_token = self.progress.intent(key).is_some_and(|intent| intent.lookup == Lookup::Token);
        if has_token || self.progress.resolves(key) {
            return self.doubt(now, key, failure, true);
        }
        if !self.retry_rules().retries(key) || !self.retry_rules().may_try_again(key) || self.is_stopped(key)
        {
            return self.end_in_doubt(now, key, failure);
        }
        let at = self.retry_rules().next_attempt(now, key, &failure);
        self.schedule_retry(now, key, at, failure, true, "waiting for the next attempt");
    }

    /// Retries a read that failed temporarily, if the type and the limits allow that. Otherwise fails the step.
    pub(super) fn read_failed(&mut self, now: Timestamp, step: &Step, code: Option<Code>, failure: Failure) {
        let key = TrackKey::forward(step.id);
        let is_transient = match code {
            None => true,
            Some(code) => matches!(
                code,
                Code::Throttling | Code::ServiceUnavailable | Code::InternalFailure | Code::NotStabilized
            ),
        };
        let allowed = self.progress.capabilities(step).is_some_and(|found| found.retry == RetryRule::ByCode);
        if is_transient && allowed && self.retry_rules().may_try_again(key) && !self.is_stopped(key) {
            self.back_off(now, key, failure);
        } else {
            self.settle(now, key, Outcome::Failed { failure });
        }
    }

    /// Schedules the next attempt of a step or its undo, after a back-off.
    pub(super) fn back_off(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        let at = self.retry_rules().next_attempt(now, key, &failure);
        self.schedule_retry(now, key, at, failure, false, "waiting for the next attempt");
    }

    /// Repeats a successful delete at `at`, because an earlier, unanswered call may still take effect. The
    /// delete counts as done only once no earlier call can follow it.
    pub(super) fn delete_again(&mut self, now: Timestamp, key: TrackKey, at: Timestamp) {
        let failure = Failure::new(
            ErrorCode::OutcomeUnknown,
            "An earlier delete call got no response and may still take effect.",
        );
        self.schedule_retry(now, key, at, failure, true, "waiting until no earlier call can take effect");
    }

    /// Journals that the next attempt is due at `at`, and sets its timer. `in_doubt` is whether an earlier attempt may
    /// have had an effect; `why` is the note that users see.
    fn schedule_retry(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        at: Timestamp,
        failure: Failure,
        in_doubt: bool,
        why: &str,
    ) {
        let Some(track) = self.progress.facts.track(key) else { return };
        let attempt = Attempt { step: key.step, kind: self.progress.kind(key), number: track.attempt };
        self.record(now, Entry::RetryAt { attempt, at, failure: failure.clone(), in_doubt });
        self.out.emit_waiting(&self.progress, now, key, Some(failure), why);
        let timer = Timer { key: TimerKey::Retry(key.step, attempt.kind), at };
        self.wait_on(now, key, Activity::Backoff, Act::SetTimer(timer));
    }

    /// Makes a call that was postponed.
    pub(super) fn dispatch_again(&mut self, now: Timestamp, key: TrackKey) {
        let plan = Arc::clone(&self.progress.plan);
        let Some(step) = plan.step(key.step) else { return };
        // A step that repeats an earlier operation's call has no call of its own yet.
        if key.undo || !unknown_outcome::resumes_earlier(&self.progress, step) {
            let Some(track) = self.progress.facts.track(key).filter(|track| track.is_open()) else { return };
            // No call was made yet, so the step starts again from its beginning.
            if track.calls == 0 && !key.undo {
                self.execute(now, &plan, step);
                return;
            }
        }
        let pending_call = match (self.progress.kind(key), self.progress.intent(key)) {
            (IntentKind::Delete | IntentKind::Cleanup | IntentKind::Undo, Some(intent)) => {
                intent.native_id.clone().map(PendingCall::Delete)
            }
            (IntentKind::Undo, None) => self.progress.made_by(key.step).map(PendingCall::Delete),
            (_, Some(intent)) if step.action == Action::Resolve => {
                let fills =
                    unknown_outcome::refill(&self.progress, key.step, &intent.sent).unwrap_or_default();
                Some(PendingCall::Send(ResolvedProperties {
                    sent: intent.sent.clone(),
                    fills,
                    ..ResolvedProperties::default()
                }))
            }
            _ => match self.values().prepare(step) {
                Ok(prepared) => Some(PendingCall::Send(prepared)),
                Err(failure) => return self.fail(now, key, failure),
            },
        };
        match pending_call {
            Some(pending_call) => self.request_permit(now, key, pending_call),
            None => self.fail(now, key, missing_object(step)),
        }
    }
}
