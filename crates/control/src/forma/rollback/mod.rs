//! Plans a stack's resources as they were declared after an earlier operation.
//!
//! The declarations are rebuilt from rows, so a rollback also undoes patches, partial applies and destroys.

mod past;

use super::address::{Address, find};
use super::cascade::{RequestScope, demand_asked_for};
use super::drift::demand_no_drift;
use super::forced::Unforced;
use super::from_rows::by_id;
use super::plan::{FormaPlanInput, PreparedForma};
use super::stacks::{NamedStack, StackDoc};
use super::start::{StartForma, preview_forma, start_forma};
use super::{Formae, Origin};
use crate::access::stacks::APPLY;
use crate::deploy::{Clearance, Effect, Purpose, retry_if_outdated};
use crate::{AppliedForma, ControlError, Decisions, Principal};
use formwork_core_model::{
    DeletionPolicy, Desired, Diagnostic, DiagnosticCode, ErrorCode, Matching, Mode, OnFailure, OperationId,
    OperationKind, Ownership, Path, PlanHash, PlanOverrides, ProjectId, ResourceDesired, Row, StackDesired,
    StackKey,
};
use formwork_forma_model::{Annotations, Forma};
use formwork_rules::shell_word;
use futures_util::future::BoxFuture;
use past::Undone;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A request to return a stack's resources to their declarations after an earlier operation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RollBack {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// The stack's label.
    pub stack: String,
    /// An operation on that stack.
    pub to: OperationId,
    /// The resources to leave as they are now.
    pub exclude: Vec<String>,
    /// Whether to overwrite drift.
    pub force: bool,
    /// Whether dependents in other stacks may change too.
    pub cascade: bool,
    /// Whether only to plan.
    pub simulate: bool,
    /// The hash of the approved plan. Any other plan is rejected.
    pub plan_hash: Option<PlanHash>,
    /// The project of formae that the request comes from.
    pub origin: Origin,
}

