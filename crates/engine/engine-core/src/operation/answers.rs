//! Handles a provider's answer to a call or a poll: finishes the step, polls, retries or starts a lookup.

use super::Operation;
use crate::answer::{code_of, failure_of};
use crate::classify::is_without_effect;
use crate::durable_state::{OutcomeKind, Phase, TrackKey};
use crate::{Answer, CallId, Class, NOT_READY, answer, unknown_outcome};
use formwork_core_model::{ErrorCode, IntentKind, Lookup, OperationErrorCode as Code, Outcome, Timestamp};

impl Operation {
    /// Handles an answer according to its step's phase. An earlier attempt's answer counts only if it reports
    /// success. Answers to a finished step are ignored, except for a success that resolves an unknown
    /// outcome.
    pub(super) fn on_answer(&mut self, now: Timestamp, call: CallId, answer: Answer) {
        let key = TrackKey::from_intent(call.step, call.kind);
        let Some(track) = self.progress.facts.track(key) else { return };
        if self.progress.kind(key) != call.kind || call.attempt > track.attempt {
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
            Phase::Calling if !late && self.live.is_checking(key) => {}
            Phase::Calling if !late => self.conclude(now, key, answer),
            Phase::Accepted { .. } if !late => self.on_status(now, key, answer),
            Phase::Doubtful { .. } if !late => {
                if !matches!(answer::class(&self.progress, key, &answer), Class::Ambiguous | Class::Transient)
                {
                    self.conclude(now, key, answer);
                }
            }
            _ => self.succeeded_late(now, key, answer),
        }
    }

    /// Handles the answer of the current attempt according to its class: settles the step, polls, retries or records a
    /// doubt.
    fn conclude(&mut self, now: Timestamp, key: TrackKey, answer: Answer) {
        let answer =
            answer::name_existing(&self.progress, key, answer::normalize_id(&self.progress, key, answer));
        if code_of(&answer) == Some(Code::AlreadyExists) && self.release_taken_over(now, key) {
            return;
        }
        let certain = code_of(&answer) == Some(Code::InvalidRequest);
        match answer::class(&self.progress, key, &answer) {
            Class::Done => self.succeed(now, key, answer),
            Class::Poll => self.accept(now, key, answer),
            Class::Partial(native_id) => self.partial(now, key, native_id, failure_of(answer)),
            Class::NotMade { .. } if answer::has_collision_fallback(&self.progress, key, &answer) => {
                self.settle(now, key, Outcome::Collided { failure: failure_of(answer) });
            }
            // No earlier attempt can have created the existing object, so it is not ours.
            Class::NotMade { .. } if code_of(&answer) == Some(Code::AlreadyExists) => {
                let failed = Outcome::Failed { failure: failure_of(answer) };
                self.settle(now, key, if self.progress.resolves(key) { Outcome::NoOp } else { failed });
            }
            Class::Transient => self.on_transient(now, key, failure_of(answer)),
            Class::NotMade { retriable } => self.not_made(now, key, retriable, certain, failure_of(answer)),
            Class::Refused if answer::is_proof_of_absence(&self.progress, key, &answer) => {
                let failure = answer::vanished(&self.progress, key, failure_of(answer));
                self.settle(now, key, Outcome::Failed { failure });
            }
            Class::Refused => self.not_made(now, key, false, certain, failure_of(answer)),
            // Without a token or a lookup, nothing can prove that the existing object is ours.
            Class::Ambiguous
                if code_of(&answer) == Some(Code::AlreadyExists)
                    && self.progress.intent(key).is_some_and(|intent| intent.lookup == Lookup::None) =>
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

    /// Handles the answer of a poll. An inconclusive poll is repeated; any other answer is treated as the
    /// call's.
    fn on_status(&mut self, now: Timestamp, key: TrackKey, answer: Answer) {
        let kind = self.progress.kind(key);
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
            Answer::Failure { code: Code::ServiceUnavailable, .. }
                if outages < self.retry_rules().attempts(key) =>
            {
                self.poll_outages.insert(key, outages);
                self.poll_later(now, key);
            }
            Answer::InProgress { request_id, native_id } => {
                let known = self.progress.intent(key).map(|intent| (&intent.request_id, &intent.native_id));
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
                match self.progress.intent(key).and_then(|intent| intent.native_id.clone()) {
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
                if kind == IntentKind::Update || self.recovery.polls_by_token(&self.progress, key) =>
            {
                self.doubt(now, key, failure, true);
            }
            answer => self.conclude(now, key, answer),
        }
    }

    /// Handles an answer that arrives after the step stopped waiting for it. Only a success counts.
    fn succeeded_late(&mut self, now: Timestamp, key: TrackKey, answer: Answer) {
        if self.progress.intent(key).is_some() && answer::class(&self.progress, key, &answer) == Class::Done {
            let answer = answer::normalize_id(&self.progress, key, answer);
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
        let Some(intent) = self.progress.intent(key) else { return };
        match (intent.kind, native_id.or_else(|| intent.native_id.clone())) {
            (IntentKind::Create | IntentKind::Update, Some(native_id)) => {
                // An update whose response still has a property that it was to remove leaves the object uncertain.
                match properties
                    .as_ref()
                    .and_then(|answered| self.values().unremoved(key, &native_id, answered))
                {
                    Some(failure) => self.settle(now, key, Outcome::Uncertain { failure }),
                    None => self.settle_present(now, key, native_id, properties),
                }
            }
            (_, Some(_)) => {
                let Some(native_id) = intent.native_id.clone() else { return };
                // An earlier attempt, or the call that is being polled, may have deleted it.
                let is_first_answer = intent.attempt == 1 && intent.request_id.is_none();
                let is_at_target = !intent.target.name.as_str().is_empty();
                match unknown_outcome::delete_may_land_until(&self.progress, now, key) {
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

    /// Ends an undo whose delete was answered with `ALREADY_EXISTS`. For a provider that plans, this says that the create
    /// took over an object, which stays. Returns `false` for any other call.
    fn release_taken_over(&mut self, now: Timestamp, key: TrackKey) -> bool {
        let step = self.progress.step(key.step);
        if !key.undo || !step.is_some_and(|step| self.progress.abilities(&step.type_name).plans) {
            return false;
        }
        self.settle_undeleted(now, key, Outcome::Forgotten, "the object existed before this operation");
        true
    }
}

/// Whether a call of this kind deletes an object.
fn deletes(kind: IntentKind) -> bool {
    matches!(kind, IntentKind::Delete | IntentKind::Cleanup | IntentKind::Undo)
}
