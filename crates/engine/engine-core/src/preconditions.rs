//! The checks before a step's call: its condition, its inputs and its guard.
//!
//! If the guard no longer holds, the step fails as drifted.

use crate::delete_guard::DeleteGuard;
use crate::progress::Progress;
use crate::step_outcome::{drifted, not_pinned};
use crate::step_properties::ResolvedProperties;
use crate::values::Values;
use crate::values::ignoring::ignored_by;
use crate::{one_owner, reread, step_object};
use formwork_core_model::{
    Action, Certainty, Condition, ErrorCode, Failure, Guard, Object, OpenIntent, OperationKind, Outcome, Row,
    Step, StepId, TypeCapabilities,
};

/// A read-only view that decides whether a step may go on to its call.
pub(crate) struct Preconditions<'a> {
    pub(crate) progress: &'a Progress,
    pub(crate) values: Values<'a>,
    pub(crate) delete_guard: &'a DeleteGuard,
    /// Whether the operation comes from a backup, and so may only read.
    pub(crate) restored: bool,
}

impl Preconditions<'_> {
    /// Runs the checks before a call: the condition, the inputs and the guard. Returns the properties to send
    /// and the object to read first, if any. `Err` holds the outcome of a step that ends here.
    pub(crate) fn prepare_step(&self, step: &Step) -> Result<(ResolvedProperties, Option<Object>), Outcome> {
        let holds = match step.when {
            Condition::Replaced(on) => self.progress.was_replaced(on),
            Condition::Collided(on) => self.progress.has_collided(on),
            Condition::RefChanged(_) => !self.precedes_idle_replacement(step),
            Condition::Lost => reread::may_be_lost(self.progress, step),
            Condition::Always => true,
        };
        if !holds {
            return Err(Outcome::NoOp);
        }
        let failed = |failure| Outcome::Failed { failure };
        let row = self.progress.row_for(&step.row).ok_or(Outcome::NoOp)?;
        let capabilities = self.progress.capabilities(step).ok_or_else(|| failed(not_pinned(step)))?;
        let prepared = self.values.prepare(step).map_err(failed)?;
        // The step has nothing to do. It still reads an object that an earlier call left uncertain.
        if !self.values.references_differ(step, row, &prepared) {
            let object = to_confirm(step, row, capabilities)
                .ok_or_else(|| self.values.idle_outcome(step, row, &prepared))?;
            return Ok((prepared, Some(object)));
        }
        let object = step_object::of_step(self.progress, step, row)?;
        if let Some(failure) =
            self.blocked_by_cleanup(step).or_else(|| self.delete_guard.blocked_by_create(self.progress, step))
        {
            return Err(Outcome::Skipped { failure });
        }
        self.check_replacement(step).map_err(failed)?;
        // An object is not touched while the outcome of another call on it is unknown.
        if let Some(intent) = row.intent.as_ref().filter(|intent| !self.is_own(step, intent)) {
            return Err(failed(unsettled(step, intent)));
        }
        self.check_guard(step, row).map_err(failed)?;
        let reads = match &step.guard {
            Guard::Unchanged { baseline, .. } => baseline.is_some(),
            // A create on a row with an object was planned because that object was gone. Check that it still
            // is.
            _ => {
                step.action == Action::Create
                    && !self.progress.was_resolved(row)
                    && !reread::refers_to_new_object(self.progress, step)
            }
        };
        // The ignored values of an update are the live ones.
        let reads = reads || step.action == Action::Update && ignored_by(step).is_some();
        let reads = reads
            || object
                .as_ref()
                .is_some_and(|object| one_owner::confirms_before_delete(self.progress, step, object));
        // In a restored operation, an object that has changed since the plan may show the step's own effect.
        let reads = reads && capabilities.read && !(self.restored && step.action.has_effect());
        let reads = reads || reread::must_reread(self.progress, step);
        Ok((prepared, if reads { object } else { None }))
    }

    /// Checks that the row still satisfies the step's guard, allowing for this operation's own effects.
    pub(crate) fn check_guard(&self, step: &Step, row: &Row) -> Result<(), Failure> {
        let own = self.progress.facts.own.get(&row.id).copied().unwrap_or_default();
        // The generation may have risen since the plan, but only through this operation's own effects.
        let expected = |generation: formwork_core_model::Generation| {
            generation <= row.generation && row.generation.0 - generation.0 <= own.rises
        };
        let current = row.current.as_ref().map(|object| &object.native_id);
        let holds = match &step.guard {
            Guard::None => true,
            Guard::Absent { generation } => expected(*generation),
            Guard::Unchanged { native_id, generation, .. } => {
                let same = match step.action {
                    Action::Cleanup { .. } => true,
                    // The row may still have an object that the plan has found to be gone.
                    Action::Adopt { .. } => current != Some(native_id),
                    Action::Replace if own.deleted_first => current.is_none(),
                    _ => current == Some(native_id),
                };
                same && expected(*generation)
            }
        };
        if !holds {
            return Err(drifted(step, "its ledger row changed since the plan was made"));
        }
        match (&step.action, current) {
            (Action::Create, Some(_)) if !own.resolved && !self.progress.is_readable(step) => {
                Err(drifted(step, "it already exists"))
            }
            (Action::Update, None) => Err(drifted(step, "it does not exist")),
            _ => Ok(()),
        }
    }

    /// Fails the delete before a replacement if the new object's inputs cannot be resolved. That is known only if the
    /// steps that give them their values have ended.
    fn check_replacement(&self, step: &Step) -> Result<(), Failure> {
        let Some(replacement) = self.progress.replacement_after(step) else { return Ok(()) };
        let is_settled = |on: &StepId| {
            *on == step.id || self.progress.ending(*on).is_some_and(|ending| ending.how.is_success())
        };
        if replacement.after_steps.iter().all(is_settled) {
            self.values.prepare(replacement).map(drop)
        } else {
            Ok(())
        }
    }

    /// The reason to skip a delete: the cleanup of an object that refers to its object did not succeed. A
    /// failed cleanup blocks only removals and other cleanups, and in a destroy only other cleanups.
    fn blocked_by_cleanup(&self, step: &Step) -> Option<Failure> {
        let is_cleanup = |step: &Step| matches!(step.action, Action::Cleanup { .. });
        let removes = step.action == Action::Delete { replacing: false };
        if !is_cleanup(step) && (!removes || self.progress.plan.kind == OperationKind::Delete) {
            return None;
        }
        let failed = |on: &&StepId| {
            self.progress.ending(**on).is_some_and(|ending| !ending.how.is_success())
                && self.progress.step(**on).is_some_and(is_cleanup)
        };
        step.after_steps.iter().find(failed).map(|holder| self.progress.skip_reason(*holder))
    }

    /// Whether an intent was recorded by this step of this operation.
    fn is_own(&self, step: &Step, intent: &OpenIntent) -> bool {
        intent.operation == self.progress.id && intent.step == step.id
    }

    /// Whether a step is the delete of a conditional replacement whose references have kept their values, so that the
    /// delete is not needed.
    ///
    /// The delete sends nothing, so its condition is that of the create which follows it.
    ///
    /// A conditional replacement runs only when a value that the resource refers to has changed.
    pub(crate) fn precedes_idle_replacement(&self, step: &Step) -> bool {
        let Action::Delete { replacing: true } = &step.action else { return false };
        let Condition::RefChanged(listed) = &step.when else { return false };
        // The object lies inside the replaced one, or holds a value that was computed for it. Either belongs to the old
        // object, even if the new one has the same.
        if listed.iter().any(|(on, _)| self.has_run_replacement(*on)) {
            return false;
        }
        self.progress.replacement_after(step).is_some_and(|replacement| {
            self.values.prepare(replacement).is_ok_and(|prepared| self.values.is_idle(replacement, &prepared))
        })
    }

    /// Whether a step was planned as a replacement, and has replaced its object.
    fn has_run_replacement(&self, id: StepId) -> bool {
        self.progress.plan.step(id).is_some_and(|step| step.action == Action::Replace)
            && self.progress.was_replaced(id)
    }
}

/// The object to read for a step that has nothing to do, if an earlier call left it uncertain. Without this
/// read it would stay uncertain forever.
fn to_confirm(step: &Step, row: &Row, capabilities: &TypeCapabilities) -> Option<Object> {
    let Guard::Unchanged { native_id, baseline: Some(_), .. } = &step.guard else { return None };
    let object = row.current.as_ref().filter(|object| object.native_id == *native_id)?;
    let open = object.certainty == Certainty::Uncertain && row.intent.is_none();
    (open && capabilities.read).then(|| object.clone())
}

/// The failure of a step whose row has another call with an unknown outcome.
fn unsettled(step: &Step, intent: &OpenIntent) -> Failure {
    let message = format!(
        "`{}` was not touched: the outcome of an earlier call in operation `{}` is unknown.",
        step.label, intent.operation
    );
    Failure::new(ErrorCode::OutcomeUnknown, message)
}
