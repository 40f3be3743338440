//! Plans a stack's resources as they were after an earlier operation.
//!
//! The declarations are rebuilt from rows, so a rollback also undoes patches, partial applies and destroys.

mod composed;
mod defaults;
mod group_defaults;
mod left_alone;
mod options;
mod past;
mod references;
mod secrets;
mod way_back;

pub(crate) use past::Undone;
pub(crate) use secrets::{PresentSecrets, keep_versions, missing_values, opened};

use super::{Adjustment, Adjustments, Pinning, pin_references, record_unadjusted, source_row};
use crate::formae::Formae;
use crate::planning::FormaPlanInput;
use crate::planning::checks::CommandChecks;
use crate::planning::desired_state::PlannedState;
use crate::planning::takeovers::{add_earlier_records, can_put_back, forget_or_delete};
use crate::records::address::{Address, find};
use crate::records::from_rows::{by_id, rebuild_declaration};
use crate::records::reaped::reaped_targets;
use crate::records::stacks::origin::Origin;
use crate::records::stacks::{NamedStack, StackDoc, known_stack};
use crate::start::{AppliedForma, show_or_start};
use defaults::Overridden;
use formwork_access::projects::check_project_exists;
use formwork_access::stacks::APPLY;
use formwork_core_model::{
    Action, Catalog as _, DeletionPolicy, Desired, Diagnostic, ErrorCode, Label, Matching, Mode, OperationId,
    OperationKind, Ownership, Path, Plan, PlanOverrides, ProjectId, ResourceDesired, Row, RowId,
    StackDesired, StackKey, stricter,
};
use formwork_deploy::assess::AssessRequest;
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Purpose};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::shared::takeover::Takeover;
use formwork_deploy::start::retry_if_outdated;
use formwork_forma_model::Annotations;
use formwork_identity::Principal;
use formwork_planner::{PlanOutput, can_rename};
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use left_alone::{InputChecker, LeftAlone};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A request to return a stack's resources to their declarations after an earlier operation.
#[derive(Clone, Debug)]
pub struct RollBack {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// The stack's label.
    pub stack: String,
    /// An operation on that stack.
    pub to: OperationId,
    /// The resources to leave as they are now.
    pub exclude: Vec<String>,
    /// The resources whose drift may be overwritten, or whose objects may be deleted although they may be older than their
    /// creates. The options can allow only the former for all.
    pub force: Vec<String>,
    /// Whether only to plan.
    pub simulate: bool,
    /// The options.
    pub options: RequestOptions,
}

/// The facts from which a rollback is planned.
#[derive(Clone, Copy)]
struct Scope<'a> {
    stack: &'a NamedStack,
    /// The stack's rows.
    now: &'a [Row],
    undone: &'a [Undone],
    excluded: &'a BTreeSet<RowId>,
    released: &'a BTreeSet<RowId>,
    left: &'a LeftAlone,
    secrets: &'a PresentSecrets,
}

