//! Plans a restore as a patch of the resources that the apply has changed, and starts it.
//!
//! A survey lists the changed resources, each with its intended action.

use super::Restorer;
use super::arming::RestoreInputs;
use super::change::{ChangedResource, RestoreAction};
use super::outcomes::{intended_report, steps_by_row};
use super::secrets::{drifted_secret, is_unchanged, kept_paths, own_secrets};
use super::survey::Survey;
use super::values::EarlierValues;
use crate::planning::FormaPlanInput;
use crate::planning::checks::CommandChecks;
use crate::planning::local_files::{LocalFiles, Resend};
use crate::planning::options::{Dependents, PlanOptions};
use crate::planning::row_view::{Address, RowView, mask_of};
use crate::records::from_rows::{by_id, rebuild_declaration, without_former_references};
use crate::records::stacks::upstreams::order_as_applied;
use crate::start::record_conflict;
use crate::undo::rollback::{PresentSecrets, Undone, keep_versions, missing_values, opened};
use crate::undo::{Adjustment, Adjustments, Pinning, pin_references, record_unadjusted, source_row};
use formwork_core_model::restore::{RestoreRole, restore_id};
use formwork_core_model::{
    Action, Catalog as _, Cause, Condition, Desired, Digest, Expr, ExprLeaf, Guard, Label, Matching, Mode,
    Observation, OperationKind, Ownership, Patch, Path, Plan, PlanOverrides, Planned, ResourceDesired, Row,
    RowId, StackDesired, StackId, StackKey, Step, StepId, is_target_stack, with_value,
};
use formwork_deploy::assess::guards::restore_losses::refuse;
use formwork_deploy::assess::{AssessRequest, PlannedCommand};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::restore::{ReportDoc, close, note_removal};
use formwork_deploy::shared::steps::stack_name;
use formwork_deploy::start::NewOperation;
use formwork_forma_model::{Annotations, wire};
use formwork_planner::{can_rename, matched_rows, name_hooks_again};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The declaration that returns a resource.
pub(super) struct Declaration {
    pub(crate) row: RowId,
    pub(crate) stack: StackId,
    pub(super) resource: ResourceDesired,
    adjustment: Adjustment,
    /// The paths of the secrets that stay as the apply has set them.
    pub(super) lost_secrets: Vec<Path>,
    /// The paths that stay as somebody has set them since.
    pub(super) changed_since: Vec<Path>,
}

impl Restorer {
    /// Starts the restore that a survey intends, or only stores its report if it needs no step.
    ///
    /// # Errors
    /// A refusal, after which a narrower restore may pass; any other error of starting an operation.
    pub(super) async fn start(
        &self,
        caller: &AuthorisedCaller,
        survey: &Survey,
        inputs: &RestoreInputs,
    ) -> Result<(), ControlError> {
        let project = &survey.plan.project;
        let mut declarations = self.declarations(survey, inputs).await?;
        let refilled: BTreeSet<StackId> =
            declarations.iter().map(|declaration| declaration.stack.clone()).collect();
        let marked = survey.changes.values().filter(|change| change.needs_mark());
        let marked: Vec<&Row> = marked.map(|change| &change.now).collect();
        let mut records = inputs.records.writes(&self.services, project, &refilled, &marked).await?;
        let prepared = if survey.has_work() {
            Some(Box::pin(self.prepare(caller, survey, inputs, &mut declarations)).await?)
        } else {
            None
        };
        let plan = prepared.as_ref().map(|(prepared, _)| &*prepared.plan);
        let (entries, baseline) =
            intended_report(survey, inputs, &declarations, plan, &self.services.catalog);
        let report = ReportDoc {
            entries,
            baseline: Some(baseline.seal(&self.services.key, &survey.apply)),
            ..ReportDoc::default()
        };
        let reinstates =
            survey.changes.values().any(|change| !change.is_staying() && change.reinstatement().is_some());
        // Giving a row its replaced object back needs an operation, even if no step has anything to do.
        let Some((mut prepared, checks)) =
            prepared.filter(|(prepared, _)| reinstates || !prepared.plan.is_no_op())
        else {
            return close(&*self.store, &survey.apply, &report, records).await;
        };
        records.push(note_removal(&survey.apply));
        prepared.records = records;
        let stack = prepared.plan.stacks.first().map_or_else(|| "".into(), |stack| stack.id.clone());
        let request = AssessRequest { caller, options: &inputs.options, intent: Intent::Run };
        let mut assessed = self.pipeline.assessor.assess(prepared, request, &checks).await?;
        assessed.add_report(&survey.apply, report);
        let operation = NewOperation {
            id: restore_id(&survey.apply),
            kind: OperationKind::Update,
            stack,
            on_conflict: record_conflict,
        };
        self.pipeline.starter.start(assessed, operation).await.map(drop)
    }

