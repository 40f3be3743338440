//! Starts a step: checks its condition, resolves its inputs and checks its guard.
//!
//! If the guard no longer holds, the step fails as drifted.

use crate::durable_state::{OutcomeKind, TrackKey};
use crate::ignoring::ignored_by;
use crate::live::{Activity, PendingCall};
use crate::operation::Operation;
use crate::step_properties::{ResolvedProperties, Resolver, as_planned, references_changed};
use crate::{Act, ReadCall, object_for_step};
use formwork_core_model::{
    Action, Certainty, Condition, DeletionPolicy, Failure, Guard, NativeId, Object, OpenIntent,
    OperationKind, Outcome, Patch, Plan, Row, SecretKeeping, Step, StepId, Stored, Timestamp,
    TypeCapabilities, WireCode, same,
};
use formwork_planner::{ChangeDecision, Comparison, IgnoredChanges, diff, until_ready, with_fixed_secrecy};
use std::borrow::Cow;
use std::sync::Arc;

impl Operation {
    /// Starts a scheduled step, or queues it if its row is busy.
    pub(crate) fn begin(&mut self, now: Timestamp, id: StepId) {
        let plan = Arc::clone(&self.plan);
        let Some(step) = plan.step(id) else { return };
        if let Some(failure) = self.blocked_by_other_stack(step) {
            self.settle(now, TrackKey::forward(id), Outcome::Skipped { failure });
            return;
        }
        let row = self.row_id(&step.row);
        if self.busy.contains_key(&row) {
            self.queued.entry(row).or_default().push(id);
            return;
        }
        // The creates and the deletes of a type do not run together. A step that must wait is queued again later.
        if !self.take_turn(step) {
            return;
        }
        self.busy.insert(row, id);
        self.schedule.begin(&self.layout, id);
        self.execute(now, &plan, step);
    }

    /// The reason to skip a step that depends on another stack, if that stack has stopped.
    fn blocked_by_other_stack(&self, step: &Step) -> Option<Failure> {
        let own = self.layout.stack_of(step.id);
        let others = step.after_steps.iter().filter(|on| self.plan.step(**on).is_some());
        let lost =
            others.map(|on| (*on, self.layout.stack_of(*on))).find(|(_, at)| *at != own && self.stopped[*at]);
        lost.map(|(on, _)| self.skip_reason(on))
    }