impl Formae {
    /// Plans or starts a rollback, with the checks of any apply.
    ///
    /// # Errors
    /// As [`apply`](Self::apply); `RESOURCE_NOT_FOUND` for an operation that is not of the stack.
    pub fn roll_back<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a RollBack,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        let intent = Intent::of_simulation(request.simulate);
        Box::pin(retry_if_outdated(request.options.plan_hash, move || {
            self.roll_back_once(principal, request, intent)
        }))
    }

    /// Plans a rollback, and shows or starts it. `intent` takes the place of the request's `simulate`.
    pub fn roll_back_once<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a RollBack,
        intent: Intent,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            let project =
                self.authoriser.project_to_write(principal, request.project_id.as_ref(), APPLY).await?;
            let purpose = if intent == Intent::Run { Purpose::Apply } else { Purpose::Plan };
            let caller = &self
                .pipeline
                .authoriser
                .authorise(principal, &project, purpose, Effect::Stack(request.stack.clone()).into())
                .await?;
            check_project_exists(&self.services, &project).await?;
            let (prepared, checks) = self.prepare_rollback(caller, &project, request).await?;
            let request = AssessRequest { caller, options: &request.options, intent };
            let assessed = self.pipeline.assessor.assess(prepared, request, &checks).await?;
            show_or_start(&self.pipeline, assessed, OperationKind::Update).await
        })
    }

    /// Rebuilds the earlier declarations and plans them. Returns the plan, and the checks that it has yet to pass.
    async fn prepare_rollback(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &RollBack,
    ) -> Result<(PreparedPlan, CommandChecks<'_>), ControlError> {
        let origin = Origin::from_options(&request.options);
        let stack = known_stack(&self.services, project, &request.stack).await?;
        self.pipeline.versions.follow([stack.id.clone()].into()).await?;
        let docs = NamedStack::docs(std::slice::from_ref(&stack));
        let mut warnings = origin.check(Mode::Reconcile, &docs, None)?;
        // Work out the earlier declarations from the history.
        let now = self.services.reader.rows(&stack.id).await?;
        let undone = past::undone(&*self.services.reader, project, &stack, &now, &request.to).await?;
        let mut taken_over = past::taken_over(&undone, &self.services.catalog);
        // A create that has only imported its object is undone by forgetting that.
        let new = undone.iter().filter(|resource| resource.then.is_none()).map(Undone::row);
        let imported = new.filter(|row| Takeover::is_import(row) && taken_over.contains_key(&row.id));
        let released: BTreeSet<RowId> = imported.map(|row| row.id.clone()).collect();
        taken_over.retain(|row, _| !released.contains(row));
        let secrets = PresentSecrets::new(&undone, &now);
        let Selected { undone, excluded, kept } = without_excluded(undone, &now, &taken_over, request)?;
        // Only a plan shows which files would be sent, so plan until no further resource must stay.
        let inputs = InputChecker {
            reader: &*self.services.reader,
            catalog: &self.services.catalog,
            key: &self.services.key,
            planner: &self.planner,
        };
        let mut left = inputs.lacking_values(&undone, kept).await?;
        let planned = loop {
            let scope = Scope {
                stack: &stack,
                now: &now,
                undone: &undone,
                excluded: &excluded,
                released: &released,
                left: &left,
                secrets: &secrets,
            };
            let (planned, found) = Box::pin(self.plan_rollback(caller, project, request, scope)).await?;
            if !Box::pin(inputs.leave_more(&mut left, &undone, &planned.output, &planned.input.rows)).await? {
                warnings.extend(found);
                break planned;
            }
        };
        warnings.extend(left.into_warnings(&way_back::hint(&*self.services.reader, project, request).await?));
        let mut records = Vec::new();
        // The stack was destroyed since, so it needs a new record.
        if stack.record.is_none()
            && planned.input.desired.stacks.iter().any(|own| own.id == stack.id && !own.resources.is_empty())
        {
            let mut doc = StackDoc { label: stack.label.clone(), ..StackDoc::default() };
            origin.record(&mut doc);
            doc.source_environment = origin.environment_after(Mode::Reconcile, &doc);
            records.push(stack.write(project, &doc));
        }
        if let Some(earlier) = stack.doc() {
            let mut doc = earlier.clone();
            let marked = undone.iter().filter_map(|resource| resource.now.as_ref()).filter(|row| {
                taken_over.contains_key(&row.id) || row.current.as_ref().is_some_and(can_put_back)
            });
            doc.undo_marks.extend(marked.map(|row| (row.id.clone(), row.generation)));
            if doc != *earlier {
                records.push(stack.write(project, &doc));
            }
        }
        // Damaged history must not block a rollback for the sake of a warning.
        let undoes_only_patches =
            past::has_only_patches_since(&*self.services.reader, &stack.id, &request.to)
                .await
                .unwrap_or(false);
        if !planned.output.plan.is_no_op() && !undoes_only_patches {
            warnings.push(source_differs(request));
        }
        let (mut prepared, checks) = self.planner.prepare(caller, planned, warnings).await?;
        add_earlier_records(&mut prepared, &|row| {
            undone.iter().find(|resource| resource.row().id == *row)?.then.as_ref()?.current.as_ref()
        });
        prepared.records = records;
        prepared.notes.rollback_to = Some(request.to.clone());
        Ok((prepared, checks))
    }

    /// Plans the return of the resources that are neither excluded nor left alone. Returns the plan and its warnings.
    async fn plan_rollback(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &RollBack,
        scope: Scope<'_>,
    ) -> Result<(PlannedState, Vec<Diagnostic>), ControlError> {
        let Scope { stack, now, undone, excluded, released, left, secrets } = scope;
        let returning: Vec<Undone> =
            undone.iter().filter(|resource| !left.has(&resource.row().id)).cloned().collect();
        let undone = returning.as_slice();
        let stack_policy = stack.doc().map(|doc| doc.safeguards.policy()).unwrap_or_default();
        let mut resources = self.earlier_declarations(project, now, undone, stack_policy).await?;
        let overridden = defaults::overridden_defaults(&self.services, undone, &request.to).await?;
        let mut adjustments = adjust(&mut resources, now, undone, &overridden);
        let mut warnings = secrets.keep(&mut resources, &self.services.catalog, &self.services.key);
        secrets.keep_versions(&mut resources, &self.services.key);
        let targets: Vec<_> = resources.iter().filter_map(|resource| resource.target.clone()).collect();
        reaped_targets(&self.services, project).await?.check_none_of(&targets)?;
        // Plan them as a reconcile of the stack.
        let key = StackKey::new(project.clone(), stack.label.as_str());
        let mut empty =
            StackDesired::nothing(stack.id.clone(), key, Ownership::Full, Matching::TypeLabelTarget);
        empty.gained.policy = stack.doc().map(|doc| doc.unconfirmed_flags().policy()).unwrap_or_default();
        for resource in resources.iter_mut().filter(|resource| resource.handling.follows.is_none()) {
            resource.deletion_policy = stricter(resource.deletion_policy, empty.gained.policy);
        }
        let stacks = vec![StackDesired { resources, ..empty }];
        let mut input =
            FormaPlanInput::new(Desired { project: project.clone(), stacks, source_map: Arc::default() });
        input.provider_plan_cache =
            self.pipeline.provider_planner.provider_plan_cache(caller, request.options.plan_hash);
        input.provider_plan_cache.is_approved = request.options.review_id.is_some();
        input.provider_plan_cache.has_applied_inputs = true;
        input.provider_plan_cache.postpone_roots();
        input.skips.leave_unread(excluded.iter().cloned().chain(left.rows()));
        input.released.clone_from(released);
        input.relocations.facts.is_from_history = true;
        input.scope.stacks.insert(stack.id.clone());
        input.sources.add_whole_stack(&stack.id, now);
        self.planner.load(caller, &mut input).await?;
        references::check_references(&input)?;
        let changed =
            Box::pin(pin_references(&self.planner, caller, &mut input, &mut adjustments, Pinning::Outside))
                .await;
        warnings.extend(changed.pinned.iter().map(|(label, path)| reference_differs(label, path)));
        warnings.extend(changed.followed.iter().map(|(label, path)| reference_followed(label, path)));
        let options = options::plan_options(request, &input.desired);
        let mut open = Box::pin(self.planner.begin_plan(caller, input, options)).await?;
        let first = Box::pin(self.plan_around_excluded(caller, &mut open.input, excluded)).await?;
        let mut planned = Box::pin(self.planner.finish_plan(caller, open, first)).await?;
        record_unadjusted(&mut planned.output.plan, &planned.input.desired, &adjustments);
        warnings.extend(overridden.iter().filter_map(|default| default.remainder(&planned.output.plan)));
        let groups =
            undone.iter().filter(|resource| self.services.catalog.is_group(&resource.row().type_name));
        warnings.extend(groups.filter_map(|group| group_defaults::warning(group, &planned.output.plan)));
        Ok((planned, warnings))
    }

    /// The declarations of the resources that stay as they are, and the earlier ones of the others.
    async fn earlier_declarations(
        &self,
        project: &ProjectId,
        now: &[Row],
        undone: &[Undone],
        stack_policy: DeletionPolicy,
    ) -> Result<Vec<ResourceDesired>, ControlError> {
        let successors: BTreeMap<_, _> =
            undone.iter().filter_map(|resource| Some((resource.now.clone()?.id, resource))).collect();
        let restored: Vec<(Row, Option<&Row>)> = undone
            .iter()
            .filter_map(|resource| Some((resource.then.clone()?, resource.now.as_ref())))
            .collect();
        // References resolve against the earlier rows wherever there are any.
        let mut known = by_id(now);
        known.extend(restored.iter().map(|(row, _)| (&row.id, std::borrow::Cow::Borrowed(row))));
        let mut resources = Vec::new();
        for row in now.iter().filter(|row| !successors.contains_key(&row.id)) {
            resources.extend(rebuild_declaration(&self.services, project, row, &mut known).await?);
        }
        for (row, successor) in &restored {
            let Some(mut resource) = rebuild_declaration(&self.services, project, row, &mut known).await?
            else {
                continue;
            };
            let order = Annotations::of_row(row).replace_order;
            resource.handling = PlanOverrides { order, unordered: true, ..PlanOverrides::default() };
            // An alias pins the row, whatever the names are. If the object would be replaced anyway, a row that has
            // the earlier name is the better match.
            let may_rename = self.services.catalog.get(&row.type_name).is_some_and(|rules| {
                rules.abilities().plans || can_rename(rules.schema(), rules.capabilities())
            });
            resource.alias =
                successor.map(|now| now.label.clone()).filter(|label| may_rename || *label != row.label);
            // A resource that is created again gets the present safeguards of its stack.
            if successor.is_none() {
                resource.deletion_policy = stricter(resource.deletion_policy, stack_policy);
            }
            resources.push(resource);
        }
        resources
            .sort_by(|a, b| (&a.type_name, &a.label, &a.target).cmp(&(&b.type_name, &b.label, &b.target)));
        Ok(resources)
    }

    /// Plans without reading the excluded resources. One that must follow a changed reference is read after all, so that
    /// its drift is not overwritten unseen.
    async fn plan_around_excluded(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        excluded: &BTreeSet<RowId>,
    ) -> Result<PlanOutput, ControlError> {
        loop {
            let planning = self.planner.consulted_plan(caller, input).await?;
            check_not_replaced(&planning.plan, excluded)?;
            let mut must_read = false;
            for step in planning.plan.steps.iter().filter(|step| step.action == Action::Update) {
                must_read |= step.row.existing().is_some_and(|row| input.skips.read_after_all(row));
            }
            if !must_read {
                return Ok(planning);
            }
            self.planner.load(caller, input).await?;
        }
    }
}

