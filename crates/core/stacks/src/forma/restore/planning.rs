//! Plans a restore as a patch of the resources that the apply has changed, and starts it.
//!
//! A *survey* lists the changed resources, each with its intended action.

use super::arming::RestoreInputs;
use super::change::{ChangedResource, RestoreAction};
use super::defaults::overridden;
use super::limits::gains_safeguard;
use super::refusals::refuse;
use super::secrets::{is_unchanged, kept_paths, own_secrets, with_secrets};
use super::survey::Survey;
use super::view::{Address, mask_of};
use super::{Restorer, RowView};
use crate::forma::plan::FormaPlanInput;
use crate::forma::plan::checks::CommandChecks;
use crate::forma::plan::command::Command;
use crate::forma::rollback::{PresentSecrets, Undone, lost_secret};
use crate::forma::start::record_conflict;
use crate::forma::state::from_rows::{by_id, without_former_references};
use formwork_control_core::error::ControlError;
use formwork_core_model::restore::{RestoreRole, restore_id};
use formwork_core_model::{
    Action, Catalog as _, DeletionPolicy, Desired, Label, Matching, Mode, OperationKind, Ownership, Path,
    Plan, PlanOverrides, ResourceDesired, Row, RowId, StackDesired, StackId, StackKey, Step, is_target_stack,
};
use formwork_deploy::approval::changes_state;
use formwork_deploy::assess::AssessRequest;
use formwork_deploy::assess::assessment::Intent;
use formwork_deploy::assess::overwrite::stack_name;
use formwork_deploy::assess::prepared::PreparedPlan;
use formwork_deploy::effects::Clearance;
use formwork_deploy::restore::{
    ReportDoc, ReportEntry, RestoreOutcome, RestoredResource, close, note_removal,
};
use formwork_deploy::start::NewOperation;
use formwork_forma_model::Annotations;
use formwork_planner::{can_rename, matched_rows, name_hooks_again};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The earlier declaration of a resource.
struct Declaration {
    row: RowId,
    stack: StackId,
    resource: ResourceDesired,
    /// The values that stay as the apply has set them, as clauses.
    remainders: Vec<String>,
}

