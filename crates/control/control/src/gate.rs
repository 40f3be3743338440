//! Permission checks that run before a request's body is validated, so that a forbidden write gets a permission error
//! even if its body is invalid.
//!
//! Each use case checks permissions itself. These checks are for requests that never reach it.

use crate::objects::{Projects, Resources};
use formwork_access::Authoriser;
use formwork_access::actions::{Target, Verb};
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::projects::check_project_exists;
use formwork_access::tokens::Tokens;
use formwork_access::users::Users;
use formwork_commands::formae::Formae;
use formwork_commands::template::Formations;
use formwork_commands::template::view::load_formation;
use formwork_core_model::{Json, PlanHash, ProjectId, StackId, TypeName};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_platform::RestAction;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// The kind of a request whose body is invalid.
#[derive(Clone, Debug)]
pub enum Gate {
    /// Nothing beyond authentication.
    Open,
    /// Planning, in the project that the body names.
    PlanFormation(Option<ProjectId>),
    /// Creating a formation in the project that the body names.
    CreateFormation(Option<ProjectId>),
    /// Changing a formation.
    UpdateFormation(StackId),
    /// Applying a saved plan.
    ApplyPlan(PlanHash),
    /// Applying a forma in the project that the body names.
    ApplyForma(Option<ProjectId>),
    /// Planning a forma in the project that the body names.
    PlanForma(Option<ProjectId>),
    /// Creating a resource in the project that the body names.
    CreateResource(TypeName, Option<ProjectId>),
    /// Changing a resource.
    UpdateResource(TypeName, String),
    /// Running one of a route's actions on a resource.
    ActOnResource(TypeName, String, &'static RestAction),
    /// Checking an orchestration in the project that the body names.
    ValidateOrchestration(Option<ProjectId>),
    /// Uploading a file to the project that the body names.
    UploadFile(Option<ProjectId>),
    /// Changing a project.
    UpdateProject(ProjectId),
    /// Setting the prices of a project.
    SetPrices(ProjectId),
    /// Creating a token for the project that the body names.
    CreateToken(Option<ProjectId>),
    /// Attaching policies to a user.
    AttachPolicies(String),
    /// An admin-only action on a global resource.
    Admin {
        /// The action.
        action: &'static str,
        /// The resource type in the SRN.
        srn_type: &'static str,
    },
}

/// Runs the first permission check of a use case for a request whose body is invalid.
pub struct Gatekeeper {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    users: Arc<Users>,
    tokens: Arc<Tokens>,
    formations: Arc<Formations>,
    resources: Arc<Resources>,
}

impl Gatekeeper {
    pub(crate) fn new(
        services: &Arc<Services>,
        authoriser: &Arc<Authoriser>,
        users: &Arc<Users>,
        tokens: &Arc<Tokens>,
        formations: &Arc<Formations>,
        resources: &Arc<Resources>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            users: users.clone(),
            tokens: tokens.clone(),
            formations: formations.clone(),
            resources: resources.clone(),
        }
    }

    /// Checks the caller's permission, as far as that is possible without a valid body.
    ///
    /// # Errors
    /// The error that the use case's first check would return.
    pub fn check<'a>(
        &'a self,
        principal: &'a Principal,
        gate: &'a Gate,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let project_to_write = |named, action| self.authoriser.project_to_write(principal, named, action);
            match gate {
                Gate::Open => Ok(()),
                Gate::PlanFormation(named) => {
                    let project = authorise::project_of(principal, named.as_ref())?;
                    authorise::check_allowed(principal, &Formations::planning(&project, None))
                }
                Gate::CreateFormation(named) => {
                    let project = project_to_write(named.as_ref(), "formations:CreateFormation").await?;
                    self.permit(principal, &Formations::creating(&project), "").await
                }
                Gate::UpdateFormation(id) => {
                    let record = load_formation(&self.services, principal, id).await?;
                    self.permit(principal, &record.access_request("formations:UpdateFormation"), id.as_str())
                        .await
                }
                Gate::ApplyPlan(hash) => self.formations.gate_apply(principal, *hash).await,
                Gate::ApplyForma(named) => {
                    let project = project_to_write(named.as_ref(), "stacks:ApplyStack").await?;
                    self.permit(principal, &Formae::applying(&project), "").await
                }
                Gate::PlanForma(named) => {
                    let project = authorise::project_of(principal, named.as_ref())?;
                    authorise::check_allowed(principal, &Formae::planning_formae(&project))
                }
                Gate::CreateResource(type_name, named) => {
                    let access = self.resources.access(type_name)?;
                    let project = self.resources.home(principal, type_name, named.as_ref(), &access).await?;
                    let request = access.writing(
                        principal,
                        Verb::Create,
                        project.as_ref(),
                        Target::New(&Json::Null),
                    )?;
                    self.permit(principal, &request, "").await
                }
                Gate::UpdateResource(type_name, id) => {
                    let access = self.resources.access(type_name)?;
                    let object = self.resources.resource(principal, type_name, id).await?;
                    let request = access.writing(
                        principal,
                        Verb::Update,
                        object.project.as_ref(),
                        Target::Stored(&object),
                    )?;
                    self.permit(principal, &request, id).await
                }
                Gate::ActOnResource(type_name, id, action) => {
                    let access = self.resources.access(type_name)?;
                    let object = self.resources.resource(principal, type_name, id).await?;
                    let request = access.doing(principal, action.operation, &object);
                    self.permit(principal, &request, id).await
                }
                Gate::ValidateOrchestration(named) => {
                    Resources::check_may_validate(principal, named.as_ref())
                }
                Gate::UploadFile(named) => {
                    let project = project_to_write(named.as_ref(), "files:UploadFile").await?;
                    self.permit(principal, &Resources::uploading(&project), "").await
                }
                Gate::UpdateProject(project) => {
                    self.permit(principal, &Projects::updating(project), project.as_str()).await?;
                    check_project_exists(&self.services, project).await
                }
                Gate::SetPrices(project) => {
                    self.permit(principal, &Resources::pricing(project), project.as_str()).await?;
                    check_project_exists(&self.services, project).await
                }
                Gate::CreateToken(named) => {
                    self.tokens.token_project(principal, named.as_ref()).await?;
                    self.tokens.permit_token(principal, "tokens:CreateToken", "").await.map(drop)
                }
                Gate::AttachPolicies(user) => self.users.gate_attach(principal, user).await,
                Gate::Admin { action, srn_type } => {
                    self.permit(principal, &AccessRequest::global(*action, Srn::any_global(srn_type)), "")
                        .await
                }
            }
        })
    }

    /// Decides a write, and audits a refusal. The permit is dropped, because a gate writes nothing.
    async fn permit(
        &self,
        principal: &Principal,
        request: &AccessRequest<'_>,
        subject: &str,
    ) -> Result<(), ControlError> {
        self.authoriser.permit(principal, request, subject).await.map(drop)
    }
}