/// Gives the declarations the earlier values of the `overridden` defaults. Returns an adjustment for each declaration.
fn adjust(
    resources: &mut [ResourceDesired],
    now: &[Row],
    undone: &[Undone],
    overridden: &[Overridden],
) -> Adjustments {
    let earlier = undone.iter().filter_map(|resource| resource.then.as_ref());
    let rows: BTreeMap<&RowId, &Row> = now.iter().chain(earlier).map(|row| (&row.id, row)).collect();
    let mut adjustments = Adjustments::new();
    for resource in resources {
        let Some(row) = source_row(resource) else { continue };
        let Some(object) = rows.get(&row).and_then(|row| row.current.clone()) else { continue };
        let mut adjustment = Adjustment::new(resource, object);
        for default in overridden.iter().filter(|default| default.row == row) {
            if let Ok(value) = &default.earlier {
                adjustment.set(resource, &default.path, Some(value));
            }
        }
        adjustments.insert(row, adjustment);
    }
    adjustments
}

/// The resources of a rollback, divided by `--exclude`.
struct Selected {
    undone: Vec<Undone>,
    /// The rows to leave as they are, whether or not they have changed since.
    excluded: BTreeSet<RowId>,
    /// The warning for each object that stays because it may be older than its create.
    kept: BTreeMap<RowId, Diagnostic>,
}

