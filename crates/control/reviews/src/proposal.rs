//! The changes that can be reviewed: how each is planned, kept and run.
//!
//! The plan of a forma or a template is saved and run as it is. The other commands are run again with the approved
//! hash, so they fail unless they come to the same plan.

use crate::Reviews;
use formwork_access::authorise;
use formwork_commands::apply::ApplyForma;
use formwork_commands::destroy::DestroyForma;
use formwork_commands::destroy::saved_destroy::SavedDestroy;
use formwork_commands::plan_file::ApplyPlanFile;
use formwork_commands::records::stacks::origin::Origin;
use formwork_commands::rotate::Rotate;
use formwork_commands::start::PlannedForma;
use formwork_commands::state::ForgetResources;
use formwork_commands::state::state_move::MoveResource;
use formwork_commands::template::view::load_formation;
use formwork_commands::template::{PlanFormation, template_settings};
use formwork_commands::undo::rollback::RollBack;
use formwork_core_model::{ErrorCode, Json, OperationId, PlanHash, ProjectId, StackId};
use formwork_deploy::approval::{Requirement, ReviewRecord};
use formwork_deploy::shared::outdated::{Assumptions, ObjectFingerprints};
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use serde::{Deserialize, Serialize};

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
    /// The rotation of a generated secret.
    Rotate(Rotate),
    /// The deploy of a template.
    Deploy {
        /// The request to plan it.
        plan: PlanFormation,
        /// The name, for a new formation.
        name: Option<String>,
    },
    /// The deletion of a formation.
    DeleteFormation {
        /// The formation.
        id: StackId,
        /// The options.
        options: RequestOptions,
    },
    /// Lifts or weakens a stack's requirement of approval.
    Lift {
        /// The project.
        project_id: Option<ProjectId>,
        /// The name of the stack or formation.
        stack: String,
        /// The parts to relax, if the requirement remains.
        remaining: Option<Requirement>,
    },
}

impl Proposal {
    /// Its options, if it applies a forma or a template.
    pub(crate) fn options_of_apply(&mut self) -> Option<&mut RequestOptions> {
        match self {
            Self::Apply(request) => Some(&mut request.options),
            Self::Deploy { plan, .. } => Some(&mut plan.options),
            _ => None,
        }
    }
}

/// The encrypted part of a review.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Request {
    PlanFile(String),
    Destroy(SavedDestroy),
    Move { source: String, destination: String, origin: Origin },
    Forget { resources: Vec<String>, origin: Origin },
    RollBack(SavedRollBack),
    Rotate { generator: String, is_scheduled: bool, force: bool, origin: Origin },
    SavedPlan { name: Option<String>, inputs: Json },
    DeleteFormation(SavedDeletion),
    Lift { stack: String, from: Requirement, to: Option<Requirement> },
}

/// The deletion of a formation in its stored form.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedDeletion {
    id: StackId,
    #[serde(flatten)]
    origin: Origin,
}

/// A [`RollBack`] in its stored form.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedRollBack {
    project_id: Option<ProjectId>,
    stack: String,
    to: OperationId,
    exclude: Vec<String>,
    force: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    force_resources: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    keeps_drift: bool,
    cascade: bool,
    plan_hash: Option<PlanHash>,
    origin: Origin,
}

impl SavedRollBack {
    fn from_request(request: RollBack) -> Self {
        let RollBack { project_id, stack, to, exclude, force: force_resources, options, .. } = request;
        let RequestOptions { force, keeps_drift, cascade, plan_hash, .. } = options;
        Self {
            project_id,
            stack,
            to,
            exclude,
            force,
            force_resources,
            keeps_drift,
            cascade,
            plan_hash,
            origin: Origin::from_options(&options),
        }
    }

    /// The request that runs it, with the `options` of the one who does.
    fn into_request(self, project: &ProjectId, options: RequestOptions) -> RollBack {
        let Self { stack, to, exclude, force, force_resources, keeps_drift, cascade, origin, .. } = self;
        let options = RequestOptions { force, keeps_drift, cascade, ..origin.restored(options) };
        RollBack {
            project_id: Some(project.clone()),
            stack,
            to,
            exclude,
            force: force_resources,
            simulate: false,
            options,
        }
    }
}

/// A planned proposal.
pub(crate) struct Proposed {
    pub(crate) planned: PlannedForma,
    pub(crate) request: Request,
    /// For a template: its formation, or `*` for a new one.
    pub(crate) formation: Option<StackId>,
    /// For a template: its sections other than the resources, outputs and metadata.
    pub(crate) preamble: Json,
}

