//! Applying a forma.

use super::Formae;
use super::cascade::demand_asked_for;
use super::drift::demand_no_drift;
use super::origin::Origin;
use super::plan::{PreparedForma, stack_labels};
use super::start::{StartForma, labels_of, start_forma};
use crate::access::stacks::{APPLY, stack_request};
use crate::deploy::redirection::OnRedirection;
use crate::deploy::retry_if_outdated;
use crate::{ControlError, Decisions, PlannedForma, Principal, access};
use formwork_forma_model::Forma;
use formwork_model::{Mode, OnFailure, OperationId, OperationKind, PlanHash, ProjectId};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// A forma to be applied.
#[derive(Clone, Debug)]
pub struct ApplyForma {
    /// In which project.
    pub project_id: Option<ProjectId>,
    /// What it declares.
    pub forma: Arc<Forma>,
    /// Whether it is all that its stacks have.
    pub mode: Mode,
    /// Whether what was changed behind our back is overwritten.
    pub force: bool,
    /// Whether what depends on it in stacks that it does not name may be changed too; otherwise that is refused.
    pub cascade: bool,
    /// What a failed step means for the rest.
    pub on_failure: OnFailure,
    /// The plan that was approved; another one is refused.
    pub plan_hash: Option<PlanHash>,
    /// The project and the file that it comes from.
    pub origin: Origin,
}

/// What came of it.
#[derive(Clone, Debug)]
pub struct AppliedForma {
    /// The operation to follow; `None`: there was nothing to do.
    pub operation: Option<OperationId>,
    /// What it does.
    pub planned: PlannedForma,
}

impl Formae {
    /// Applies a forma: once this answers, the operation is durable and runs whatever the caller does.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `STILL_REFERENCED`, `DRIFTED`, `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`. Nothing is
    /// stored then, but for a refusal in the audit.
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
    /// The same.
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
        let labels = stack_labels(&request.forma);
        let permits = self.authoriser.permit_stacks(p, APPLY, &project, &labels).await?;
        self.projects.demand_project(&project).await?;
        let made = self.planner.prepare_forma(p, &project, request).await?;
        demand_asked_for(&made.cascaded, request.cascade)?;
        if request.mode == Mode::Reconcile && !request.force {
            self.planner.demand_no_rival(&made).await?;
            demand_no_drift(&request.forma, &made)?;
        }
        let PreparedForma { prepared, records, drift, .. } = made;
        // Cascades reach other stacks, and moves take rows out of them.
        for label in labels_of(&prepared.plan).difference(&labels) {
            access::demand(p, &stack_request(APPLY, &project, label))?;
        }
        let permitted = self.deployer.permit_plan(p, permits, "", &project, &prepared, decisions).await?;
        self.deployer.demand_hash(&prepared, request.plan_hash).await?;
        let planned = self.planner.shown(p, &project, &prepared, drift).await?;
        if request.origin.on_redirection() == OnRedirection::Warn {
            self.deployer.accept_redirection(&prepared).await?;
        }
        let kind = OperationKind::Update;
        let work = StartForma { project: &project, kind, prepared, planned, records, permitted };
        start_forma(&self.deployer, p, work, decisions).await
    }
}