impl Restorer {
    /// Starts the restore that a survey intends, or only stores its report if it needs no step.
    ///
    /// # Errors
    /// A refusal, after which a narrower restore may pass; any other error of starting an operation.
    pub(super) async fn start(
        &self,
        p: &Clearance,
        survey: &Survey,
        inputs: &RestoreInputs,
    ) -> Result<(), ControlError> {
        let project = &survey.plan.project;
        let declarations = self.declarations(survey, inputs).await?;
        let refilled: BTreeSet<StackId> =
            declarations.iter().map(|declaration| declaration.stack.clone()).collect();
        let mut records = inputs.records.writes(&self.stacks, project, &refilled).await?;
        let prepared = if survey.has_work() {
            Some(Box::pin(self.prepare(p, survey, &declarations)).await?)
        } else {
            None
        };
        let report = report(survey, &declarations, prepared.as_ref().map(|(prepared, _)| &*prepared.plan));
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
        let request = AssessRequest { clearance: p, options: &inputs.options, intent: Intent::Run };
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

    /// Rebuilds the earlier declaration of each resource that is to be restored.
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
                self.stacks.rebuild_declaration(&survey.plan.project, row, &mut known).await?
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
            let lost_secrets = self.return_secrets(&mut resource, survey, change, inputs);
            if !lost_secrets.is_empty() {
                reasons.extend(
                    lost_secret(row, Some(&change.now), &self.key).map(|reason| (row.id.clone(), reason)),
                );
            }
            let mut remainders: Vec<String> =
                lost_secrets.iter().map(|path| format!("the secret `{path}` keeps its new value")).collect();
            remainders.extend(self.return_defaults(&mut resource, survey, change));
            declarations.push(Declaration {
                row: row.id.clone(),
                stack: row.stack.clone(),
                resource,
                remainders,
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
        let rules = self.catalog.get(&destination.type_name)?;
        (rules.abilities().plans || can_rename(rules.schema(), rules.capabilities()))
            .then(|| now.label.clone())
    }

    /// Gives an earlier declaration the provider's defaults that the apply has overridden. Returns a clause for each that it
    /// cannot get back.
    fn return_defaults(
        &self,
        resource: &mut ResourceDesired,
        survey: &Survey,
        change: &ChangedResource,
    ) -> Vec<String> {
        let write = change.write.and_then(|step| survey.plan.step(step));
        let earlier = change.then.as_ref().and_then(|then| then.current.as_ref());
        let (Some(write), Some(earlier), Some(rules)) =
            (write, earlier, self.catalog.get(&resource.type_name))
        else {
            return Vec::new();
        };
        let mut remainders = Vec::new();
        for default in overridden(write, earlier, rules.schema()) {
            default.declare(&mut resource.properties);
            remainders.extend(default.remainder());
        }
        remainders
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
        let undone = Undone { then: change.then.clone(), now, last_sent: None, obstacle: None };
        let present = PresentSecrets::of(&[undone], std::slice::from_ref(&change.now));
        present.keep(std::slice::from_mut(resource), &self.catalog, &self.key);
        let mut lost = kept_paths(&resource.properties);
        lost.retain(|path| !kept_before.contains(path));
        let write = change.write.and_then(|step| survey.plan.step(step));
        // Put back the plaintexts that were collected before the apply. Any other changed secret is lost.
        let mut found = Vec::new();
        for (path, digest) in own {
            if let Some(value) = inputs.secrets.get(&digest.hex()) {
                found.push((path, value));
            } else if write.is_some_and(|step| !is_unchanged(step.after.as_ref(), &path, digest, &self.key)) {
                lost.push(path);
            }
        }
        if !found.is_empty() {
            resource.properties = with_secrets(&resource.properties, &found);
        }
        lost
    }

    /// Plans the restore from the earlier declarations, and checks that plan.
    async fn prepare<'a>(
        &'a self,
        p: &Clearance,
        survey: &'a Survey,
        declarations: &[Declaration],
    ) -> Result<(PreparedPlan, CommandChecks<'a>), ControlError> {
        let mut input = FormaPlanInput::new(desired(survey, declarations));
        input.consultation = self.pipeline.consultant.consultation(p, None);
        input.consultation.opinions.ignores_dry_runs = true;
        input.relocations.may_connect = p.may_connect();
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
                view.released.insert(id.clone());
            }
            if change.intended != RestoreAction::Return {
                input.cascade.going.insert(id.clone());
            }
        }
        let (rows, _) = self.planner.stored_rows(&input).await?;
        // Read only the objects that the restore changes.
        input.exclusion.unread =
            rows.into_iter().map(|row| row.id).filter(|id| !view.changed.contains_key(id)).collect();
        input.view = Some(view);
        self.planner.load(p, &mut input).await?;
        survey.check_all_read(&input)?;
        let matched = matched_rows(&input.request(&self.planner));
        check_rows_matched(&input, declarations, &matched)?;
        let mut planned = self.planner.plan_desired(p, input, Command::Restore(survey)).await?;
        let plan = &mut planned.output.plan;
        let view = planned.input.view.take().unwrap_or_default();
        view.unmask(plan);
        survey.check_harmless(plan, &self.catalog)?;

        // The guards and the engine get the whole rows.
        let (mut rows, _) = self.planner.stored_rows(&planned.input).await?;
        view.reinstate(&mut rows);
        plan.restore = Some(RestoreRole::Restore { reinstated: view.reinstated.into_values().collect() });
        keep_unchanged_outputs(&survey.plan, plan);
        name_hooks_again(plan, &*self.catalog, &rows, &BTreeMap::new());
        planned.input.rows = rows;
        self.planner.prepare(p, planned, Vec::new()).await
    }
}

