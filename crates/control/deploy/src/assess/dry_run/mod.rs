//! Makes a dry run of a plan: runs its steps for the built-in platform types, in their real order, in a transaction that is then
//! rolled back. That finds the steps which the platform would refuse.
//!
//! A value that only a plugin or a handler will know is left out, and makes its object inexact. A refusal that may
//! come from that is not reported.

pub(crate) mod advice;
mod properties;

use crate::prepare::PreparedPlan;
use formwork_core_model::{
    Action, Catalog as _, Condition, DeletionPolicy, ErrorCode, Json, Plan, RefPath, RowRef, SecretSlots,
    Step, StepId,
};
use formwork_platform::{DryRun, DryRunError, Objection, Platform, Referrer};
use formwork_store_core::DomainFailure;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most calls that are played. Other writes wait for the transaction, the renewals of leases among them.
pub(crate) const MAX_CALLS: usize = 5000;

/// A step that the platform would refuse.
pub(crate) struct RefusedStep {
    pub(crate) step: StepId,
    pub(crate) code: ErrorCode,
    pub(crate) message: String,
    pub(crate) obstacle: Obstacle,
}

/// The objects in the way of a step, each with its row if the plan has one.
pub(crate) enum Obstacle {
    None,
    KeyHolder(Option<RowRef>),
    Referrers(Vec<(Option<RowRef>, Referrer)>),
}

/// The object of a row, as the steps so far have left it.
#[derive(Default)]
struct RowObject {
    /// `None` if there is no object, or its create could not be played.
    id: Option<String>,
    /// The object that a replacement has left for its cleanup.
    deposed: Option<String>,
    /// The names of the properties that it was last sent.
    sent: Vec<Arc<str>>,
    /// Its properties, once a step has written them.
    properties: Option<Json>,
    is_new: bool,
    is_inexact: bool,
}

/// Whether a step's condition will hold.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Runs {
    Yes,
    No,
    Perhaps,
}

/// A plan that is being played.
pub(crate) struct Script {
    plan: Arc<Plan>,
    secrets: SecretSlots,
    objects: BTreeMap<RowRef, RowObject>,
    /// The row of each object, by id.
    owners: BTreeMap<String, RowRef>,
    /// The steps that are refused, and those that wait for one.
    stopped: BTreeSet<StepId>,
    refused: Vec<RefusedStep>,
}

impl Script {
    /// The script of a plan; `None` if it does not call the platform.
    pub(crate) fn from_plan(prepared: &PreparedPlan) -> Option<Self> {
        if !prepared.plan.steps.iter().any(calls_platform) {
            return None;
        }
        let mut objects = BTreeMap::new();
        let mut owners = BTreeMap::new();
        let catalog = Platform::catalog();
        for row in &prepared.rows {
            let own = RowRef::Existing(row.id.clone());
            owners.extend(row.objects().map(|(_, id)| (id.to_string(), own.clone())));
            if let Some(object) = &row.current
                && catalog.get(&object.type_name).is_some()
            {
                let sent = object.sent.members().into_iter().flatten().map(|(name, _)| name).collect();
                let id = Some(object.native_id.to_string());
                objects.insert(own, RowObject { id, sent, ..RowObject::default() });
            }
        }
        Some(Self {
            plan: Arc::clone(&prepared.plan),
            secrets: prepared.secrets.clone(),
            objects,
            owners,
            stopped: BTreeSet::new(),
            refused: Vec::new(),
        })
    }

    /// Whether it has more calls than are played.
    pub(crate) fn is_too_long(&self) -> bool {
        self.plan.steps.iter().filter(|step| calls_platform(step)).count() > MAX_CALLS
    }

