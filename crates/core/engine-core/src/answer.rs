//! Handles a provider's answer to a call or a poll: finishes the step, polls, retries or starts a lookup.

use crate::classify::is_without_effect;
use crate::durable_state::{OutcomeKind, Phase, TrackKey};
use crate::live::Activity;
use crate::operation::Operation;
use crate::row_objects::is_same_object;
use crate::{Act, Answer, CallId, Class, Timer, TimerKey, backoff, classify};
use formwork_core_model::{
    Action, Attempt, Certainty, Condition, Entry, ErrorCode, Failure, IntentKind, Lookup, NativeId, Object,
    OpenIntent, OperationErrorCode as Code, Outcome, Step, Stored, Timestamp, TypeCapabilities, WireCode,
};
use formwork_planner::can_rename;

/// The failure code with which a poll reports that its call took effect, but the object did not become ready.
pub const NOT_READY: &str = Failure::NOT_READY;

impl Operation {
    /// Handles an answer according to its step's phase. An earlier attempt's answer counts only if it reports
    /// success. Answers to a finished step are ignored, except for a success that resolves an unknown
    /// outcome.
    pub(crate) fn on_answer(&mut self, now: Timestamp, call: CallId, answer: Answer) {
        let key = TrackKey::of(call.step, call.kind);
        let Some(track) = self.facts.track(key) else { return };
        if self.kind(key) != call.kind || call.attempt > track.attempt {
            return;
        }
        let late = call.attempt < track.attempt;
        match &track.phase {
            Phase::Settled(ending) if ending.how == OutcomeKind::Unknown => {
                self.succeeded_late(now, key, answer);
            }
            Phase::Waiting | Phase::Settled(_) => {}
            // The later delete call is still in flight, and could remove an object that a following step
            // creates.
            Phase::Calling | Phase::Accepted { .. } if late && deletes(call.kind) => {}
            // A duplicate: the call was already answered, and its object is being looked up.
            Phase::Calling if !late && self.is_checking(key) => {}
            Phase::Calling if !late => self.conclude(now, key, answer),
            Phase::Accepted { .. } if !late => self.on_status(now, key, answer),
            Phase::Doubtful { .. } if !late => {
                if !matches!(self.class(key, &answer), Class::Ambiguous | Class::Transient) {
                    self.conclude(now, key, answer);
                }
            }
            _ => self.succeeded_late(now, key, answer),
        }
    }

    /// Classifies an answer in the light of the step's earlier attempts.
    fn class(&self, key: TrackKey, answer: &Answer) -> Class {
        let Some(capabilities) = self.called_capabilities(key) else { return Class::Ambiguous };
        let after_unknown = self.follows_unknown(key) && !self.names_replaced_object(key, answer);
        classify(self.kind(key), after_unknown, answer, capabilities)
    }

    /// Whether a create with a token was rejected because of the object that it is to replace. No earlier attempt can then
    /// have created anything.
    fn names_replaced_object(&self, key: TrackKey, answer: &Answer) -> bool {
        let Answer::Failure { code: Code::AlreadyExists, native_id: Some(named), .. } = answer else {
            return false;
        };
        let old = self.row_of(key.step).and_then(|row| row.current.as_ref());
        self.intent(key).zip(old).is_some_and(|(intent, old)| {
            intent.lookup == Lookup::Token
                && old.native_id == *named
                && old.type_name == intent.type_name
                && old.target.name == intent.target.name
        })
    }

    /// Whether the current attempt follows one whose outcome was unknown. For an earlier operation, only the
    /// number of attempts is known.
    fn follows_unknown(&self, key: TrackKey) -> bool {
        let doubted = self.resolves(key) || self.facts.track(key).is_some_and(|track| track.doubts > 0);
        doubted && self.intent(key).is_some_and(|intent| intent.attempt > 1)
    }

    /// Whether a step resolves the call of an earlier operation.
    pub(crate) fn resolves(&self, key: TrackKey) -> bool {
        self.step(key.step).is_some_and(|step| step.action == Action::Resolve)
    }

    /// The capabilities of the type that was called.
    pub(crate) fn called_capabilities(&self, key: TrackKey) -> Option<&TypeCapabilities> {
        let called = self.intent(key).and_then(|intent| self.pinned(&intent.type_name));
        called.or_else(|| self.pinned(&self.step(key.step)?.type_name)).map(|pinned| &pinned.capabilities)
    }

