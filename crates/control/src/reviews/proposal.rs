//! The changes that can be reviewed: how each is planned, kept and run.
//!
//! A forma's or a template's plan is saved and run as it is. The other commands are run again with the approved hash, so
//! they fail unless they come to the same plan.

use super::Reviews;
use crate::deploy::approval::Requirement;
use crate::forma::saved_destroy::Doomed;
use crate::{
    AppliedForma, ApplyForma, ApplyPlanFile, ControlError, Decisions, DestroyForma, EnvironmentName,
    ForgetResources, MoveResource, Origin, PlanFormation, PlannedForma, PlannedFormation, Principal,
    RollBack, access,
};
use formwork_core_model::{Json, OperationId, PlanHash, ProjectId, StackId, WireCode};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A change to submit for review. Its own `simulate` is ignored.
#[derive(Clone, Debug)]
pub enum Proposal {
    /// The apply of a forma.
    Apply(ApplyForma),
    /// A destroy.
    Destroy(DestroyForma),
    /// `state mv`.
    Move(MoveResource),
    /// `state rm`.
    Forget(ForgetResources),
    /// A rollback.
    RollBack(RollBack),
    /// The deploy of a template.
    Deploy {
        /// The request to plan it.
        plan: PlanFormation,
        /// The name, for a new formation.
        name: Option<String>,
        /// The environment that it is for.
        environment: Option<EnvironmentName>,
    },
    /// The deletion of a formation.
    DeleteFormation {
        /// The formation.
        id: StackId,
        /// Whether a target may lead to another place than before.
        take_over: bool,
        /// The environment that it is for.
        environment: Option<EnvironmentName>,
    },
    /// Lifts or weakens a stack's requirement of approval.
    Lift {
        /// The project.
        project_id: Option<ProjectId>,
        /// The name of the stack or formation.
        stack: String,
        /// The requirement that remains, if any.
        remaining: Option<Requirement>,
    },
}

/// The encrypted part of a review.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Request {
    PlanFile(String),
    Destroy { what: Doomed, cascade: bool, origin: Origin },
    Move { source: String, destination: String, origin: Origin },
    Forget { resources: Vec<String>, origin: Origin },
    RollBack(RollBack),
    SavedPlan { name: Option<String>, inputs: Json },
    DeleteFormation { id: StackId, take_over: bool, environment: Option<EnvironmentName> },
    Lift { stack: String, from: Requirement, to: Option<Requirement> },
}

/// A planned proposal.
pub(super) struct Proposed {
    pub(super) planned: PlannedForma,
    pub(super) request: Request,
    /// For a template: its formation, or `*` for a new one.
    pub(super) formation: Option<StackId>,
}

impl Request {
    /// The command that it stands for.
    pub(super) fn command(&self) -> &'static str {
        match self {
            Self::PlanFile(_) | Self::SavedPlan { .. } => "apply",
            Self::Destroy { .. } | Self::DeleteFormation { .. } => "destroy",
            Self::Move { .. } => "state mv",
            Self::Forget { .. } => "state rm",
            Self::RollBack(_) => "rollback",
            Self::Lift { .. } => "review lift",
        }
    }
}

impl Reviews {
    /// Plans a proposal, with the permissions of its command's preview.
    pub(super) async fn propose(&self, p: &Principal, proposal: Proposal) -> Result<Proposed, ControlError> {
        let none = &Decisions::new();
        let (planned, request) = match proposal {
            Proposal::Apply(request) => {
                let (planned, text) = self.formae.seal_plan(p, &request).await?;
                (planned, Request::PlanFile(text))
            }
            Proposal::Destroy(request) => {
                let request = DestroyForma { simulate: true, ..request };
                let planned = self.formae.destroy(p, &request).await?.planned;
                let DestroyForma { what, cascade, origin, .. } = request;
                (planned, Request::Destroy { what: Doomed::of(what), cascade, origin })
            }
            Proposal::Move(request) => {
                let request = MoveResource { simulate: true, ..request };
                let planned = self.state.move_resource(p, &request).await?.planned;
                let MoveResource { source, destination, origin, .. } = request;
                (planned, Request::Move { source, destination, origin })
            }
            Proposal::Forget(request) => {
                let request = ForgetResources { simulate: true, ..request };
                let planned = self.state.forget_resources(p, &request).await?.planned;
                (planned, Request::Forget { resources: request.resources, origin: request.origin })
            }
            Proposal::RollBack(request) => {
                let request = RollBack { simulate: true, ..request };
                let planned = self.formae.roll_back(p, &request, none).await?.planned;
                if !planned.drift.is_empty() && !request.force {
                    let message = "The rollback would overwrite drift. To submit it anyway, add `--force`.";
                    return Err(ControlError::new(WireCode::Drifted, message));
                }
                (planned, Request::RollBack(request))
            }
            Proposal::Deploy { plan, name, environment } => {
                return self.propose_deploy(p, plan, name, environment).await;
            }
            Proposal::DeleteFormation { id, take_over, environment } => {
                let planned = self
                    .formations
                    .in_environment(environment.clone())
                    .plan_deletion(p, &id, none, take_over)
                    .await?;
                let request = Request::DeleteFormation { id: id.clone(), take_over, environment };
                return Ok(Proposed { planned: as_forma(planned), request, formation: Some(id) });
            }
            Proposal::Lift { project_id, stack, remaining } => {
                self.propose_lift(p, &access::project_of(p, project_id.as_ref())?, stack, remaining).await?
            }
        };
        Ok(Proposed { planned, request, formation: None })
    }