    /// Plays the steps, and returns those that are refused.
    pub(crate) fn play(mut self, stage: &mut DryRun<'_>) -> Result<Vec<RefusedStep>, DomainFailure> {
        let plan = Arc::clone(&self.plan);
        // The platform's steps run one at a time: wave by wave, and by their ids within a wave.
        let mut steps: Vec<&Step> = plan.steps.iter().collect();
        steps.sort_by_key(|step| step.wave);
        let mut calls = steps.iter().enumerate().filter(|(_, step)| calls_platform(step));
        let end = calls.nth(MAX_CALLS).map_or(steps.len(), |(position, _)| position);
        steps.truncate(end);
        self.forget_missing_objects(&steps, stage)?;
        let mut last_wave = u32::MAX;
        for step in steps {
            if step.wave > last_wave || step.after_steps.iter().any(|on| self.stopped.contains(on)) {
                self.stopped.insert(step.id);
                continue;
            }
            match self.play_step(step, stage) {
                Ok(()) => {}
                Err(DryRunError::Store(failure)) => return Err(failure),
                Err(DryRunError::Refused(objection)) => {
                    self.refuse(step, objection);
                    // After a refused write, no later wave runs.
                    if !step.deletes_object() {
                        last_wave = step.wave;
                    }
                }
            }
        }
        Ok(self.refused)
    }

    /// Marks the objects that are no longer in the store as absent. A plan without reads does not know that they are
    /// gone, and the deploy would create them again.
    fn forget_missing_objects(
        &mut self,
        steps: &[&Step],
        stage: &mut DryRun<'_>,
    ) -> Result<(), DomainFailure> {
        let calls = steps.iter().filter(|step| calls_platform(step));
        let rows: BTreeSet<&RowRef> =
            calls.flat_map(|step| step.references.iter().chain([&step.row])).collect();
        for row in rows {
            if let Some(object) = self.objects.get_mut(row)
                && let Some(id) = &object.id
                && !stage.exists(id)?
            {
                object.id = None;
            }
        }
        Ok(())
    }

    /// Simulates one step. If it is not certain that the step runs, its object becomes inexact instead.
    fn play_step(&mut self, step: &Step, stage: &mut DryRun<'_>) -> Result<(), DryRunError> {
        if !is_of_platform(step) {
            // The row may have had an object of the platform, whose id is then no longer its own.
            if matches!(step.action, Action::Create | Action::Replace)
                && let Some(object) = self.objects.get_mut(&step.row)
            {
                object.deposed = object.id.take();
            }
            return Ok(());
        }
        let runs = self.runs(step);
        if runs == Runs::No {
            return Ok(());
        }
        // An update to the values that an object has already does no harm.
        let is_open = runs == Runs::Perhaps && step.action != Action::Update;
        if is_open || step.action == Action::Resolve {
            self.object(step).is_inexact = true;
            return Ok(());
        }
        match &step.action {
            Action::Adopt { native_id } => {
                self.owners.insert(native_id.to_string(), step.row.clone());
                self.object(step).id = Some(native_id.to_string());
                Ok(())
            }
            Action::Create | Action::Replace | Action::Update => self.write(step, stage),
            Action::Delete { .. } | Action::Cleanup { .. } => self.delete(step, stage),
            _ => Ok(()),
        }
    }

    /// The simulated object of a step's row, created empty if there is none.
    fn object(&mut self, step: &Step) -> &mut RowObject {
        self.objects.entry(step.row.clone()).or_default()
    }

    /// Whether a step's condition holds after the steps so far.
    fn runs(&self, step: &Step) -> Runs {
        match &step.when {
            Condition::Always => Runs::Yes,
            // The platform reports a taken unique value as an invalid request, never as a collision. Its objects refer to
            // each other by generated ids, so none is lost under a name that stays.
            Condition::Collided(_) | Condition::Lost => Runs::No,
            Condition::Replaced(on) => self.makes_new_object(*on),
            Condition::RefChanged(listed) => {
                let changes = |(on, path): &(StepId, RefPath)| match path {
                    RefPath::NativeId => self.makes_new_object(*on),
                    RefPath::Property(_) | RefPath::Output(_) => Runs::Perhaps,
                };
                let all: Vec<Runs> = listed.iter().map(changes).collect();
                [Runs::Yes, Runs::Perhaps].into_iter().find(|runs| all.contains(runs)).unwrap_or(Runs::No)
            }
        }
    }

    /// Whether the step with this id has given its row a new object.
    fn makes_new_object(&self, id: StepId) -> Runs {
        let Some(step) = self.plan.step(id) else { return Runs::Perhaps };
        match self.objects.get(&step.row) {
            Some(object) if object.is_new => Runs::Yes,
            Some(object) if !object.is_inexact && is_of_platform(step) => Runs::No,
            _ => Runs::Perhaps,
        }
    }

