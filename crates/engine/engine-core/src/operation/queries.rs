//! Handles the queries that precede or replace a call: the search for other owners, the read of the object, and the
//! provider's opinion.

use super::Operation;
use crate::durable_state::TrackKey;
use crate::live::{Activity, PendingCall};
use crate::provider::unapproved;
use crate::step_outcome::{adopted, drifted, recorded};
use crate::step_properties::ResolvedProperties;
use crate::{
    Act, AskAnswer, OtherOwner, OwnerQuery, ReadAnswer, may_be_shared, one_owner, reading, reread, restored,
    step_object,
};
use formwork_core_model::{
    Action, ErrorCode, Failure, Guard, NativeId, OperationErrorCode as Code, Outcome, Path, Plan, Row, Step,
    StepId, Stored, Timestamp, with_value,
};
use formwork_planner::Reread;
use std::sync::Arc;

impl Operation {
    /// Starts the search for other owners of an object. Returns `false` if there can be none.
    pub(super) fn find_owners(&mut self, now: Timestamp, key: TrackKey, native_id: &NativeId) -> bool {
        let step = self
            .progress
            .step(key.step)
            .filter(|step| self.progress.pinned(&step.type_name).is_some_and(may_be_shared));
        let Some(row) = step.map(|step| self.progress.row_id(&step.row)) else { return false };
        let query =
            OwnerQuery { step: key.step, kind: self.progress.kind(key), row, native_id: native_id.clone() };
        self.wait_on(now, key, Activity::FindingOwners(native_id.clone()), Act::FindOwners(query));
        true
    }

    /// Continues a delete after the search for other owners. The object is forgotten if another row certainly has it.
    /// The step fails if another row may have it and is not being deleted too. Otherwise the delete goes ahead.
    pub(super) fn on_owners(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        found: Result<Vec<OtherOwner>, Failure>,
    ) {
        let Some(Activity::FindingOwners(native_id)) = self.live.state(key) else { return };
        let native_id = native_id.clone();
        let plan = Arc::clone(&self.progress.plan);
        let Some(step) = plan.step(key.step) else { return };
        let mut others = match found {
            Ok(others) => others,
            // The search before an undo also finds the contents that keep a container.
            Err(failure) if failure.code == ErrorCode::UnmanagedContents.as_str() => {
                return self.settle(now, key, Outcome::Skipped { failure });
            }
            Err(failure) => return self.settle(now, key, Outcome::Failed { failure }),
        };
        others.retain(|other| one_owner::still_has(&self.progress, other));
        if let Some(other) = others.iter().find(|other| other.is_certain) {
            self.forget_shared(now, key, step, native_id, other);
        } else if let Some(other) =
            others.iter().find(|other| !one_owner::also_deletes(&self.progress, key, &other.row))
        {
            let (message, hint) = other.doubt(step);
            let code = ErrorCode::SharedObject.as_str().to_owned();
            let failure =
                Failure { code, message: format!("{message}. Nothing was deleted; {hint}."), meta: None };
            self.settle(now, key, Outcome::Failed { failure });
        } else if key.undo {
            self.request_permit(now, key, PendingCall::Delete(native_id));
        } else {
            self.live.take(key);
            self.read_or_request_call(now, &plan, step);
        }
    }

    /// Takes the object from the step's row without a call.
    fn forget_shared(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        step: &Step,
        native_id: NativeId,
        other: &OtherOwner,
    ) {
        let outcome = match step.action {
            // The row stays, as it does after the delete, and its next step creates the new object.
            Action::Delete { replacing: true } => Outcome::Absent { native_id },
            Action::Cleanup { .. } => Outcome::Kept { native_id },
            _ => Outcome::Forgotten,
        };
        self.settle_undeleted(now, key, outcome, &format!("{} has the same object", other.name));
    }

