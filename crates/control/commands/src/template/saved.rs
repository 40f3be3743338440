//! Saved plans, which are shown without their source and applied by their hash.

use super::checks::DeployChecks;
use super::deploy::Deploy;
use super::owner::check_planned_for;
use super::plan::{PLACEHOLDER_ID, rebind};
use super::view::load_formation;
use super::{Formations, ObservePolicy};
use crate::records::formations::{
    FormationDoc, FormationRecord, FormationStatus, PendingDeploy, open_template, seal_template,
};
use crate::start::PlannedForma;
use formwork_access::authorise::{self, Permit};
use formwork_core_model::reserved::{OBSERVED_SLOT, PLAN_SLOT};
use formwork_core_model::target::is_target;
use formwork_core_model::{
    Diagnostic, Digest, ErrorCode, Failure, Json, OperationId, OperationKind, Plan, PlanHash, Row, Sealed,
    Secret, SecretSlots, SlotId, StackId, StackKey, Timestamp, digest_of, read_stored,
};
use formwork_deploy::assess::saved_plan::{Saved, SavedInputs};
use formwork_deploy::assess::{AssessRequest, SavedFindings};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::describe::changes::{StoredSettings, past_changes};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::prepare::unread::RefreshReport;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::records::ids;
use formwork_services::request::environment::EnvironmentName;
use formwork_services::request::input::check_name;
use formwork_store_core::{ObjectWrite, SavedPlan};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A saved plan, without its secrets.
#[derive(Clone, Debug)]
pub struct SavedPlanView {
    /// Its hash.
    pub hash: PlanHash,
    /// The plan.
    pub plan: Arc<Plan>,
    /// The plan with only the changes of its targets, whose properties a plan file leaves out.
    pub targets: PlannedForma,
    /// The formation that it is for; `None` for a new one.
    pub formation: Option<StackId>,
    /// When it was made.
    pub created_at: Timestamp,
    /// The errors that applying it now would end with.
    pub refusals: Vec<Failure>,
    /// The present warnings of rules, and that of an emergency.
    pub warnings: Vec<Diagnostic>,
    /// The resources that it has not read, unless it was to read all.
    pub refresh: Option<RefreshReport>,
    /// How many rules have checked how many changes, if there are any.
    pub rule_checks: Option<formwork_deploy::assess::rules::RuleChecks>,
}

/// The inputs that only the saved plan of a template has.
#[derive(Debug, Serialize, Deserialize)]
struct ApplyInputs {
    formation: Option<StackId>,
    /// The digest of the formation's template at planning time. A later deploy may change only
    /// outputs or metadata, which no row reflects, and applying the plan would lose that change.
    #[serde(default)]
    base: Option<Digest>,
    /// Encrypted and bound to the formation's id, or to the placeholder id of a new one.
    template: Sealed,
    resolved_parameters: Option<Json>,
    /// The environment that it was made for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    environment: Option<EnvironmentName>,
    /// The environment that the formation had at planning time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    base_environment: Option<EnvironmentName>,
    /// The project directory that it was made in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    source_project: Option<String>,
    /// The one that owned the formation at planning time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    base_project: Option<String>,
    /// The observations. The other inputs are stored in the clear, but these may show a value that the plan makes secret.
    #[serde(default)]
    sealed_observed: Option<Sealed>,
}

/// Inputs for saving a plan.
pub(crate) struct SavePlan<'a> {
    pub(super) hash: PlanHash,
    pub(crate) secrets: &'a SecretSlots,
    pub(crate) plan: &'a Arc<Plan>,
    /// The plan without the live values that may have a secret. The whole one is then stored encrypted.
    pub(super) concealed: Option<Plan>,
    pub(super) existing: Option<&'a FormationRecord>,
    pub(crate) template: &'a Json,
    pub(super) options: &'a RequestOptions,
    pub(super) inputs: SavedInputs,
}