/// Removes the resources that the request excludes. `now` has the rows of the stack.
///
/// # Errors
/// `VALIDATION_FAILED` for an unknown name, and for each other resource that cannot be rolled back.
fn without_excluded(
    mut undone: Vec<Undone>,
    now: &[Row],
    taken_over: &BTreeMap<RowId, &str>,
    request: &RollBack,
) -> Result<Selected, ControlError> {
    let changed: BTreeSet<&RowId> = undone.iter().map(|resource| &resource.row().id).collect();
    let unchanged = now.iter().filter(|row| row.is_live() && !changed.contains(&row.id));
    let rows: Vec<&Row> = undone.iter().map(Undone::row).chain(unchanged).collect();
    let addresses: Vec<_> = rows
        .iter()
        .map(|row| Address {
            stack: &request.stack,
            type_name: row.type_name.as_str(),
            label: row.label.as_str(),
        })
        .collect();
    let among = "in the stack, now or after that operation";
    // A label may also be that of a resource which has not changed.
    let position = |name: &String| {
        find(name, &addresses[..undone.len()], among).or_else(|_| find(name, &addresses, among))
    };
    let excluded = request.exclude.iter().map(position).collect::<Result<BTreeSet<usize>, _>>()?;
    let confirmed: BTreeSet<usize> = request.force.iter().filter_map(|name| position(name).ok()).collect();
    let mut refusals = Vec::new();
    let mut kept = BTreeMap::new();
    for (at, resource) in undone.iter().enumerate().filter(|(at, _)| !excluded.contains(at)) {
        let takeover = taken_over.get(&resource.row().id).copied().filter(|_| !confirmed.contains(&at));
        let Some(reason) = resource.obstacle.as_deref().or(takeover) else { continue };
        let label = addresses[at].label;
        let is_unique = addresses.iter().filter(|other| other.label == label).count() == 1;
        let name = if is_unique { label.to_owned() } else { addresses[at].full() };
        let name = shell_word(&name);
        let path = Path::of(["resources", label]);
        if takeover.is_some() {
            let message = format!("`{label}` is not rolled back: {reason}");
            let warning = Diagnostic::warning(ErrorCode::InvalidValue, path, message);
            kept.insert(
                resource.row().id.clone(),
                warning.refined(ErrorCode::CannotRollBack).hint(forget_or_delete(&name)),
            );
        } else {
            let message = format!("Cannot roll back `{label}`: {reason}");
            let hint =
                format!("apply the source of that operation, or leave it as it is with `--exclude {name}`");
            let error = Diagnostic::error(ErrorCode::InvalidValue, path, message);
            refusals.push(error.refined(ErrorCode::CannotRollBack).hint(hint));
        }
    }
    if !refusals.is_empty() {
        return Err(cannot_roll_back(refusals));
    }
    let excluded_rows = excluded.iter().map(|at| rows[*at].id.clone()).collect();
    let mut positions = 0..;
    undone.retain(|_| positions.next().is_some_and(|at| !excluded.contains(&at)));
    Ok(Selected { undone, excluded: excluded_rows, kept })
}