    /// Handles the answer of the current attempt according to its class: settles the step, polls, retries or records a
    /// doubt.
    fn conclude(&mut self, now: Timestamp, key: TrackKey, answer: Answer) {
        let answer = self.name_existing(key, self.normalize_id(key, answer));
        if code_of(&answer) == Some(Code::AlreadyExists) && self.release_taken_over(now, key) {
            return;
        }
        match self.class(key, &answer) {
            Class::Done => self.succeed(now, key, answer),
            Class::Poll => self.accept(now, key, answer),
            Class::Partial(native_id) => self.partial(now, key, native_id, failure_of(answer)),
            Class::NotMade { .. } if self.has_collision_fallback(key, &answer) => {
                self.settle(now, key, Outcome::Collided { failure: failure_of(answer) });
            }
            // No earlier attempt can have created the existing object, so it is not ours.
            Class::NotMade { .. } if code_of(&answer) == Some(Code::AlreadyExists) => {
                let failed = Outcome::Failed { failure: failure_of(answer) };
                self.settle(now, key, if self.resolves(key) { Outcome::NoOp } else { failed });
            }
            Class::Transient => self.on_transient(now, key, failure_of(answer)),
            Class::NotMade { retriable } => {
                let certain = code_of(&answer) == Some(Code::InvalidRequest);
                self.not_made(now, key, retriable, certain, failure_of(answer));
            }
            Class::Refused if self.is_proof_of_absence(key, &answer) => {
                let failure = self.vanished(key, failure_of(answer));
                self.settle(now, key, Outcome::Failed { failure });
            }
            Class::Refused => {
                let certain = code_of(&answer) == Some(Code::InvalidRequest);
                self.not_made(now, key, false, certain, failure_of(answer));
            }
            // Without a token or a lookup, nothing can prove that the existing object is ours.
            Class::Ambiguous
                if code_of(&answer) == Some(Code::AlreadyExists)
                    && self.intent(key).is_some_and(|intent| intent.lookup == Lookup::None) =>
            {
                self.end_in_doubt(now, key, failure_of(answer));
            }
            Class::Ambiguous => {
                if matches!(answer, Answer::Lost { .. } | Answer::Failure { .. }) {
                    self.cut_off(now, key);
                }
                // `answered` tells a response of the provider from a call that was lost or timed out.
                let answered = !matches!(answer, Answer::Lost { .. } | Answer::Deadline);
                self.doubt(now, key, failure_of(answer), answered);
            }
        }
    }

    /// Adds the id of the object that is in a create's way to its failure, so that the user can import it. The provider
    /// may name it, or the declaration may determine it.
    fn name_existing(&self, key: TrackKey, mut answer: Answer) -> Answer {
        if let Answer::Failure { code: Code::AlreadyExists, failure, native_id } = &mut answer
            && self.kind(key) == IntentKind::Create
        {
            let declared = self.intent(key).and_then(|intent| match &intent.lookup {
                Lookup::ByNativeId(id) => Some(id),
                _ => None,
            });
            if let Some(id) = native_id.as_ref().or(declared)
                && let Some(meta) = failure.meta.get_or_insert_with(|| serde_json::json!({})).as_object_mut()
            {
                meta.insert("existing_id".to_owned(), id.as_str().into());
            }
        }
        answer
    }

    /// Whether a replacement failed with `ALREADY_EXISTS`, and the plan has a fallback step for that.
    fn has_collision_fallback(&self, key: TrackKey, answer: &Answer) -> bool {
        let in_doubt = self.facts.track(key).is_some_and(|track| track.in_doubt)
            && !self.names_replaced_object(key, answer);
        let is_fallback = |step: &Step| step.when == Condition::Collided(key.step);
        code_of(answer) == Some(Code::AlreadyExists) && !in_doubt && self.plan.steps.iter().any(is_fallback)
    }

    /// Whether an update's answer proves that its object is gone. A readable type is left to a read, because
    /// `NOT_FOUND` may concern something that the update refers to.
    fn is_proof_of_absence(&self, key: TrackKey, answer: &Answer) -> bool {
        let blind = self.called_capabilities(key).is_some_and(|capabilities| !capabilities.read);
        blind && self.kind(key) == IntentKind::Update && code_of(answer) == Some(Code::NotFound)
    }

    /// The failure of an update whose object is gone. `fold` recognises it by its code.
    fn vanished(&self, key: TrackKey, failure: Failure) -> Failure {
        let label = self.step(key.step).map_or("", |step| step.label.as_str());
        let message = format!(
            "`{label}` was deleted outside Formwork, and the next plan recreates it: {}",
            failure.message
        );
        Failure { code: Code::NotFound.as_str().to_owned(), message, meta: failure.meta }
    }