    /// Passes the result of a read to the handler that is waiting for it: the review of an unanswered delete or update,
    /// or the check of a step's guard. A result that nothing waits for is ignored.
    pub(super) fn on_read(&mut self, now: Timestamp, step: StepId, answer: ReadAnswer) {
        let key = TrackKey::forward(step);
        for key in [key, TrackKey { step, undo: true }] {
            if matches!(self.live.state(key), Some(Activity::Reviewing))
                && self.recovery.is_withheld_delete(&self.progress, key)
            {
                return self.on_withheld_delete_read(now, key, &answer);
            }
        }
        if matches!(self.live.state(key), Some(Activity::Reviewing)) {
            if restored::deletes(self.progress.kind(key)) {
                return self.on_delete_reviewed(now, key, &answer);
            }
            return self.on_reviewed(now, key, answer);
        }
        if !matches!(self.live.state(key), Some(Activity::Reading(_))) {
            return;
        }
        let plan = Arc::clone(&self.progress.plan);
        let Some(step) = plan.step(step) else { return };
        let Some(Activity::Reading(prepared)) = self.live.take(key) else { return };
        match answer {
            ReadAnswer::Present { properties, fingerprint } => {
                let object = self.progress.current(&step.row);
                let sent = object.map(|object| &object.sent);
                let reread = Reread {
                    seen: &properties,
                    fingerprint: &fingerprint,
                    sent,
                    sending: Some(&prepared.sent),
                };
                let moved = reread::has_drifted(&self.progress, step, reread)
                    || reading::loses_new_content(&self.progress, &self.hints, step, &properties);
                self.on_object_present(now, &plan, step, *prepared, properties, moved);
            }
            ReadAnswer::Gone | ReadAnswer::Failed { code: Some(Code::NotFound), .. } => {
                self.on_object_gone(now, &plan, step, *prepared);
            }
            ReadAnswer::Failed { .. } if self.values().is_idle(step, &prepared) => {
                self.settle(now, key, Outcome::NoOp);
            }
            // The plan promised this delete without a read, so a destroy works even if reads do not.
            ReadAnswer::Failed { .. } if is_unconditional_delete(step) => {
                self.request_call(now, &plan, step, *prepared);
            }
            ReadAnswer::Failed { code, failure } => self.read_failed(now, step, code, failure),
        }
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
            Action::Adopt { .. } if moved => self.settle(now, key, changed_outside(step)),
            Action::Adopt { native_id } => {
                let mut object = adopted(step, native_id, seen.clone());
                // No member of a co-owned collection is ours before it is declared.
                if let Some(pinned) = self.progress.pinned(&step.type_name) {
                    object.sent = formwork_planner::without_foreign(&pinned.schema, &seen, &[]).into_owned();
                    // Nor is a default, or a plan after a failed import would take it for one that the source has dropped.
                    for (name, property) in &pinned.schema.properties {
                        if property.hint.has_provider_default
                            && !property.hint.create_only
                            && !pinned.abilities.plans
                        {
                            object.sent = with_value(&object.sent, &Path::of([name]), None);
                        }
                    }
                }
                object.observed = Some((seen, now));
                self.settle(now, key, Outcome::Recorded { object: Some(Box::new(object)) });
            }
            Action::Read => {
                let current = self.progress.current(&step.row).cloned();
                let object = current.map(|mut object| {
                    object.observed = Some((seen, now));
                    Box::new(object)
                });
                self.settle(now, key, Outcome::Recorded { object });
            }
            _ if moved && self.values().is_idle(step, &prepared) => {
                self.settle(now, key, Outcome::NoOp);
            }
            _ if moved => self.settle(now, key, changed_outside(step)),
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
        if self.values().is_idle(step, &prepared) {
            return self.settle(now, TrackKey::forward(step.id), Outcome::NoOp);
        }
        if step.action == Action::Replace
            && (reread::must_reread(&self.progress, step)
                || reading::has_overwritten_beside(&self.progress, step))
        {
            return self.request_call(now, plan, step, prepared);
        }
        let outcome = match (&step.action, step_object::to_delete(&self.progress, step)) {
            (Action::Delete { .. } | Action::Cleanup { .. }, Some(native_id)) => {
                return self.settle_not_found(now, step.id, native_id);
            }
            (Action::Adopt { .. } | Action::Read, _) => Outcome::Failed {
                failure: Failure::new(
                    ErrorCode::ResourceNotFound,
                    format!("`{}` does not exist.", step.label),
                ),
            },
            _ if reread::must_reread(&self.progress, step) => reread::outcome_of_loss(&self.progress, step),
            _ => Outcome::Failed { failure: drifted(step, "it was deleted outside Formwork") },
        };
        self.settle(now, TrackKey::forward(step.id), outcome);
    }

    /// Asks the provider what sending the properties would change in `object`. Without an object, reads a data source.
    pub(super) fn ask_provider(
        &mut self,
        now: Timestamp,
        step: &Step,
        prepared: ResolvedProperties,
        object: Option<(NativeId, Stored)>,
    ) {
        let call = self.call_builder().ask_call(now, step, &prepared, object);
        self.wait_on(
            now,
            TrackKey::forward(step.id),
            Activity::Asking(Box::new(prepared)),
            Act::Ask(Box::new(call)),
        );
    }

    /// Handles the provider's answer to a question. Stores a data source's values, records an object that needs no
    /// change, fails the step if the change exceeds the approved plan, or else goes on to the call.
    pub(super) fn on_asked(&mut self, now: Timestamp, step: StepId, answer: AskAnswer) {
        let key = TrackKey::forward(step);
        let plan = Arc::clone(&self.progress.plan);
        let Some(step) = plan.step(step) else { return };
        if !matches!(self.live.state(key), Some(Activity::Asking(_))) {
            return;
        }
        let Some(Activity::Asking(prepared)) = self.live.take(key) else { return };
        // An object that is not ready gets its update even if nothing would change.
        let waits =
            step.action == Action::Update && self.progress.row_for(&step.row).is_some_and(Row::is_unready);
        let outcome = match answer {
            AskAnswer::Data(values) => return self.keep_data(now, step, *prepared, values),
            AskAnswer::Failed(failure) => Outcome::Failed { failure },
            AskAnswer::Opinion { changes, replaces: false } if changes.is_empty() && !waits => {
                Outcome::Recorded {
                    object: self.progress.row_for(&step.row).and_then(|row| recorded(step, row, &prepared)),
                }
            }
            // The plan could not show what the replacement of another object would take from this one.
            AskAnswer::Opinion { replaces: false, .. } if reread::may_repair(&self.progress, step) => {
                return self.request_permit(now, key, PendingCall::Send(*prepared));
            }
            AskAnswer::Opinion { changes, replaces } => match unapproved(step, &changes, replaces) {
                Some(why) => Outcome::Failed { failure: drifted(step, &why) },
                None => return self.request_permit(now, key, PendingCall::Send(*prepared)),
            },
        };
        self.settle(now, key, outcome);
    }
}

fn changed_outside(step: &Step) -> Outcome {
    Outcome::Failed { failure: drifted(step, "it was changed outside Formwork since the plan was made") }
}

/// Whether a step is a delete whose plan recorded no fingerprint of the object.
fn is_unconditional_delete(step: &Step) -> bool {
    matches!(step.action, Action::Delete { .. })
        && matches!(step.guard, Guard::Unchanged { baseline: None, .. })
}