impl Request {
    /// The command that it stands for.
    pub(crate) fn command(&self) -> &'static str {
        match self {
            Self::PlanFile(_) | Self::SavedPlan { .. } => "apply",
            Self::Destroy(_) | Self::DeleteFormation { .. } => "destroy",
            Self::Move { .. } => "state mv",
            Self::Forget { .. } => "state rm",
            Self::RollBack(_) => "rollback",
            Self::Rotate { .. } => "rotate",
            Self::Lift { .. } => crate::rivals::LIFT,
        }
    }
}

impl Reviews {
    /// Plans a proposal, with the permissions of its command's preview.
    pub(crate) async fn propose(
        &self,
        principal: &Principal,
        proposal: Proposal,
    ) -> Result<Proposed, ControlError> {
        let (planned, request) = match proposal {
            Proposal::Apply(request) => {
                let (planned, text) = self.formae.seal_plan_for(principal, &request, Intent::Review).await?;
                // A rejection stops a review, so the plan has its file.
                let text =
                    text.ok_or_else(|| ControlError::new(ErrorCode::InternalError, "The plan has no file."))?;
                (planned, Request::PlanFile(text))
            }
            Proposal::Destroy(request) => {
                let planned = self.formae.destroy_once(principal, &request, Intent::Review).await?.planned;
                let saved = SavedDestroy::from_request(request, self.pipeline.versions.saved());
                (planned, Request::Destroy(saved))
            }
            Proposal::Move(request) => {
                let planned = self.state.move_for(principal, &request, Intent::Review).await?.planned;
                let MoveResource { source, destination, options, .. } = request;
                (planned, Request::Move { source, destination, origin: Origin::from_options(&options) })
            }
            Proposal::Forget(request) => {
                let planned = self.state.forget_for(principal, &request, Intent::Review).await?.planned;
                let origin = Origin::from_options(&request.options);
                (planned, Request::Forget { resources: request.resources, origin })
            }
            Proposal::RollBack(request) => {
                let planned = self.formae.roll_back_once(principal, &request, Intent::Review).await?.planned;
                (planned, Request::RollBack(SavedRollBack::from_request(request)))
            }
            Proposal::Rotate(request) => {
                let planned = self.formae.rotate_once(principal, &request, Intent::Review).await?.planned;
                let Rotate { generator, is_scheduled, options, .. } = request;
                let origin = Origin::from_options(&options);
                (planned, Request::Rotate { generator, is_scheduled, force: options.force, origin })
            }
            Proposal::Deploy { plan, name } => return self.propose_deploy(principal, plan, name).await,
            Proposal::DeleteFormation { id, options } => {
                let shown = self.formations.show_deletion(principal, &id, &options, Intent::Review).await?;
                let origin = Origin::from_options(&options);
                let request = Request::DeleteFormation(SavedDeletion { id: id.clone(), origin });
                return Ok(Proposed {
                    planned: shown.into(),
                    request,
                    formation: Some(id),
                    preamble: Json::Null,
                });
            }
            Proposal::Lift { project_id, stack, remaining } => {
                let project = authorise::project_of(principal, project_id.as_ref())?;
                self.propose_lift(principal, &project, stack, remaining).await?
            }
        };
        Ok(Proposed { planned, request, formation: None, preamble: Json::Null })
    }

    /// Plans the deploy of a template to a new or an existing formation, with the changes of its outputs and metadata.
    async fn propose_deploy(
        &self,
        principal: &Principal,
        plan: PlanFormation,
        name: Option<String>,
    ) -> Result<Proposed, ControlError> {
        let formation = plan.formation_id.clone();
        let name = match (&formation, name) {
            (Some(id), _) => load_formation(&self.services, principal, id).await?.doc.name,
            (None, Some(name)) => name,
            (None, None) => return Err(ControlError::validation("Missing required field(s): name")),
        };
        formwork_services::request::input::check_name(&name)?;
        let new_name = formation.is_none().then(|| name.clone());
        let mut planned = self.formations.plan_for_review(principal, plan, new_name.as_deref()).await?;
        let inputs = self.formations.saved_inputs(principal, planned.hash).await?;
        let [old, new] = self.formations.saved_templates(principal, &inputs).await?;
        // They must be those of the saved inputs, which the review runs. Their order must not depend on the template's,
        // since reviews are compared.
        planned.settings = template_settings(&name, &old, &new);
        planned.settings.sort_by_key(|change| (change.kind != "output", change.name.clone()));
        let mut preamble = new;
        if let Some(sections) = preamble.as_object_mut() {
            sections.retain(|name, _| !["resources", "outputs", "metadata"].contains(&name.as_str()));
        }
        let request = Request::SavedPlan { name: new_name, inputs };
        Ok(Proposed { planned, request, formation: Some(formation.unwrap_or_else(|| "*".into())), preamble })
    }

