//! Plans a deploy without changing anything.

use super::Formations;
use super::checks::DeployChecks;
use super::choice::{ChosenTemplate, TemplateRequest};
use super::owner::claim;
use super::saved::SavePlan;
use super::settings::changed_settings;
use super::view::load_formation;
use crate::records::formations::FormationRecord;
use crate::start::PlannedForma;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::projects::check_project_exists;
use formwork_access::stacks::FORMATION_SRN_TYPE;
use formwork_core_model::{ErrorCode, Observation, OnFailure, Plan, ProjectId, StackId, StackKey};
use formwork_deploy::assess::{AssessRequest, Preview};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Purpose};
use formwork_deploy::describe::details::ShownAction;
use formwork_deploy::shared::history::TemplateOrigin;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_formation::Supplied;
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::request::input::{Parameters, TemplateInput};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

pub use formwork_api::ObservePolicy;

/// The placeholder id of a formation that does not exist yet. Plans are deterministic, so the real id is
/// substituted only when the plan is applied.
pub(crate) const PLACEHOLDER_ID: &str = "form_new";

/// The placeholder name of a new formation, so that its plan can be approved before the name is chosen.
pub(crate) const UNNAMED: &str = "new";

/// A request to plan a formation.
#[derive(Clone, Debug)]
pub struct PlanFormation {
    /// The project; needed for a formation that does not exist yet.
    pub project_id: Option<ProjectId>,
    /// The formation; `None` plans a new one.
    pub formation_id: Option<StackId>,
    /// The template; `None` plans the stored one again.
    pub template: Option<TemplateInput>,
    /// The revision to plan in place of a template.
    pub revision: Option<u64>,
    /// The parameters.
    pub parameters: Option<Parameters>,
    /// Whether to read the live state first.
    pub observe: ObservePolicy,
    /// The effect of a failed step on the rest of the deploy.
    pub on_failure: OnFailure,
    /// The options.
    pub options: RequestOptions,
}

/// The purpose of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PlanUse<'a> {
    /// It is only shown, so required parameters may be missing.
    Preview,
    /// Its hash will approve a deploy.
    Approve,
    /// It is saved.
    Save,
    /// It is saved and submitted for review. A new formation has its name by then.
    Review { new_name: Option<&'a str> },
}

/// Where the template of a request comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TemplateSource {
    /// The request, or the failed request that it retries. Only such a template can lift a safeguard.
    Request,
    /// The last successful deploy, which may have been of a revision.
    Stored,
    /// The revision with this number.
    Revision(u64),
}

impl TemplateSource {
    pub(super) fn revision(self) -> Option<u64> {
        match self {
            Self::Revision(number) => Some(number),
            Self::Request | Self::Stored => None,
        }
    }
}

/// Inputs for planning a formation.
pub(crate) struct FormationPlanInput<'a> {
    pub(crate) caller: &'a AuthorisedCaller,
    pub(crate) project: &'a ProjectId,
    pub(crate) name: &'a str,
    pub(crate) existing: Option<&'a FormationRecord>,
    pub(crate) template_source: TemplateSource,
    pub(crate) supplied: &'a Supplied,
    /// Whether a parameter without a value is an error, and not only a warning.
    pub(crate) strict: bool,
    pub(crate) observe: ObservePolicy,
    pub(crate) on_failure: OnFailure,
    pub(crate) options: &'a RequestOptions,
}

impl FormationPlanInput<'_> {
    pub(crate) fn origin(&self) -> TemplateOrigin {
        TemplateOrigin {
            is_stored: self.template_source == TemplateSource::Stored,
            revision: self.template_source.revision(),
            parameters: self.supplied.values.keys().cloned().collect(),
        }
    }
}

