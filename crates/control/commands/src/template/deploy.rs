//! Deploys: create and update.

use super::checks::DeployChecks;
use super::choice::{ChosenTemplate, TemplateRequest};
use super::masked_parameters::drop_masks;
use super::owner::claim;
use super::plan::{FormationPlanInput, TemplateSource, UNNAMED, rebind};
use super::view::load_formation;
use super::{Formations, ObservePolicy};
use crate::records::formations::{FormationDoc, FormationStatus, PendingDeploy, seal_template};
use formwork_access::authorise::AccessRequest;
use formwork_access::projects::check_project_exists;
use formwork_access::stacks::FORMATION_SRN_TYPE;
use formwork_core_model::{
    ErrorCode, Json, OnFailure, OperationId, OperationKind, ProjectId, StackId, StackKey,
};
use formwork_deploy::assess::{AssessRequest, FrontEndChecks};
use formwork_deploy::authorise::{AuthorisedCaller, Purpose};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::outdated::outdated;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::start::{NewOperation, retry_if_outdated};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::records::ids;
use formwork_services::request::input::{Parameters, TemplateInput, check_metadata, check_name, supplied};
use formwork_store_core::DomainError;
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// A request to create a formation.
#[derive(Clone, Debug)]
pub struct CreateFormation {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// Its name, unique in the project.
    pub name: String,
    /// Its template.
    pub template: TemplateInput,
    /// Static annotations.
    pub metadata: Option<Json>,
    /// The parameters.
    pub parameters: Option<Parameters>,

    /// The effect of a failed step on the rest of the deploy.
    pub on_failure: OnFailure,
    /// The options.
    pub options: RequestOptions,
}

/// A request to deploy an existing formation again.
#[derive(Clone, Debug, Default)]
pub struct UpdateFormation {
    /// The template; `None` retries a failed deploy, or applies the stored one again.
    pub template: Option<TemplateInput>,
    /// The revision to apply in place of a template.
    pub revision: Option<u64>,
    /// Static annotations: `None` leaves them, `Some(None)` clears them.
    pub metadata: Option<Option<Json>>,
    /// The parameters.
    pub parameters: Option<Parameters>,

    /// The effect of a failed step on the rest of the deploy.
    pub on_failure: OnFailure,
    /// The options.
    pub options: RequestOptions,
}

/// A deploy that has started. It is durable and continues without the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deploy {
    /// The formation.
    pub formation: StackId,
    /// The operation to follow.
    pub operation: OperationId,
}

