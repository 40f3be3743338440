//! Gives a plan's changes the drift that the plan would overwrite, and that of the values which their source omits.
//!
//! Clients absorb it, so it must have neither differences that are nobody's change nor secrets.

use super::Assessor;
use super::overwrite::patches::{kept_in, missing_in};
use super::overwrite::undeclared::{add_edits, edits};
use super::overwrite::{Overwrite, find_overwrites};
use crate::authorise::AuthorisedCaller;
use crate::describe::changes::{PlanChange, changes};
use crate::observe::drift::{DriftChange, DriftFound};
use crate::observe::drift_check::undeclared_by_row;
use crate::observe::pasted::{SecretSources, has_ignored_text, has_new_text};
use crate::prepare::PreparedPlan;
use formwork_core_model::{
    Action, Amend, Amendment, DriftedProperty, OperationKind, Path, Plan, Row, RowId, Segment, Step, StepId,
    Unabsorbed,
};
use formwork_planner::SecretIndex;
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use std::collections::{BTreeMap, BTreeSet};

impl Assessor {
    /// Gives a plan the secrets that its drift may contain.
    pub(super) async fn load_stack_secrets(
        &self,
        caller: &AuthorisedCaller,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        if prepared.is_unattended && prepared.plan.is_no_op() {
            return Ok(());
        }
        let mut overwrites = find_overwrites(&self.services, prepared).await?;
        overwrites.retain(|overwrite| overwrite.drift.may_have_secret());
        let mut stacks: BTreeSet<_> = overwrites.into_iter().map(|overwrite| overwrite.resource.0).collect();
        let reads = &prepared.observed;
        stacks
            .extend(prepared.rows.iter().filter(|row| has_new_text(row, reads)).map(|row| row.stack.clone()));
        // An ignored value alone costs no call of a provider.
        let sources = if stacks.is_empty() {
            SecretSources::StateAndReads(reads)
        } else {
            SecretSources::StateAndProviders(caller, reads)
        };
        stacks.extend(prepared.rows.iter().filter(|row| has_ignored_text(row)).map(|row| row.stack.clone()));
        // An undo may put back the drift that an apply has found.
        let adjusted = prepared.plan.steps.iter().filter(|step| step.recorded.is_some());
        stacks.extend(adjusted.map(|step| step.stack.clone()));
        let project = &prepared.plan.project;
        let mut secrets =
            self.observer.stack_secrets(caller, project, &prepared.rows, &stacks, sources).await;
        secrets.add_remains(&prepared.rows, &prepared.remains, reads);
        prepared.stack_secrets = secrets;
        Ok(())
    }

    /// One change for each resource, with the drift that its declaration lacks.
    ///
    /// # Errors
    /// The store fails.
    pub async fn changes(&self, prepared: &PreparedPlan) -> Result<Vec<PlanChange>, ControlError> {
        let _stage = Stage::for_plan("describe", &prepared.plan);
        let overwrites = find_overwrites(&self.services, prepared).await?;
        let overwrites: BTreeMap<_, _> =
            overwrites.iter().map(|overwrite| (&overwrite.drift.row, overwrite)).collect();
        let mut changes = changes(&self.services, prepared);
        let edited: BTreeSet<&str> = rows_with_foreign_text(prepared)
            .filter_map(|row| Some(row.current.as_ref()?.native_id.as_str()))
            .collect();
        let deploys_template = prepared.is_of_formation(self.services.conventions)
            && prepared.plan.kind != OperationKind::Delete;
        for change in &mut changes {
            let row = change.details.steps.iter().find_map(|id| prepared.plan.step(*id)?.row.existing());
            let Some(overwrite) = row.and_then(|row| overwrites.get(row)) else {
                change.drift = None;
                change.details.leaves_drift = true;
                if change.physical_resource_id.as_ref().is_some_and(|id| edited.contains(id.as_str())) {
                    conceal_change(&prepared.stack_secrets.index, change);
                }
                continue;
            };
            // Its provider has reported an edited object as gone.
            if let (Some(Unabsorbed::Gone), DriftFound::Changed(found)) =
                (&change.drift, &overwrite.drift.found)
            {
                let properties = found.iter().filter_map(|found| replacement(found, overwrite));
                change.drift = Some(Unabsorbed::Changed(properties.collect()));
            }
            // No guard stops a template for drift. Its client stops for each change that has some, even without edits.
            let loses_object = matches!(change.action, "delete" | "replace");
            if deploys_template && loses_object && matches!(overwrite.drift.found, DriftFound::Changed(_)) {
                change.drift.get_or_insert(Unabsorbed::Changed(Vec::new()));
            }
            conceal_change(&prepared.stack_secrets.index, change);
        }
        let positions = positions_by_step(&prepared.plan, &changes);
        for patch in missing_in(prepared).into_values().chain(kept_in(prepared)) {
            if let Some(change) = positions.get(&patch.step.id).and_then(|at| changes.get_mut(*at)) {
                patch.add_edits(&mut change.drift, &prepared.rows);
                if let Some(drift) = &mut change.drift {
                    prepared.stack_secrets.index.mask_amendments(drift);
                }
            }
        }
        self.add_undeclared(prepared, &positions, &mut changes).await?;
        Ok(changes)
    }