impl Formations {
    /// Plans a deploy. Nothing is changed.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `RESOURCE_NOT_FOUND` for a formation that does not exist.
    pub fn plan<'a>(
        &'a self,
        principal: &'a Principal,
        request: PlanFormation,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(self.plan_for_purpose(principal, request, PlanUse::Preview))
    }

    /// Plans a deploy, and rejects missing parameters as the deploy would.
    ///
    /// # Errors
    /// As [`plan`](Self::plan), and `FORMATION_MISSING_PARAMETERS`.
    pub fn plan_strictly<'a>(
        &'a self,
        principal: &'a Principal,
        request: PlanFormation,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(self.plan_for_purpose(principal, request, PlanUse::Approve))
    }

    /// Plans a deploy and saves the plan, so that it can be shown and applied by its hash.
    ///
    /// # Errors
    /// As [`plan`](Self::plan).
    pub fn save_plan<'a>(
        &'a self,
        principal: &'a Principal,
        request: PlanFormation,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(self.plan_for_purpose(principal, request, PlanUse::Save))
    }

    /// Plans a deploy for a review, and saves the plan.
    pub fn plan_for_review<'a>(
        &'a self,
        principal: &'a Principal,
        request: PlanFormation,
        new_name: Option<&'a str>,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(self.plan_for_purpose(principal, request, PlanUse::Review { new_name }))
    }

    /// Authorises, plans and assesses a deploy. Saves the plan too, if it is to be applied or reviewed later.
    async fn plan_for_purpose(
        &self,
        principal: &Principal,
        request: PlanFormation,
        purpose: PlanUse<'_>,
    ) -> Result<PlannedForma, ControlError> {
        let options = &request.options;
        let (intent, new_name) = match purpose {
            PlanUse::Preview | PlanUse::Approve => (Intent::Preview, None),
            PlanUse::Save => (Intent::Save, None),
            PlanUse::Review { new_name } => (Intent::Review, new_name),
        };
        let is_saved = intent != Intent::Preview;
        let existing = match &request.formation_id {
            Some(id) => Some(load_formation(&self.services, principal, id).await?),
            None => None,
        };
        let project = match &existing {
            Some(record) => authorise::project_of(
                principal,
                Some(request.project_id.as_ref().unwrap_or(&record.project)),
            )?,
            None => authorise::project_of(principal, request.project_id.as_ref())?,
        };
        if let Some(record) = existing.as_ref().filter(|record| record.project != project) {
            return Err(ControlError::not_found("Formation", record.id.as_str()));
        }
        let caller = &self
            .authorise(principal, &project, Purpose::Plan, existing.as_ref().map(|record| &record.id))
            .await?;
        self.pipeline
            .versions
            .adopt_to_apply(existing.iter().map(|record| record.id.clone()).collect())
            .await?;
        if let Some(record) = &existing {
            if options.take_over && is_saved {
                // The plan keeps this consent for the user who applies it.
                authorise::check_allowed(caller, &record.access_request("formations:UpdateFormation"))?;
            }
            claim(&record.doc, options)?;
        }
        check_project_exists(&self.services, &project).await?;
        let after_operation =
            if is_saved { self.pipeline.assessor.latest_operation(&project).await? } else { 0 };
        let wanted = TemplateRequest {
            template: request.template,
            revision: request.revision,
            parameters: request.parameters.as_ref(),
        };
        let ChosenTemplate { mut checked, source: template_source, supplied } =
            self.choose_template(wanted, existing.as_ref()).await?;
        let plan_input = FormationPlanInput {
            caller,
            project: &project,
            name: existing.as_ref().map_or(UNNAMED, |record| record.doc.name.as_str()),
            existing: existing.as_ref(),
            template_source,
            supplied: &supplied,
            strict: purpose != PlanUse::Preview,
            observe: request.observe,
            on_failure: request.on_failure,
            options,
        };
        let mut prepared = self.prepare_formation(&mut checked, &plan_input).await?;
        prepared.lists_failed_reads = purpose == PlanUse::Preview;
        // This warning belongs to validation. A plan either has the parameter or reports it as missing.
        prepared.warnings.retain(|warning| warning.code != ErrorCode::ParameterWithoutDefault);
        // The plan is saved with the placeholder name, but needs the approvals of its real one.
        let unnamed = Arc::clone(&prepared.plan);
        if let Some(name) = new_name {
            for stack in &mut Arc::make_mut(&mut prepared.plan).stacks {
                stack.key.name = name.into();
            }
        }
        let checks = DeployChecks { formations: self, new_name };
        let assessed = self
            .pipeline
            .assessor
            .assess(prepared, AssessRequest { caller, options, intent }, &checks)
            .await?;
        let mut preview = assessed.preview();
        show_failed_reads(&mut preview);
        let settings = changed_settings(&self.services, &plan_input, checked.to_store(), &preview);
        if !is_saved {
            return Ok(PlannedForma { settings, ..preview.shown.into() });
        }
        let concealed =
            preview.prepared.stack_secrets.concealed_plan(&unnamed, |step| step.row.existing().is_some());
        let (shown, mut inputs, secrets) = self.pipeline.assessor.save(preview, after_operation).await?;
        inputs.notes = inputs.notes.saved(caller);
        let kept = SavePlan {
            hash: shown.hash,
            secrets: &secrets,
            plan: &unnamed,
            concealed,
            existing: existing.as_ref(),
            template: checked.to_store(),
            options,
            inputs,
        };
        self.store_plan(kept).await?;
        Ok(PlannedForma { settings, ..shown.into() })
    }

    /// Authorises a request on an existing formation, or a new one. Planning adds the effects of its template.
    pub(super) async fn authorise(
        &self,
        principal: &Principal,
        project: &ProjectId,
        purpose: Purpose,
        formation: Option<&StackId>,
    ) -> Result<AuthorisedCaller, ControlError> {
        let effects = Effect::Formation(formation.cloned()).into();
        let caller = self.pipeline.authoriser.authorise(principal, project, purpose, effects).await?;
        self.pipeline.versions.follow(formation.into_iter().cloned().collect()).await?;
        Ok(caller)
    }

    /// The access request for planning an existing formation, or a new one.
    pub fn planning<'a>(project: &'a ProjectId, formation: Option<&StackId>) -> AccessRequest<'a> {
        let id = formation.map_or("*", StackId::as_str);
        AccessRequest::new("formations:PlanFormation", project, Srn::new(project, FORMATION_SRN_TYPE, id))
    }
}