impl Formae {
    /// Plans or starts a rollback, with the checks of any apply.
    ///
    /// # Errors
    /// As [`apply`](Self::apply); `RESOURCE_NOT_FOUND` for an operation that is not of the stack.
    pub fn roll_back<'a>(
        &'a self,
        p: &'a Principal,
        request: &'a RollBack,
        decisions: &'a Decisions,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(retry_if_outdated(request.plan_hash, move || self.roll_back_once(p, request, decisions)))
    }

    async fn roll_back_once(
        &self,
        p: &Principal,
        request: &RollBack,
        decisions: &Decisions,
    ) -> Result<AppliedForma, ControlError> {
        let project = self.authoriser.project_to_write(p, request.project_id.as_ref(), APPLY).await?;
        let purpose = if request.simulate { Purpose::Plan } else { Purpose::Apply };
        let p = &self
            .pipeline
            .authoriser
            .clear(p, &project, purpose, Effect::Stack(request.stack.clone()).into())
            .await?;
        self.projects.demand_project(&project).await?;
        let made = self.prepare_rollback(p, &project, request).await?;
        if !request.simulate {
            demand_asked_for(&made.cascaded, request.cascade)?;
            self.planner.demand_no_concurrent_operation(p, &made).await?;
            demand_no_drift(&Forma::default(), &made)?;
        }
        let PreparedForma { prepared, records, drift, .. } = made;
        self.pipeline.assessor.demand_hash(&prepared, request.plan_hash).await?;
        let planned = self.planner.shown(p, &project, &prepared, drift).await?;
        if request.simulate {
            let planned = preview_forma(&self.pipeline, p, (&prepared, planned), Some(decisions)).await?;
            return Ok(AppliedForma { operation: None, planned });
        }
        let permitted =
            self.pipeline.assessor.permit_plan(p, p.permits(), "", &project, &prepared, decisions).await?;
        let kind = OperationKind::Update;
        let work = StartForma { project: &project, kind, prepared, planned, records, permitted };
        start_forma(&self.pipeline, p, work, decisions).await
    }

    async fn prepare_rollback(
        &self,
        p: &Clearance,
        project: &ProjectId,
        request: &RollBack,
    ) -> Result<PreparedForma, ControlError> {
        let stack = self.stacks.known_stack(project, &request.stack).await?;
        let docs = NamedStack::docs(std::slice::from_ref(&stack))?;
        let mut warnings = request.origin.check(Mode::Reconcile, &docs, None)?;
        let now = self.reader.rows(&stack.id).await?;
        let undone = past::undone(&*self.reader, project, &stack, (&now, &request.to)).await?;
        let resources = self.earlier_declarations(project, &now, without_excluded(undone, request)?).await?;
        let targets: Vec<_> = resources.iter().filter_map(|it| it.target.clone()).collect();
        self.stacks.reaped(project).await?.demand_none_of(&targets)?;
        let mut records = Vec::new();
        if stack.record.is_none() && !resources.is_empty() {
            let mut doc = StackDoc { label: stack.label.clone(), ..StackDoc::default() };
            request.origin.record(&mut doc);
            doc.source_environment = request.origin.environment_after(Mode::Reconcile, &doc);
            records.push(stack.write(project, &doc));
        }
        let key = StackKey::new(project.clone(), stack.label.as_str());
        let empty = StackDesired::nothing(stack.id.clone(), key, Ownership::Full, Matching::TypeLabelTarget);
        let stacks = vec![StackDesired { resources, ..empty }];
        let mut input =
            FormaPlanInput::new(Desired { project: project.clone(), stacks, source_map: Arc::default() });
        input.consultation = self.pipeline.consultant.consultation(p, request.plan_hash);
        self.planner.load(p, &mut input).await?;
        demand_unchanged(&now, &input.rows, &stack)?;
        let planning = self.planner.consulted_plan(p, &mut input).await?;
        let planning = self.planner.with_cascade(p, &mut input, planning, OnFailure::Continue).await?;
        self.planner.demand_accepted(p, &input.desired, &planning.plan).await?;
        let consent = crate::deploy::Consent { places: input.relocations.places, ..request.origin.consent() };
        let mut prepared =
            self.pipeline.assessor.prepare(p, planning, input.rows, input.observed, &consent).await?;
        self.pipeline.consultant.keep_reads(p, prepared.hash, input.consultation);
        prepared.notes.rollback_to = Some(request.to.clone());

        let scope = RequestScope { stacks: BTreeSet::from([stack.id.clone()]), targets: BTreeSet::new() };
        let cascaded = self.planner.cascaded(&prepared.plan, &scope).await?;
        let reached = self
            .stacks
            .stacks_labelled(project, &cascaded.iter().map(|it| it.stack.clone()).collect())
            .await?;
        warnings.extend(request.origin.check_reached(&NamedStack::docs(&reached)?)?);
        warnings.extend(super::cascade::warning(&cascaded));
        warnings.extend((!prepared.plan.is_no_op()).then(|| source_differs(request)));
        prepared.warnings.extend(warnings);
        let drift: Vec<_> =
            self.pipeline.assessor.overwrites(&prepared).await?.into_iter().map(|it| it.drift).collect();
        let unforced = drift.iter().filter(|_| !request.force);
        let unforced =
            unforced.map(|it| Unforced { drift: it.clone(), flag: "--force".to_owned() }).collect();
        Ok(PreparedForma { prepared, records, drift, unforced, cascaded })
    }

    /// The declarations of the resources that stay as they are, and the earlier ones of the others.
    async fn earlier_declarations(
        &self,
        project: &ProjectId,
        now: &[Row],
        undone: Vec<Undone>,
    ) -> Result<Vec<ResourceDesired>, ControlError> {
        let successors: BTreeMap<_, _> =
            undone.iter().filter_map(|it| Some((it.now.clone()?.id, it))).collect();
        let restored: Vec<(Row, Option<&Row>)> =
            undone.iter().filter_map(|it| Some((it.then.clone()?, it.now.as_ref()))).collect();
        let mut known = by_id(now);
        known.extend(restored.iter().map(|(row, _)| (&row.id, std::borrow::Cow::Borrowed(row))));
        let mut resources = Vec::new();
        for row in now.iter().filter(|row| !successors.contains_key(&row.id)) {
            resources.extend(self.stacks.following(project, row, &mut known).await?);
        }
        for (row, successor) in &restored {
            let Some(mut resource) = self.stacks.following(project, row, &mut known).await? else { continue };
            let order = Annotations::of_row(row).replace_order;
            resource.handling = PlanOverrides { order, unordered: true, ..PlanOverrides::default() };
            resource.alias = successor.map(|it| it.label.clone()).filter(|label| *label != row.label);
            // Only an edit of the source lifts a guard.
            let policy = successor.and_then(|it| it.current.as_ref()).map(|it| it.deletion_policy);
            if let Some(policy) = policy.filter(|it| *it != DeletionPolicy::Delete) {
                resource.deletion_policy = policy;
            }
            resources.push(resource);
        }
        resources
            .sort_by(|a, b| (&a.type_name, &a.label, &a.target).cmp(&(&b.type_name, &b.label, &b.target)));
        Ok(resources)
    }
}

