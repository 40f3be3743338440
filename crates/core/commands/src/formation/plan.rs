//! Plans a deploy without changing anything.
//!
//! A *consultation* holds the reads and the answers of providers for one plan.

use super::checks::DeployChecks;
use super::choice::{ChosenTemplate, TemplateRequest};
use super::dropped_properties::{EarlierDeclarations, KeptSecrets, keep_write_only, mark_for_removal};
use super::environment::claim;
use super::prepare::CheckedTemplate;
use super::record::FormationRecord;
use super::saved::SavePlan;
use super::{Formations, kept_properties};
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::FORMATION_SRN_TYPE;
use formwork_core_model::{
    Desired, Diagnostic, DiagnosticCode, Failure, Json, Observation, OnFailure, OperationKind, Plan,
    PlanHash, ProjectId, RefTarget, ResourceDesired, Row, RowId, Severity, StackId, StackKey,
};
use formwork_deploy::assess::{AssessRequest, ShownPlan};
use formwork_deploy::authorise::{Clearance, DeniedAction, Effect, Purpose, each_ref};
use formwork_deploy::consult::{Consultation, Consulted};
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::prepare::kept_parts::has_kept_parts;
use formwork_deploy::prepare::unread::RefreshReport;
use formwork_deploy::shared::history::TemplateOrigin;
use formwork_deploy::shared::history::interrupted_renames::find_aliases;
use formwork_deploy::shared::kept_safeguards::keep_safeguards;
use formwork_deploy::shared::request::options::{RequestOptions, SavedAt};
use formwork_deploy::shared::request::{Intent, Refresh};
use formwork_deploy::shared::secrets::kept_secrecy::keep_secrecy;
use formwork_engine::progress::{self, Phase};
use formwork_formation::{Supplied, missing_parameters};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_planner::{MoveFacts, PlanRequest, matched_rows, plan};
use formwork_services::error::ControlError;
use formwork_services::request::input::{Parameters, TemplateInput};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The placeholder id of a formation that does not exist yet. Plans are deterministic, so the real id is
/// substituted only when the plan is applied.
pub(crate) const PLACEHOLDER_ID: &str = "form_new";

/// The placeholder name of a new formation, so that its plan can be approved before the name is chosen.
pub(crate) const UNNAMED: &str = "new";

/// Whether to read the live state before planning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ObservePolicy {
    /// Read the live state.
    #[default]
    Live,
    /// Plan from the stored state alone.
    Off,
}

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

/// A formation's plan, with the details that are shown to the user.
#[derive(Clone, Debug)]
pub struct PlannedFormation {
    /// The plan.
    pub plan: Arc<Plan>,
    /// The hash that identifies the plan for approval.
    pub hash: PlanHash,
    /// One change per resource.
    pub changes: Vec<PlanChange>,
    /// The warnings.
    pub warnings: Vec<Diagnostic>,
    /// The actions that the caller is not permitted to perform.
    pub unauthorized: Vec<DeniedAction>,
    /// The errors that the deploy would end with.
    pub refusals: Vec<Failure>,
    /// The resources that it has not read, unless it was to read all.
    pub refresh: Option<RefreshReport>,
    /// How many rules have checked how many changes, if there are rules.
    pub rule_checks: Option<formwork_deploy::assess::rules::RuleChecks>,
}

impl From<ShownPlan> for PlannedFormation {
    fn from(shown: ShownPlan) -> Self {
        let ShownPlan { plan, hash, changes, warnings, unauthorized, refusals, refresh, rule_checks, .. } =
            shown;
        Self { plan, hash, changes, warnings, unauthorized, refusals, refresh, rule_checks }
    }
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
    fn revision(self) -> Option<u64> {
        match self {
            Self::Revision(number) => Some(number),
            Self::Request | Self::Stored => None,
        }
    }
}