    /// Normalises an answer's native id. A failed update that names its own object left nothing behind, and a
    /// success without an id gets the one from the intent.
    fn normalize_id(&self, key: TrackKey, answer: Answer) -> Answer {
        let known = self.intent(key).and_then(|intent| intent.native_id.clone());
        match answer {
            Answer::Failure { code, failure, native_id: Some(named) }
                if known.as_ref() == Some(&named) && self.kind(key) == IntentKind::Update =>
            {
                Answer::Failure { code, failure, native_id: None }
            }
            Answer::Success { native_id: None, properties } => {
                Answer::Success { native_id: known, properties }
            }
            other => other,
        }
    }

    /// Handles the answer of a poll. An inconclusive poll is repeated; any other answer is treated as the
    /// call's.
    fn on_status(&mut self, now: Timestamp, key: TrackKey, answer: Answer) {
        let kind = self.kind(key);
        let outages = self.poll_outages.remove(&key).unwrap_or(0) + 1;
        match answer {
            answer if is_without_effect(&answer) => self.conclude(now, key, answer),
            // The target leads elsewhere, so no poll can be sent. A later operation resumes them.
            Answer::Lost { failure, unsent: true } if failure.code == ErrorCode::WrongCluster.as_str() => {
                self.end_in_doubt(now, key, failure);
            }
            Answer::Lost { .. } | Answer::Deadline | Answer::Failure { code: Code::Throttling, .. } => {
                self.poll_later(now, key);
            }
            // It may be the poll that failed, and not the call.
            Answer::Failure { code: Code::ServiceUnavailable, .. } if outages < self.attempts(key) => {
                self.poll_outages.insert(key, outages);
                self.poll_later(now, key);
            }
            Answer::InProgress { request_id, native_id } => {
                let known = self.intent(key).map(|intent| (&intent.request_id, &intent.native_id));
                // The journal needs a new entry only if the provider has changed the request id or named an object.
                let news = known.is_some_and(|(request, object)| {
                    request.as_deref() != Some(&request_id) || (native_id.is_some() && *object != native_id)
                });
                if news && !request_id.is_empty() {
                    self.accept(now, key, Answer::InProgress { request_id, native_id });
                } else {
                    self.poll_later(now, key);
                }
            }
            Answer::Failure { code, failure, native_id: Some(named) }
                if kind == IntentKind::Create && code != Code::AlreadyExists =>
            {
                self.partial_after_poll(now, key, named, code, failure);
            }
            Answer::Failure { code, failure, native_id: None }
                if kind == IntentKind::Create && code != Code::AlreadyExists =>
            {
                match self.intent(key).and_then(|intent| intent.native_id.clone()) {
                    Some(named) => self.partial_after_poll(now, key, named, code, failure),
                    // The provider accepted the create, but cannot report its outcome.
                    None if matches!(
                        code,
                        Code::NotFound | Code::ServiceUnavailable | Code::NotStabilized
                    ) =>
                    {
                        self.doubt(now, key, failure, true);
                    }
                    None => self.conclude(now, key, Answer::Failure { code, failure, native_id: None }),
                }
            }
            Answer::Failure { failure, .. } if kind != IntentKind::Create && failure.code == NOT_READY => {
                self.settle(now, key, Outcome::Uncertain { failure });
            }
            // After a poll by token, it may be the call that is not found, and not the object.
            Answer::Failure { code: Code::NotFound, failure, .. }
                if kind == IntentKind::Update || self.polls_by_token(key) =>
            {
                self.doubt(now, key, failure, true);
            }
            answer => self.conclude(now, key, answer),
        }
    }

    /// Journals that the provider has accepted the call and is still working on it, and schedules the next poll.
    fn accept(&mut self, now: Timestamp, key: TrackKey, answer: Answer) {
        let Answer::InProgress { request_id, native_id } = answer else { return };
        let Some(track) = self.facts.track(key) else { return };
        let attempt = Attempt { step: key.step, kind: self.kind(key), number: track.attempt };
        let poll_at = now.plus(self.limits.poll_millis);
        // A call that was already accepted keeps its first polling deadline.
        let deadline = match track.phase {
            Phase::Accepted { deadline, .. } => deadline,
            _ => now.plus(self.poll_limit(key)),
        };
        self.record(now, Entry::Accepted { attempt, request_id, native_id, poll_at, deadline });
        self.schedule.release_followers(&self.layout, key.step);
        let note = self.notes.get(&key).cloned();
        self.emit_waiting(now, key, None, note.as_deref().unwrap_or("in progress at the provider"));
        self.poll_later(now, key);
    }

