//! Answers the lookups of a forma that is being evaluated.

use formwork_access::authorise::{self, AccessRequest};
use formwork_access::projects::check_project_exists;
use formwork_access::stacks::FORMATION_SRN_TYPE;
use formwork_commands::planning::FormaPlanner;
use formwork_commands::planning::lookups::outputs::{formation_outputs, read_outputs};
use formwork_commands::planning::lookups::{DataLookups, LookUp, WantedOutputs, failed, too_early};
use formwork_commands::records::formations::FormationStatus;
use formwork_commands::records::lookups::recorded_answers;
use formwork_commands::records::stacks::root_states::find_imported_root;
use formwork_commands::template::FormationViews;
use formwork_core_model::ProjectId;
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Purpose};
use formwork_deploy::pipeline::Pipeline;
use formwork_forma_model::{ImportedRoot, Lookup, LookupKind, StateQuestion};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Reads data sources, and the outputs of stacks and formations, without their secrets.
pub struct Lookups {
    services: Arc<Services>,
    formations: Arc<FormationViews>,
    data: DataLookups,
    pipeline: Arc<Pipeline>,
}

impl Lookups {
    pub(crate) fn new(
        services: &Arc<Services>,
        formations: &Arc<FormationViews>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            formations: formations.clone(),
            data: DataLookups::new(services, planner, pipeline),
            pipeline: pipeline.clone(),
        }
    }

    /// Performs a lookup. Nothing is changed.
    ///
    /// # Errors
    /// `FORBIDDEN`; `VALIDATION_FAILED` if there is no complete answer, or none yet.
    pub fn read<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a LookUp,
    ) -> BoxFuture<'a, Result<Lookup, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let caller =
                &self.pipeline.authoriser.authorise_lookup(principal, &project, Purpose::Plan).await?;
            check_project_exists(&self.services, &project).await?;
            match request.kind {
                LookupKind::Data if Lookup::serves_sources(&request.name) => {
                    self.data.read_capabilities(caller, &project, request).await
                }
                LookupKind::Data => self.data.read_data(caller, &project, request).await,
                LookupKind::Stack => read_outputs(&self.services, caller, &project, request).await,
                LookupKind::Formation => self.read_formation(caller, &project, request).await,
            }
        })
    }

    /// The answers that a lookup had when stacks were last applied, with the labels of those stacks. A destroy needs them,
    /// because its forma must declare what was created then. No plugin is called.
    ///
    /// # Errors
    /// `FORBIDDEN` if the caller could not use the lookup's target or stack now.
    pub fn recorded<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a LookUp,
    ) -> BoxFuture<'a, Result<Vec<(String, Lookup)>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let caller =
                &self.pipeline.authoriser.authorise_lookup(principal, &project, Purpose::Destroy).await?;
            let question = match request.kind {
                LookupKind::Data => self.data.data_question(&project, request)?.asked,
                LookupKind::Stack | LookupKind::Formation => WantedOutputs::from_request(request)?.asked,
            };
            match request.kind {
                LookupKind::Data => {
                    caller
                        .authorise(question.target.iter().cloned().map(Effect::UseTarget).collect())
                        .await?;
                }
                LookupKind::Stack => caller.authorise(Effect::Refer(request.name.clone()).into()).await?,
                LookupKind::Formation => {
                    // A formation that is gone has no id to ask about.
                    let any = Srn::unknown(&project, FORMATION_SRN_TYPE);
                    if !authorise::may(caller, &AccessRequest::new("formations:GetFormation", &project, any))
                        && self.formations.find(caller, Some(&project), &request.name).await?.is_none()
                    {
                        return Ok(Vec::new());
                    }
                }
            }
            recorded_answers(&self.services, caller, &project, &question).await
        })
    }

    /// The roots that have taken the place of a Terraform state, for a forma that is planned, or else destroyed. Those that
    /// the caller may not refer to have no names.
    ///
    /// # Errors
    /// `FORBIDDEN` if the caller may do that with no stack.
    pub fn imported_roots<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        question: &'a StateQuestion,
        is_destroy: bool,
    ) -> BoxFuture<'a, Result<Vec<ImportedRoot>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let purpose = if is_destroy { Purpose::Destroy } else { Purpose::Plan };
            let caller = self.pipeline.authoriser.authorise_lookup(principal, &project, purpose).await?;
            find_imported_root(&self.services, &caller, &project, question).await
        })
    }

    /// Answers a lookup of a formation's outputs. Fails unless its last deploy has succeeded.
    async fn read_formation(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &LookUp,
    ) -> Result<Lookup, ControlError> {
        let wanted = WantedOutputs::from_request(request)?;
        let Some(formation) = self.formations.find(caller, Some(project), &request.name).await? else {
            let why = "there is no such formation, or you may not read it";
            return Err(too_early(&wanted.asked, why, "deploy the formation first"));
        };
        if formation.status != FormationStatus::Active {
            let why = "its last deploy has not succeeded, so they may be incomplete";
            return Err(failed(&wanted.asked, why, "wait for the deploy, or repeat it"));
        }
        formation_outputs(&self.services, wanted, formation.outputs.unwrap_or_else(|| serde_json::json!({})))
    }
}
