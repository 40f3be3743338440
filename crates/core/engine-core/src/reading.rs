//! Handles the result of a read that precedes or replaces a call.
//!
//! A guard's *baseline* is the fingerprint of the object as the plan read it.

use crate::durable_state::{OutcomeKind, TrackKey};
use crate::live::Activity;
use crate::operation::Operation;
use crate::step::{adopted, drifted};
use crate::step_properties::ResolvedProperties;
use crate::{Act, ReadAnswer, Timer, TimerKey};
use formwork_core_model::reserved::EXISTED;
use formwork_core_model::{
    Action, Attempt, Entry, Event, Failure, Guard, NativeId, OperationErrorCode as Code, Outcome, Path, Plan,
    RetryRule, Step, StepId, Stored, Timestamp, WireCode,
};
use formwork_planner::{ContentChange, Reread};
use std::sync::Arc;

impl Operation {
    /// Passes the result of a read to the handler that is waiting for it: the review of an unanswered delete or update,
    /// or the check of a step's guard. A result that nothing waits for is ignored.
    pub(crate) fn on_read(&mut self, now: Timestamp, step: StepId, answer: ReadAnswer) {
        let key = TrackKey::forward(step);
        for key in [key, TrackKey { step, undo: true }] {
            if matches!(self.state(key), Some(Activity::Reviewing)) && self.is_withheld_delete(key) {
                return self.on_withheld_delete_read(now, key, &answer);
            }
        }
        if matches!(self.state(key), Some(Activity::Reviewing)) {
            if crate::restored::deletes(self.kind(key)) {
                return self.on_delete_reviewed(now, key, &answer);
            }
            return self.on_reviewed(now, key, answer);
        }
        if !matches!(self.state(key), Some(Activity::Reading(_))) {
            return;
        }
        let plan = Arc::clone(&self.plan);
        let Some(step) = plan.step(step) else { return };
        let Some(Activity::Reading(prepared)) = self.take_live(key) else { return };
        match answer {
            ReadAnswer::Present { properties, mark } => {
                let object = self.row_for(&step.row).and_then(|row| row.current.as_ref());
                let sent = object.map(|object| &object.sent);
                let reread = Reread { seen: &properties, mark: &mark, sent, sending: Some(&prepared.sent) };
                let moved = self.has_drifted(step, reread) || self.loses_new_content(step, &properties);
                self.on_object_present(now, &plan, step, *prepared, properties, moved);
            }
            ReadAnswer::Gone | ReadAnswer::Failed { code: Some(Code::NotFound), .. } => {
                self.on_object_gone(now, &plan, step, *prepared);
            }
            ReadAnswer::Failed { .. } if self.is_idle(step, &prepared) => {
                self.settle(now, key, Outcome::NoOp);
            }
            // The plan promised this delete without a read, so a destroy works even if reads do not.
            ReadAnswer::Failed { .. } if is_unconditional_delete(step) => {
                self.request_call(now, &plan, step, *prepared);
            }
            ReadAnswer::Failed { code, failure } => self.read_failed(now, step, code, failure),
        }
    }

    /// Whether a step would overwrite a content that somebody has changed since its plan was made.
    fn loses_new_content(&self, step: &Step, seen: &Stored) -> bool {
        let object = self.row_for(&step.row).and_then(|row| row.current.as_ref());
        // The delete of a replacement has neither the plan's read nor the declaration.
        let step = if step.action == (Action::Delete { replacing: true }) {
            let replaces = |other: &&Step| other.row == step.row && other.action == Action::Replace;
            self.plan.steps.iter().skip(step.id.index()).find(replaces).unwrap_or(step)
        } else {
            step
        };
        let Some((object, planned)) = object.zip(step.before.as_ref()) else { return false };
        if *planned == object.sent {
            return false;
        }
        let has_written_type = |other: &Step| {
            other.type_name == step.type_name && self.facts.steps[other.id.index()].forward.calls > 0
        };
        ContentChange::find(&self.hints, object, seen).iter().any(|change| {
            let may_be_own = change.is_shared() && self.plan.steps.iter().any(has_written_type);
            !may_be_own && planned.at(&change.path) != seen.at(&change.path) && change.is_lost_by(step)
        })
    }