    /// Reports the provider's progress note for an unfinished call, each time it changes.
    pub(crate) fn on_note(&mut self, now: Timestamp, call: CallId, note: &str) {
        let key = TrackKey::of(call.step, call.kind);
        let Some(track) = self.facts.track(key).filter(|track| track.attempt == call.attempt) else { return };
        let is_accepted = matches!(track.phase, Phase::Accepted { .. });
        if self.notes.insert(key, note.to_owned()).is_none_or(|before| before != note) && is_accepted {
            self.emit_waiting(now, key, None, note);
        }
    }

    /// Sets the timer for the next poll, which is due no later than the polling deadline.
    pub(crate) fn poll_later(&mut self, now: Timestamp, key: TrackKey) {
        self.set_live(now, key, Activity::PollPause);
        let Some(track) = self.facts.track(key) else { return };
        let mut at = now.plus(backoff::poll_pause(&self.limits, now.since(track.since)));
        if let Phase::Accepted { deadline, .. } = track.phase {
            at = at.min(deadline);
        }
        let timer = Timer { key: TimerKey::Poll(key.step, self.kind(key)), at };
        self.out.then.push(Act::SetTimer(timer));
    }

    /// Polls the status of an accepted call. Past the polling deadline, the call's outcome is in doubt instead.
    pub(crate) fn poll(&mut self, now: Timestamp, key: TrackKey) {
        let Some(track) = self.facts.track(key) else { return };
        let Phase::Accepted { request_id, deadline, .. } = &track.phase else { return };
        let request_id = request_id.clone();
        let deadline = *deadline;
        let attempt = track.attempt;
        if now >= deadline {
            self.take_live(key);
            self.doubt(now, key, crate::unready::unfinished(), true);
            return;
        }
        let Some(intent) = self.intent(key) else { return };
        let timeout = self.called_capabilities(key).map_or(0, |capabilities| capabilities.timeout_millis);
        let act = Act::Poll {
            call: CallId { step: key.step, kind: self.kind(key), attempt },
            type_name: intent.type_name.clone(),
            target: intent.target.clone(),
            request_id,
            native_id: intent.native_id.clone(),
            deadline: now.plus(timeout),
        };
        self.set_live(now, key, Activity::Polling);
        self.out.then.push(act);
    }

    /// Handles an answer that arrives after the step stopped waiting for it. Only a success counts.
    fn succeeded_late(&mut self, now: Timestamp, key: TrackKey, answer: Answer) {
        if self.intent(key).is_some() && self.class(key, &answer) == Class::Done {
            let answer = self.normalize_id(key, answer);
            self.succeed(now, key, answer);
        }
    }

    /// Handles a successful call: records the object as present after a create or update, and as absent after a delete.
    /// A delete is repeated if an earlier attempt may still take effect.
    fn succeed(&mut self, now: Timestamp, key: TrackKey, answer: Answer) {
        let is_not_found = code_of(&answer) == Some(Code::NotFound);
        let (native_id, properties) = match answer {
            Answer::Success { native_id, properties } => (native_id, properties),
            _ => (None, None),
        };
        let Some(intent) = self.intent(key) else { return };
        match (intent.kind, native_id.or_else(|| intent.native_id.clone())) {
            (IntentKind::Create | IntentKind::Update, Some(native_id)) => {
                // An update whose response still has a property that it was to remove leaves the object uncertain.
                match properties.as_ref().and_then(|answered| self.unremoved(key, &native_id, answered)) {
                    Some(failure) => self.settle(now, key, Outcome::Uncertain { failure }),
                    None => self.settle_present(now, key, native_id, properties),
                }
            }
            (_, Some(_)) => {
                let Some(native_id) = intent.native_id.clone() else { return };
                // An earlier attempt, or the call that is being polled, may have deleted it.
                let is_first_answer = intent.attempt == 1 && intent.request_id.is_none();
                let is_at_target = !intent.target.name.as_str().is_empty();
                match self.delete_may_land_until(now, key) {
                    Some(until) => self.delete_again(now, key, until),
                    None if is_not_found && is_first_answer && is_at_target && !key.undo => {
                        self.settle_not_found(now, key.step, native_id);
                    }
                    None => self.settle(now, key, Outcome::Absent { native_id }),
                }
            }
            // Every intent but a create's names its object.
            (_, None) => {}
        }
    }

