//! Starts a step, and takes it as far as the request for its call.

use super::Operation;
use crate::durable_state::TrackKey;
use crate::live::{Activity, PendingCall};
use crate::step_outcome::{adopted, drifted};
use crate::step_properties::ResolvedProperties;
use crate::{Act, reading, step_object};
use formwork_core_model::{
    Action, Certainty, ErrorCode, Failure, NativeId, Object, Outcome, Plan, Step, StepId, Stored, Timestamp,
};
use formwork_planner::data_id;
use std::sync::Arc;

impl Operation {
    /// Starts a scheduled step, or queues it if its row is busy.
    pub(super) fn begin(&mut self, now: Timestamp, id: StepId) {
        let plan = Arc::clone(&self.progress.plan);
        let Some(step) = plan.step(id) else { return };
        if let Some(failure) = self.blocked_by_other_stack(step) {
            self.settle(now, TrackKey::forward(id), Outcome::Skipped { failure });
            return;
        }
        let row = self.progress.row_id(&step.row);
        if self.row_locks.is_locked(&row) {
            self.row_locks.wait_for(row, id);
            return;
        }
        // The creates and the deletes of a type do not run together. A step that must wait is queued again later.
        if !self.schedule.turns.take(&self.progress, step) {
            return;
        }
        self.row_locks.lock(row, id);
        self.schedule.begin(&self.progress.layout, id);
        self.execute(now, &plan, step);
    }

    /// The reason to skip a step that depends on another stack, if that stack has stopped.
    fn blocked_by_other_stack(&self, step: &Step) -> Option<Failure> {
        let own = self.progress.layout.stack_of(step.id);
        let others = step.after_steps.iter().filter(|on| self.progress.plan.step(**on).is_some());
        let lost = others
            .map(|on| (*on, self.progress.layout.stack_of(*on)))
            .find(|(_, at)| *at != own && self.stopped[*at]);
        lost.map(|(on, _)| self.progress.skip_reason(on))
    }

    /// Executes a step up to the point where it must wait for a permit or an answer.
    pub(super) fn execute(&mut self, now: Timestamp, plan: &Plan, step: &Step) {
        let key = TrackKey::forward(step.id);
        if self.progress.row_for(&step.row).is_none() {
            let failure = Failure::new(ErrorCode::InternalError, "The ledger has no row for the step.");
            self.settle(now, key, Outcome::Failed { failure });
            return;
        }
        let removes_object = matches!(step.action, Action::Delete { .. } | Action::Forget);
        if removes_object && let Some(failure) = self.refusal(step) {
            self.settle(now, key, Outcome::Failed { failure });
            return;
        }
        match &step.action {
            Action::Read | Action::Record
                if step.inputs.is_some() && self.progress.abilities(&step.type_name).data_source =>
            {
                self.read_data(now, step);
            }
            Action::NoOp => self.settle(now, key, Outcome::NoOp),
            Action::Edit { role } => {
                let outcome = self.edits.outcome(&self.progress, step, role, self.refusal(step));
                self.settle(now, key, outcome);
            }
            Action::Forget => self.settle(now, key, Outcome::Forgotten),
            Action::Rename { .. } => self.settle(now, key, Outcome::Recorded { object: None }),
            Action::Adopt { native_id } => self.adopt(now, step, native_id),
            Action::Read => self.read(now, step),
            Action::Resolve => self.resolve_earlier(now, step),
            Action::Record | Action::Create | Action::Update | Action::Replace => {
                self.read_or_request_call(now, plan, step);
            }
            Action::Delete { .. } | Action::Cleanup { .. } => {
                // The owners come before the read: another row's create may have changed the object, which is no drift.
                let object_to_delete = self
                    .preconditions()
                    .prepare_step(step)
                    .ok()
                    .and_then(|_| step_object::to_delete(&self.progress, step));
                if !object_to_delete.is_some_and(|native_id| self.find_owners(now, key, &native_id)) {
                    self.read_or_request_call(now, plan, step);
                }
            }
        }
    }

    /// Starts the import of an existing object. It is read first if its type can be read; otherwise it is recorded with
    /// the declared properties.
    fn adopt(&mut self, now: Timestamp, step: &Step, native_id: &NativeId) {
        let key = TrackKey::forward(step.id);
        let free = self
            .progress
            .row_for(&step.row)
            .map_or(Ok(()), |row| self.preconditions().check_guard(step, row));
        let prepared = match free.and_then(|()| self.values().prepare(step)) {
            Ok(prepared) => prepared,
            Err(failure) => return self.settle(now, key, Outcome::Failed { failure }),
        };
        let object = adopted(step, native_id, prepared.sent.clone());
        if self.progress.is_readable(step) {
            self.read_object(now, step, prepared, &object);
        } else {
            self.settle(now, key, Outcome::Recorded { object: Some(Box::new(object)) });
        }
    }

