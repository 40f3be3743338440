//! A restore's part in the undo: it plans a patch of the resources that the apply has changed, and starts that with its report.

use super::arming::RestoreInputs;
use super::outcomes::intended_report;
use super::refusals::{is_about_access, narrow_after};
use super::{RestoreDeletes, Restorer, Unreachable, checks, max_retries};
use crate::planning::FormaPlanInput;
use crate::planning::checks::CommandChecks;
use crate::planning::desired_state::PlannedState;
use crate::planning::options::{Dependents, PlanOptions};
use crate::planning::row_view::{Address, RowView, mask_of};
use crate::records::stacks::upstreams::order_as_applied;
use crate::start::record_conflict;
use crate::undo::UndoScope;
use crate::undo::adjustment::source_row;
use crate::undo::change::{Change, Changes, UndoAction};
use crate::undo::declare::Declarations;
use crate::undo::needs::keep_needed;
use crate::undo::references::ChangedReferences;
use async_trait::async_trait;
use formwork_core_model::restore::{RestoreRole, restore_id};
use formwork_core_model::{
    Action, Desired, Matching, Mode, OperationId, OperationKind, Ownership, Plan, Row, RowId, StackDesired,
    StackId, StackKey, is_target_stack,
};
use formwork_deploy::assess::{AssessRequest, PlannedCommand};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::restore::{ReportDoc, close, note_removal};
use formwork_deploy::shared::steps::stack_name;
use formwork_deploy::start::NewOperation;
use formwork_planner::{matched_rows, name_hooks_again};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

/// One attempt to restore an apply.
pub(super) struct RestoreScope<'a> {
    pub(super) restorer: &'a Restorer,
    pub(super) caller: &'a AuthorisedCaller,
    pub(super) apply: &'a OperationId,
    /// The apply's plan.
    pub(super) applied: &'a Plan,
    pub(super) inputs: &'a RestoreInputs,
    pub(super) deletes: RestoreDeletes,
    pub(super) unreachable: Unreachable,
}

#[async_trait]
impl UndoScope for RestoreScope<'_> {
    type Output = ();

    async fn load(
        &self,
        changes: &Changes,
        declarations: Declarations,
    ) -> Result<ControlFlow<(), (FormaPlanInput, PlanOptions)>, ControlError> {
        if !changes.values().any(Change::is_undone) {
            return self.start(changes, None).await.map(ControlFlow::Break);
        }
        let Restorer { planner, pipeline, .. } = self.restorer;
        let mut input = FormaPlanInput::new(self.desired(changes, declarations));
        input.provider_plan_cache = pipeline.provider_planner.provider_plan_cache(self.caller, None);
        input.provider_plan_cache.is_approved = true;
        input.provider_plan_cache.opinions.ignores_dry_runs = true;
        input.relocations.may_connect = self.caller.may_connect();
        // The planner gets adjusted rows, so that it plans nothing but the restore.
        let mut view = RowView { masked: vacating(changes), ..RowView::default() };
        for (id, change) in changes.iter().filter(|(_, change)| change.is_undone()) {
            let deleted =
                if change.is_losing_object() { change.applied.replacements.clone() } else { Vec::new() };
            view.changed.insert(id.clone(), deleted);
            input.sources.add([&change.now]);
            view.reinstated.extend(change.reinstatement().map(|object| (id.clone(), object)));
            input.relocations.names_stacks |=
                change.then.as_ref().is_some_and(|then| then.stack != change.now.stack);
            if change.intended == UndoAction::Release {
                input.released.insert(id.clone());
            }
            if change.intended != UndoAction::Return {
                input.cascade.going.insert(id.clone());
            }
        }
        let (rows, _) = planner.stored_rows(&input).await?;
        // Read only the objects that the restore changes.
        input
            .skips
            .leave_unread(rows.into_iter().map(|row| row.id).filter(|id| !view.changed.contains_key(id)));
        input.view = Some(view);
        planner.load(self.caller, &mut input).await?;
        checks::check_all_read(changes, &input)?;
        checks::check_rows_matched(&input, &matched_rows(&input.request(planner)))?;
        let options = PlanOptions {
            for_guards: PlannedCommand::Undo { keeps_drift: checks::rows_keeping_drift(changes) },
            dependents: Dependents::Stay,
            ..PlanOptions::automatic()
        };
        Ok(ControlFlow::Continue((input, options)))
    }

    async fn finish(
        &self,
        changes: &Changes,
        mut planned: PlannedState,
        _: ChangedReferences,
    ) -> Result<(), ControlError> {
        let Restorer { services, planner, .. } = self.restorer;
        let plan = &mut planned.output.plan;
        let view = planned.input.view.take().unwrap_or_default();
        checks::check_harmless(changes, plan, self.deletes, &services.catalog)?;

        // The guards and the engine get the whole rows.
        let (mut rows, _) = planner.stored_rows(&planned.input).await?;
        view.reinstate(&mut rows);
        plan.restore = Some(RestoreRole::Restore { reinstated: view.reinstated.into_values().collect() });
        keep_unchanged_outputs(self.applied, plan);
        name_hooks_again(plan, &*services.catalog, &rows, &BTreeMap::new());
        if self.applied.order.is_some() {
            order_as_applied(services, None, plan, &mut planned.output.attachments).await?;
        }
        planned.input.rows = rows;
        let prepared = planner.prepare(self.caller, planned, Vec::new()).await?;
        self.start(changes, Some(prepared)).await
    }

    fn narrow(&self, changes: &mut Changes, error: ControlError) -> Result<(), ControlError> {
        let has_work = |changes: &Changes| changes.values().any(Change::is_undone);
        let unreachable = is_about_access(&error).then_some(self.unreachable);
        // A temporary error goes to the caller, which retries. Only a refusal narrows the restore.
        if max_retries(&error) > 0 || !has_work(changes) || unreachable == Some(Unreachable::Retry) {
            return Err(error);
        }
        narrow_after(changes, &error);
        keep_needed(changes);
        if unreachable == Some(Unreachable::Postpone) && !has_work(changes) { Err(error) } else { Ok(()) }
    }
}

