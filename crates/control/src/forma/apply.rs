//! Applying a forma.

use super::Formae;
use super::cascade::demand_asked_for;
use super::drift::demand_no_drift;
use super::origin::Origin;
use super::plan::PreparedForma;
use super::start::{StartForma, start_forma};
use crate::access::stacks::APPLY;
use crate::deploy::{Purpose, retry_if_outdated};
use crate::{ControlError, Decisions, PlannedForma, Principal};
use formwork_core_model::{Mode, OnFailure, OperationId, OperationKind, PlanHash, ProjectId};
use formwork_forma_model::Forma;
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// A request to apply a forma.
#[derive(Clone, Debug)]
pub struct ApplyForma {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// The evaluated forma.
    pub forma: Arc<Forma>,
    /// Whether undeclared resources of its stacks are deleted (reconcile) or kept (patch).
    pub mode: Mode,
    /// Whether to overwrite all drift. The forma's selection can allow it for single resources.
    pub force: bool,
    /// Whether dependents in stacks outside the forma may change too. If not, such a plan is rejected.
    pub cascade: bool,
    /// The effect of a failed step on the rest of the operation.
    pub on_failure: OnFailure,
    /// The hash of the approved plan. Any other plan is rejected.
    pub plan_hash: Option<PlanHash>,
    /// The project and the file that it comes from.
    pub origin: Origin,
}

/// The result of starting an apply, a destroy or a state edit.
#[derive(Clone, Debug)]
pub struct AppliedForma {
    /// The operation to follow; `None` if there was nothing to do or the request was a simulation.
    pub operation: Option<OperationId>,
    /// The plan.
    pub planned: PlannedForma,
}

impl Formae {
    /// Applies a forma. Once this returns, the operation is durable and continues without the caller.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `STILL_REFERENCED`, `DRIFTED`, `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`. An
    /// error stores nothing, except the audit record of a denial.
    pub fn apply<'a>(
        &'a self,
        p: &'a Principal,
        request: ApplyForma,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move { self.apply_deciding(p, request, &Decisions::new()).await })
    }

    /// [`apply`](Self::apply), with the user's decisions about creates of unknown outcome.
    ///
    /// # Errors
    /// As [`apply`](Self::apply).
    pub fn apply_deciding<'a>(
        &'a self,
        p: &'a Principal,
        request: ApplyForma,
        decisions: &'a Decisions,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            retry_if_outdated(request.plan_hash, || self.apply_once(p, &request, decisions)).await
        })
    }

    async fn apply_once(
        &self,
        p: &Principal,
        request: &ApplyForma,
        decisions: &Decisions,
    ) -> Result<AppliedForma, ControlError> {
        let project = self.authoriser.project_to_write(p, request.project_id.as_ref(), APPLY).await?;
        let p = &self.planner.clear(p, &project, Purpose::Apply, &request.forma).await?;
        self.projects.demand_project(&project).await?;
        let made = self.planner.prepare_forma(p, &project, request).await?;
        demand_asked_for(&made.cascaded, request.cascade)?;
        self.planner.demand_no_concurrent_operation(p, &made).await?;
        demand_no_drift(&request.forma, &made)?;
        let PreparedForma { mut prepared, mut records, drift, .. } = made;
        prepared.notes = self.planner.notes(&request.forma, &prepared.plan);
        self.stacks.sign_policies(p, &project, &mut records).await?;
        let permitted =
            self.pipeline.assessor.permit_plan(p, p.permits(), "", &project, &prepared, decisions).await?;
        self.pipeline.assessor.demand_hash(&prepared, request.plan_hash).await?;
        let mut planned = self.planner.shown(p, &project, &prepared, drift).await?;
        planned.lookups.clone_from(&request.forma.lookups);
        let kind = OperationKind::Update;
        let work = StartForma { project: &project, kind, prepared, planned, records, permitted };
        start_forma(&self.pipeline, p, work, decisions).await
    }
}