impl Formations {
    /// Saves a plan.
    pub(crate) async fn store_plan(&self, kept: SavePlan<'_>) -> Result<(), ControlError> {
        let SavePlan { hash, secrets, plan, concealed, existing, template, options, mut inputs } = kept;
        let owner = existing.map_or_else(|| StackId::from(PLACEHOLDER_ID), |record| record.id.clone());
        let observed = serde_json::to_vec(&std::mem::take(&mut inputs.observed)).ok();
        let own = ApplyInputs {
            formation: existing.map(|record| record.id.clone()),
            base: existing.map(|record| self.template_digest(record)).transpose()?,
            template: seal_template(&self.services.key, &owner, template),
            resolved_parameters: inputs.notes.resolved_parameters.clone(),
            sealed_observed: observed
                .map(|observed| self.services.key.seal(&aad(hash, &OBSERVED_SLOT.into()), &observed)),
            source_project: options.source.project.clone(),
            base_project: existing.and_then(|record| record.doc.source_project.clone()),
            environment: options.environment.clone(),
            base_environment: existing.and_then(|record| record.doc.environment.clone()),
        };
        let seal = |slot: &SlotId, secret: &Secret<Json>| {
            self.services.key.seal(&aad(hash, slot), secret.expose().to_string().as_bytes())
        };
        let whole =
            concealed.is_some().then(|| (SlotId::from(PLAN_SLOT), Secret::new(serde_json::json!(plan))));
        let slots = secrets.iter().chain(whole.as_ref().map(|(slot, plan)| (slot, plan)));
        let saved = SavedPlan {
            hash,
            project: plan.project.clone(),
            plan: concealed.map_or_else(|| plan.clone(), Arc::new),
            slots: slots.map(|(slot, secret)| (slot.clone(), seal(slot, secret))).collect(),
            request: serde_json::to_value(Saved { inputs, own }).unwrap_or_default(),
            created_at: self.services.clock.now(),
        };
        Ok(self.store.save_plan(saved).await?)
    }

    /// Loads a saved plan. One of a project that the caller may not see counts as missing.
    async fn saved(&self, principal: &Principal, hash: PlanHash) -> Result<SavedPlan, ControlError> {
        let reader = &self.services.reader;
        let saved =
            reader.saved_plan(&hash).await?.filter(|saved| authorise::sees(principal, &saved.project));
        saved.ok_or_else(|| ControlError::not_found("Plan", &hash.to_string()))
    }

    /// The plan to run, of which the stored one may conceal some values.
    fn whole_plan(&self, saved: &SavedPlan) -> Result<Arc<Plan>, ControlError> {
        let Some((slot, sealed)) = saved.slots.iter().find(|(slot, _)| slot.as_str() == PLAN_SLOT) else {
            return Ok(Arc::clone(&saved.plan));
        };
        let plan = Plan::deserialize(self.open_slot(saved.hash, slot, sealed)?.expose());
        plan.map(Arc::new).map_err(|_| ControlError::not_found("Plan", &saved.hash.to_string()))
    }

    /// Decodes the inputs of a saved plan, with its observations.
    fn open_inputs(&self, hash: PlanHash, stored: &Json) -> Result<Saved<ApplyInputs>, ControlError> {
        let missing = |_| ControlError::not_found("Plan", &hash.to_string());
        let mut saved = Saved::<ApplyInputs>::decode(stored).map_err(missing)?;
        if let Some(sealed) = &saved.own.sealed_observed {
            let observed = self.open_slot(hash, &OBSERVED_SLOT.into(), sealed)?;
            saved.inputs.observed = Vec::deserialize(observed.expose()).map_err(missing)?;
        }
        Ok(saved)
    }