fn cannot_roll_back(refusals: Vec<Diagnostic>) -> ControlError {
    ControlError::validation("Some resources cannot be rolled back. Nothing was changed.")
        .with_diagnostics(refusals)
}

/// Fails if a plan replaces an excluded resource.
fn check_not_replaced(plan: &Plan, excluded: &BTreeSet<RowId>) -> Result<(), ControlError> {
    let mut replacements = plan.steps.iter().filter(|step| step.may_replace());
    match replacements.find(|step| step.row.existing().is_some_and(|row| excluded.contains(row))) {
        None => Ok(()),
        Some(step) => Err(ControlError::validation(format!(
            "Cannot exclude `{}`: the rollback would have to replace it. Exclude the resources that it refers to as well.",
            step.label
        ))),
    }
}

/// The warning that the next apply of the unchanged source undoes the rollback.
fn source_differs(request: &RollBack) -> Diagnostic {
    let message = format!(
        "After this rollback, the source of `{}` differs from its resources, and the next apply undoes the rollback",
        request.stack
    );
    let hint = format!(
        "change the source too; `formwork history {}` shows the commit of that operation",
        request.to
    );
    Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message)
        .refined(ErrorCode::SourceDiffers)
        .hint(hint)
}

/// The warning that a property gets its earlier value, and not the present one of its reference.
fn reference_differs(label: &Label, path: &Path) -> Diagnostic {
    let message = format!(
        "`{label}.{path}` has its earlier value after this rollback, although the value that it refers to has changed"
    );
    Diagnostic::warning(ErrorCode::InvalidValue, Path::of(["resources", label.as_str()]), message)
        .refined(ErrorCode::SourceDiffers)
        .hint("the next apply follows the reference again")
}

/// The warning that a property keeps the present name of another stack's object.
fn reference_followed(label: &Label, path: &Path) -> Diagnostic {
    let message = format!(
        "`{label}.{path}` is not rolled back: another stack has replaced or renamed the object that it named"
    );
    Diagnostic::warning(ErrorCode::InvalidValue, Path::of(["resources", label.as_str()]), message)
        .refined(ErrorCode::CannotRollBack)
        .hint("to return to that object, roll its stack back")
}