    /// Declares each resource that is to be restored with its values from before the apply.
    async fn declarations(
        &self,
        survey: &Survey,
        inputs: &RestoreInputs,
    ) -> Result<Vec<Declaration>, ControlError> {
        let destinations: Vec<Row> =
            survey.changes.values().filter_map(ChangedResource::destination).collect();
        let mut known = by_id(&destinations);
        let mut declarations = Vec::new();
        let mut reasons = Vec::new();
        for row in &destinations {
            let Some(change) = survey.changes.get(&row.id) else { continue };
            let Some(mut resource) =
                rebuild_declaration(&self.services, &survey.plan.project, row, &mut known).await?
            else {
                continue;
            };
            resource.properties = without_former_references(&resource.properties, row, &known);
            resource.handling = PlanOverrides {
                order: Annotations::of_row(row).replace_order,
                unordered: true,
                ownership: Some(Ownership::Full),
                rewrites: change.rewrites,
                ..PlanOverrides::default()
            };
            resource.alias = self.alias(survey, change, row);
            let values =
                EarlierValues::new(change, inputs.before.get(&row.id), &survey.plan, &self.services.catalog);
            let adjustment = match (values, &row.current) {
                (Some(values), _) => values.declare(&mut resource),
                (None, Some(object)) => Adjustment::new(&resource, object.clone()),
                (None, None) => continue,
            };
            let lost_secrets = self.return_secrets(&mut resource, survey, change, inputs);
            if !lost_secrets.is_empty() {
                let (plain, _) = opened(&*self.services.reader, &self.services.key, &change.now).await?;
                let missing = missing_values(
                    row,
                    Some(&change.now),
                    &plain,
                    &self.services.catalog,
                    &self.services.key,
                );
                if let Some((path, reason)) = missing.iter().find(|(path, _)| lost_secrets.contains(path)) {
                    reasons.push((row.id.clone(), format!("`{path}` cannot be sent again: {reason}")));
                }
                keep_versions(&mut resource, &plain, &lost_secrets);
            }
            declarations.push(Declaration {
                row: row.id.clone(),
                stack: row.stack.clone(),
                resource,
                adjustment,
                lost_secrets,
                changed_since: Vec::new(),
            });
        }
        refuse(reasons)?;
        declarations.sort_by(|left, right| {
            let [left, right] = [left, right].map(|declaration| &declaration.resource);
            (&left.type_name, &left.label, &left.target).cmp(&(&right.type_name, &right.label, &right.target))
        });
        Ok(declarations)
    }

    /// The alias that makes the planner pair a declaration with its row. A row that changes its stack or label is
    /// addressed by its [mask](mask_of), since another row may have its label.
    fn alias(&self, survey: &Survey, change: &ChangedResource, destination: &Row) -> Option<Label> {
        let now = &change.now;
        now.current.as_ref()?;
        if now.stack != destination.stack {
            return Some(format!("{}/{}", stack_name(&survey.plan, &now.stack), mask_of(&now.id)).into());
        }
        if now.label != destination.label {
            return Some(mask_of(&now.id));
        }
        if change.has_moved() && !change.stays_put {
            return Some(now.label.clone());
        }
        let rules = self.services.catalog.get(&destination.type_name)?;
        (rules.abilities().plans || can_rename(rules.schema(), rules.capabilities()))
            .then(|| now.label.clone())
    }

