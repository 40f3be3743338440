//! Resolves a call whose outcome is unknown: it may or may not have had an effect.
//!
//! A call *lands* when it takes effect, which it can do until its `not_after` plus the type's settle time. A `Resolve`
//! step deals with an intent that an earlier operation left open.

use crate::answer::object_of;
use crate::durable_state::TrackKey;
use crate::live::Activity;
use crate::operation::Operation;
use crate::step_properties::{comparable_part, digest_part};
use crate::{
    Act, ListParameters, LookupCall, LookupResult, SecretFill, SecretPiece, Timer, TimerKey, backoff,
    decision,
};
use formwork_core_model::{
    Action, Attempt, Certainty, Entry, Failure, InputLeaf, IntentKind, Lookup, LookupRule, NativeId, Object,
    OpenIntent, OperationErrorCode, Outcome, Path, RetryRule, Schema, Segment, Step, StepId, Stored,
    Timestamp, WireCode, same,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The text between the label and the cause in the message of an unknown create. Released rows store the cause only in
/// this form, so the text must not change.
const NOT_KNOWN: &str = " was created is not known: ";

impl Operation {
    /// Handles a call with an unknown outcome. `answered` means that the provider itself reported this, so
    /// the call is no longer in flight.
    pub(crate) fn doubt(&mut self, now: Timestamp, key: TrackKey, failure: Failure, answered: bool) {
        let Some(track) = self.facts.track(key) else { return };
        let Some(intent) = self.intent(key) else { return };
        let again = self.repeats(key, intent);
        let settle = self.called_capabilities(key).map_or(0, |capabilities| capabilities.settle_millis);
        let may_land = !answered && now < intent.not_after.plus(settle) && !track.in_doubt;
        let landed = now.max(intent.not_after).plus(settle);
        let soon = self.next_attempt(now, key, &failure);
        // A call that may be repeated is repeated after a back-off. A lookup or a read is conclusive only once the call
        // can no longer land.
        let resolve_at = match intent.kind {
            _ if again => soon,
            _ if !answered && self.is_withheld_delete(key) => now,
            IntentKind::Create if findable(intent) && track.doubts < self.limits.lookups => landed,
            IntentKind::Update if !answered && self.can_review(key) => landed,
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
    pub(crate) fn schedule_resolution(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        resolve_at: Timestamp,
        failure: Failure,
    ) {
        let number = self.facts.track(key).map_or(0, |track| track.attempt);
        let number = number.max(self.intent(key).map_or(0, |intent| intent.attempt));
        let attempt = Attempt { step: key.step, kind: self.kind(key), number };
        self.record(now, Entry::Ambiguous { attempt, resolve_at, failure: failure.clone() });
        self.set_live(now, key, Activity::Doubt);
        self.emit_waiting(now, key, Some(failure), "the outcome of the call is not known yet");
        let timer = Timer { key: TimerKey::Resolve(key.step, attempt.kind), at: resolve_at };
        self.out.then.push(Act::SetTimer(timer));
    }

    /// Whether to repeat the call in order to learn its outcome.
    fn repeats(&self, key: TrackKey, intent: &OpenIntent) -> bool {
        let wanted = is_create_or_update(intent) || !self.is_stopped(key);
        wanted && !self.is_withheld(key) && self.may_repeat(key, intent) && self.may_try_again(key)
    }

    /// Whether a call with an unknown outcome is safe to repeat: it has a token or is idempotent, and its
    /// type allows retries.
    fn may_repeat(&self, key: TrackKey, intent: &OpenIntent) -> bool {
        // With receipts, repeating a call only asks for the outcome of the first.
        let by_code = self.retries(key) || self.abilities(&intent.type_name).receipts;
        let earlier = self.step(key.step).is_some_and(|step| step.action == Action::Resolve);
        match intent.kind {
            // A type that is never retried automatically is called again when the user repeats the failed deploy. Its
            // idempotency token makes that safe.
            IntentKind::Create | IntentKind::Update => {
                let once = earlier && self.facts.track(key).is_none_or(|track| track.calls == 0);
                intent.lookup == Lookup::Token
                    && (by_code || once)
                    && (!earlier || self.refill(key.step, &intent.sent).is_some())
            }
            // The plugin contract requires deletes to be idempotent.
            IntentKind::Delete | IntentKind::Cleanup | IntentKind::Undo => by_code,
        }
    }

    /// Starts the retry, poll or resolution that a timer stands for. A timer whose step has moved on is ignored.
    pub(crate) fn on_timer(&mut self, now: Timestamp, timer: TimerKey) {
        match timer {
            TimerKey::Retry(step, kind) => {
                let key = TrackKey::of(step, kind);
                if matches!(self.state(key), Some(Activity::Backoff)) {
                    self.take_live(key);
                    self.again.insert(key);
                }
            }
            TimerKey::Poll(step, kind) => {
                let key = TrackKey::of(step, kind);
                if matches!(self.state(key), Some(Activity::PollPause)) {
                    self.poll(now, key);
                }
            }
            TimerKey::Resolve(step, kind) => {
                let key = TrackKey::of(step, kind);
                match self.state(key) {
                    Some(Activity::Doubt) => self.resolve(now, key),
                    Some(Activity::CheckPause(failure)) => {
                        self.find(now, key, Activity::Checking(failure.clone()));
                    }
                    _ => {}
                }
            }
        }
    }

    /// Tries to determine an unknown outcome: by repeating the call, looking up the object or reading it.
    pub(crate) fn resolve(&mut self, now: Timestamp, key: TrackKey) {
        self.take_live(key);
        let Some(intent) = self.intent(key) else { return };
        if self.repeats(key, intent) {
            self.again.insert(key);
        } else if intent.kind == IntentKind::Create && findable(intent) && self.may_look(key) {
            self.find(now, key, Activity::Finding);
        } else if self.can_review(key) {
            self.review(now, key);
        } else if !self.review_withheld_delete(now, key) {
            let failure = self.last_failure(key);
            self.end_in_doubt(now, key, failure);
        }
    }

    /// Whether a lookup is left. `doubts` already includes the one that leads to this lookup.
    fn may_look(&self, key: TrackKey) -> bool {
        self.facts.track(key).is_none_or(|track| track.doubts <= self.limits.lookups)
    }

    /// Starts the lookup of the object that a call may have created or renamed.
    pub(crate) fn find(&mut self, now: Timestamp, key: TrackKey, state: Activity) {
        let Some(intent) = self.intent(key) else { return };
        let timeout = self.called_capabilities(key).map_or(0, |capabilities| capabilities.timeout_millis);
        // A create on a row with an object is planned, and guarded, only if that object is gone.
        let creates = self.step(key.step).is_some_and(|step| step.action == Action::Create);
        let current = if creates { self.row_of(key.step).and_then(|row| row.current.as_ref()) } else { None };
        let call = LookupCall {
            step: key.step,
            row: self.row_of(key.step).map_or_else(|| "".into(), |row| row.id.clone()),
            type_name: intent.type_name.clone(),
            target: intent.target.clone(),
            lookup: match (&intent.native_id, self.called_capabilities(key)) {
                // A renamed object is found as a new one would be.
                (_, Some(capabilities)) if intent.kind == IntentKind::Update => {
                    crate::call::lookup(IntentKind::Create, capabilities, &intent.sent)
                }
                (Some(named), _) => Lookup::ByNativeId(named.clone()),
                (None, _) => intent.lookup.clone(),
            },
            list_parameters: self.list_parameters(intent),
            sent: intent.sent.clone(),
            schema: self.pinned(&intent.type_name).map(|pinned| Arc::clone(&pinned.schema)),
            gone: current.map(|object| object.native_id.clone()),
            deadline: now.plus(timeout),
        };
        self.set_live(now, key, state);
        self.out.then.push(Act::Find(Box::new(call)));
    }

    /// The values that identify the parent of the object to look up.
    fn list_parameters(&self, intent: &OpenIntent) -> ListParameters {
        let pinned = self.pinned(&intent.type_name);
        let mut known = BTreeMap::new();
        for name in pinned.into_iter().flat_map(|pinned| &pinned.list_parameters) {
            // A name with dots is tried as one key first, and then as a path.
            let mut path = Path::of([&**name]);
            if comparable_part(&intent.sent, &path).is_none() {
                path = name.split('.').map(|key| Segment::Key(key.into())).collect();
            }
            match comparable_part(&intent.sent, &path) {
                Some(value) if !value.is_null() && digest_part(&intent.sent, &path).is_none() => {
                    known.insert(name.to_string(), value);
                }
                _ => return ListParameters::Missing(Arc::clone(name)),
            }
        }
        ListParameters::Known(known)
    }

    /// Handles the result of a lookup: records the object that was found, retries or ends a call that had no effect, or
    /// repeats a failed lookup. An inconclusive match leaves the outcome unknown.
    pub(crate) fn on_found(&mut self, now: Timestamp, step: StepId, found: LookupResult) {
        let key = TrackKey::forward(step);
        if !matches!(self.state(key), Some(Activity::Finding | Activity::Checking(_))) {
            return;
        }
        if let Some(Activity::Checking(failure)) = self.take_live(key) {
            return self.on_checked(now, key, found, *failure);
        }
        match found {
            LookupResult::One { native_id, properties } => self.settle_found(now, key, native_id, properties),
            LookupResult::Nothing => self.found_nothing(now, key),
            LookupResult::Unsure { detail } => {
                let cause = self.last_failure(key).message;
                // A later operation starts from this message and finds the same detail, so do not append it
                // twice.
                let message = if cause.contains(&detail) { cause } else { format!("{cause} ({detail})") };
                let failure = Failure::new(WireCode::OutcomeUnknown, message);
                self.end_in_doubt(now, key, failure);
            }
            LookupResult::Failed { failure } => {
                let doubts = self.facts.track(key).map_or(0, |track| track.doubts);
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
        let failure = self.last_failure(key);
        let by_code = self.called_capabilities(key).is_some_and(|found| found.retry == RetryRule::ByCode);
        if self.step(key.step).is_some_and(|step| step.action == Action::Resolve) {
            self.settle(now, key, Outcome::NoOp);
        } else if by_code && self.may_try_again(key) && !self.is_stopped(key) {
            self.back_off(now, key, failure);
        } else {
            self.settle(now, key, Outcome::Failed { failure });
        }
    }

    /// The time until which an earlier, unanswered delete call could still remove a new object with the same
    /// id. `None` if that cannot happen, because that time has passed, ids are not reused, or the provider
    /// knows the call's token.
    pub(crate) fn delete_may_land_until(&self, now: Timestamp, key: TrackKey) -> Option<Timestamp> {
        let track = self.facts.track(key)?;
        let capabilities = self.called_capabilities(key)?;
        let ids_return = matches!(capabilities.lookup, LookupRule::ByNativeId(_) | LookupRule::None);
        let until = track.may_land_until.plus(capabilities.settle_millis);
        let unanswered = track.may_land_until > Timestamp::default();
        (ids_return && unanswered && until > now).then_some(until)
    }

    /// Stops trying to determine the outcome. The user decides about a create, and a later read about any
    /// other call.
    pub(crate) fn end_in_doubt(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        if self.kind(key) != IntentKind::Create {
            self.settle(now, key, Outcome::Uncertain { failure });
            return;
        }
        let Some(step) = self.step(key.step) else { return };
        let message = format!("Whether `{}`{NOT_KNOWN}{}", step.label, failure.message);
        // A provider's own code is more informative than `OUTCOME_UNKNOWN`.
        let code = if is_generic(&failure.code) {
            WireCode::OutcomeUnknown.as_str().to_owned()
        } else {
            failure.code
        };
        let meta = if self.intent(key).is_none_or(|intent| decision::is_decidable(&self.plan, intent)) {
            Some(decision::with_name(failure.meta, &self.plan, step))
        } else {
            failure.meta
        };
        let unknown = Failure { code, message, meta };
        self.settle(now, key, Outcome::Unknown { failure: unknown });
    }

    /// The last journaled failure of a step or its undo, or a generic one if it has none.
    pub(crate) fn last_failure(&self, key: TrackKey) -> Failure {
        let failure = self.facts.track(key).and_then(|track| track.failure.as_deref().cloned());
        failure.unwrap_or_else(|| Failure::new(WireCode::OutcomeUnknown, "The outcome is not known."))
    }

    /// Applies the user's decision: adopts the given object, or records that there is none.
    fn settle_as_decided(&mut self, now: Timestamp, key: TrackKey, adopt: Option<(NativeId, Stored)>) {
        let resolves = self.step(key.step).is_some_and(|step| step.action == Action::Resolve);
        match adopt {
            Some((native_id, properties)) => self.settle_adopted(now, key, native_id, properties),
            None if resolves => self.settle(now, key, Outcome::NoOp),
            None => {
                let failure = self.last_failure(key);
                self.settle(now, key, Outcome::Failed { failure });
            }
        }
    }

    /// Adopts the object that the user named for an unanswered create. If it visibly differs from the sent
    /// properties, it may be a different object. Its observed values then count as sent, so that the next
    /// plan shows and repairs the difference. It is also marked uncertain, so that unreadable values are sent
    /// again.
    fn settle_adopted(&mut self, now: Timestamp, key: TrackKey, native_id: NativeId, seen: Stored) {
        let Some(intent) = self.intent(key) else { return };
        let Some(pinned) = self.pinned(&intent.type_name) else {
            return self.settle_present(now, key, native_id, Some(seen));
        };
        let sent = as_seen(&pinned.schema, &intent.sent, &seen);
        let differs = !same(&sent.comparable(), &intent.sent.comparable());
        let certainty = if differs { Certainty::Uncertain } else { Certainty::Certain };
        let object = Object { sent, ..object_of(intent, native_id, Some(seen), certainty) };
        let deposes = self.replaces(key, &object);
        self.settle(now, key, Outcome::Present { object: Box::new(object), deposes });
    }

    /// The secrets for repeating an earlier operation's call. That operation's plaintexts are gone, but this
    /// one has each secret that is still declared. `None` if any is missing.
    pub(crate) fn refill(&self, resolve: StepId, sent: &Stored) -> Option<Vec<SecretFill>> {
        let row = &self.step(resolve)?.row;
        let mut held = BTreeMap::new();
        for step in self.plan.steps.iter().filter(|step| step.row == *row) {
            let Some(inputs) = &step.inputs else { continue };
            inputs.for_each_leaf(&mut |_, leaf| {
                if let InputLeaf::Secret { slot, digest } = leaf {
                    held.insert(digest.hex(), slot.clone());
                }
            });
        }
        let mut fills = Some(Vec::new());
        sent.for_each_leaf(&mut |path, leaf| {
            let Some(digest) = leaf.digest() else { return };
            match (held.get(&digest.hex()), &mut fills) {
                (Some(slot), Some(fills)) => fills
                    .push(SecretFill { path: path.clone(), pieces: vec![SecretPiece::Slot(slot.clone())] }),
                _ => fills = None,
            }
        });
        fills
    }

    /// Runs a `Resolve` step, for a call of an earlier operation whose outcome is not known. In order of preference it
    /// applies the user's decision, resumes polling, repeats the call or looks up its object.
    pub(crate) fn resolve_earlier(&mut self, now: Timestamp, step: &Step) {
        let key = TrackKey::forward(step.id);
        let Some(intent) = self.row_for(&step.row).and_then(|row| row.intent.clone()) else {
            return self.settle(now, key, Outcome::NoOp);
        };
        if intent.kind == IntentKind::Create
            && let Some(adopt) = self.decisions.remove(&step.id)
        {
            return self.settle_as_decided(now, key, adopt);
        }
        let earlier = self.row_for(&step.row).and_then(|row| row.failure.as_ref());
        let failure = earlier.and_then(original_cause).unwrap_or_else(|| {
            let message = format!("Operation `{}` ended before its outcome was known.", intent.operation);
            Failure::new(WireCode::OutcomeUnknown, message)
        });
        if intent.kind == IntentKind::Create
            && let Some(request_id) = &intent.request_id
        {
            self.resume_polling(now, key, &intent, request_id.clone());
        } else if self.may_repeat(key, &intent)
            && intent.kind != IntentKind::Undo
            && is_create_or_update(&intent)
        {
            self.again.insert(key);
        } else if intent.kind == IntentKind::Create && findable(&intent) {
            let settle = self.called_capabilities(key).map_or(0, |capabilities| capabilities.settle_millis);
            self.schedule_resolution(now, key, now.max(intent.not_after.plus(settle)), failure);
        } else if intent.kind == IntentKind::Create {
            self.end_in_doubt(now, key, failure);
        } else {
            // A later read will show the object's state. Until then it must not count as unchanged.
            let current = self.row_for(&step.row).and_then(|row| row.current.clone());
            let object = current.map(|mut object| {
                object.certainty = match object.certainty {
                    Certainty::Tainted => Certainty::Tainted,
                    Certainty::Certain | Certainty::Uncertain => Certainty::Uncertain,
                };
                Box::new(object)
            });
            self.settle(now, key, Outcome::Recorded { object });
        }
    }

    /// Journals a call as accepted under `request_id`, with a new polling deadline, and polls it at once.
    pub(crate) fn resume_polling(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        intent: &OpenIntent,
        request_id: String,
    ) {
        let attempt = Attempt { step: key.step, kind: intent.kind, number: intent.attempt };
        let deadline = now.plus(self.poll_limit(key));
        let native_id = intent.native_id.clone();
        self.record(now, Entry::Accepted { attempt, request_id, native_id, poll_at: now, deadline });
        self.poll(now, key);
    }
}

/// The failure that left a create unknown, recovered from the row's recorded failure.
pub(crate) fn original_cause(recorded: &Failure) -> Option<Failure> {
    let (_, cause) = recorded.message.split_once(NOT_KNOWN)?;
    Some(Failure { message: cause.to_owned(), ..recorded.clone() })
}

/// The sent properties, with the observed value wherever that differs. Write-only and opaque properties keep
/// their sent value, as do create-only ones that the observation omits.
fn as_seen(schema: &Schema, sent: &Stored, seen: &Stored) -> Stored {
    let Some(members) = sent.members() else { return sent.clone() };
    let seen = formwork_planner::without_foreign(schema, seen, &[sent]);
    let shown = members.into_iter().filter_map(|(name, member)| {
        let hint = schema.property(&name).map(|property| &property.hint);
        if hint.is_some_and(|hint| hint.write_only || hint.opaque) {
            return Some((name, member));
        }
        match seen.child(&Segment::Key(name.clone())) {
            Some(there) if same(&there.comparable(), &member.comparable()) => Some((name, member)),
            Some(there) => Some((name, there)),
            None => hint.is_some_and(|hint| hint.create_only).then_some((name, member)),
        }
    });
    Stored::object(shown.collect())
}

/// Whether a create's object can be looked up.
pub(crate) fn findable(intent: &OpenIntent) -> bool {
    intent.native_id.is_some() || matches!(intent.lookup, Lookup::ByNativeId(_) | Lookup::ByUnique(_))
}

fn is_create_or_update(intent: &OpenIntent) -> bool {
    matches!(intent.kind, IntentKind::Create | IntentKind::Update)
}

/// Whether a failure's code is the protocol's or our own, not one that the provider chose.
fn is_generic(code: &str) -> bool {
    let own = [
        WireCode::OutcomeUnknown,
        WireCode::RequestTimeout,
        WireCode::InternalError,
        WireCode::PluginUnavailable,
        WireCode::Canceled,
        WireCode::Unknown,
    ];
    own.iter().any(|own| own.as_str() == code)
        || OperationErrorCode::ALL.iter().any(|own| own.as_str() == code)
}

#[cfg(test)]
mod tests {
    use super::{Failure, WireCode, original_cause};

    #[test]
    fn the_cause_is_read_from_the_failure_that_a_release_stored() {
        let stored =
            Failure::new(WireCode::OutcomeUnknown, "Whether `logs` was created is not known: it timed out");
        assert_eq!(original_cause(&stored), Some(Failure::new(WireCode::OutcomeUnknown, "it timed out")));
    }
}