    /// Executes a step up to the point where it must wait for a permit or an answer.
    pub(crate) fn execute(&mut self, now: Timestamp, plan: &Plan, step: &Step) {
        let key = TrackKey::forward(step.id);
        if self.row_for(&step.row).is_none() {
            let failure = Failure::new(WireCode::InternalError, "The ledger has no row for the step.");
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
                if step.inputs.is_some() && self.abilities(&step.type_name).data_source =>
            {
                self.read_data(now, step);
            }
            Action::NoOp => self.settle(now, key, Outcome::NoOp),
            Action::Forget | Action::Adopt { .. } | Action::Edit { .. } if self.is_withheld(key) => {
                self.withhold(now, key);
            }
            Action::Edit { role } => self.edit(now, step, role),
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
                let object_to_delete = self.prepare_step(step).ok().and_then(|_| self.object_to_delete(step));
                if !object_to_delete.is_some_and(|native_id| self.find_owners(now, key, &native_id)) {
                    self.read_or_request_call(now, plan, step);
                }
            }
        }
    }

    /// Runs the checks before a call, and then reads the step's object if that is needed.
    pub(crate) fn read_or_request_call(&mut self, now: Timestamp, plan: &Plan, step: &Step) {
        let key = TrackKey::forward(step.id);
        match self.prepare_step(step) {
            Ok((prepared, Some(read))) => {
                self.set_live(now, key, Activity::Reading(Box::new(prepared)));
                self.out.then.push(Act::Read(self.read_call(now, step, &read)));
            }
            Ok((prepared, None)) => self.request_call(now, plan, step, prepared),
            Err(outcome) => self.settle(now, key, outcome),
        }
    }

    /// The id of the object that a delete or a cleanup removes.
    pub(crate) fn object_to_delete(&self, step: &Step) -> Option<NativeId> {
        let object = self.object_of(step, self.row_for(&step.row)?).ok()?;
        object.map(|object| object.native_id)
    }

    /// Starts the import of an existing object. It is read first if its type can be read; otherwise it is recorded with
    /// the declared properties.
    fn adopt(&mut self, now: Timestamp, step: &Step, native_id: &NativeId) {
        let key = TrackKey::forward(step.id);
        let free = self.row_for(&step.row).map_or(Ok(()), |row| self.check_guard(step, row));
        let prepared = match free.and_then(|()| self.prepare(step)) {
            Ok(prepared) => prepared,
            Err(failure) => return self.settle(now, key, Outcome::Failed { failure }),
        };
        let object = adopted(step, native_id, prepared.sent.clone());
        if self.capabilities(step).is_some_and(|capabilities| capabilities.read) {
            self.set_live(now, key, Activity::Reading(Box::new(prepared)));
            self.out.then.push(Act::Read(self.read_call(now, step, &object)));
        } else {
            self.settle(now, key, Outcome::Recorded { object: Some(Box::new(object)) });
        }
    }

    /// Starts the read that refreshes a row's object. For a type that cannot be read, the step does nothing.
    fn read(&mut self, now: Timestamp, step: &Step) {
        let key = TrackKey::forward(step.id);
        let Some(object) = self.row_for(&step.row).and_then(|row| row.current.clone()) else {
            let failure =
                Failure::new(WireCode::ResourceNotFound, format!("`{}` does not exist.", step.label));
            return self.settle(now, key, Outcome::Failed { failure });
        };
        if self.capabilities(step).is_some_and(|capabilities| capabilities.read) {
            self.set_live(now, key, Activity::Reading(Box::default()));
            self.out.then.push(Act::Read(self.read_call(now, step, &object)));
        } else {
            self.settle(now, key, Outcome::NoOp);
        }
    }

    /// Builds the request to read a step's object.
    fn read_call(&self, now: Timestamp, step: &Step, object: &Object) -> ReadCall {
        let timeout = self.capabilities(step).map_or(0, |capabilities| capabilities.timeout_millis);
        let prior = if matches!(step.action, Action::Adopt { .. }) {
            // Prior properties may select the fields of a read, and this one must cover those that the plan saw.
            step.before.clone()
        } else {
            Some(object.echo.clone())
        };
        ReadCall {
            step: step.id,
            type_name: object.type_name.clone(),
            target: object.target.clone(),
            native_id: object.native_id.clone(),
            prior,
            deadline: now.plus(timeout),
        }
    }

    pub(crate) fn capabilities(&self, step: &Step) -> Option<&TypeCapabilities> {
        self.pinned(&step.type_name).map(|pinned| &pinned.capabilities)
    }

    /// Runs the checks before a call: the condition, the inputs and the guard. Returns the properties to send
    /// and the object to read first, if any. `Err` holds the outcome of a step that ends here.
    fn prepare_step(&self, step: &Step) -> Result<(ResolvedProperties, Option<Object>), Outcome> {
        let holds = match step.when {
            Condition::Replaced(on) => self.was_replaced(on),
            Condition::Collided(on) => self.has_collided(on),
            Condition::RefChanged(_) => !self.precedes_idle_replacement(step),
            Condition::Lost => self.may_be_lost(step),
            Condition::Always => true,
        };
        if !holds {
            return Err(Outcome::NoOp);
        }
        let failed = |failure| Outcome::Failed { failure };
        let row = self.row_for(&step.row).ok_or(Outcome::NoOp)?;
        let capabilities = self.capabilities(step).ok_or_else(|| failed(not_pinned(step)))?;
        let prepared = self.prepare(step).map_err(failed)?;
        // The step has nothing to do. It still reads an object that an earlier call left uncertain.
        if !self.references_differ(step, row, &prepared) {
            let object =
                to_confirm(step, row, capabilities).ok_or_else(|| self.idle_outcome(step, row, &prepared))?;
            return Ok((prepared, Some(object)));
        }
        let object = self.object_of(step, row)?;
        if let Some(failure) = self.blocked_by_cleanup(step).or_else(|| self.blocked_by_create(step)) {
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
            _ => step.action == Action::Create && !self.was_resolved(row) && !self.refers_to_new_object(step),
        };
        // The ignored values of an update are the live ones.
        let reads = reads || step.action == Action::Update && ignored_by(step).is_some();
        let reads = reads || object.as_ref().is_some_and(|object| self.confirms_before_delete(step, object));
        // In a restored operation, an object that has changed since the plan may show the step's own effect.
        let reads = reads && capabilities.read && !(self.restored && step.action.has_effect());
        let reads = reads || self.must_reread(step);
        Ok((prepared, if reads { object } else { None }))
    }

    /// The outcome of a cleanup that needs no call regardless of its dependencies, because nothing was
    /// replaced or the old object is retained.
    pub(crate) fn needless_cleanup(&self, step: StepId) -> Option<Outcome> {
        let step = self.step(step).filter(|step| matches!(step.action, Action::Cleanup { .. }))?;
        if let Condition::Replaced(on) = step.when {
            self.facts.steps.get(on.index())?.forward.ending()?;
            if !self.was_replaced(on) {
                return Some(Outcome::NoOp);
            }
        }
        self.object_of(step, self.row_for(&step.row)?).err()
    }

    /// The reason to skip a delete: the cleanup of an object that refers to its object did not succeed. A
    /// failed cleanup blocks only removals and other cleanups, and in a destroy only other cleanups.
    fn blocked_by_cleanup(&self, step: &Step) -> Option<Failure> {
        let is_cleanup = |step: &Step| matches!(step.action, Action::Cleanup { .. });
        let removes = step.action == Action::Delete { replacing: false };
        if !is_cleanup(step) && (!removes || self.plan.kind == OperationKind::Delete) {
            return None;
        }
        let failed = |on: &&StepId| {
            let ending = self.facts.steps.get(on.index()).and_then(|facts| facts.forward.ending());
            ending.is_some_and(|ending| !ending.how.is_success()) && self.step(**on).is_some_and(is_cleanup)
        };
        step.after_steps.iter().find(failed).map(|holder| self.skip_reason(*holder))
    }

    /// Whether a step has nothing to do, because its condition does not hold.
    pub(crate) fn is_idle(&self, step: &Step, prepared: &ResolvedProperties) -> bool {
        self.row_for(&step.row).is_some_and(|row| !self.references_differ(step, row, prepared))
    }

    /// Whether an intent was recorded by this step of this operation.
    fn is_own(&self, step: &Step, intent: &OpenIntent) -> bool {
        intent.operation == self.id && intent.step == step.id
    }

    /// Whether this operation settled an earlier effect on the row.
    pub(crate) fn was_resolved(&self, row: &Row) -> bool {
        self.facts.own.get(&row.id).is_some_and(|own| own.resolved)
    }

    fn is_readable(&self, step: &Step) -> bool {
        self.capabilities(step).is_some_and(|capabilities| capabilities.read)
    }

    /// Whether the step `on` was a replacement whose create failed with `ALREADY_EXISTS`, so that its fallback runs.
    fn has_collided(&self, on: StepId) -> bool {
        let track = self.facts.steps.get(on.index()).map(|facts| &facts.forward);
        track.and_then(|track| track.ending()).is_some_and(|ending| ending.how == OutcomeKind::Collided)
    }

    /// Whether the step `on` has replaced its row's object.
    pub(crate) fn was_replaced(&self, on: StepId) -> bool {
        let track = self.facts.steps.get(on.index()).map(|facts| &facts.forward);
        track.and_then(|track| track.ending()).is_some_and(|ending| ending.replaced)
    }

    /// The step's inputs with their references resolved.
    pub(crate) fn prepare(&self, step: &Step) -> Result<ResolvedProperties, Failure> {
        let Some(inputs) = step.whole_inputs() else {
            return Ok(ResolvedProperties { sent: Stored::empty_object(), ..ResolvedProperties::default() });
        };
        let pinned = self.pinned(&step.type_name).ok_or_else(|| not_pinned(step))?;
        let row = self.row_for(&step.row);
        let resolver = Resolver {
            rows: &|row| self.row_for(row),
            key: &self.key,
            schema: &pinned.schema,
            keeping: pinned.capabilities.secrets,
            previous: row.and_then(|row| row.current.as_ref()).map(|object| &object.sent),
            after: step.after.as_ref(),
        };
        resolver
            .resolve(self.with_null_outputs(&inputs).as_ref().unwrap_or(&inputs))
            .map(|prepared| self.ignoring(step, prepared))
            .map_err(|unresolved| unresolved.failure())
    }

    /// Whether a step that runs only if a reference changes has to run. Any other step always has to.
    fn references_differ(&self, step: &Step, row: &Row, prepared: &ResolvedProperties) -> bool {
        let Condition::RefChanged(listed) = &step.when else { return true };
        if step.action == Action::Update && self.must_reread(step) {
            return true;
        }
        let Some(inputs) = &step.inputs else { return true };
        let Some(object) = &row.current else { return true };
        // A replacement has the declared values at ignored paths, but they are no reason for it.
        let ignored = IgnoredChanges::of(&step.metadata).zip(self.pinned(&step.type_name));
        let compared = ignored
            .map(|(ignored, pinned)| ignored.stored_as_sent(&pinned.schema, &prepared.sent, &object.sent));
        let now = compared.as_ref().unwrap_or(&prepared.sent);
        // Nor is a value that has only become secret.
        let adjusted =
            if step.action == Action::Update { None } else { self.with_new_secrecy(step, object, prepared) };
        references_changed(inputs, now, adjusted.as_ref().unwrap_or(&object.sent), |bound| {
            listed.iter().any(|(on, path)| {
                let named = self.plan.step(*on).is_some_and(|other| other.row == bound.row);
                named && bound.reference.path == *path
            })
        })
    }

    /// The object that a step acts on. `Err` holds the outcome of a step that ends here.
    fn object_of(&self, step: &Step, row: &Row) -> Result<Option<Object>, Outcome> {
        match &step.action {
            Action::Cleanup { native_id } => {
                let named = match (native_id, &step.when) {
                    (Some(native_id), _) => Some(native_id.clone()),
                    (None, Condition::Replaced(on)) => self.facts.deposed_by(*on, &self.plan),
                    (None, _) => row.deposed.last().map(|object| object.native_id.clone()),
                };
                let named = named.or_else(|| row.deposed.last().map(|object| object.native_id.clone()));
                let found = named.and_then(|native_id| object_for_step(row, step, &native_id));
                let Some(object) = found else { return Err(Outcome::NoOp) };
                if step.deletion_policy != DeletionPolicy::Delete {
                    return Err(Outcome::Kept { native_id: object.native_id.clone() });
                }
                Ok(Some(object.clone()))
            }
            Action::Delete { replacing } if row.current.is_none() && step.guard == Guard::None => {
                Err(if *replacing { Outcome::NoOp } else { Outcome::Forgotten })
            }
            _ => Ok(row.current.clone()),
        }
    }

    /// Checks that the row still satisfies the step's guard, allowing for this operation's own effects.
    fn check_guard(&self, step: &Step, row: &Row) -> Result<(), Failure> {
        let own = self.facts.own.get(&row.id).copied().unwrap_or_default();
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
            (Action::Create, Some(_)) if !own.resolved && !self.is_readable(step) => {
                Err(drifted(step, "it already exists"))
            }
            (Action::Update, None) => Err(drifted(step, "it does not exist")),
            _ => Ok(()),
        }
    }

    /// Requests the permit for the call, or settles the step if nothing is left to do.
    pub(crate) fn request_call(
        &mut self,
        now: Timestamp,
        plan: &Plan,
        step: &Step,
        prepared: ResolvedProperties,
    ) {
        let sends = matches!(step.action, Action::Create | Action::Update | Action::Replace);
        if sends && self.abilities(&step.type_name).plans {
            return self.request_call_after_asking(now, step, prepared);
        }
        let key = TrackKey::forward(step.id);
        match self.pending_call(plan, step, prepared) {
            Ok(pending_call) => self.request_permit(now, key, pending_call),
            Err(outcome) => self.settle(now, key, outcome),
        }
    }

    /// The call that a step needs. `Err` holds the outcome of a step that needs none.
    fn pending_call(
        &self,
        plan: &Plan,
        step: &Step,
        prepared: ResolvedProperties,
    ) -> Result<PendingCall, Outcome> {
        let row = self.row_for(&step.row).ok_or(Outcome::NoOp)?;
        if self.is_idle(step, &prepared) {
            let object = row.current.as_ref().ok_or(Outcome::NoOp)?;
            return Err(match self.compare(plan, step, row, object, prepared) {
                Err(recorded @ Outcome::Recorded { .. }) => recorded,
                _ => Outcome::NoOp,
            });
        }
        match &step.action {
            Action::Record => Err(Outcome::Recorded { object: recorded(step, row, &prepared) }),
            Action::Delete { .. } | Action::Cleanup { .. } => match self.object_of(step, row)? {
                Some(object) => Ok(PendingCall::Delete(object.native_id)),
                None => Err(Outcome::NoOp),
            },
            action => {
                // The change is computed again if the plan could not do so, or if an interrupted create has turned out
                // to have made the object.
                let at_runtime = match action {
                    Action::Create => self.was_resolved(row),
                    _ => step.patch == Patch::AtRuntime,
                };
                match &row.current {
                    Some(object) if at_runtime => self.compare(plan, step, row, object, prepared),
                    _ => Ok(PendingCall::Send(prepared)),
                }
            }
        }
    }

    /// Runs the planner's diff again, with all references resolved. The step may become a no-op, but never a different
    /// action. `Err` holds the outcome of a step that needs no call, or that fails.
    fn compare(
        &self,
        plan: &Plan,
        step: &Step,
        row: &Row,
        object: &Object,
        prepared: ResolvedProperties,
    ) -> Result<PendingCall, Outcome> {
        let failed = |failure| Outcome::Failed { failure };
        let pinned = self.pinned(&step.type_name).ok_or_else(|| failed(not_pinned(step)))?;
        let desired = as_planned(&prepared);
        // A value that has only become secret, or ceased to be, must not count as a change that needs a replacement.
        let mut adjusted = Cow::Borrowed(object);
        if pinned.capabilities.secrets == SecretKeeping::Ledger {
            adjusted = prepared.with_same_values(&pinned.schema, object);
            if let Some(sent) = with_fixed_secrecy(&pinned.schema, &adjusted, &desired, &self.key) {
                adjusted.to_mut().sent = sent;
            }
        }
        let object = &*adjusted;
        let unready = row.is_unready().then(|| Object { certainty: Certainty::Uncertain, ..object.clone() });
        let quiet = prepared.observed.as_ref().and_then(|seen| self.without_ignored_changes(step, seen));
        let verdict = diff(&Comparison {
            schema: &pinned.schema,
            capabilities: &pinned.capabilities,
            ownership: plan.ownership(step),
            desired: &desired,
            object: unready.as_ref().or(Some(object)),
            observed: quiet.as_ref().or(prepared.observed.as_ref()),
        });
        // An object that is not ready is updated even without a change, because the update waits for it again.
        let waits = unready.is_some() && step.action == Action::Update && step.when == Condition::Always;
        let verdict = if waits { until_ready(verdict, object) } else { verdict };
        match (verdict, &step.action) {
            (ChangeDecision::NoOp, Action::Create) | (ChangeDecision::Record, _) => {
                Err(Outcome::Recorded { object: recorded(step, row, &prepared) })
            }
            (ChangeDecision::NoOp, _) => Err(self.idle_outcome(step, row, &prepared)),
            (ChangeDecision::Update { .. }, Action::Update)
            | (ChangeDecision::Replace { .. }, Action::Replace)
            | (ChangeDecision::Undetermined { .. }, Action::Update | Action::Replace) => {
                Ok(PendingCall::Send(prepared))
            }
            // A property that is always sent compares as changed, but the resolved create already sent this
            // value.
            (ChangeDecision::Update { .. }, Action::Create)
                if object.certainty == Certainty::Certain
                    && same(&object.sent.comparable(), &prepared.sent.comparable()) =>
            {
                Err(Outcome::Recorded { object: recorded(step, row, &prepared) })
            }
            (ChangeDecision::Update { .. }, Action::Create) => {
                Err(failed(drifted(step, "an interrupted create had succeeded with different properties")))
            }
            _ => Err(failed(drifted(step, "it needs a different change from the one that was planned"))),
        }
    }

    /// Asks the driver for permission to make a call, which the concurrency and rate limits govern. An operation from a
    /// backup sends no call and so needs none. A call that the user has not confirmed is held back.
    pub(crate) fn request_permit(&mut self, now: Timestamp, key: TrackKey, pending_call: PendingCall) {
        if self.restored {
            return self.issue(now, key, pending_call);
        }
        if self.is_withheld(key) {
            return self.withhold(now, key);
        }
        let Some(step) = self.step(key.step) else { return };
        let act =
            Act::RequestPermit { step: step.id, kind: self.kind(key), type_name: step.type_name.clone() };
        self.set_live(now, key, Activity::Permit(Box::new(pending_call)));
        self.out.then.push(act);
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

/// The object as it is after a `Record`, or after a step that found nothing left to do.
pub(crate) fn recorded(step: &Step, row: &Row, prepared: &ResolvedProperties) -> Option<Box<Object>> {
    let mut object = row.current.clone()?;
    object.deletion_policy = step.deletion_policy;
    if step.records_only_policy() || leaves_drift(step, row, prepared) {
        return Some(Box::new(object));
    }
    if step.has_inputs() {
        object.sent = prepared.sent.clone();
    }
    let seen = prepared.observed.clone().or_else(|| object.observed.as_ref().map(|(seen, _)| seen.clone()));
    if let Some(seen) = seen {
        // An ignored change stays a difference, which shows once its path is no longer ignored.
        let ignored = IgnoredChanges::of(&step.metadata);
        object.echo = ignored.map(|ignored| ignored.as_answered(None, &seen, &object.echo)).unwrap_or(seen);
        object.drifted_since = None;
        if object.certainty == Certainty::Uncertain {
            object.certainty = Certainty::Certain;
        }
    }
    Some(Box::new(object))
}

/// Whether a step changes only the settings of a row in which a sync has found drift. Its plan may not have read the object,
/// so nobody has accepted that drift.
fn leaves_drift(step: &Step, row: &Row, prepared: &ResolvedProperties) -> bool {
    step.action == Action::Record
        && !step.has_inputs()
        && prepared.observed.is_none()
        && row.current.as_ref().is_some_and(|object| object.drifted_since.is_some())
        && row.declared_metadata().lifecycle().ignore_changes == step.metadata.lifecycle().ignore_changes
}

/// The record of an adopted object. Its existing properties count as sent.
pub(crate) fn adopted(step: &Step, native_id: &NativeId, properties: Stored) -> Object {
    Object {
        native_id: native_id.clone(),
        type_name: step.type_name.clone(),
        target: step.target.clone(),
        deletion_policy: step.deletion_policy,
        sent: properties.clone(),
        echo: properties,
        observed: None,
        drifted_since: None,
        kept_marks: std::collections::BTreeMap::new(),
        unset: Vec::new(),
        certainty: formwork_planner::adopted_certainty(step),
    }
}

/// The failure of a step whose object or row is not as the plan expected.
pub(crate) fn drifted(step: &Step, why: &str) -> Failure {
    Failure::new(WireCode::Drifted, format!("`{}` was not touched: {why}. Plan again.", step.label))
}

/// The internal error for a step whose type is missing from the plan.
fn not_pinned(step: &Step) -> Failure {
    let message = format!("The plan does not describe the type `{}`.", step.type_name);
    Failure::new(WireCode::InternalError, message)
}

/// The failure of a step whose row has another call with an unknown outcome.
fn unsettled(step: &Step, intent: &OpenIntent) -> Failure {
    let message = format!(
        "`{}` was not touched: the outcome of an earlier call in operation `{}` is unknown.",
        step.label, intent.operation
    );
    Failure::new(WireCode::OutcomeUnknown, message)
}