    /// Starts the operation of an approved request. The options name the review.
    pub(crate) async fn run(
        &self,
        principal: &Principal,
        record: &ReviewRecord,
        request: Request,
        options: RequestOptions,
    ) -> Result<(), ControlError> {
        let applier = self.pipeline.approvals.applier(principal, record).await?;
        let started = Box::pin(self.run_as(&applier, record, request, options)).await;
        started.map_err(|mut error| {
            let is_denied = error.meta.as_ref().is_some_and(|meta| meta.get("denied_actions").is_some());
            if is_denied && principal.owner != record.doc.submitter.owner && !record.may_be_applied_by(principal) {
                error.message.push_str(
                    " To apply another person's review, `reviews:ApplyReview` is enough, which the roles `approver` \
                     and `ci` have.",
                );
            }
            error
        })
    }

    /// [`run`](Self::run), for a caller who has the permissions that the review gives.
    async fn run_as(
        &self,
        principal: &Principal,
        record: &ReviewRecord,
        request: Request,
        options: RequestOptions,
    ) -> Result<(), ControlError> {
        let project = &record.project;
        let hash = options.equivalent_plan.unwrap_or(record.doc.plan_hash);
        let project_id = Some(project.clone());
        let request_id = ReviewRecord::request_id(&record.id);
        let stored = self.services.reader.object(&request_id).await?.ok_or_else(unreadable)?;
        let objects =
            ObjectFingerprints::deserialize(&stored.doc["object_marks"]).map_err(|_| unreadable())?;
        let assumed = Assumptions { objects, ..Assumptions::default() }.into();
        let mut options = RequestOptions { plan_hash: Some(hash), assumed, ..options };
        // These commands take no decisions when they are run directly either.
        if matches!(request, Request::Move { .. } | Request::Forget { .. } | Request::SavedPlan { .. }) {
            options.decisions.clear();
        }
        match request {
            Request::PlanFile(text) => {
                self.formae
                    .apply_plan_file(principal, ApplyPlanFile { project_id, text, simulate: false, options })
                    .await?;
            }
            Request::Destroy(saved) => {
                self.pipeline.versions.restore(saved.versions.as_ref()).await?;
                self.formae
                    .destroy(principal, &saved.into_request(project, options).ok_or_else(unreadable)?)
                    .await?;
            }
            Request::Move { source, destination, origin } => {
                let options = origin.restored(options);
                let request = MoveResource { project_id, source, destination, simulate: false, options };
                self.state.move_resource(principal, &request).await?;
            }
            Request::Forget { resources, origin } => {
                let options = origin.restored(options);
                let request = ForgetResources { project_id, resources, simulate: false, options };
                self.state.forget_resources(principal, &request).await?;
            }
            Request::RollBack(saved) => {
                self.formae.roll_back(principal, &saved.into_request(project, options)).await?;
            }
            Request::Rotate { generator, is_scheduled, force, origin } => {
                let options = RequestOptions { force, ..origin.restored(options) };
                let request = Rotate { project_id, generator, is_scheduled, simulate: false, options };
                self.formae.rotate(principal, &request).await?;
            }
            Request::SavedPlan { name, inputs } => {
                // Pruning and newer plans can delete it.
                self.services.reader.saved_plan(&hash).await?.ok_or_else(unreadable)?;
                self.formations
                    .apply_plan_with(principal, hash, name.as_deref(), &options, Some(inputs))
                    .await?;
            }
            Request::DeleteFormation(SavedDeletion { id, origin }) => {
                self.formations.delete(principal, &id, &origin.restored(options)).await?;
            }
            Request::Lift { stack, from, to } => {
                self.lift(principal, record.clone(), &stack, from, to, options.dry_run).await?;
            }
        }
        Ok(())
    }
}

/// The error for a stored request that this release or this instance key cannot open.
pub(crate) fn unreadable() -> ControlError {
    ControlError::new(ErrorCode::PlanOutdated, "Its plan can no longer be read. Submit the plan again.")
}
