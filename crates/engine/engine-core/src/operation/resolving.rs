//! Resolves a call whose outcome is unknown: by repeating it, by looking up its object, or as the user decides.

use super::Operation;
use crate::durable_state::TrackKey;
use crate::live::Activity;
use crate::unknown_outcome::{findable, is_create_or_update, original_cause};
use crate::{Act, LookupResult, Timer, TimerKey, backoff, interrupted, unknown_outcome};
use formwork_core_model::{
    Attempt, Certainty, Entry, ErrorCode, Failure, IntentKind, NativeId, OpenIntent, Outcome, Step, StepId,
    Stored, Timestamp,
};

impl Operation {
    /// Handles an interrupted call. If its type limits how long such a call can continue, the intent is
    /// journaled again with that earlier deadline, which lookups and user decisions then wait for.
    pub(super) fn cut_off(&mut self, now: Timestamp, key: TrackKey) {
        let Some(millis) = self.retry_rules().type_limits(key).orphan_millis else { return };
        let Some(row) = self.progress.row_of(key.step) else { return };
        if let Some(intent) = interrupted::shortened_intent(&self.progress, key, now.plus(millis)) {
            self.record(now, Entry::Intent { row: row.id.clone(), intent: Box::new(intent) });
        }
    }

    /// Handles a call with an unknown outcome. `answered` means that the provider itself reported this, so
    /// the call is no longer in flight.
    pub(super) fn doubt(&mut self, now: Timestamp, key: TrackKey, failure: Failure, answered: bool) {
        let Some(track) = self.progress.facts.track(key) else { return };
        let Some(intent) = self.progress.intent(key) else { return };
        let again = self.repeats(key, intent);
        let settle = self.progress.settle_millis(key);
        let may_land = !answered && now < intent.not_after.plus(settle) && !track.in_doubt;
        let landed = now.max(intent.not_after).plus(settle);
        let soon = self.retry_rules().next_attempt(now, key, &failure);
        // A call that may be repeated is repeated after a back-off. A lookup or a read is conclusive only once the call
        // can no longer land.
        let resolve_at = match intent.kind {
            _ if again => soon,
            _ if !answered && self.recovery.is_withheld_delete(&self.progress, key) => now,
            IntentKind::Create if findable(intent) && track.doubts < self.limits.lookups => landed,
            IntentKind::Update if !answered && interrupted::can_review(&self.progress, key) => landed,
            // The outcome cannot be determined. Still wait until the call can no longer take effect, so that
            // the objects it refers to are not deleted before then.
            _ if may_land => landed,
            _ => {
                self.end_in_doubt(now, key, failure);
                return;
            }
        };
        self.schedule_resolution(now, key, resolve_at, failure);
    }

    /// Records that a call's outcome is unknown, and sets the timer for resolving it.
    pub(super) fn schedule_resolution(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        resolve_at: Timestamp,
        failure: Failure,
    ) {
        let number = self.progress.facts.track(key).map_or(0, |track| track.attempt);
        let number = number.max(self.progress.intent(key).map_or(0, |intent| intent.attempt));
        let attempt = Attempt { step: key.step, kind: self.progress.kind(key), number };
        self.record(now, Entry::Ambiguous { attempt, resolve_at, failure: failure.clone() });
        let note = "the outcome of the call is not known yet";
        self.out.emit_waiting(&self.progress, now, key, Some(failure), note);
        let timer = Timer { key: TimerKey::Resolve(key.step, attempt.kind), at: resolve_at };
        self.wait_on(now, key, Activity::Doubt, Act::SetTimer(timer));
    }

    /// Whether to repeat the call in order to learn its outcome.
    fn repeats(&self, key: TrackKey, intent: &OpenIntent) -> bool {
        let wanted = is_create_or_update(intent) || !self.is_stopped(key);
        wanted
            && !self.recovery.is_withheld(&self.progress, key)
            && self.retry_rules().may_repeat(key, intent)
            && self.retry_rules().may_try_again(key)
    }

    /// Tries to determine an unknown outcome: by repeating the call, looking up the object or reading it.
    pub(super) fn resolve(&mut self, now: Timestamp, key: TrackKey) {
        self.live.take(key);
        let Some(intent) = self.progress.intent(key) else { return };
        if self.repeats(key, intent) {
            self.live.again.insert(key);
        } else if intent.kind == IntentKind::Create && findable(intent) && self.retry_rules().may_look(key) {
            self.find(now, key, Activity::Finding);
        } else if interrupted::can_review(&self.progress, key) {
            self.review(now, key);
        } else if !self.review_withheld_delete(now, key) {
            self.end_in_doubt(now, key, self.progress.last_failure(key));
        }
    }

