//! Brings the [record of each stack's reads](ReadLog) up to date with a plan that starts.

use super::Starter;
use crate::consult::refresh::read_log::{PlanningBasis, ReadLog, deletion, record_id, stored_config};
use crate::prepare::PreparedPlan;
use crate::shared::targets::visible_target;
use formwork_core_model::group::is_module_call;
use formwork_core_model::{
    Action, Json, Observation, OperationId, OperationKind, PinnedType, Planned, Row, RowId, StackId, Step,
    TypeName, is_target_stack,
};
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectWrite, Record};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The operation that a plan becomes, with the ids of its new rows.
#[derive(Clone, Copy)]
pub(super) struct Beginning<'a> {
    pub(super) operation: &'a OperationId,
    pub(super) minted: &'a [RowId],
}

/// The part of a plan that is about one stack, without its targets.
struct StackPlan<'a> {
    starter: &'a Starter,
    prepared: &'a PreparedPlan,
    stack: &'a StackId,
    steps: Vec<&'a Step>,
    /// The rows that have an object which can be read.
    rows: HashMap<&'a RowId, &'a Row>,
    data_sources: HashSet<&'a RowId>,
    beginning: Option<Beginning<'a>>,
}

impl<'a> StackPlan<'a> {
    /// The stacks whose records a plan bears on.
    fn all(starter: &'a Starter, prepared: &'a PreparedPlan, beginning: Option<Beginning<'a>>) -> Vec<Self> {
        let plan = &*prepared.plan;
        let mut all = Vec::new();
        for stack in plan.stacks.iter().map(|stack| &stack.id).filter(|stack| !is_target_stack(stack)) {
            let is_own_step = |step: &&Step| step.stack == *stack && !step.is_target();
            let is_own_row = |row: &&Row| {
                row.stack == *stack
                    && row.current.is_some()
                    && !row.is_target()
                    && starter.locator.can_be_read(row)
            };
            let steps: Vec<&Step> = plan.steps.iter().filter(is_own_step).collect();
            if !steps.is_empty() {
                let rows = prepared.rows.iter().filter(is_own_row).map(|row| (&row.id, row)).collect();
                let is_data_source = |row: &&Row| row.stack == *stack && starter.locator.is_data_source(row);
                let data_sources = prepared.rows.iter().filter(is_data_source).map(|row| &row.id).collect();
                all.push(Self { starter, prepared, stack, steps, rows, data_sources, beginning });
            }
        }
        all
    }

    /// Brings the stack's record up to date with this plan.
    fn update(&self, log: &mut ReadLog) {
        if self.prepared.state_edit.is_some() {
            let arriving = self.steps.iter().filter(|step| step.move_source().is_some());
            log.rows.extend(arriving.filter_map(|step| Some((step.row.existing()?.clone(), None))));
            // An edited row may no longer match its declaration, so the next plan must not trust it.
            let minted = self.beginning.map_or(&[][..], |beginning| beginning.minted);
            let edited = self.steps.iter().filter(|step| step.edit_role().is_some());
            log.rows.extend(edited.filter_map(|step| Some((step.row.id(minted)?.clone(), None))));
            return;
        }
        if self.prepared.plan.kind != OperationKind::Delete {
            self.add_reads(log);
            self.add_bases(log);
            self.add_unfinished(log);
        }
        let is_planned =
            |step: &Step| self.pinned(&step.type_name).is_some_and(|pinned| pinned.abilities.plans);
        if self.steps.iter().any(|step| step.deletes_object() && is_planned(step)) {
            log.deleting = self.beginning.map(|beginning| beginning.operation.clone());
        }
    }