/// Removes the resources that the request excludes.
///
/// # Errors
/// `VALIDATION_FAILED` for an unknown name, and for each other resource that cannot be rolled back.
fn without_excluded(mut undone: Vec<Undone>, request: &RollBack) -> Result<Vec<Undone>, ControlError> {
    let address = |it: &Undone| (it.row().type_name.to_string(), it.row().label.to_string());
    let names: Vec<_> = undone.iter().map(address).collect();
    let addresses: Vec<_> =
        names.iter().map(|(type_name, label)| Address { stack: &request.stack, type_name, label }).collect();
    let among = "among those that have changed since that operation";
    let excluded = request.exclude.iter().map(|name| find(name, &addresses, among));
    let excluded = excluded.collect::<Result<BTreeSet<usize>, _>>()?;
    let refusal = |(at, it): (usize, &Undone)| {
        let reason = it.obstacle.as_ref().filter(|_| !excluded.contains(&at))?;
        let label = addresses[at].label;
        let is_unique = addresses.iter().filter(|other| other.label == label).count() == 1;
        let name = if is_unique { label.to_owned() } else { addresses[at].full() };
        let message = format!("Cannot roll back `{label}`: {reason}");
        let hint = format!(
            "apply the source of that operation, or leave it as it is with `--exclude {}`",
            shell_word(&name)
        );
        let error = Diagnostic::error(DiagnosticCode::InvalidValue, Path::of(["resources", label]), message);
        Some(error.refined(ErrorCode::CannotRollBack).hint(hint))
    };
    let refusals: Vec<Diagnostic> = undone.iter().enumerate().filter_map(refusal).collect();
    if !refusals.is_empty() {
        let error = ControlError::validation("Some resources cannot be rolled back. Nothing was changed.");
        return Err(error.with_diagnostics(refusals));
    }
    let mut positions = 0..;
    undone.retain(|_| positions.next().is_some_and(|at| !excluded.contains(&at)));
    Ok(undone)
}

/// Fails if an operation has changed the stack since its earlier state was worked out.
fn demand_unchanged(before: &[Row], loaded: &[Row], stack: &NamedStack) -> Result<(), ControlError> {
    let own = loaded.iter().filter(|row| row.stack == stack.id);
    if own.map(|row| (&row.id, row.revision)).eq(before.iter().map(|row| (&row.id, row.revision))) {
        return Ok(());
    }
    Err(crate::deploy::outdated("The stack"))
}

fn source_differs(request: &RollBack) -> Diagnostic {
    let message = format!(
        "After this rollback, the source of `{}` differs from its resources, and the next apply undoes the rollback",
        request.stack
    );
    let hint = format!(
        "change the source too; `formwork history {}` shows the commit of that operation",
        request.to
    );
    Diagnostic::warning(DiagnosticCode::InvalidValue, Path::root(), message)
        .refined(ErrorCode::SourceDiffers)
        .hint(hint)
}