    /// Plays a create, a replacement or an update. A refusal that an inexact value may have caused is dropped.
    fn write(&mut self, step: &Step, stage: &mut DryRun<'_>) -> Result<(), DryRunError> {
        let (write, unknown) = self.properties_of(step);
        let has_inexact_input = !unknown.is_empty() || step.references.iter().any(|row| self.is_inexact(row));
        let object = self.object(step);
        let is_exact = !has_inexact_input && !object.is_inexact;
        object.is_inexact |= !unknown.is_empty();
        let written = if step.action == Action::Update {
            let Some(id) = &object.id else { return Ok(()) };
            stage.update(&step.type_name, id, write)
        } else {
            object.deposed = object.id.take();
            object.is_new = true;
            stage.create(&step.type_name, write)
        };
        match written {
            Ok(written) => {
                object.id = Some(written.id.clone());
                object.properties = Some(written.properties);
                self.owners.insert(written.id, step.row.clone());
                Ok(())
            }
            Err(DryRunError::Refused(objection)) => {
                let is_certain = if objection.key_holders.is_empty() {
                    is_exact
                } else {
                    !unknown.iter().any(|name| Platform::may_be_key(&step.type_name, name))
                        && !objection.key_holders.iter().any(|id| self.is_inexact_object(id))
                };
                if is_certain {
                    return Err(DryRunError::Refused(objection));
                }
                self.object(step).is_inexact = true;
                Ok(())
            }
            Err(fault) => Err(fault),
        }
    }

    /// Plays a delete or a cleanup. A refusal is dropped if only inexact objects refer to the deleted one.
    fn delete(&mut self, step: &Step, stage: &mut DryRun<'_>) -> Result<(), DryRunError> {
        if step.deletion_policy == DeletionPolicy::Retain {
            return Ok(());
        }
        let object = self.object(step);
        let id = match &step.action {
            Action::Cleanup { native_id: Some(id) } => Some(id.to_string()),
            Action::Cleanup { native_id: None } => object.deposed.take(),
            _ => object.id.take(),
        };
        let Some(id) = id else { return Ok(()) };
        match stage.delete(&step.type_name, &id) {
            Err(DryRunError::Refused(mut objection)) if !objection.referrers.is_empty() => {
                objection.referrers.retain(|referrer| !self.is_inexact_object(&referrer.id));
                if objection.referrers.is_empty() {
                    self.object(step).is_inexact = true;
                    return Ok(());
                }
                Err(DryRunError::Refused(objection))
            }
            other => other,
        }
    }

    fn is_inexact(&self, row: &RowRef) -> bool {
        self.objects.get(row).is_some_and(|object| object.is_inexact)
    }

    fn is_inexact_object(&self, id: &str) -> bool {
        self.owners.get(id).is_some_and(|row| self.is_inexact(row))
    }

    /// Records a refused step, with the objects that are in its way.
    fn refuse(&mut self, step: &Step, objection: Objection) {
        let Objection { code, mut message, key_holders, referrers } = objection;
        // The id of a new object means nothing outside the dry run.
        for used in step.after_steps.iter().filter_map(|on| self.plan.step(*on)) {
            if let Some(RowObject { id: Some(id), is_new: true, .. }) = self.objects.get(&used.row) {
                message = message.replace(id.as_str(), used.label.as_str());
            }
        }
        let obstacle = if !key_holders.is_empty() {
            Obstacle::KeyHolder(key_holders.iter().find_map(|id| self.owners.get(id)).cloned())
        } else if !referrers.is_empty() {
            let with_row = |referrer: Referrer| (self.owners.get(&referrer.id).cloned(), referrer);
            Obstacle::Referrers(referrers.into_iter().map(with_row).collect())
        } else {
            Obstacle::None
        };
        self.stopped.insert(step.id);
        self.refused.push(RefusedStep { step: step.id, code, message, obstacle });
    }
}

/// Whether a step's type is one of the built-in platform types.
fn is_of_platform(step: &Step) -> bool {
    Platform::catalog().get(&step.type_name).is_some()
}

fn calls_platform(step: &Step) -> bool {
    step.action.has_effect() && is_of_platform(step)
}