    /// Records that the call took effect and that the row now has this object. If it had a different object, that one
    /// is deposed, to be deleted later.
    pub(crate) fn settle_present(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        native_id: NativeId,
        properties: Option<Stored>,
    ) {
        let Some(intent) = self.intent(key) else { return };
        let has_response = properties.is_some();
        let mut object = object_of(intent, native_id, properties, Certainty::Certain);
        if let Some(step) = self.step(key.step) {
            let was_seen = has_response && self.is_whole(&object);
            self.note_unset(step, &mut object, was_seen);
        }
        let deposes = self.replaces(key, &object);
        self.settle(now, key, Outcome::Present { object: Box::new(object), deposes });
    }

    /// Whether a step's object replaces the row's current one. A create never does: it is planned, and
    /// guarded, only if the row's object is gone. Nor does an update that renames the object.
    pub(crate) fn replaces(&self, key: TrackKey, object: &Object) -> bool {
        let before = self.row_of(key.step).and_then(|row| row.current.as_ref());
        let replaces =
            self.step(key.step).is_some_and(|step| step.action != Action::Create && !self.may_rename(step));
        replaces && before.is_some_and(|before| !is_same_object(before, object))
    }

    /// Whether a step is an update that keeps its object even if it returns another native id.
    pub(crate) fn may_rename(&self, step: &Step) -> bool {
        step.action == Action::Update
            && self
                .pinned(&step.type_name)
                .is_some_and(|pinned| can_rename(&pinned.schema, &pinned.capabilities))
    }

    /// Handles a call that had no effect. An earlier attempt with an unknown outcome may still have had one.
    ///
    /// `certain` means that the request itself was rejected as invalid. For a create with a token this covers
    /// earlier attempts too, because the provider would otherwise have returned their result.
    pub(crate) fn not_made(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        retriable: bool,
        certain: bool,
        failure: Failure,
    ) {
        let resolves = self.resolves(key);
        let in_doubt = resolves || self.facts.track(key).is_some_and(|track| track.in_doubt);
        let creates = self.kind(key) == IntentKind::Create;
        let certain = certain && creates && self.intent(key).is_some_and(|own| own.lookup == Lookup::Token);
        if in_doubt && retriable && !creates {
            self.repeat_change(now, key, failure);
        } else if in_doubt && creates && !certain {
            self.doubt(now, key, failure, true);
        } else if in_doubt && !certain {
            self.end_in_doubt(now, key, failure);
        } else if retriable && self.has_attempt_left(key, failure.asked_attempts()) && !self.is_stopped(key) {
            self.back_off(now, key, failure);
        } else if resolves {
            self.settle(now, key, Outcome::NoOp);
        } else {
            self.settle(now, key, Outcome::Failed { failure });
        }
    }

    /// Whether there is an attempt left.
    pub(crate) fn may_try_again(&self, key: TrackKey) -> bool {
        self.has_attempt_left(key, 0)
    }

    /// Whether there is an attempt left of those that the type allows, or of the `asked` ones.
    fn has_attempt_left(&self, key: TrackKey, asked: u32) -> bool {
        let made = self.facts.track(key).map_or(0, |track| track.calls.max(track.retries + 1));
        !self.restored && made < self.attempts(key).max(asked)
    }
}

/// Whether a call of this kind deletes an object.
fn deletes(kind: IntentKind) -> bool {
    matches!(kind, IntentKind::Delete | IntentKind::Cleanup | IntentKind::Undo)
}

/// The object that results from an intent's call.
pub(crate) fn object_of(
    intent: &OpenIntent,
    native_id: NativeId,
    properties: Option<Stored>,
    certainty: Certainty,
) -> Object {
    Object {
        native_id,
        type_name: intent.type_name.clone(),
        target: intent.target.clone(),
        deletion_policy: intent.deletion_policy,
        sent: intent.sent.clone(),
        echo: properties.unwrap_or_else(|| intent.sent.clone()),
        observed: None,
        drifted_since: None,
        kept_marks: std::collections::BTreeMap::new(),
        unset: Vec::new(),
        certainty,
    }
}

fn code_of(answer: &Answer) -> Option<Code> {
    match answer {
        Answer::Failure { code, .. } => Some(*code),
        _ => None,
    }
}

/// The failure to report for an unsuccessful answer.
fn failure_of(answer: Answer) -> Failure {
    match answer {
        Answer::Failure { failure, .. } | Answer::Lost { failure, .. } => failure,
        Answer::Deadline => Failure::new(WireCode::RequestTimeout, "The provider did not respond in time."),
        Answer::Success { .. } => {
            Failure::new(WireCode::InternalError, "The provider reported success without a native id.")
        }
        Answer::InProgress { .. } => Failure::new(
            WireCode::InternalError,
            "The provider reported the call as in progress without a request id to poll.",
        ),
    }
}
