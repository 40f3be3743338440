//! Plans a forma and assesses its plan, for a preview, a plan file, a review or a run.

use super::ApplyForma;
use super::phases::ApplyPlanner;
use super::snapshot::plan_snapshot;
use super::unchanged_stacks::{Narrowed, UnchangedStacks, narrow};
use crate::formae::Formae;
use crate::planning::lookups::PlannedOutputs;
use crate::planning::notes;
use crate::records::effects::sign_policies;
use crate::records::stacks::{stack_labels, stacks_labelled};
use crate::records::upstream;
use crate::start::PlannedForma;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::projects::check_project_exists;
use formwork_access::stacks::{PLAN, stack_request};
use formwork_core_model::ProjectId;
use formwork_deploy::assess::{AssessRequest, AssessedPlan};
use formwork_deploy::authorise::{AuthorisedCaller, Purpose};
use formwork_deploy::shared::request::Intent;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::loaded;
use futures_util::future::{BoxFuture, join3};

impl Formae {
    /// The access request for applying formae in a project, regardless of the stack.
    pub fn applying(project: &ProjectId) -> AccessRequest<'_> {
        stack_request("stacks:ApplyStack", project, "*")
    }

    /// The access request for planning formae in a project, regardless of the stack.
    pub fn planning_formae(project: &ProjectId) -> AccessRequest<'_> {
        stack_request(PLAN, project, "*")
    }

    /// Plans a forma. Nothing is changed.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn plan<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ApplyForma,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let Narrowed { request, unchanged } =
                narrow(self, principal, &project, request, Intent::Preview).await?;
            let request = &*request;
            let caller = &self.planner.authorise(principal, &project, Purpose::Plan, &request.forma).await?;
            let preview =
                self.assess_forma(caller, &project, request, unchanged, Intent::Preview).await?.preview();
            let snapshot =
                plan_snapshot(&self.pipeline, &self.services.catalog, request, &preview.prepared).await?;
            Ok(PlannedForma {
                lookups: request.forma.lookups.clone(),
                composition: request.forma.composition(),
                snapshot,
                ..preview.shown.into()
            })
        })
    }

    /// Plans a merged forma as far as is needed to know its outputs. No guard sees that plan, since the formae
    /// downstream are not part of it yet.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn plan_outputs<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ApplyForma,
    ) -> BoxFuture<'a, Result<PlannedOutputs, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let caller = &self.planner.authorise(principal, &project, Purpose::Plan, &request.forma).await?;
            check_project_exists(&self.services, &project).await?;
            loaded::afresh(ApplyPlanner::new(self).planned_outputs(caller, &project, request)).await
        })
    }

    /// Plans a forma, and assesses its plan. `unchanged` has the stacks that were [left out](narrow) of it.
    pub(crate) async fn assess_forma<'a>(
        &self,
        caller: &'a AuthorisedCaller,
        project: &ProjectId,
        request: &'a ApplyForma,
        unchanged: Option<Box<UnchangedStacks>>,
        intent: Intent,
    ) -> Result<AssessedPlan<'a>, ControlError> {
        loaded::afresh(async move {
            // Later stages need the targets and the records, which can share this round trip.
            let labels = stack_labels(&request.forma);
            let records = stacks_labelled(&self.services, project, &labels);
            join3(check_project_exists(&self.services, project), self.services.targets(project), records)
                .await
                .0?;
            let applies = ApplyPlanner::new(self);
            let (mut prepared, mut checks) = applies.prepare_with_rotations(caller, project, request).await?;
            prepared.declared_stacks = upstream::declared_stacks(&request.forma, &prepared.plan);
            // The notes are the source lines and variables for the history. Only a run records the authors of
            // policies.
            match intent {
                Intent::Preview => prepared.notes = notes::lines(&request.forma, &prepared.plan),
                Intent::Save | Intent::Review => {
                    prepared.notes =
                        notes::notes(&self.services.catalog, &request.forma, &prepared.plan).saved(caller);
                    prepared.takes_decisions_later = true;
                }
                Intent::Run => {
                    prepared.notes = notes::notes(&self.services.catalog, &request.forma, &prepared.plan);
                    sign_policies(&self.services, caller, project, &mut prepared.records).await?;
                }
            }
            if intent != Intent::Preview {
                prepared.file_changes = applies.file_changes(project, request, &checks.warnings).await?;
                Box::pin(upstream::catch_up(&self.services, &request.forma, request.mode, &mut prepared))
                    .await?;
                if prepared.plan.is_no_op() {
                    prepared.confirms = super::confirmed_parts::by_stack(request, &prepared.plan);
                }
            }
            if let Some(unchanged) = unchanged {
                unchanged.add_to(&mut prepared, &mut checks, intent);
            }
            // If the request asks for a restore after a failure, prepare what that needs.
            self.restorer.arm(caller, &mut prepared, &request.options, intent).await?;
            let request = AssessRequest { caller, options: &request.options, intent };
            self.pipeline.assessor.assess(prepared, request, &checks).await
        })
        .await
    }
}