    /// A type's schema and abilities, as the plan recorded them.
    fn pinned(&self, type_name: &TypeName) -> Option<&'a PinnedType> {
        self.prepared.plan.types.get(type_name)
    }

    /// Records when each object was read, as one time if the plan has read all of them.
    fn add_reads(&self, log: &mut ReadLog) {
        let now = self.starter.services.clock.now();
        let read_at = |row: &RowId| match self.prepared.observed.get(row)? {
            Observation::Present { at, .. } => Some(*at),
            Observation::Gone { .. } => Some(now),
            Observation::Failed { .. } => None,
        };
        let oldest = self.rows.keys().try_fold(now, |oldest, row| Some(oldest.min(read_at(row)?)));
        if oldest.is_some() {
            log.all_read_at = oldest;
            log.rows.clear();
            return;
        }
        log.rows.retain(|row, _| self.rows.contains_key(row));
        log.rows.extend(self.rows.keys().filter_map(|row| Some(((*row).clone(), Some(read_at(row)?)))));
        let minted = self.beginning.map_or(&[][..], |beginning| beginning.minted);
        for step in &self.steps {
            let Some(row) = step.row.id(minted) else { continue };
            if matches!(step.action, Action::Create | Action::Adopt { .. }) {
                log.rows.insert(row.clone(), Some(now));
            } else if step.move_source().is_some() {
                log.rows.insert(row.clone(), read_at(row));
            }
        }
    }

    /// Records the basis of each type and target whose rows the plan has all covered. A row with a step has been
    /// planned on the present basis, or was trusted because it had been before.
    fn add_bases(&self, log: &mut ReadLog) {
        let planned: HashSet<&RowId> = self.steps.iter().filter_map(|step| step.row.existing()).collect();
        let unproven = self.unproven_targets();
        let left_out: BTreeSet<(&TypeName, &str)> = (self.rows.values())
            .filter_map(|row| Some((row, row.target()?.as_str())))
            .filter(|(row, target)| !planned.contains(&row.id) || unproven.contains(target))
            .map(|(row, target)| (&row.type_name, target))
            .collect();
        let kinds: BTreeSet<(&TypeName, &str)> =
            self.steps.iter().map(|step| (&step.type_name, step.target.name.as_str())).collect();
        let mut configs = BTreeMap::new();
        for (type_name, target) in kinds {
            let config = configs.entry(target).or_insert_with(|| self.planned_config(target));
            let Some(PlanningBasis { key, digest }) = self.basis(type_name, target, config) else { continue };
            if !left_out.contains(&(type_name, target)) {
                log.bases.insert(key, digest);
            } else if log.bases.get(&key) != Some(&digest) {
                // The rows are now on different bases.
                log.bases.remove(&key);
            }
        }
    }

    /// The basis on which the plan was made. A provider may have been upgraded since it was saved.
    fn basis(&self, type_name: &TypeName, target: &str, config: &Json) -> Option<PlanningBasis> {
        // A plan pins no provider for a call of a module.
        if is_module_call(type_name)
            && let Some(versions) = &self.prepared.saved_provider_versions
        {
            return Some(PlanningBasis::new(type_name, Some(versions), target, config));
        }
        let pinned = if is_module_call(type_name) { None } else { self.pinned(type_name) };
        let Some(pinned) = pinned else {
            return PlanningBasis::from_target(&self.starter.services.catalog, type_name, target, config);
        };
        let provider_version = pinned.provider_version.as_deref();
        pinned.abilities.plans.then(|| PlanningBasis::new(type_name, provider_version, target, config))
    }

    /// The targets whose new settings no provider may have seen: they are not known yet, or the plan's author may not
    /// connect with them.
    fn unproven_targets(&self) -> BTreeSet<&'a str> {
        let is_unproven = |step: &&Step| {
            step.reconfigures_target()
                && !(self.prepared.may_connect && step.after.as_ref().is_some_and(Planned::is_known))
        };
        self.prepared.plan.steps.iter().filter(is_unproven).map(|step| step.label.as_str()).collect()
    }

    /// The configuration of a target after the plan, with its secrets masked.
    fn planned_config(&self, name: &str) -> Json {
        let is_own_step =
            |step: &&Step| step.is_target() && step.label.as_str() == name && step.after.is_some();
        if let Some(step) = self.prepared.plan.steps.iter().rfind(is_own_step) {
            return step.as_target().config().map_or_default(|config| config.masked());
        }
        stored_config(visible_target(&self.prepared.rows, self.stack, name))
    }

    /// Records the rows that the operation changes or reads again although their declarations are as last applied.
    fn add_unfinished(&self, log: &mut ReadLog) {
        let mut changing = BTreeSet::new();
        for step in &self.steps {
            let Some(id) = step.row.existing() else { continue };
            for rows in log.unfinished.values_mut() {
                rows.remove(id);
            }
            let is_unnoticed = match step.action {
                Action::Create | Action::Update | Action::Replace => {
                    // The next plan finds an edit of the properties without a read.
                    let object = self.rows.get(id).and_then(|row| row.current.as_ref());
                    object.is_some_and(|object| step.declares_as_sent(object) != Some(false))
                }
                Action::Read => self.data_sources.contains(id),
                _ => false,
            };
            if is_unnoticed {
                changing.insert(id.clone());
            }
        }
        let exists = |row: &RowId| self.rows.contains_key(row) || self.data_sources.contains(row);
        log.unfinished.retain(|_, rows| rows.iter().any(exists));
        if let Some(beginning) = self.beginning
            && !changing.is_empty()
        {
            log.unfinished.insert(beginning.operation.clone(), changing);
        }
    }
}

impl Starter {
    /// The writes that record a plan's reads, each with its stack. `beginning` is its operation, unless it needs none.
    pub(super) async fn read_log_writes(
        &self,
        prepared: &PreparedPlan,
        beginning: Option<Beginning<'_>>,
    ) -> Result<Vec<(StackId, ObjectWrite)>, ControlError> {
        let mut writes = Vec::new();
        // A stack policy checks every few seconds, which is too often to record.
        if prepared.is_unattended && beginning.is_none() {
            return Ok(writes);
        }
        let project = Some(&prepared.plan.project);
        let mut parts = StackPlan::all(self, prepared, beginning);
        parts.sort_by_key(|part| part.stack);
        for part in parts {
            let (stored, original) = ReadLog::for_stack(&*self.services.reader, part.stack).await?;
            let mut log = stored.clone();
            part.update(&mut log);
            if log == stored {
                continue;
            }
            let stack = part.stack.clone();
            let id = record_id(&stack);
            if beginning.is_some() {
                // Delete and insert: an update checks the version, which an apply without changes could raise at any
                // moment.
                writes.push((stack.clone(), deletion(&stack)));
                writes.push((stack, ObjectWrite::Insert(log.new_object(&id, project))));
            } else {
                writes.push((stack, log.write(&id, project, original.as_ref())));
            }
        }
        Ok(writes)
    }
}