    /// Gives an earlier declaration its secrets. Returns the paths of those that it cannot get back.
    fn return_secrets(
        &self,
        resource: &mut ResourceDesired,
        survey: &Survey,
        change: &ChangedResource,
        inputs: &RestoreInputs,
    ) -> Vec<Path> {
        let Some(earlier) = change.then.as_ref().and_then(|then| then.current.as_ref()) else {
            return Vec::new();
        };
        // Its earlier object was never written.
        if !change.replacements.is_empty() && !change.has_lost_object() {
            return Vec::new();
        }
        // The history has only the digests of the earlier secrets.
        let mut own = own_secrets(&resource.properties, &earlier.sent);
        if let Some(then) = &change.then {
            let kept_texts = then.texts_kept_by(change.now.declared_metadata());
            own.retain(|(path, _)| !kept_texts.contains(path));
        }
        // Keep present secrets as a rollback does. Each path that newly keeps its value is not restored.
        let kept_before = kept_paths(&resource.properties);
        let now = Some(change.now.clone()).filter(|now| now.current.is_some());
        let undone = Undone { then: change.then.clone(), now, versions: Vec::new(), obstacle: None };
        let present = PresentSecrets::new(&[undone], std::slice::from_ref(&change.now));
        present.keep(std::slice::from_mut(resource), &self.services.catalog, &self.services.key);
        let mut lost = kept_paths(&resource.properties);
        lost.retain(|path| !kept_before.contains(path));
        let Some(write) = change.write.and_then(|step| survey.plan.step(step)) else { return Vec::new() };
        // Put back the plaintexts that were collected before the apply. Any other changed secret is lost.
        let before = inputs.before.get(&change.now.id);
        for (path, digest) in own {
            let drifted =
                before.and_then(|before| drifted_secret(&before.echo, before.live.as_ref()?, &path));
            let plaintext = |digest: Digest| {
                Some(Expr::Leaf(ExprLeaf::Secret(inputs.secrets.get(&digest.hex())?.clone())))
            };
            let text = || {
                wire::read_value(inputs.texts.get(&digest.hex())?.expose().clone(), &survey.plan.project).ok()
            };
            match drifted.and_then(plaintext).or_else(text).or_else(|| plaintext(digest)) {
                Some(value) => resource.properties = with_value(&resource.properties, &path, Some(value)),
                None if is_unchanged(write.after.as_ref(), &path, digest, &self.services.key) => {}
                None => lost.push(path),
            }
        }
        lost
    }

    /// Plans the restore from the earlier declarations, and checks that plan.
    async fn prepare(
        &self,
        caller: &AuthorisedCaller,
        survey: &Survey,
        inputs: &RestoreInputs,
        declarations: &mut [Declaration],
    ) -> Result<(PreparedPlan, CommandChecks<'_>), ControlError> {
        let mut input = FormaPlanInput::new(desired(survey, declarations));
        input.provider_plan_cache = self.pipeline.provider_planner.provider_plan_cache(caller, None);
        input.provider_plan_cache.is_approved = true;
        input.provider_plan_cache.opinions.ignores_dry_runs = true;
        input.relocations.may_connect = caller.may_connect();
        // The planner gets adjusted rows, so that it plans nothing but the restore.
        let mut view = RowView { masked: vacating(survey), ..RowView::default() };
        for (id, change) in survey.changes.iter().filter(|(_, change)| !change.is_staying()) {
            let deleted = if change.is_losing_object() { change.replacements.clone() } else { Vec::new() };
            view.changed.insert(id.clone(), deleted);
            input.sources.add([&change.now]);
            view.reinstated.extend(change.reinstatement().map(|object| (id.clone(), object)));
            input.relocations.names_stacks |=
                change.then.as_ref().is_some_and(|then| then.stack != change.now.stack);
            if change.intended == RestoreAction::Release {
                input.released.insert(id.clone());
            }
            if change.intended != RestoreAction::Return {
                input.cascade.going.insert(id.clone());
            }
        }
        let (rows, _) = self.planner.stored_rows(&input).await?;
        // Read only the objects that the restore changes.
        let unchanged = rows.into_iter().map(|row| row.id).filter(|id| !view.changed.contains_key(id));
        input.skips.leave_unread(unchanged);
        input.view = Some(view);
        self.planner.load(caller, &mut input).await?;
        survey.check_all_read(&input)?;
        let matched = matched_rows(&input.request(&self.planner));
        check_rows_matched(&input, declarations, &matched)?;
        let mut adjustments = self.keep_later_changes(survey, inputs, declarations, &mut input);
        Box::pin(pin_references(&self.planner, caller, &mut input, &mut adjustments, Pinning::All)).await;
        let options = PlanOptions {
            for_guards: PlannedCommand::Restore { keeps_drift: survey.rows_keeping_drift() },
            dependents: Dependents::Stay,
            keeps_safeguards: true,
            puts_back: true,
            ..PlanOptions::automatic()
        };
        let mut planned = self.planner.plan_desired(caller, input, options).await?;
        let plan = &mut planned.output.plan;
        let view = planned.input.view.take().unwrap_or_default();
        record_unadjusted(plan, &planned.input.desired, &adjustments);
        view.unmask(plan);
        ignore_again(survey, plan);
        survey.check_harmless(plan, &self.services.catalog)?;
        survey.check_groups_keep_drift(plan, inputs)?;
        self.check_files_at_hand(survey, declarations, plan, &planned.input.rows).await?;

        // The guards and the engine get the whole rows.
        let (mut rows, _) = self.planner.stored_rows(&planned.input).await?;
        view.reinstate(&mut rows);
        plan.restore = Some(RestoreRole::Restore { reinstated: view.reinstated.into_values().collect() });
        keep_unchanged_outputs(&survey.plan, plan);
        name_hooks_again(plan, &*self.services.catalog, &rows, &BTreeMap::new());
        if survey.plan.order.is_some() {
            order_as_applied(&self.services, None, plan, &mut planned.output.attachments).await?;
        }
        planned.input.rows = rows;
        self.planner.prepare(caller, planned, Vec::new()).await
    }