    /// Continues a step whose object was read as `seen`. `moved` means that it has changed since the plan was made.
    fn on_object_present(
        &mut self,
        now: Timestamp,
        plan: &Plan,
        step: &Step,
        mut prepared: ResolvedProperties,
        seen: Stored,
        moved: bool,
    ) {
        let key = TrackKey::forward(step.id);
        match &step.action {
            Action::Create if step.recreates_lost() => self.settle(now, key, Outcome::NoOp),
            Action::Create => {
                let failure = drifted(step, "it was missing at the last read, but exists again");
                self.settle(now, key, Outcome::Failed { failure });
            }
            Action::Adopt { .. } if moved => {
                let failure = drifted(step, "it was changed outside Formwork since the plan was made");
                self.settle(now, key, Outcome::Failed { failure });
            }
            Action::Adopt { native_id } => {
                let mut object = adopted(step, native_id, seen.clone());
                // No member of a co-owned collection is ours before it is declared.
                if let Some(pinned) = self.pinned(&step.type_name) {
                    object.sent = formwork_planner::without_foreign(&pinned.schema, &seen, &[]).into_owned();
                }
                object.observed = Some((seen, now));
                self.settle(now, key, Outcome::Recorded { object: Some(Box::new(object)) });
            }
            Action::Read => {
                let current = self.row_for(&step.row).and_then(|row| row.current.clone());
                let object = current.map(|mut object| {
                    object.observed = Some((seen, now));
                    Box::new(object)
                });
                self.settle(now, key, Outcome::Recorded { object });
            }
            _ if moved && self.is_idle(step, &prepared) => {
                self.settle(now, key, Outcome::NoOp);
            }
            _ if moved => {
                let failure = drifted(step, "it was changed outside Formwork since the plan was made");
                self.settle(now, key, Outcome::Failed { failure });
            }
            _ => {
                prepared.observed = Some(seen);
                self.request_call(now, plan, step, prepared);
            }
        }
    }

    /// Handles an object that no longer exists. Deletes are idempotent, so a delete succeeds; any other step has
    /// drifted.
    fn on_object_gone(&mut self, now: Timestamp, plan: &Plan, step: &Step, prepared: ResolvedProperties) {
        if step.action == Action::Create {
            return self.request_call(now, plan, step, prepared);
        }
        if self.is_idle(step, &prepared) {
            return self.settle(now, TrackKey::forward(step.id), Outcome::NoOp);
        }
        if step.action == Action::Replace && (self.must_reread(step) || self.has_overwritten_beside(step)) {
            return self.request_call(now, plan, step, prepared);
        }
        let outcome = match (&step.action, self.object_to_delete(step)) {
            (Action::Delete { .. } | Action::Cleanup { .. }, Some(native_id)) => {
                return self.settle_not_found(now, step.id, native_id);
            }
            (Action::Adopt { .. } | Action::Read, _) => Outcome::Failed {
                failure: Failure::new(
                    WireCode::ResourceNotFound,
                    format!("`{}` does not exist.", step.label),
                ),
            },
            _ if self.must_reread(step) => self.outcome_of_loss(step),
            _ => Outcome::Failed { failure: drifted(step, "it was deleted outside Formwork") },
        };
        self.settle(now, TrackKey::forward(step.id), outcome);
    }