impl RestoreScope<'_> {
    /// A patch for each stack in which the restore changes something.
    fn desired(&self, changes: &Changes, mut declarations: Declarations) -> Desired {
        for change in changes.values().filter(|change| change.is_undone()) {
            declarations.entry(change.now.stack.clone()).or_default();
        }
        let project = &self.applied.project;
        let mut stacks = Vec::new();
        for (id, mut resources) in declarations {
            for resource in &mut resources {
                resource.handling.ownership = Some(Ownership::Full);
                let change = source_row(resource).and_then(|row| changes.get(&row));
                let Some(change) = change.filter(|change| change.now.current.is_some()) else { continue };
                // A row that changes its stack or label is addressed by its mask, since another row may have its label.
                let now = &change.now;
                if now.stack != id {
                    resource.alias =
                        Some(format!("{}/{}", stack_name(self.applied, &now.stack), mask_of(&now.id)).into());
                } else if now.label != resource.label {
                    resource.alias = Some(mask_of(&now.id));
                } else if change.has_moved() && !change.kept.place {
                    resource.alias = Some(now.label.clone());
                }
            }
            let key = StackKey::new(project.clone(), stack_name(self.applied, &id));
            let matching = if is_target_stack(&id) { Matching::TypeLabel } else { Matching::TypeLabelTarget };
            let empty = StackDesired::nothing(id, key, Ownership::DeclaredOnly, matching);
            stacks.push(StackDesired { mode: Mode::Patch, resources, ..empty });
        }
        Desired { project: project.clone(), stacks, source_map: Arc::default() }
    }

    /// Starts the restore, or only stores its report if it needs no step.
    async fn start(
        &self,
        changes: &Changes,
        prepared: Option<(PreparedPlan, CommandChecks<'_>)>,
    ) -> Result<(), ControlError> {
        let Restorer { services, store, pipeline, .. } = self.restorer;
        let refilled: BTreeSet<StackId> =
            changes.values().filter_map(|change| Some(change.destination()?.stack)).collect();
        let marked: Vec<&Row> =
            changes.values().filter(|change| change.needs_mark()).map(|change| &change.now).collect();
        let mut records =
            self.inputs.records.writes(services, &self.applied.project, &refilled, &marked).await?;
        let plan = prepared.as_ref().map(|(prepared, _)| &*prepared.plan);
        let (entries, baseline) = intended_report(changes, self.applied, plan, &services.catalog);
        let baseline = Some(baseline.seal(&services.key, self.apply));
        let report = ReportDoc { entries, baseline, ..ReportDoc::default() };
        // Giving a row its replaced object back needs an operation, even if no step has anything to do.
        let reinstates =
            changes.values().any(|change| change.is_undone() && change.reinstatement().is_some());
        let Some((mut prepared, checks)) =
            prepared.filter(|(prepared, _)| reinstates || !prepared.plan.is_no_op())
        else {
            return close(&**store, self.apply, &report, records).await;
        };
        records.push(note_removal(self.apply));
        prepared.records = records;
        let stack = prepared.plan.stacks.first().map_or_else(|| "".into(), |stack| stack.id.clone());
        let request =
            AssessRequest { caller: self.caller, options: &self.inputs.options, intent: Intent::Run };
        let mut assessed = pipeline.assessor.assess(prepared, request, &checks).await?;
        assessed.add_report(self.apply, report);
        let operation = NewOperation {
            id: restore_id(self.apply),
            kind: OperationKind::Update,
            stack,
            on_conflict: record_conflict,
        };
        pipeline.starter.start(assessed, operation).await.map(drop)
    }
}

/// The rows that return to another stack or label, and those that leave the state from a label to which another returns.
fn vacating(changes: &Changes) -> BTreeMap<RowId, Address> {
    let destinations: Vec<Row> = changes.values().filter_map(Change::destination).collect();
    let destinations: BTreeMap<&RowId, Address> =
        destinations.iter().map(|row| (&row.id, Address::from_row(row))).collect();
    let taken: BTreeSet<&Address> = destinations.values().collect();
    let mut vacating = BTreeMap::new();
    for (id, change) in changes.iter().filter(|(_, change)| change.is_undone()) {
        let address = Address::from_row(&change.now);
        let vacates = match destinations.get(id) {
            Some(destination) => change.now.current.is_some() && *destination != address,
            None => taken.contains(&address),
        };
        if vacates {
            vacating.insert(id.clone(), address);
        }
    }
    vacating
}

/// Lets the secret outputs that the apply has left alone keep their marks in its restore too. Their users are not part of it.
fn keep_unchanged_outputs(apply: &Plan, restore: &mut Plan) {
    for applied in apply.steps.iter().filter(|step| !step.unchanged.is_empty()) {
        for step in &mut restore.steps {
            if step.row == applied.row && matches!(step.action, Action::Update | Action::Record) {
                step.unchanged.clone_from(&applied.unchanged);
            }
        }
    }
}