    /// Refuses each resource for which a plan would send a file that has changed since its earlier declaration was applied.
    async fn check_files_at_hand(
        &self,
        survey: &Survey,
        declarations: &[Declaration],
        plan: &Plan,
        rows: &[Row],
    ) -> Result<(), ControlError> {
        let mut resends = Vec::new();
        for (row, steps) in steps_by_row(declarations, Some(plan)) {
            let Some(change) = survey.changes.get(row) else { continue };
            let write = steps
                .into_iter()
                .find(|step| matches!(step.action, Action::Create | Action::Update | Action::Replace));
            if let (Some(step), Some(earlier)) = (write, &change.then) {
                let applied = change.write.and_then(|step| survey.plan.step(step)?.after.as_ref());
                resends.push(Resend {
                    step,
                    earlier,
                    later: applied.or(step.after.as_ref()).map(Planned::masked),
                });
            }
        }
        let changed = LocalFiles::new(&self.planner, plan, rows).changed(&resends).await;
        let reasons = changed.into_iter().map(|(resend, file)| {
            (
                resend.earlier.id.clone(),
                format!("the file in `{}` has changed, and its earlier content is not stored", file.property),
            )
        });
        refuse(reasons.collect())
    }

    /// Makes a loaded input keep the values that were changed outside since the apply. Returns all of its adjustments.
    fn keep_later_changes(
        &self,
        survey: &Survey,
        inputs: &RestoreInputs,
        declarations: &mut [Declaration],
        input: &mut FormaPlanInput,
    ) -> Adjustments {
        let resources = input.desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources);
        let mut resources: BTreeMap<RowId, &mut ResourceDesired> =
            resources.filter_map(|resource| Some((source_row(resource)?, resource))).collect();
        let mut adjustments = Adjustments::new();
        for Declaration { row, adjustment, changed_since, .. } in declarations {
            if let Some(Observation::Present { properties, .. }) = input.observed.get(row)
                && let (Some(change), Some(resource)) = (survey.changes.get(row), resources.remove(row))
                && let Some(values) =
                    EarlierValues::new(change, inputs.before.get(row), &survey.plan, &self.services.catalog)
            {
                *changed_since = values.keep_later_changes(resource, adjustment, properties);
            }
            adjustments.insert(row.clone(), adjustment.clone());
        }
        adjustments
    }
}