impl Formations {
    /// Starts a formation's first deploy.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `FORMATION_MISSING_PARAMETERS`,
    /// `FORMATION_INVALID_METADATA`, `NAME_CONFLICT`, `PLAN_OUTDATED`. An error stores nothing,
    /// except the audit record of a denial.
    pub fn create<'a>(
        &'a self,
        principal: &'a Principal,
        request: CreateFormation,
    ) -> BoxFuture<'a, Result<Deploy, ControlError>> {
        Box::pin(async move {
            let project = self
                .authoriser
                .project_to_write(principal, request.project_id.as_ref(), "formations:CreateFormation")
                .await?;
            let permit = self.authoriser.permit(principal, &Self::creating(&project), &request.name).await?;
            let caller = &self
                .authorise(principal, &project, Purpose::Apply, None)
                .await?
                .with_formation_permit(permit, &request.name);
            check_project_exists(&self.services, &project).await?;
            check_name(&request.name)?;
            // Choose the versions of providers. There is no stack yet that has recorded any.
            self.pipeline.versions.adopt_to_apply([].into()).await?;
            let mut checked = self.templates.prepare(&request.template).await?;
            let mut supplied = supplied(request.parameters.as_ref(), false);
            drop_masks(&checked.template, &*self.services.catalog, &mut supplied)?;
            let plan_input = FormationPlanInput {
                caller,
                project: &project,
                name: UNNAMED,
                existing: None,
                template_source: TemplateSource::Request,
                supplied: &supplied,
                strict: true,
                observe: ObservePolicy::Off,
                options: &request.options,
                on_failure: request.on_failure,
            };
            let mut prepared = self.prepare_formation(&mut checked, &plan_input).await?;
            check_metadata(request.metadata.as_ref())?;
            let stack = StackId::from(ids::mint("form"));
            let operation = OperationId::from(ids::mint("form_op"));
            // The plan was made and hashed with a placeholder id and name, so that it could be
            // approved in advance.
            rebind(
                Arc::make_mut(&mut prepared.plan),
                &stack,
                &StackKey::new(project.clone(), request.name.as_str()),
            );
            let sealed = seal_template(&self.services.key, &stack, checked.template.raw());
            let pending =
                PendingDeploy::new(&operation, OperationKind::Create, Some(sealed), &prepared.notes);
            let doc =
                claim(&FormationDoc::creating(&request.name, request.metadata, pending), &request.options)?;
            prepared.records.push(doc.creation(&stack, &project));
            let deploy = Deploy { formation: stack, operation };
            let checks = DeployChecks { formations: self, new_name: Some(&request.name) };
            self.start_formation(caller, prepared, &request.options, &checks, deploy).await
        })
    }

    /// Starts a deploy of an existing formation.
    ///
    /// # Errors
    /// As [`create`](Self::create), and `RESOURCE_NOT_FOUND`,
    /// `OPERATION_IN_PROGRESS`.
    pub fn update<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
        request: UpdateFormation,
    ) -> BoxFuture<'a, Result<Deploy, ControlError>> {
        Box::pin(async move {
            retry_if_outdated(request.options.plan_hash, || self.update_once(principal, id, request.clone()))
                .await
        })
    }

    /// One attempt: authorises and plans the deploy, and starts it with the formation marked as updating.
    async fn update_once(
        &self,
        principal: &Principal,
        id: &StackId,
        request: UpdateFormation,
    ) -> Result<Deploy, ControlError> {
        let existing = load_formation(&self.services, principal, id).await?;
        let permit = self
            .authoriser
            .permit(principal, &existing.access_request("formations:UpdateFormation"), id.as_str())
            .await?;
        let caller = &self
            .authorise(principal, &existing.project, Purpose::Apply, Some(id))
            .await?
            .with_formation_permit(permit, id.as_str());
        check_metadata(request.metadata.as_ref().and_then(Option::as_ref))?;
        let claimed = claim(&existing.doc, &request.options)?;
        self.pipeline.locks.ensure_idle(caller, &existing.id).await?;
        self.pipeline.versions.adopt_to_apply([id.clone()].into()).await?;
        let wanted = TemplateRequest {
            template: request.template,
            revision: request.revision,
            parameters: request.parameters.as_ref(),
        };
        let ChosenTemplate { mut checked, source: template_source, supplied } =
            self.choose_template(wanted, Some(&existing)).await?;
        let plan_input = FormationPlanInput {
            caller,
            project: &existing.project,
            name: &existing.doc.name,
            existing: Some(&existing),
            template_source,
            supplied: &supplied,
            strict: true,
            observe: ObservePolicy::Live,
            options: &request.options,
            on_failure: request.on_failure,
        };
        let mut prepared = self.prepare_formation(&mut checked, &plan_input).await?;
        let operation = OperationId::from(ids::mint("form_op"));
        let sealed = seal_template(&self.services.key, id, checked.to_store());
        let doc = FormationDoc {
            status: FormationStatus::Updating,
            metadata: request.metadata.unwrap_or_else(|| existing.doc.metadata.clone()),
            pending: Some(PendingDeploy::new(
                &operation,
                OperationKind::Update,
                Some(sealed),
                &prepared.notes,
            )),
            ..claimed
        };
        prepared.records.push(existing.replaced_by(&doc));
        let deploy = Deploy { formation: id.clone(), operation };
        let checks = DeployChecks { formations: self, new_name: None };
        self.start_formation(caller, prepared, &request.options, &checks, deploy).await
    }

    /// Assesses the plan of a formation, and starts it as the operation of `deploy`.
    pub(super) async fn start_formation(
        &self,
        caller: &AuthorisedCaller,
        prepared: PreparedPlan,
        options: &RequestOptions,
        checks: &dyn FrontEndChecks,
        deploy: Deploy,
    ) -> Result<Deploy, ControlError> {
        let operation = NewOperation {
            id: deploy.operation.clone(),
            kind: prepared.plan.kind,
            stack: deploy.formation.clone(),
            on_conflict: record_conflict,
        };
        let request = AssessRequest { caller, options, intent: Intent::Run };
        let assessed = self.pipeline.assessor.assess(prepared, request, checks).await?;
        self.pipeline.starter.start(assessed, operation).await?;
        Ok(deploy)
    }

    /// The access request for creating a formation in a project.
    pub fn creating(project: &ProjectId) -> AccessRequest<'_> {
        AccessRequest::new("formations:CreateFormation", project, Srn::any(project, FORMATION_SRN_TYPE))
    }
}

pub(super) fn name_conflict(name: &str) -> ControlError {
    ControlError::new(ErrorCode::NameConflict, format!("A formation with the name '{name}' already exists."))
}

/// The error for a write to a formation's record that the store rejected.
fn record_conflict(error: DomainError) -> ControlError {
    match error {
        DomainError::KeyTaken { value, .. } => name_conflict(&value),
        DomainError::VersionConflict { .. } => outdated("The formation"),
        error => error.into(),
    }
}
