//! Decides whether and when a call, a poll or a lookup may be repeated.

use crate::durable_state::TrackKey;
use crate::progress::Progress;
use crate::{Limits, TypeLimits, backoff, unknown_outcome};
use formwork_core_model::{Failure, IntentKind, Lookup, OpenIntent, RetryRule, Timestamp, TypeName};
use std::collections::BTreeMap;

/// A read-only view that compares a step's attempts with their limits.
pub(crate) struct RetryRules<'a> {
    pub(crate) progress: &'a Progress,
    pub(crate) limits: &'a Limits,
    pub(crate) type_limits: &'a BTreeMap<TypeName, TypeLimits>,
    /// The seed for back-off jitter.
    pub(crate) seed: u64,
    /// Whether the operation comes from a backup, and so may only read.
    pub(crate) restored: bool,
}

impl RetryRules<'_> {
    /// The limits that the plugin has set for the type that a step calls.
    pub(crate) fn type_limits(&self, key: TrackKey) -> TypeLimits {
        let called = self.progress.intent(key).map(|intent| &intent.type_name);
        let type_name = called.or_else(|| self.progress.step(key.step).map(|step| &step.type_name));
        type_name.and_then(|name| self.type_limits.get(name)).copied().unwrap_or_default()
    }

    /// How many attempts a step's call gets.
    pub(crate) fn attempts(&self, key: TrackKey) -> u32 {
        self.type_limits(key).attempts.unwrap_or(self.limits.attempts)
    }

    /// Whether there is an attempt left.
    pub(crate) fn may_try_again(&self, key: TrackKey) -> bool {
        self.has_attempt_left(key, 0)
    }

    /// Whether there is an attempt left of those that the type allows, or of the `asked` ones.
    pub(crate) fn has_attempt_left(&self, key: TrackKey, asked: u32) -> bool {
        let made = self.progress.facts.track(key).map_or(0, |track| track.calls.max(track.retries + 1));
        !self.restored && made < self.attempts(key).max(asked)
    }

    /// Whether the type's retry rule lets a failed call be repeated.
    pub(crate) fn retries(&self, key: TrackKey) -> bool {
        self.progress.called_capabilities(key).is_some_and(|found| found.retry == RetryRule::ByCode)
    }

    /// Whether a call with an unknown outcome is safe to repeat: it has a token or is idempotent, and its
    /// type allows retries.
    pub(crate) fn may_repeat(&self, key: TrackKey, intent: &OpenIntent) -> bool {
        // With receipts, repeating a call only asks for the outcome of the first.
        let by_code = self.retries(key) || self.progress.abilities(&intent.type_name).receipts;
        let earlier = self.progress.resolves(key);
        match intent.kind {
            // A type that is never retried automatically is called again when the user repeats the failed deploy. Its
            // idempotency token makes that safe.
            IntentKind::Create | IntentKind::Update => {
                let once = earlier && self.progress.facts.track(key).is_none_or(|track| track.calls == 0);
                intent.lookup == Lookup::Token
                    && (by_code || once)
                    && (!earlier || unknown_outcome::refill(self.progress, key.step, &intent.sent).is_some())
            }
            // The plugin contract requires deletes to be idempotent.
            IntentKind::Delete | IntentKind::Cleanup | IntentKind::Undo => by_code,
        }
    }

    /// Whether a lookup is left. `doubts` already includes the one that leads to this lookup.
    pub(crate) fn may_look(&self, key: TrackKey) -> bool {
        self.progress.facts.track(key).is_none_or(|track| track.doubts <= self.limits.lookups)
    }

    /// How long a step's unfinished call is polled, in milliseconds.
    pub(crate) fn poll_limit(&self, key: TrackKey) -> u64 {
        self.type_limits(key).poll_millis.unwrap_or(self.limits.poll_most_millis)
    }

    /// The time of the attempt that follows a failure: after the back-off, or the longer pause that the failure asks for.
    pub(crate) fn next_attempt(&self, now: Timestamp, key: TrackKey, failure: &Failure) -> Timestamp {
        let failures = self.progress.facts.track(key).map_or(0, |track| track.retries + track.doubts);
        now.plus(backoff::pause(self.limits, self.seed, key, failures).max(failure.asked_pause_millis()))
    }
}