    /// Whether this operation has overwritten an object at a step's target. A create may take the name that a create-first
    /// replacement gives up, and its old object is then gone without any drift.
    fn has_overwritten_beside(&self, step: &Step) -> bool {
        let has_overwritten = |other: &Step| {
            let ending = self.facts.steps.get(other.id.index()).and_then(|facts| facts.forward.ending());
            let object = self.row_for(&other.row).and_then(|row| row.current.as_ref());
            ending.is_some_and(|ending| ending.how == OutcomeKind::Present)
                && object.and_then(|object| object.echo.at(&Path::of([EXISTED])))
                    == Some(Stored::Plain(true.into()))
        };
        let creates_beside = |other: &&Step| {
            matches!(other.action, Action::Create | Action::Replace) && other.target.name == step.target.name
        };
        self.plan.steps.iter().filter(creates_beside).any(has_overwritten)
    }

    /// Ends a delete or a cleanup whose object was gone already.
    pub(crate) fn settle_not_found(&mut self, now: Timestamp, step: StepId, native_id: NativeId) {
        let is_removed =
            self.step(step).is_some_and(|step| step.action == Action::Delete { replacing: false });
        let reported = self.out.events.len();
        self.settle(now, TrackKey::forward(step), Outcome::Absent { native_id });
        // The object may only be out of sight, as on a volume that is not mounted, so this is not reported as a delete.
        if is_removed && let Some(event) = self.out.events.get_mut(reported) {
            event.note = Some(format!("{} the object was not found", Event::SHARED));
        }
    }

    /// Retries a read that failed temporarily, if the type and the limits allow that. Otherwise fails the step.
    fn read_failed(&mut self, now: Timestamp, step: &Step, code: Option<Code>, failure: Failure) {
        let key = TrackKey::forward(step.id);
        let is_transient = match code {
            None => true,
            Some(code) => matches!(
                code,
                Code::Throttling | Code::ServiceUnavailable | Code::InternalFailure | Code::NotStabilized
            ),
        };
        let allowed = self.capabilities(step).is_some_and(|found| found.retry == RetryRule::ByCode);
        if is_transient && allowed && self.may_try_again(key) && !self.is_stopped(key) {
            self.back_off(now, key, failure);
        } else {
            self.settle(now, key, Outcome::Failed { failure });
        }
    }

    /// Schedules the next attempt of a step or its undo, after a back-off.
    pub(crate) fn back_off(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        let at = self.next_attempt(now, key, &failure);
        self.schedule_retry(now, key, at, failure, false, "waiting for the next attempt");
    }

    /// Repeats a successful delete at `at`, because an earlier, unanswered call may still take effect. The
    /// delete counts as done only once no earlier call can follow it.
    pub(crate) fn delete_again(&mut self, now: Timestamp, key: TrackKey, at: Timestamp) {
        let failure = Failure::new(
            WireCode::OutcomeUnknown,
            "An earlier delete call got no response and may still take effect.",
        );
        self.schedule_retry(now, key, at, failure, true, "waiting until no earlier call can take effect");
    }

    /// Journals that the next attempt is due at `at`, and sets its timer. `in_doubt` is whether an earlier attempt may
    /// have had an effect; `why` is the note that users see.
    pub(crate) fn schedule_retry(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        at: Timestamp,
        failure: Failure,
        in_doubt: bool,
        why: &str,
    ) {
        let Some(track) = self.facts.track(key) else { return };
        let attempt = Attempt { step: key.step, kind: self.kind(key), number: track.attempt };
        self.record(now, Entry::RetryAt { attempt, at, failure: failure.clone(), in_doubt });
        self.set_live(now, key, Activity::Backoff);
        self.emit_waiting(now, key, Some(failure), why);
        let timer = Timer { key: TimerKey::Retry(key.step, attempt.kind), at };
        self.out.then.push(Act::SetTimer(timer));
    }
}

/// Whether a step is a delete whose plan recorded no fingerprint of the object.
fn is_unconditional_delete(step: &Step) -> bool {
    matches!(step.action, Action::Delete { .. })
        && matches!(step.guard, Guard::Unchanged { baseline: None, .. })
}