    /// Starts the read that refreshes a row's object. For a type that cannot be read, the step does nothing.
    fn read(&mut self, now: Timestamp, step: &Step) {
        let key = TrackKey::forward(step.id);
        let Some(object) = self.progress.current(&step.row).cloned() else {
            let failure =
                Failure::new(ErrorCode::ResourceNotFound, format!("`{}` does not exist.", step.label));
            return self.settle(now, key, Outcome::Failed { failure });
        };
        if self.progress.is_readable(step) {
            self.read_object(now, step, ResolvedProperties::default(), &object);
        } else {
            self.settle(now, key, Outcome::NoOp);
        }
    }

    /// Reads `object`, and keeps `prepared` until the answer comes.
    fn read_object(&mut self, now: Timestamp, step: &Step, prepared: ResolvedProperties, object: &Object) {
        let read = Act::Read(reading::read_call(&self.progress, now, step, object));
        self.wait_on(now, TrackKey::forward(step.id), Activity::Reading(Box::new(prepared)), read);
    }

    /// Stores the values that a data source had when the plan was made, or reads it now.
    fn read_data(&mut self, now: Timestamp, step: &Step) {
        match (self.values().prepare(step), &step.before) {
            (Err(failure), _) => self.settle(now, TrackKey::forward(step.id), Outcome::Failed { failure }),
            (Ok(prepared), Some(values)) => self.keep_data(now, step, prepared, values.clone()),
            (Ok(prepared), None) => self.ask_provider(now, step, prepared, None),
        }
    }

    /// Ends the step of a data source, and records its values as the row's object.
    pub(super) fn keep_data(
        &mut self,
        now: Timestamp,
        step: &Step,
        prepared: ResolvedProperties,
        values: Stored,
    ) {
        let object = Object { sent: prepared.sent, ..adopted(step, &data_id(&values), values) };
        self.settle(now, TrackKey::forward(step.id), Outcome::Recorded { object: Some(Box::new(object)) });
    }

    /// Runs the checks before a call, and then reads the step's object if that is needed.
    pub(super) fn read_or_request_call(&mut self, now: Timestamp, plan: &Plan, step: &Step) {
        let key = TrackKey::forward(step.id);
        match self.preconditions().prepare_step(step) {
            Ok((prepared, Some(read))) => self.read_object(now, step, prepared, &read),
            Ok((prepared, None)) => self.request_call(now, plan, step, prepared),
            Err(outcome) => self.settle(now, key, outcome),
        }
    }

    /// Requests the permit for the call, or settles the step if nothing is left to do.
    pub(super) fn request_call(
        &mut self,
        now: Timestamp,
        plan: &Plan,
        step: &Step,
        prepared: ResolvedProperties,
    ) {
        let sends = matches!(step.action, Action::Create | Action::Update | Action::Replace);
        if sends && self.progress.abilities(&step.type_name).plans {
            return self.request_call_after_asking(now, step, prepared);
        }
        let key = TrackKey::forward(step.id);
        match self.values().pending_call(plan, step, prepared) {
            Ok(pending_call) => self.request_permit(now, key, pending_call),
            Err(outcome) => self.settle(now, key, outcome),
        }
    }

    /// Continues a create, update or replacement of a type whose provider plans. If the object may already
    /// match its declaration, or the call might do more than was approved, the provider is asked first.
    fn request_call_after_asking(&mut self, now: Timestamp, step: &Step, prepared: ResolvedProperties) {
        let key = TrackKey::forward(step.id);
        if self.values().is_idle(step, &prepared) {
            return self.settle(now, key, Outcome::NoOp);
        }
        let Some(row) = self.progress.row_for(&step.row) else { return self.settle(now, key, Outcome::NoOp) };
        let asks = step.action == Action::Update || self.progress.was_resolved(row);
        let object = row.current.as_ref().filter(|object| asks && object.type_name == step.type_name);
        match object {
            Some(object) if object.certainty != Certainty::Tainted => {
                let prior = (
                    object.native_id.clone(),
                    prepared.observed.clone().unwrap_or_else(|| object.echo.clone()),
                );
                self.ask_provider(now, step, prepared, Some(prior));
            }
            Some(_) if step.action != Action::Replace => {
                let failure = drifted(step, "an interrupted create failed half-way");
                self.settle(now, key, Outcome::Failed { failure });
            }
            _ => self.request_permit(now, key, PendingCall::Send(prepared)),
        }
    }
}