    /// Adds the drift of undeclared values to the changes of the resources that stay.
    async fn add_undeclared(
        &self,
        prepared: &PreparedPlan,
        positions: &BTreeMap<StepId, usize>,
        changes: &mut [PlanChange],
    ) -> Result<(), ControlError> {
        let PreparedPlan { plan, rows, observed, .. } = prepared;
        let undeclared = undeclared_by_row(&self.services, &plan.project, rows, observed).await?;
        if undeclared.is_empty() {
            return Ok(());
        }
        let declaring = declaring_steps(plan);
        let referred: BTreeSet<&RowId> = rows.iter().flat_map(|row| &row.references).collect();
        for row in rows {
            let (Some(found), Some(properties)) = (undeclared.get(&row.id), prepared.live(&row.id)) else {
                continue;
            };
            let Some(step) = declaring.get(&row.id) else { continue };
            let Some(change) = positions.get(&step.id).and_then(|at| changes.get_mut(*at)) else { continue };
            let is_referred_to = referred.contains(&row.id);
            add_edits(&mut change.drift, edits(&self.services, step, row, properties, found, is_referred_to));
            if let Some(drift) = &mut change.drift {
                prepared.stack_secrets.index.mask_amendments(drift);
            }
        }
        Ok(())
    }
}

/// The position of the last change that stands for each step. A change that does nothing names no step.
fn positions_by_step(plan: &Plan, changes: &[PlanChange]) -> BTreeMap<StepId, usize> {
    let mut by_step = BTreeMap::new();
    let mut by_resource = BTreeMap::new();
    for (position, change) in changes.iter().enumerate() {
        by_step.extend(change.details.steps.iter().map(|step| (*step, position)));
        by_resource.insert((&change.stack, &change.resource_type, change.logical_id.as_str()), position);
    }
    let position = |step: &Step| {
        if step.action.has_effect() {
            by_step.get(&step.id).copied()
        } else {
            by_resource.get(&(&step.stack, &step.type_name, step.label.as_str())).copied()
        }
    };
    plan.steps.iter().filter_map(|step| Some((step.id, position(step)?))).collect()
}

/// The step that has the declaration of each row that stays.
fn declaring_steps(plan: &Plan) -> BTreeMap<&RowId, &Step> {
    let mut declaring: BTreeMap<&RowId, &Step> = BTreeMap::new();
    for step in &plan.steps {
        if let Some(row) = step.row.existing()
            && matches!(step.action, Action::NoOp | Action::Record | Action::Update | Action::Replace)
        {
            let first = declaring.entry(row).or_insert(step);
            // A record of settings may come before the step that has the properties.
            if first.after.is_none() && step.after.is_some() {
                *first = step;
            }
        }
    }
    declaring
}

/// The rows whose objects may have had a secret pasted into them, whether or not the plan overwrites it.
fn rows_with_foreign_text(prepared: &PreparedPlan) -> impl Iterator<Item = &Row> {
    prepared.rows.iter().filter(move |row| has_new_text(row, &prepared.observed) || has_ignored_text(row))
}

/// The edit that declares a property's whole live value.
fn replacement(change: &DriftChange, overwrite: &Overwrite) -> Option<DriftedProperty> {
    let [Segment::Key(name)] = change.path.segments() else { return None };
    let amendment = Amendment { path: change.path.clone(), op: Amend::Replace(change.is.clone()?) };
    // Declaring an older copy would undo the last apply.
    let amendments = if overwrite.may_be_stale { Vec::new() } else { vec![amendment] };
    Some(DriftedProperty { name: name.clone(), conflict: overwrite.is_edited, amendments })
}

/// Masks the live values in a plan's change.
fn conceal_change(secrets: &SecretIndex, change: &mut PlanChange) {
    if let Some(drift) = &mut change.drift {
        secrets.mask_amendments(drift);
    }
    if let Some(diff) = &mut change.diff {
        // An ignored property keeps its live value, which is then on both sides.
        for side in diff.current.iter_mut().chain([&mut diff.desired]) {
            secrets.mask(side);
        }
    }
    let inner = change.details.inner_changes.iter_mut().flat_map(|inner| &mut inner.properties);
    let properties = change.details.properties.iter_mut().flatten().chain(inner);
    for property in properties {
        if property.before.is_some() {
            secrets.mask_change(property.before.as_mut(), property.after.as_mut(), &Path::root(), &[]);
        }
    }
}
