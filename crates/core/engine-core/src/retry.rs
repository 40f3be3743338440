//! Retries after `SERVICE_UNAVAILABLE` and `NOT_STABILIZED`, and the limits on retries and polls.

use crate::durable_state::TrackKey;
use crate::live::Activity;
use crate::operation::Operation;
use crate::unknown_outcome::findable;
use crate::{Act, LookupResult, Timer, TimerKey, TypeLimits, backoff};
use formwork_core_model::{Failure, IntentKind, Lookup, RetryRule, Timestamp, TypeName};

impl Operation {
    /// Sets the limits of a type's calls. They are not journaled, so the driver sets them again after a
    /// replay.
    pub fn set_type_limits(&mut self, type_name: TypeName, limits: TypeLimits) {
        self.type_limits.insert(type_name, limits);
    }

    /// The limits that the plugin has set for the type that a step calls.
    pub(crate) fn type_limits(&self, key: TrackKey) -> TypeLimits {
        let called = self.intent(key).map(|intent| &intent.type_name);
        let type_name = called.or_else(|| self.step(key.step).map(|step| &step.type_name));
        type_name.and_then(|name| self.type_limits.get(name)).copied().unwrap_or_default()
    }

    /// How many attempts a step's call gets.
    pub(crate) fn attempts(&self, key: TrackKey) -> u32 {
        self.type_limits(key).attempts.unwrap_or(self.limits.attempts)
    }

    /// How long a step's unfinished call is polled, in milliseconds.
    pub(crate) fn poll_limit(&self, key: TrackKey) -> u64 {
        self.type_limits(key).poll_millis.unwrap_or(self.limits.poll_most_millis)
    }

    /// The time of the attempt that follows a failure: after the back-off, or the longer pause that the failure asks for.
    pub(crate) fn next_attempt(&self, now: Timestamp, key: TrackKey, failure: &Failure) -> Timestamp {
        let failures = self.facts.track(key).map_or(0, |track| track.retries + track.doubts);
        now.plus(backoff::pause(&self.limits, self.seed, key, failures).max(failure.asked_pause_millis()))
    }

    /// Whether the type's retry rule lets a failed call be repeated.
    pub(crate) fn retries(&self, key: TrackKey) -> bool {
        self.called_capabilities(key).is_some_and(|found| found.retry == RetryRule::ByCode)
    }

    /// Handles an answer that the provider is unavailable or not ready.
    pub(crate) fn on_transient(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        if self.kind(key) != IntentKind::Create {
            return self.repeat_change(now, key, failure);
        }
        let in_doubt = self.resolves(key) || self.facts.track(key).is_some_and(|track| track.in_doubt);
        // A create reports that it had no effect. If its object can be looked up, that is verified before a retry.
        if in_doubt || !self.intent(key).is_some_and(findable) {
            return self.not_made(now, key, self.retries(key), false, failure);
        }
        // The lookup is not journaled: after a crash during it, the create counts as unanswered.
        let settle = self.called_capabilities(key).map_or(0, |capabilities| capabilities.settle_millis);
        self.set_live(now, key, Activity::CheckPause(Box::new(failure)));
        let timer = Timer { key: TimerKey::Resolve(key.step, IntentKind::Create), at: now.plus(settle) };
        self.out.then.push(Act::SetTimer(timer));
    }

    /// Whether the object of a create that reported no effect is being looked up to make sure.
    pub(crate) fn is_checking(&self, key: TrackKey) -> bool {
        matches!(self.state(key), Some(Activity::CheckPause(_) | Activity::Checking(_)))
    }

    /// Handles the lookup that verifies a create which reported no effect. Only finding the object overrides the
    /// provider's answer, because during an outage the lookup fails too.
    pub(crate) fn on_checked(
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
                self.not_made(now, key, self.retries(key), false, failure);
            }
        }
    }

    /// Repeats an update or a delete that may have had some effect. If no attempt succeeds, the object is uncertain.
    pub(crate) fn repeat_change(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        let has_token = self.intent(key).is_some_and(|intent| intent.lookup == Lookup::Token);
        if has_token || self.resolves(key) {
            return self.doubt(now, key, failure, true);
        }
        if !self.retries(key) || !self.may_try_again(key) || self.is_stopped(key) {
            return self.end_in_doubt(now, key, failure);
        }
        let at = self.next_attempt(now, key, &failure);
        self.schedule_retry(now, key, at, failure, true, "waiting for the next attempt");
    }
}