    /// A saved plan, judged with the rules and the emergency of `options`. With `observe`, its refusals include the objects
    /// that have changed since it was made. `name` is for a new formation.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not see it; `VALIDATION_FAILED`.
    pub fn saved_plan<'a>(
        &'a self,
        principal: &'a Principal,
        hash: PlanHash,
        observe: ObservePolicy,
        name: Option<&'a str>,
        options: &'a RequestOptions,
    ) -> BoxFuture<'a, Result<SavedPlanView, ControlError>> {
        Box::pin(async move {
            let saved = self.saved(principal, hash).await?;
            let Saved { inputs, own: request } = self.open_inputs(hash, &saved.request)?;
            if !authorise::may(principal, &Self::planning(&saved.project, request.formation.as_ref())) {
                return Err(ControlError::not_found("Plan", &hash.to_string()));
            }
            let mut plan = self.whole_plan(&saved)?;
            let mut rows = Vec::new();
            if let Some(stack) = &request.formation {
                rows = self.services.reader.rows(stack).await?;
            } else if let Some(name) = name {
                // Rules and requirements go by the name.
                check_name(name)?;
                let key = StackKey::new(saved.project.clone(), name);
                rebind(Arc::make_mut(&mut plan), &StackId::from(ids::mint("form")), &key);
            }
            let options = self
                .pipeline
                .assessor
                .options_of_saved(&inputs, &saved.project, saved.created_at, options)
                .await?;
            let options = RequestOptions { dry_run: matches!(observe, ObservePolicy::Live), ..options };
            let prepared = inputs.into_prepared(plan, hash, SecretSlots::new(), rows);
            let of_state = Box::pin(self.check_saved_state(principal, &prepared, &request, &options)).await?;
            let of_rules = self.pipeline.assessor.check_rules(principal, &prepared, &options).await?;
            let mut warnings = of_state.warnings;
            warnings.retain(|warning| warning.precise_code == Some(ErrorCode::NeedsApproval));
            warnings.extend(of_rules.warnings);
            let mut changes = past_changes(&self.services, &saved.plan, &StoredSettings::default());
            changes.retain(|change| is_target(&change.resource_type));
            Ok(SavedPlanView {
                targets: PlannedForma::past(Arc::clone(&saved.plan), hash, changes),
                refusals: of_state.refusals.into_iter().chain(of_rules.refusals).collect(),
                warnings,
                hash,
                plan: saved.plan,
                formation: request.formation,
                refresh: prepared.refresh,
                rule_checks: of_rules.rule_checks,
                created_at: saved.created_at,
            })
        })
    }

    /// The findings about a saved plan that depend on the stored state.
    async fn check_saved_state(
        &self,
        principal: &Principal,
        prepared: &PreparedPlan,
        request: &ApplyInputs,
        options: &RequestOptions,
    ) -> Result<SavedFindings, ControlError> {
        let formation = request.formation.as_ref();
        // A new formation has no state, but its name or its place may require approval.
        if formation.is_none() && options.emergency.is_none() {
            return Ok(SavedFindings::default());
        }
        let findings = async {
            if let Some(stack) = formation {
                self.unchanged_formation(principal, stack, request).await?;
            }
            let caller = &self.authorise(principal, &prepared.plan.project, Purpose::Plan, formation).await?;
            let request = AssessRequest { caller, options, intent: Intent::Preview };
            self.pipeline.assessor.check_state(prepared, request).await
        };
        // A preview reports an outdated plan as a refusal, instead of failing.
        match findings.await {
            Err(error)
                if matches!(
                    error.code,
                    ErrorCode::PlanOutdated | ErrorCode::OperationInProgress | ErrorCode::ResourceNotFound
                ) =>
            {
                Ok(SavedFindings { refusals: vec![error.into()], ..SavedFindings::default() })
            }
            findings => findings,
        }
    }

    /// The formation of a saved plan, if it is idle and still has the template that it had at planning time.
    async fn unchanged_formation(
        &self,
        principal: &Principal,
        stack: &StackId,
        request: &ApplyInputs,
    ) -> Result<FormationRecord, ControlError> {
        let existing = load_formation(&self.services, principal, stack).await?;
        self.pipeline.locks.ensure_idle(principal, &existing.id).await?;
        if let Some(base) = request.base
            && base != self.template_digest(&existing)?
        {
            return Err(ControlError::new(
                ErrorCode::PlanOutdated,
                "The formation was deployed with another template since the plan was made. Plan again.",
            ));
        }
        let FormationDoc { source_project, environment, .. } = &existing.doc;
        let owner =
            if has_other_owner(source_project.as_ref(), [&request.source_project, &request.base_project]) {
                "project"
            } else if has_other_owner(environment.as_ref(), [&request.environment, &request.base_environment])
            {
                "environment"
            } else {
                return Ok(existing);
            };
        let message =
            format!("Another {owner} has taken over the formation since the plan was made. Plan again.");
        Err(ControlError::new(ErrorCode::PlanOutdated, message))
    }

    /// Applies a saved plan exactly as it was planned. `name` is for a new formation.
    ///
    /// # Errors
    /// `PLAN_OUTDATED` names the first step whose state has changed since planning, or reports that
    /// the formation's template has changed; `FORBIDDEN`, `RESOURCE_NOT_FOUND`, `NAME_CONFLICT`,
    /// `OPERATION_IN_PROGRESS`, `VALIDATION_FAILED`.
    pub fn apply_plan<'a>(
        &'a self,
        principal: &'a Principal,
        hash: PlanHash,
        name: Option<&'a str>,
        options: &'a RequestOptions,
    ) -> BoxFuture<'a, Result<Deploy, ControlError>> {
        self.apply_plan_with(principal, hash, name, options, None)
    }

    /// The inputs that are saved with a plan. Saving another template with the same plan replaces them.
    pub fn saved_inputs<'a>(
        &'a self,
        principal: &'a Principal,
        hash: PlanHash,
    ) -> BoxFuture<'a, Result<Json, ControlError>> {
        Box::pin(async move { Ok(self.saved(principal, hash).await?.request) })
    }

    /// The present template of a saved plan's formation, or null, and the plan's own. `inputs` is the result of
    /// [`Self::saved_inputs`].
    pub fn saved_templates<'a>(
        &'a self,
        principal: &'a Principal,
        inputs: &'a Json,
    ) -> BoxFuture<'a, Result<[Json; 2], ControlError>> {
        Box::pin(async move {
            let inputs = ApplyInputs::deserialize(inputs)
                .map_err(|_| ControlError::new(ErrorCode::InternalError, "The saved plan cannot be read."))?;
            let old = match &inputs.formation {
                Some(id) => {
                    load_formation(&self.services, principal, id).await?.template(&self.services.key)?
                }
                None => Json::Null,
            };
            let owner = inputs.formation.unwrap_or_else(|| StackId::from(PLACEHOLDER_ID));
            Ok([old, open_template(&self.services.key, &owner, &inputs.template)?])
        })
    }

    /// Applies a saved plan, with the given result of [`Self::saved_inputs`] or else with the current one.
    pub fn apply_plan_with<'a>(
        &'a self,
        principal: &'a Principal,
        hash: PlanHash,
        name: Option<&'a str>,
        options: &'a RequestOptions,
        inputs: Option<Json>,
    ) -> BoxFuture<'a, Result<Deploy, ControlError>> {
        Box::pin(async move {
            let saved = self.saved(principal, hash).await?;
            let Saved { inputs, own: request } =
                self.open_inputs(hash, inputs.as_ref().unwrap_or(&saved.request))?;
            let permit = self.permit_apply(principal, &saved, &request, name).await?;
            let caller =
                self.authorise(principal, &saved.project, Purpose::Apply, request.formation.as_ref()).await?;
            check_planned_for(request.environment.as_ref(), options)?;
            self.pipeline.assessor.restore_versions(&saved.plan, &inputs).await?;
            let mut secrets = SecretSlots::new();
            for (slot, sealed) in saved.slots.iter().filter(|(slot, _)| slot.as_str() != PLAN_SLOT) {
                secrets.insert(slot.clone(), self.open_slot(hash, slot, sealed)?);
            }
            let operation = OperationId::from(ids::mint("form_op"));
            let mut plan = Arc::unwrap_or_clone(self.whole_plan(&saved)?);
            let new_name = if request.formation.is_none() { name } else { None };
            let kind =
                if request.formation.is_some() { OperationKind::Update } else { OperationKind::Create };
            let pending = PendingDeploy {
                resolved_parameters: request.resolved_parameters.clone(),
                ..PendingDeploy::new(&operation, kind, Some(request.template.clone()), &inputs.notes)
            };
            let Destination { stack, rows, record } = match request.formation.clone() {
                Some(id) => self.onto_existing(&caller, id, request, pending).await?,
                None => self.onto_new(&saved, request, pending, name, &mut plan)?,
            };
            let caller = &caller.with_formation_permit(permit, stack.as_str());
            let options = self
                .pipeline
                .assessor
                .options_of_saved(&inputs, &saved.project, saved.created_at, options)
                .await?;
            let mut prepared = inputs.into_prepared(plan.into(), hash, secrets, rows);
            prepared.records.push(record);
            let checks = DeployChecks { formations: self, new_name };
            let deploy = Deploy { formation: stack, operation };
            self.start_formation(caller, prepared, &options, &checks, deploy).await
        })
    }

    /// Checks the permission to apply a saved plan, before any error in the request's body is
    /// reported.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`.
    pub fn gate_apply<'a>(
        &'a self,
        principal: &'a Principal,
        hash: PlanHash,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let saved = self.saved(principal, hash).await?;
            let request = self.open_inputs(hash, &saved.request)?.own;
            self.permit_apply(principal, &saved, &request, None).await.map(drop)
        })
    }

    /// Authorises the update of the plan's formation, or the creation of a new one.
    async fn permit_apply(
        &self,
        principal: &Principal,
        saved: &SavedPlan,
        request: &ApplyInputs,
        name: Option<&str>,
    ) -> Result<Permit, ControlError> {
        match &request.formation {
            Some(id) => {
                let existing = load_formation(&self.services, principal, id).await?;
                self.authoriser
                    .permit(principal, &existing.access_request("formations:UpdateFormation"), id.as_str())
                    .await
            }
            None => {
                self.authoriser
                    .permit(principal, &Self::creating(&saved.project), name.unwrap_or_default())
                    .await
            }
        }
    }

    /// Checks that the existing formation is as planned, and returns it with the write that marks it as updating.
    async fn onto_existing(
        &self,
        principal: &Principal,
        stack: StackId,
        request: ApplyInputs,
        pending: PendingDeploy,
    ) -> Result<Destination, ControlError> {
        let existing = self.unchanged_formation(principal, &stack, &request).await?;
        let doc = FormationDoc {
            status: FormationStatus::Updating,
            pending: Some(pending),
            source_project: request.source_project.or_else(|| existing.doc.source_project.clone()),
            environment: request.environment.or_else(|| existing.doc.environment.clone()),
            ..existing.doc.clone()
        };
        let record = existing.replaced_by(&doc);
        Ok(Destination { rows: self.services.reader.rows(&stack).await?, stack, record })
    }

    /// Gives a new formation its id and name, also in `plan`, and returns it with the write that creates its record.
    fn onto_new(
        &self,
        saved: &SavedPlan,
        request: ApplyInputs,
        mut pending: PendingDeploy,
        name: Option<&str>,
        plan: &mut Plan,
    ) -> Result<Destination, ControlError> {
        let name = name.ok_or_else(|| {
            ControlError::validation("Missing required field(s): name")
                .with_meta(serde_json::json!({ "missingFields": ["name"] }))
        })?;
        check_name(name)?;
        let stack = StackId::from(ids::mint("form"));
        rebind(plan, &stack, &StackKey::new(saved.project.clone(), name));
        // The template was bound to the placeholder id, so encrypt it again for the real one.
        let template = open_template(&self.services.key, &PLACEHOLDER_ID.into(), &request.template)?;
        pending.template = Some(seal_template(&self.services.key, &stack, &template));
        let doc = FormationDoc {
            source_project: request.source_project,
            environment: request.environment,
            ..FormationDoc::creating(name, None, pending)
        };
        let record = doc.creation(&stack, &saved.project);
        Ok(Destination { stack, rows: Vec::new(), record })
    }

    fn template_digest(&self, record: &FormationRecord) -> Result<Digest, ControlError> {
        Ok(digest_of(&self.services.key, &record.template(&self.services.key)?))
    }

    /// Decrypts one secret of a saved plan.
    fn open_slot(
        &self,
        hash: PlanHash,
        slot: &SlotId,
        sealed: &Sealed,
    ) -> Result<Secret<Json>, ControlError> {
        let refused = || {
            ControlError::new(
                ErrorCode::SecretNotDecryptable,
                "The plan's secrets cannot be decrypted with this instance key.",
            )
        };
        let opened = self.services.key.open(&aad(hash, slot), sealed).map_err(|_| refused())?;
        read_stored(&String::from_utf8_lossy(opened.expose())).map(Secret::new).map_err(|_| refused())
    }
}

/// The formation that a saved plan is applied to.
struct Destination {
    stack: StackId,
    rows: Vec<Row>,
    record: ObjectWrite,
}

/// Whether a formation's owner is neither that of a saved plan, nor the `base` one, from which the plan may take it over.
fn has_other_owner<T: PartialEq>(now: Option<&T>, [own, base]: [&Option<T>; 2]) -> bool {
    own.is_some() && now.is_some() && now != own.as_ref() && now != base.as_ref()
}

/// The associated data that binds an encrypted secret to its plan and slot.
fn aad(hash: PlanHash, slot: &SlotId) -> Vec<u8> {
    format!("plan:{hash}:{slot}").into_bytes()
}