    async fn propose_deploy(
        &self,
        p: &Principal,
        plan: PlanFormation,
        name: Option<String>,
        environment: Option<EnvironmentName>,
    ) -> Result<Proposed, ControlError> {
        let formation = plan.formation_id.clone();
        let name = match (&formation, name) {
            (Some(id), _) => self.formation_records.get(p, id).await?.doc.name,
            (None, Some(name)) => name,
            (None, None) => return Err(ControlError::validation("Missing required field(s): name")),
        };
        crate::input::check_name(&name)?;
        let mut planned = as_forma(self.formations.in_environment(environment).save_plan(p, plan).await?);
        // The plan of a new formation has a placeholder for its name.
        for stack in &mut Arc::make_mut(&mut planned.plan).stacks {
            stack.key.name = name.as_str().into();
        }
        let inputs = self.formations.saved_inputs(p, planned.hash).await?;
        let request = Request::SavedPlan { name: formation.is_none().then_some(name), inputs };
        Ok(Proposed { planned, request, formation: Some(formation.unwrap_or_else(|| "*".into())) })
    }

    /// Starts the operation of an approved request. The principal names the review.
    pub(super) async fn run(
        &self,
        p: &Principal,
        (project, hash): (&ProjectId, PlanHash),
        request: Request,
        decisions: &Decisions,
    ) -> Result<Option<OperationId>, ControlError> {
        let (project_id, plan_hash, simulate) = (Some(project.clone()), Some(hash), false);
        let applied: AppliedForma = match request {
            Request::PlanFile(text) => {
                self.formae
                    .apply_plan_file(p, ApplyPlanFile { project_id, text, simulate }, decisions)
                    .await?
            }
            Request::Destroy { what, cascade, origin } => {
                let what = what.into_selector(project).ok_or_else(unreadable)?;
                let request = DestroyForma { project_id, what, cascade, simulate, plan_hash, origin };
                self.formae.destroy_deciding(p, &request, decisions).await?
            }
            Request::Move { source, destination, origin } => {
                let request = MoveResource { project_id, source, destination, simulate, plan_hash, origin };
                self.state.move_resource(p, &request).await?
            }
            Request::Forget { resources, origin } => {
                let request = ForgetResources { project_id, resources, simulate, plan_hash, origin };
                self.state.forget_resources(p, &request).await?
            }
            Request::RollBack(request) => {
                self.formae
                    .roll_back(p, &RollBack { project_id, simulate, plan_hash, ..request }, decisions)
                    .await?
            }
            Request::SavedPlan { name, inputs } => {
                return Ok(Some(
                    self.formations.apply_plan_with(p, hash, name.as_deref(), Some(inputs)).await?.operation,
                ));
            }
            Request::DeleteFormation { id, take_over, environment } => {
                let formations = self.formations.in_environment(environment);
                return Ok(Some(
                    formations.delete_as_planned(p, &id, decisions, plan_hash, take_over).await?.operation,
                ));
            }
            Request::Lift { .. } => return Ok(None),
        };
        Ok(applied.operation)
    }
}

/// The error for a stored request that this release or this instance key cannot open.
pub(super) fn unreadable() -> ControlError {
    ControlError::new(WireCode::PlanOutdated, "Its plan can no longer be read. Submit the plan again.")
}

fn as_forma(planned: PlannedFormation) -> PlannedForma {
    let PlannedFormation { plan, hash, changes, warnings, unauthorized, refusals } = planned;
    PlannedForma { warnings, unauthorized, refusals, ..PlannedForma::past(plan, hash, changes) }
}