/// The rows that return to another stack or label, and those that leave the state from a label to which another returns.
fn vacating(survey: &Survey) -> BTreeMap<RowId, Address> {
    let destinations: Vec<Row> = survey.changes.values().filter_map(ChangedResource::destination).collect();
    let destinations: BTreeMap<&RowId, Address> =
        destinations.iter().map(|row| (&row.id, Address::of(row))).collect();
    let taken: BTreeSet<&Address> = destinations.values().collect();
    let mut vacating = BTreeMap::new();
    for (id, change) in survey.changes.iter().filter(|(_, change)| !change.is_staying()) {
        let address = Address::of(&change.now);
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

/// The report for the case that every step of the restore's `plan` succeeds.
fn report(survey: &Survey, declarations: &[Declaration], plan: Option<&Plan>) -> ReportDoc {
    let declared: BTreeMap<&RowId, &Declaration> =
        declarations.iter().map(|declaration| (&declaration.row, declaration)).collect();
    // Group the steps by resource. A step that creates a new row is matched through its declaration.
    let mut by_row: BTreeMap<&RowId, Vec<&Step>> = BTreeMap::new();
    for step in plan.iter().flat_map(|plan| &plan.steps).filter(|step| changes_state(step)) {
        let is_declared_by = |declaration: &&Declaration| {
            (&declaration.stack, &declaration.resource.type_name, &declaration.resource.label)
                == (&step.stack, &step.type_name, &step.label)
        };
        let row = step.row.existing().or_else(|| Some(&declarations.iter().find(is_declared_by)?.row));
        if let Some(row) = row {
            by_row.entry(row).or_default().push(step);
        }
    }
    let mut entries = Vec::new();
    for (id, change) in &survey.changes {
        let steps = by_row.remove(id).unwrap_or_default();
        let remainders = declared.get(id).map_or(&[][..], |declaration| &declaration.remainders);
        let (outcome, mut reasons) = outcome_of(change, remainders);
        reasons
            .extend(change.losses.iter().chain(&change.runs).map(|effect| format!("not undone: {effect}")));
        if outcome == RestoreOutcome::Restored && steps.iter().any(|step| step.action.has_effect()) {
            reasons.extend(renewed_sources(survey, change));
        }
        let is_data_source = survey.plan.is_data_source(&change.now.type_name);
        if is_data_source || steps.is_empty() && reasons.is_empty() {
            continue;
        }
        let destination = change.destination();
        let row = destination.as_ref().unwrap_or(&change.now);
        let resource = RestoredResource {
            stack: stack_name(&survey.plan, &row.stack).to_owned(),
            type_name: row.type_name.to_string(),
            label: row.label.to_string(),
            outcome,
            reason: (!reasons.is_empty()).then(|| reasons.join("; ")),
        };
        entries.push(ReportEntry { resource, steps: steps.iter().map(|step| step.id).collect() });
    }
    entries
        .sort_by_cached_key(|ReportEntry { resource, .. }| (resource.stack.clone(), resource.label.clone()));
    ReportDoc { skipped: None, entries }
}

/// A clause for each resource that another refers to, and whose object is created again.
fn renewed_sources(survey: &Survey, user: &ChangedResource) -> Vec<String> {
    let referred = user.then.iter().flat_map(|then| &then.references).filter_map(|id| survey.changes.get(id));
    let renewed = referred.filter(|source| source.has_lost_object()).filter_map(ChangedResource::destination);
    renewed
        .map(|row| format!("any value that it takes from `{}` is that of the new object", row.label))
        .collect()
}

/// The outcome of a resource whose steps succeed, with its reasons.
fn outcome_of(change: &ChangedResource, remainders: &[String]) -> (RestoreOutcome, Vec<String>) {
    let with = |outcome, reason: &str| (outcome, vec![reason.to_owned()]);
    let policy = |row: &Row| row.current.as_ref().map(|object| object.deletion_policy).unwrap_or_default();
    let is_better_guarded = change.reinstatement().is_none()
        && (change.then.as_ref())
            .is_some_and(|then| gains_safeguard(then, policy(&change.now), change.now.declared_metadata()));
    match &change.intended {
        RestoreAction::Stay(reason) if change.then.is_none() => with(RestoreOutcome::Kept, reason),
        RestoreAction::Stay(reason) => with(RestoreOutcome::NotRestored, reason),
        RestoreAction::Delete => (RestoreOutcome::Deleted, Vec::new()),
        RestoreAction::Release if change.write.is_some() => with(
            RestoreOutcome::NotRestored,
            "its object existed before, so it leaves the state with the apply's changes",
        ),
        RestoreAction::Release => (RestoreOutcome::Released, Vec::new()),
        RestoreAction::Return if !remainders.is_empty() => (RestoreOutcome::NotRestored, remainders.to_vec()),
        RestoreAction::Return if change.stays_put => {
            with(RestoreOutcome::NotRestored, "it has its earlier properties, but its move is not undone")
        }
        RestoreAction::Return if change.has_lost_object() => {
            with(RestoreOutcome::Recreated, "the apply had deleted its object, with its data")
        }
        RestoreAction::Return if change.keeps_replacement.is_some() => {
            let reason = change.keeps_replacement.as_deref().unwrap_or_default();
            with(
                RestoreOutcome::Kept,
                &format!(
                    "it has its earlier object again, but its replacement stays: {reason}. Apply the earlier forma to delete it"
                ),
            )
        }
        RestoreAction::Return if change.is_replaced() && policy(&change.now) != DeletionPolicy::Delete => {
            let id = change.replacements.last().map_or("", |new| new.native_id.as_str());
            let reason = format!(
                "it has its earlier object again; its replacement `{id}` is retained, and leaves the state"
            );
            with(RestoreOutcome::Kept, &reason)
        }
        RestoreAction::Return if !change.losses.is_empty() => (RestoreOutcome::Recreated, Vec::new()),
        RestoreAction::Return if is_better_guarded => {
            with(RestoreOutcome::NotRestored, "it has its earlier properties, but its new safeguard stays")
        }
        RestoreAction::Return => (RestoreOutcome::Restored, Vec::new()),
    }
}