/// Replaces the placeholder id and name in the plan of a new formation with the real ones.
pub(crate) fn rebind(plan: &mut Plan, stack: &StackId, key: &StackKey) {
    for planned in plan.stacks.iter_mut().filter(|planned| planned.id.as_str() == PLACEHOLDER_ID) {
        planned.id = stack.clone();
        planned.key = key.clone();
    }
    for step in plan.steps.iter_mut().filter(|step| step.stack.as_str() == PLACEHOLDER_ID) {
        step.stack = stack.clone();
    }
    for base in plan.bases.iter_mut().filter(|base| base.stack.as_str() == PLACEHOLDER_ID) {
        base.stack = stack.clone();
    }
}

/// Removes the current properties of the resources whose objects could not be read.
///
/// In a rejected plan they also count as updates, because a
/// client that reads only the actions must not take them for unchanged.
fn show_failed_reads(preview: &mut Preview) {
    let Preview { shown, prepared, .. } = preview;
    let unread: BTreeSet<&str> = (prepared.rows.iter())
        .filter(|row| matches!(prepared.observed.get(&row.id), Some(Observation::Failed { .. })))
        .map(|row| row.label.as_str())
        .collect();
    for change in shown.changes.iter_mut().filter(|change| unread.contains(change.logical_id.as_str())) {
        if let Some(diff) = &mut change.diff {
            diff.current = None;
        }
        if shown.is_rejected && change.action == "no-op" {
            change.action = "update";
            change.details.shown_action = ShownAction::Update;
        }
    }
}