    /// Starts the lookup of the object that a call may have created or renamed.
    pub(super) fn find(&mut self, now: Timestamp, key: TrackKey, state: Activity) {
        let Some(intent) = self.progress.intent(key) else { return };
        let call = unknown_outcome::lookup_call(&self.progress, now, key, intent);
        self.wait_on(now, key, state, Act::Find(Box::new(call)));
    }

    /// Handles the result of a lookup: records the object that was found, retries or ends a call that had no effect, or
    /// repeats a failed lookup. An inconclusive match leaves the outcome unknown.
    pub(super) fn on_found(&mut self, now: Timestamp, step: StepId, found: LookupResult) {
        let key = TrackKey::forward(step);
        if !matches!(self.live.state(key), Some(Activity::Finding | Activity::Checking(_))) {
            return;
        }
        if let Some(Activity::Checking(failure)) = self.live.take(key) {
            return self.on_checked(now, key, found, *failure);
        }
        match found {
            LookupResult::One { native_id, properties } => self.settle_found(now, key, native_id, properties),
            LookupResult::Nothing => self.found_nothing(now, key),
            LookupResult::Unsure { detail } => {
                let cause = self.progress.last_failure(key).message;
                // A later operation starts from this message and finds the same detail, so do not append it
                // twice.
                let message = if cause.contains(&detail) { cause } else { format!("{cause} ({detail})") };
                let failure = Failure::new(ErrorCode::OutcomeUnknown, message);
                self.end_in_doubt(now, key, failure);
            }
            LookupResult::Failed { failure } => {
                let doubts = self.progress.facts.track(key).map_or(0, |track| track.doubts);
                if doubts < self.limits.lookups {
                    let pause = backoff::pause(&self.limits, self.seed, key, doubts);
                    self.schedule_resolution(now, key, now.plus(pause), failure);
                } else {
                    self.end_in_doubt(now, key, failure);
                }
            }
        }
    }

    /// Handles a lookup that found nothing. The call had no effect, so it may be retried.
    fn found_nothing(&mut self, now: Timestamp, key: TrackKey) {
        let failure = self.progress.last_failure(key);
        let by_code = self.retry_rules().retries(key);
        if self.progress.resolves(key) {
            self.settle(now, key, Outcome::NoOp);
        } else if by_code && self.retry_rules().may_try_again(key) && !self.is_stopped(key) {
            self.back_off(now, key, failure);
        } else {
            self.settle(now, key, Outcome::Failed { failure });
        }
    }

    /// Runs a `Resolve` step, for a call of an earlier operation whose outcome is not known. In order of preference it
    /// applies the user's decision, resumes polling, repeats the call or looks up its object.
    pub(super) fn resolve_earlier(&mut self, now: Timestamp, step: &Step) {
        let key = TrackKey::forward(step.id);
        let Some(intent) = self.progress.row_for(&step.row).and_then(|row| row.intent.clone()) else {
            return self.settle(now, key, Outcome::NoOp);
        };
        if intent.kind == IntentKind::Create
            && let Some(adopt) = self.decisions.remove(&step.id)
        {
            return self.settle_as_decided(now, key, adopt);
        }
        let earlier = self.progress.row_for(&step.row).and_then(|row| row.failure.as_ref());
        let failure = earlier.and_then(original_cause).unwrap_or_else(|| {
            let message = format!("Operation `{}` ended before its outcome was known.", intent.operation);
            Failure::new(ErrorCode::OutcomeUnknown, message)
        });
        if intent.kind == IntentKind::Create
            && let Some(request_id) = &intent.request_id
        {
            self.resume_polling(now, key, &intent, request_id.clone());
        } else if self.retry_rules().may_repeat(key, &intent) && is_create_or_update(&intent) {
            self.live.again.insert(key);
        } else if intent.kind == IntentKind::Create && findable(&intent) {
            let settle = self.progress.settle_millis(key);
            self.schedule_resolution(now, key, now.max(intent.not_after.plus(settle)), failure);
        } else if intent.kind == IntentKind::Create {
            self.end_in_doubt(now, key, failure);
        } else {
            // A later read will show the object's state. Until then it must not count as unchanged.
            let current = self.progress.current(&step.row).cloned();
            let object = current.map(|mut object| {
                if object.certainty == Certainty::Certain {
                    object.certainty = Certainty::Uncertain;
                }
                Box::new(object)
            });
            self.settle(now, key, Outcome::Recorded { object });
        }
    }

    /// Applies the user's decision: adopts the given object, or records that there is none.
    fn settle_as_decided(&mut self, now: Timestamp, key: TrackKey, adopt: Option<(NativeId, Stored)>) {
        let resolves = self.progress.resolves(key);
        match adopt {
            Some((native_id, properties)) => self.settle_adopted(now, key, native_id, properties),
            None if resolves => self.settle(now, key, Outcome::NoOp),
            None => {
                let failure = self.progress.last_failure(key);
                self.settle(now, key, Outcome::Failed { failure });
            }
        }
    }
}