/// Inputs for planning a formation.
pub(crate) struct FormationPlanInput<'a> {
    pub(crate) principal: &'a Clearance,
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
    fn origin(&self) -> TemplateOrigin {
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
    ) -> BoxFuture<'a, Result<PlannedFormation, ControlError>> {
        Box::pin(async move { Ok(self.plan_for_purpose(principal, request, PlanUse::Preview).await?.into()) })
    }

    /// Plans a deploy, and rejects missing parameters as the deploy would.
    ///
    /// # Errors
    /// As [`plan`](Self::plan), and `FORMATION_MISSING_PARAMETERS`.
    pub fn plan_strictly<'a>(
        &'a self,
        principal: &'a Principal,
        request: PlanFormation,
    ) -> BoxFuture<'a, Result<PlannedFormation, ControlError>> {
        Box::pin(async move { Ok(self.plan_for_purpose(principal, request, PlanUse::Approve).await?.into()) })
    }

    /// Plans a deploy and saves the plan, so that it can be shown and applied by its hash.
    ///
    /// # Errors
    /// As [`plan`](Self::plan).
    pub fn save_plan<'a>(
        &'a self,
        principal: &'a Principal,
        request: PlanFormation,
    ) -> BoxFuture<'a, Result<PlannedFormation, ControlError>> {
        Box::pin(async move { Ok(self.plan_for_purpose(principal, request, PlanUse::Save).await?.into()) })
    }

    /// Plans a deploy for a review, and saves the plan.
    pub fn plan_for_review<'a>(
        &'a self,
        principal: &'a Principal,
        request: PlanFormation,
        new_name: Option<&'a str>,
    ) -> BoxFuture<'a, Result<ShownPlan, ControlError>> {
        Box::pin(async move { self.plan_for_purpose(principal, request, PlanUse::Review { new_name }).await })
    }

    /// Authorises, plans and assesses a deploy. Saves the plan too, if it is to be applied or reviewed later.
    async fn plan_for_purpose(
        &self,
        principal: &Principal,
        request: PlanFormation,
        purpose: PlanUse<'_>,
    ) -> Result<ShownPlan, ControlError> {
        let options = &request.options;
        let (intent, new_name) = match purpose {
            PlanUse::Preview | PlanUse::Approve => (Intent::Preview, None),
            PlanUse::Save => (Intent::Save, None),
            PlanUse::Review { new_name } => (Intent::Review, new_name),
        };
        let is_saved = intent != Intent::Preview;
        let existing = match &request.formation_id {
            Some(id) => Some(self.formation_records.get(principal, id).await?),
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
        let clearance = &self
            .authorise(principal, &project, Purpose::Plan, existing.as_ref().map(|record| &record.id))
            .await?;
        if options.forgoes_connecting {
            clearance.forgo_connecting();
        }
        self.pipeline
            .versions
            .adopt_to_apply(existing.iter().map(|record| record.id.clone()).collect())
            .await?;
        if let Some(record) = &existing {
            if options.take_over && is_saved {
                // The plan keeps this consent for the user who applies it.
                authorise::check_allowed(clearance, &record.access_request("formations:UpdateFormation"))?;
            }
            claim(&record.doc, options)?;
        }
        self.projects.check_project_exists(&project).await?;
        let after_operation =
            if is_saved { SavedAt::latest_operation(&*self.reader, &project).await? } else { 0 };
        let wanted = TemplateRequest {
            template: request.template,
            revision: request.revision,
            parameters: request.parameters.as_ref(),
        };
        let ChosenTemplate { mut checked, source: template_source, supplied } =
            self.choose_template(wanted, existing.as_ref()).await?;
        let plan_input = FormationPlanInput {
            clearance,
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
        prepared.warnings.retain(|warning| warning.code != DiagnosticCode::ParameterWithoutDefault);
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
            .assess(prepared, AssessRequest { clearance, options, intent }, &checks)
            .await?;
        let mut preview = assessed.preview();
        super::failed_reads::mark(&mut preview);
        if !is_saved {
            return Ok(preview.shown);
        }
        let (shown, mut inputs, secrets) = self.pipeline.assessor.save(preview, after_operation).await?;
        inputs.notes = inputs.notes.saved(clearance);
        let kept = SavePlan {
            hash: shown.hash,
            secrets: &secrets,
            plan: &unnamed,
            existing: existing.as_ref(),
            template: checked.to_store(),
            environment: options.environment.clone(),
            inputs,
        };
        self.store_plan(kept).await?;
        Ok(shown)
    }

    /// Authorises a request on an existing formation, or a new one. Planning adds the effects of its template.
    pub(super) async fn authorise(
        &self,
        principal: &Principal,
        project: &ProjectId,
        purpose: Purpose,
        formation: Option<&StackId>,
    ) -> Result<Clearance, ControlError> {
        let effects = Effect::Formation(formation.cloned()).into();
        let clearance = self.pipeline.authoriser.authorise(principal, project, purpose, effects).await?;
        self.pipeline.versions.follow(formation.into_iter().cloned().collect()).await?;
        Ok(clearance)
    }

    /// The access request for planning an existing formation, or a new one.
    pub fn planning<'a>(project: &'a ProjectId, formation: Option<&StackId>) -> AccessRequest<'a> {
        let id = formation.map_or("*", StackId::as_str);
        AccessRequest::new("formations:PlanFormation", project, Srn::new(project, FORMATION_SRN_TYPE, id))
    }

    /// The index of each declared resource's row.
    fn matched(&self, desired: &Desired, rows: &[Row], moves: &MoveFacts) -> Vec<Option<usize>> {
        matched_rows(&PlanRequest {
            kind: OperationKind::Update,
            desired,
            rows,
            known: &BTreeMap::new(),
            going: &BTreeSet::new(),
            moves,
            observations: &BTreeMap::new(),
            imports: &BTreeMap::new(),
            catalog: &*self.catalog,
            hints: self.catalog.hints(),
            key: &self.key,
            incomplete: true,
        })
    }

    /// Gives each resource that is declared under a former id or name an alias, which pairs it with its row.
    async fn add_former_aliases(
        &self,
        record: &FormationRecord,
        desired: &mut Desired,
        rows: &[Row],
    ) -> Result<(), ControlError> {
        record.doc.former_ids.add_aliases(desired, rows);
        let request = PlanRequest {
            kind: OperationKind::Update,
            desired,
            rows,
            known: &BTreeMap::new(),
            going: &BTreeSet::new(),
            moves: &MoveFacts::default(),
            observations: &BTreeMap::new(),
            imports: &BTreeMap::new(),
            catalog: &*self.catalog,
            hints: self.catalog.hints(),
            key: &self.key,
            incomplete: true,
        };
        let recorded = [&record.doc.interrupted_renames];
        let aliases = find_aliases(&*self.reader, &request, &recorded, &|_| false).await?;
        aliases.add_to(desired);
        Ok(())
    }

    /// Keeps an earlier template from lifting a safeguard.
    async fn keep_safeguards(
        &self,
        input: &FormationPlanInput<'_>,
        template: &Json,
        desired: &mut Desired,
        rows: &[Row],
    ) -> Result<(), ControlError> {
        if input.template_source == TemplateSource::Request {
            return Ok(());
        }
        // A revision may declare resources that were deleted since. Their last rows show which values were
        // secret.
        let mut deleted = Vec::new();
        if let Some(record) = input.existing
            && input.template_source.revision().is_some()
        {
            deleted = self.secrets.earlier_rows(&record.id).await?;
            let mut seen: BTreeSet<_> =
                rows.iter().filter(|row| row.is_live()).map(|row| row.id.clone()).collect();
            deleted.retain(|row| seen.insert(row.id.clone()));
        }
        let matched = self.matched(desired, rows, &MoveFacts::default());
        // Passing a parameter is an edit too. Its default is not, since the stored template may be that of a revision.
        let is_passed = |resource: &ResourceDesired, name: &str| {
            let value = &template["resources"][resource.label.as_str()]["properties"][name];
            let is_used = |parameter: &String| {
                value["param"] == *parameter
                    || value["sub"].as_str().is_some_and(|text| text.contains(&format!("${{{parameter}}}")))
            };
            input.template_source == TemplateSource::Stored && input.supplied.values.keys().any(is_used)
        };
        keep_secrecy(desired, rows, &matched, &deleted, &*self.catalog, &self.key);
        keep_safeguards(desired, rows, matched, &self.catalog, is_passed);
        Ok(())
    }

    /// Marks the properties that were declared earlier and that a template omits for removal. A stored template or a
    /// revision keeps write-only secrets instead; those are returned.
    fn drop_omitted(
        &self,
        input: &FormationPlanInput<'_>,
        desired: &mut Desired,
        rows: &[Row],
        moves: &MoveFacts,
        observed: &BTreeMap<RowId, Observation>,
    ) -> Result<KeptSecrets, ControlError> {
        let mut kept = KeptSecrets::default();
        let Some(record) = input.existing else { return Ok(kept) };
        // A template that cannot be decrypted must not keep another from replacing it.
        let template = record.template(&self.key).unwrap_or_default();
        let matched = self.matched(desired, rows, moves);
        let earlier = EarlierDeclarations {
            template: &template,
            declared: &record.doc.declared_properties,
            rows: matched.into_iter().map(|row| row.map(|row| &rows[row])).collect(),
        };
        if input.template_source != TemplateSource::Request {
            kept = keep_write_only(desired, &earlier, observed, &self.catalog);
        }
        mark_for_removal(desired, &earlier, &self.catalog)?;
        Ok(kept)
    }

    /// The warnings of the properties that were declared earlier, and that keep their values although a template omits them,
    /// and of the secrets that have no previous value. A return to a revision is rejected for those,
    /// and if a `sub` or a provider's default would keep its present value.
    fn kept_property_warnings(
        &self,
        input: &FormationPlanInput<'_>,
        new_template: &Json,
        desired: &Desired,
        prepared: &PreparedPlan,
        moves: &MoveFacts,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        if prepared.is_incomplete {
            return Ok(Vec::new());
        }
        let Some(record) = input.existing else { return Ok(Vec::new()) };
        let template = record.template(&self.key).unwrap_or_default();
        let matched = self.matched(desired, &prepared.rows, moves);
        let earlier = EarlierDeclarations {
            template: &template,
            declared: &record.doc.declared_properties,
            rows: matched.into_iter().map(|row| row.map(|row| &prepared.rows[row])).collect(),
        };
        let mut warnings = kept_properties::lost_secrets(desired, &earlier, &self.catalog);
        warnings.extend(kept_properties::kept_texts(desired, new_template, &template));
        let kept = kept_properties::warnings(desired, &earlier, &prepared.plan, &self.catalog);
        warnings.extend(kept.defaults);
        if let Some(number) = input.template_source.revision()
            && !warnings.is_empty()
        {
            let errors =
                warnings.into_iter().map(|warning| Diagnostic { severity: Severity::Error, ..warning });
            let message = format!("Cannot return to revision {number}. Nothing was changed.");
            return Err(ControlError::validation(message).with_diagnostics(errors));
        }
        warnings.extend(kept.omitted);
        Ok(warnings)
    }

    /// Starts the consultation for a plan, with the reads that its request asks for.
    fn consultation(
        &self,
        input: &FormationPlanInput<'_>,
        template: &Json,
        desired: &Desired,
        incomplete: bool,
    ) -> Result<Consultation, ControlError> {
        let options = input.options;
        let mut consultation = self.pipeline.consultant.consultation(input.principal, options.plan_hash);
        consultation.opinions.restricted = !input.principal.may_connect();
        // Without all of its parameters, a plan cannot tell which resources change.
        if input.observe == ObservePolicy::Live && (!incomplete || options.refresh == Refresh::None) {
            consultation.deferred.mode = options.refresh;
        }
        if options.refresh != Refresh::Changed {
            return Ok(consultation);
        }
        let Some(record) = input.existing else {
            return Ok(consultation);
        };
        // Only changed resources are read, and those that the request names.
        let deferred = &mut consultation.deferred;
        deferred.forces_all = options.refresh_resources.iter().any(|id| id == "*");
        let forced = options.refresh_resources.iter().map(|id| (record.id.clone(), id.as_str().into()));
        deferred.forced = forced.collect();
        // An edited output is a change too, although it has no step.
        let stored = record.template(&self.key)?;
        let outputs = desired.stacks.iter().flat_map(|stack| &stack.outputs);
        for (_, value) in
            outputs.filter(|(name, _)| template["outputs"][&***name] != stored["outputs"][&***name])
        {
            value.for_each_leaf(&mut |_, leaf| {
                each_ref(leaf, &mut |reference| {
                    if let RefTarget::Resource { label, .. } = &reference.to {
                        deferred.forced.insert((record.id.clone(), label.clone()));
                    }
                });
            });
        }
        Ok(consultation)
    }

    /// Converts a template to its desired state, validates that with the handlers, reads the live objects, and plans.
    #[allow(clippy::too_many_lines, reason = "the stages of one plan, in their order")]
    pub(crate) async fn prepare_formation(
        &self,
        checked: &mut CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
    ) -> Result<PreparedPlan, ControlError> {
        let _phase = progress::enter(Phase::Planning);
        let principal = plan_input.principal;
        let stack = plan_input.existing.map_or_else(|| PLACEHOLDER_ID.into(), |record| record.id.clone());
        let key = StackKey::new(plan_input.project.clone(), plan_input.name);
        let mut desired =
            self.templates.lower(checked, plan_input.supplied, stack.clone(), key, plan_input.strict)?;
        for stack in &mut desired.stacks {
            stack.on_failure = plan_input.on_failure;
        }
        let rows = match plan_input.existing {
            Some(_) => progress::during(Phase::LoadingState, self.reader.rows(&stack)).await?,
            None => Vec::new(),
        };
        // Authorise and validate the declarations before any object is read.
        principal.authorise_declared(&desired, &rows).await?;
        self.pipeline.versions.check_declared(&desired).await?;
        let found = self.pipeline.consultant.ask_handlers(principal, &desired).await?;
        if found.has_errors() {
            return Err(ControlError::invalid_template(&found));
        }
        if let Some(record) = plan_input.existing {
            self.add_former_aliases(record, &mut desired, &rows).await?;
        }
        // Complete the declarations from the state.
        self.keep_safeguards(plan_input, checked.template.raw(), &mut desired, &rows).await?;
        self.check_target_configs(&desired, &rows)?;
        self.mark_target_replacements(&mut desired, &rows);
        let missing = missing_parameters(&checked.template, plan_input.supplied);
        let incomplete = !plan_input.strict && !missing.is_empty();
        // Read the live objects, and those to import.
        let mut consultation = self.consultation(plan_input, checked.template.raw(), &desired, incomplete)?;
        let (mut relocations, mut observed) =
            self.observe_formation(plan_input, &mut desired, &rows, &mut consultation).await?;
        relocations.facts.is_from_history = plan_input.template_source != TemplateSource::Request;
        let imports = self
            .pipeline
            .importer
            .imports(principal, &mut desired, &rows, &BTreeMap::new(), BTreeMap::new(), &consultation.fresh)
            .await?;
        if !incomplete && has_kept_parts(&desired) {
            let matched = self.matched(&desired, &rows, &relocations.facts);
            self.pipeline.preparer.fill_kept_parts(&mut desired, &rows, matched).await?;
        }
        let kind = if plan_input.existing.is_some() { OperationKind::Update } else { OperationKind::Create };
        // The secrets that an earlier template keeps depend on the observations, so each read decides about them again.
        let is_from_past = plan_input.template_source != TemplateSource::Request;
        let lowered = (is_from_past && consultation.may_read_more()).then(|| desired.clone());
        // A property whose parameter has no value yet is left out, but still declared.
        let mut kept = if incomplete {
            KeptSecrets::default()
        } else {
            self.drop_omitted(plan_input, &mut desired, &rows, &relocations.facts, &observed)?
        };
        // Plan again for as long as planning asks for objects whose reads were deferred.
        let planning = loop {
            let request = PlanRequest {
                kind,
                desired: &desired,
                rows: &rows,
                known: &BTreeMap::new(),
                going: &BTreeSet::new(),
                moves: &relocations.facts,
                observations: &observed,
                imports: &imports,
                catalog: &*self.catalog,
                hints: self.catalog.hints(),
                key: &self.key,
                incomplete,
            };
            // A provider would reject a declaration whose values are left out.
            if incomplete {
                break plan(&request);
            }
            let to_see =
                match self.pipeline.consultant.consult(principal, &request, &mut consultation).await? {
                    Consulted::Done(planning) => break *planning,
                    Consulted::NeedsReads(wanted) => consultation.take_deferred(&wanted, &rows),
                };
            let observer = &self.pipeline.observer;
            let reading = observer.observe_as_declared(
                principal,
                &desired,
                &relocations,
                to_see,
                &rows,
                &consultation.fresh,
            );
            observed.extend(Box::pin(reading).await?);
            if let Some(lowered) = &lowered {
                desired.clone_from(lowered);
                kept = self.drop_omitted(plan_input, &mut desired, &rows, &relocations.facts, &observed)?;
            }
        };
        // Check the complete plan, and add its warnings and its notes for the history.
        let output = planning.map_err(|found| ControlError::invalid_template(&found))?;
        self.check_portable(&checked.template, &desired, &output.plan, &rows)?;
        if plan_input.template_source.revision().is_some() {
            super::older_objects::check_none_deleted(&*self.reader, &self.catalog, &output.plan, &rows)
                .await?;
        }
        let prepared = self.pipeline.preparer.prepare(output, rows).await?;
        let mut prepared = PreparedPlan {
            observed,
            known_places: relocations.places,
            is_incomplete: incomplete,
            ..prepared
        };
        let template = checked.template.raw();
        let moves = &relocations.facts;
        kept.warnings.extend(self.kept_property_warnings(plan_input, template, &desired, &prepared, moves)?);
        self.pipeline.preparer.report_unread(&mut consultation, &mut prepared).await?;
        self.pipeline.consultant.keep_reads(principal, prepared.hash, consultation);
        checked.warnings.extend(missing.into_iter().map(missing_parameter_warning));
        prepared.notes = super::notes::notes(
            &checked.template,
            plan_input.supplied,
            &desired,
            &*self.catalog,
            &prepared.plan,
        );
        prepared.notes.kept_secrets = kept.names;
        prepared.notes.origin = Some(plan_input.origin());
        prepared.warnings.splice(..0, checked.warnings.drain(..).chain(kept.warnings));
        Ok(prepared)
    }
}

/// The error for a parameter without a value, as a warning of a preview.
fn missing_parameter_warning(error: Diagnostic) -> Diagnostic {
    Diagnostic { severity: Severity::Warning, ..error }
        .hint("give it a value: this plan leaves it out, and a deploy without it fails")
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