/// Adds a step for each resource that ignored more paths before the apply. It follows the update, which has to write those paths.
fn ignore_again(survey: &Survey, plan: &mut Plan) {
    let mut last_steps = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| !step.deletes_object()) {
        last_steps.extend(step.row.existing().map(|row| (row, step)));
    }
    let mut records = Vec::new();
    for (row, last) in last_steps {
        let Some(then) = survey.changes.get(row).and_then(ChangedResource::destination) else { continue };
        let earlier = &then.declared_metadata().lifecycle().ignore_changes;
        let mut lifecycle = last.metadata.lifecycle().clone();
        if earlier.iter().all(|path| lifecycle.ignore_changes.contains(path)) {
            continue;
        }
        lifecycle.ignore_changes.extend(earlier.iter().cloned());
        records.push(Step {
            action: Action::Record,
            when: Condition::Always,
            guard: Guard::None,
            inputs: None,
            before: None,
            after: None,
            patch: Patch::None,
            after_steps: vec![last.id],
            metadata: last.metadata.with_lifecycle(lifecycle),
            cause: Cause::new(format!("`{}` ignores its earlier paths again", last.label), None),
            hooks: None,
            recorded: None,
            puts_back: None,
            rereads_after: Vec::new(),
            ..last.clone()
        });
    }
    for record in records {
        let id = plan.steps.last().map_or(record.id, |last| StepId(last.id.0 + 1));
        plan.steps.push(Step { id, ..record });
    }
}

/// The rows that return to another stack or label, and those that leave the state from a label to which another returns.
fn vacating(survey: &Survey) -> BTreeMap<RowId, Address> {
    let destinations: Vec<Row> = survey.changes.values().filter_map(ChangedResource::destination).collect();
    let destinations: BTreeMap<&RowId, Address> =
        destinations.iter().map(|row| (&row.id, Address::from_row(row))).collect();
    let taken: BTreeSet<&Address> = destinations.values().collect();
    let mut vacating = BTreeMap::new();
    for (id, change) in survey.changes.iter().filter(|(_, change)| !change.is_staying()) {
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

/// A patch for each stack in which the restore changes something.
fn desired(survey: &Survey, declarations: &[Declaration]) -> Desired {
    let changed = survey.changes.values().filter(|change| !change.is_staying());
    let mut resources: BTreeMap<&StackId, Vec<ResourceDesired>> =
        changed.map(|change| (&change.now.stack, Vec::new())).collect();
    for declaration in declarations {
        resources.entry(&declaration.stack).or_default().push(declaration.resource.clone());
    }
    let project = &survey.plan.project;
    let stack = |(id, resources): (&StackId, Vec<ResourceDesired>)| {
        let key = StackKey::new(project.clone(), stack_name(&survey.plan, id));
        let matching = if is_target_stack(id) { Matching::TypeLabel } else { Matching::TypeLabelTarget };
        let empty = StackDesired::nothing(id.clone(), key, Ownership::DeclaredOnly, matching);
        StackDesired { mode: Mode::Patch, resources, ..empty }
    };
    Desired {
        project: project.clone(),
        stacks: resources.into_iter().map(stack).collect(),
        source_map: Arc::default(),
    }
}

/// Refuses each declaration that the planner pairs with another row than its own. One whose object is gone may get a new row,
/// or the object that has taken its name.
fn check_rows_matched(
    input: &FormaPlanInput,
    declarations: &[Declaration],
    matched: &[Option<usize>],
) -> Result<(), ControlError> {
    let stacks = input.desired.stacks.iter();
    let in_order =
        stacks.flat_map(|stack| declarations.iter().filter(move |declaration| declaration.stack == stack.id));
    let rows = by_id(&input.rows);
    let mut reasons = Vec::new();
    for (declaration, position) in in_order.zip(matched) {
        let paired = position.and_then(|position| input.rows.get(position)).filter(|row| row.is_live());
        let is_right = if rows.get(&declaration.row).is_some_and(|own| own.is_live()) {
            paired.is_some_and(|row| row.id == declaration.row)
        } else {
            paired.is_none_or(|row| input.cascade.going.contains(&row.id))
        };
        if !is_right {
            reasons
                .push((declaration.row.clone(), "another resource has its earlier label or name".to_owned()));
        }
    }
    refuse(reasons)
}
