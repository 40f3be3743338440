//! Lowers a template to the input and the options of [`FormaPlanner`](crate::planning::FormaPlanner), and adds the rules
//! that only templates have.

use super::dropped_properties::{EarlierDeclarations, KeptSecrets, keep_write_only, mark_for_removal};
use super::plan::{FormationPlanInput, ObservePolicy, PLACEHOLDER_ID, TemplateSource};
use super::prepare::CheckedTemplate;
use super::{Formations, kept_properties};
use crate::planning::FormaPlanInput;
use crate::planning::common::{admit_declarations, request_from_rows};
use crate::planning::desired_state::PlannedState;
use crate::planning::options::{Dependents, PlanOptions};
use crate::records::formations::FormationRecord;
use crate::records::formations::notes::notes;
use crate::records::former_addresses::FormerRows;
use formwork_core_model::{
    Desired, Diagnostic, Json, OperationKind, RefTarget, ResourceDesired, Row, Severity, StackKey,
    references_in,
};
use formwork_deploy::consult::ProviderPlanCache;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::kept_safeguards::keep_safeguards;
use formwork_deploy::shared::request::Refresh;
use formwork_deploy::shared::secrets::kept_secrecy::keep_secrecy;
use formwork_deploy::shared::secrets::later_secrets::earlier_rows;
use formwork_engine::progress::{self, Phase};
use formwork_formation::missing_parameters;
use formwork_planner::{PlanRequest, matched_rows};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use std::collections::{BTreeMap, BTreeSet};

impl Formations {
    /// Reads the live state and plans.
    pub(super) async fn prepare_formation(
        &self,
        checked: &mut CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
    ) -> Result<PreparedPlan, ControlError> {
        let _phase = progress::enter(Phase::Planning);
        let mut input = Box::pin(self.declare(checked, plan_input)).await?;
        Box::pin(self.load(checked, plan_input, &mut input)).await?;
        let (state, kept) = Box::pin(self.plan_steps(checked, plan_input, input)).await?;
        let omitted = self.kept_property_warnings(plan_input, checked.template.raw(), &state)?;
        let catalog = &*self.services.catalog;
        let mut notes =
            notes(&checked.template, plan_input.supplied, &state.input.desired, catalog, &state.output.plan);
        notes.kept_secrets = kept.names;
        notes.origin = Some(plan_input.origin());
        notes.forced.clone_from(&plan_input.options.forced);
        // A formation has other checks than the stack of a forma.
        let (mut prepared, _) = Box::pin(self.planner.prepare(plan_input.caller, state, Vec::new())).await?;
        prepared.notes = notes;
        prepared.warnings.splice(..0, checked.warnings.drain(..).chain(kept.warnings).chain(omitted));
        if let Some(record) = plan_input.existing {
            super::owner::check_deletes(&record.doc, plan_input.options, &prepared.plan)?;
        }
        Ok(prepared)
    }

    /// Builds the desired state, and authorises and validates it before any object is read.
    async fn declare(
        &self,
        checked: &mut CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
    ) -> Result<FormaPlanInput, ControlError> {
        let _stage = Stage::for_names("declare", || BTreeSet::from([plan_input.name.to_owned()]));
        let caller = plan_input.caller;
        let stack = plan_input.existing.map_or_else(|| PLACEHOLDER_ID.into(), |record| record.id.clone());
        let key = StackKey::new(plan_input.project.clone(), plan_input.name);
        let mut desired =
            self.templates.lower(checked, plan_input.supplied, stack.clone(), key, plan_input.strict)?;
        for stack in &mut desired.stacks {
            stack.on_failure = plan_input.on_failure;
        }
        let rows = match plan_input.existing {
            Some(_) => progress::during(Phase::LoadingState, self.services.reader.rows(&stack)).await?,
            None => Vec::new(),
        };
        admit_declarations(&self.pipeline, caller, &desired, &rows).await?;
        let found = self.pipeline.provider_planner.ask_handlers(caller, &desired).await?;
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
        let is_incomplete = !plan_input.strict && !missing.is_empty();
        checked.warnings.extend(missing.into_iter().map(missing_parameter_warning));
        let kind = if plan_input.existing.is_some() { OperationKind::Update } else { OperationKind::Create };
        Ok(FormaPlanInput { kind, rows, is_incomplete, ..FormaPlanInput::new(desired) })
    }

    /// Reads the live objects, and those to import.
    async fn load(
        &self,
        checked: &CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        let caller = plan_input.caller;
        let _stage = Stage::for_desired("load", &input.desired);
        input.provider_plan_cache = self.provider_plan_cache(
            plan_input,
            checked.template.raw(),
            &input.desired,
            input.is_incomplete,
        )?;
        self.pipeline
            .host
            .check_host_access(caller, &input.desired, &input.rows, &[], caller.may_connect())
            .await?;
        if plan_input.existing.is_some() && plan_input.observe == ObservePolicy::Live {
            input.relocations.may_connect = caller.may_connect();
            input.relocations.take_over = plan_input.options.take_over;
            self.planner.relocate(caller, input).await?;
            let all: BTreeSet<_> = input.rows.iter().map(|row| row.id.clone()).collect();
            self.planner.read_or_defer(caller, input, &all).await?;
        }
        input.relocations.facts.is_from_history = plan_input.template_source != TemplateSource::Request;
        let FormaPlanInput { desired, rows, imports, provider_plan_cache, .. } = input;
        let importer = &self.pipeline.importer;
        *imports = importer
            .imports(caller, desired, rows, &BTreeMap::new(), BTreeMap::new(), &provider_plan_cache.fresh)
            .await?;
        Ok(())
    }

    /// Plans the steps, and rejects a plan that loses an object which cannot be created again.
    async fn plan_steps(
        &self,
        checked: &CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
        input: FormaPlanInput,
    ) -> Result<(PlannedState, KeptSecrets), ControlError> {
        let caller = plan_input.caller;
        let mut open = self.planner.begin_plan(caller, input, plan_options()).await?;
        let input = &mut open.input;
        // The secrets that an earlier template keeps depend on the observations, so each read decides about them again.
        let is_from_past = plan_input.template_source != TemplateSource::Request;
        let lowered =
            (is_from_past && input.provider_plan_cache.may_read_more()).then(|| input.desired.clone());
        let mut kept = self.drop_omitted(plan_input, input)?;
        let mut after_reads = |input: &mut FormaPlanInput| -> Result<(), ControlError> {
            if let Some(lowered) = &lowered {
                input.desired.clone_from(lowered);
                kept = self.drop_omitted(plan_input, input)?;
            }
            Ok(())
        };
        let planned = self.planner.read_and_plan(caller, input, &mut after_reads).await?;
        let output = planned.map_err(|found| ControlError::invalid_template(&found))?;
        self.check_portable(&checked.template, &input.desired, &output.plan, &input.rows)?;
        if plan_input.template_source.revision().is_some() {
            let services = &self.services;
            crate::undo::older_objects::check_none_deleted(
                &*services.reader,
                &services.catalog,
                &output.plan,
                &input.rows,
            )
            .await?;
        }
        Ok((self.planner.finish_plan(caller, open, output).await?, kept))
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
            incomplete: true,
            ..request_from_rows(desired, rows, &self.services.catalog, &self.services.key)
        };
        let former = FormerRows { reader: &*self.services.reader, request, is_declared: &|_| false };
        let aliases = former.before_interruptions(&[&record.doc.interrupted_renames]).await?;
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
            deleted = earlier_rows(&self.services, &record.id).await?;
            let mut seen: BTreeSet<_> =
                rows.iter().filter(|row| row.is_live()).map(|row| row.id.clone()).collect();
            deleted.retain(|row| seen.insert(row.id.clone()));
        }
        let matched =
            matched_rows(&request_from_rows(desired, rows, &self.services.catalog, &self.services.key));
        // Passing a parameter is an edit too. Its default is not, since the stored template may be that of a revision.
        let is_passed = |resource: &ResourceDesired, name: &str| {
            let value = &template["resources"][resource.label.as_str()]["properties"][name];
            let is_used = |parameter: &String| {
                value["param"] == *parameter
                    || value["sub"].as_str().is_some_and(|text| text.contains(&format!("${{{parameter}}}")))
            };
            input.template_source == TemplateSource::Stored && input.supplied.values.keys().any(is_used)
        };
        keep_secrecy(desired, rows, &matched, &deleted, &*self.services.catalog, &self.services.key);
        keep_safeguards(desired, rows, matched, &self.services.catalog, is_passed);
        Ok(())
    }

    /// Marks the properties that were declared earlier and that a template omits for removal. A stored template or a
    /// revision keeps write-only secrets instead; those are returned.
    fn drop_omitted(
        &self,
        plan_input: &FormationPlanInput<'_>,
        input: &mut FormaPlanInput,
    ) -> Result<KeptSecrets, ControlError> {
        let mut kept = KeptSecrets::default();
        // A property whose parameter has no value yet is left out, but still declared.
        let Some(record) = plan_input.existing.filter(|_| !input.is_incomplete) else { return Ok(kept) };
        // A template that cannot be decrypted must not keep another from replacing it.
        let template = record.template(&self.services.key).unwrap_or_default();
        let matched = matched_rows(&input.request(&self.planner));
        let FormaPlanInput { desired, rows, observed, .. } = input;
        let earlier = EarlierDeclarations::new(record, &template, matched, rows);
        if plan_input.template_source != TemplateSource::Request {
            kept = keep_write_only(desired, &earlier, observed, &self.services.catalog);
        }
        mark_for_removal(desired, &earlier, &self.services.catalog)?;
        Ok(kept)
    }

    /// The warnings of the properties that were declared earlier, and that keep their values although a template omits them,
    /// and of the secrets that have no previous value. A return to a revision is rejected for those,
    /// and if a `sub` or a provider's default would keep its present value.
    fn kept_property_warnings(
        &self,
        plan_input: &FormationPlanInput<'_>,
        new_template: &Json,
        state: &PlannedState,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let FormaPlanInput { desired, rows, is_incomplete, .. } = &state.input;
        let Some(record) = plan_input.existing.filter(|_| !*is_incomplete) else { return Ok(Vec::new()) };
        let template = record.template(&self.services.key).unwrap_or_default();
        let matched = matched_rows(&state.input.request(&self.planner));
        let earlier = EarlierDeclarations::new(record, &template, matched, rows);
        let mut warnings = kept_properties::lost_secrets(desired, &earlier, &self.services.catalog);
        warnings.extend(kept_properties::kept_texts(desired, new_template, &template));
        let kept =
            kept_properties::warnings(desired, &earlier, &state.output.plan, rows, &self.services.catalog);
        warnings.extend(kept.defaults);
        if let Some(number) = plan_input.template_source.revision()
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

    /// Creates the cache of provider plans for a request, with the reads that its request asks for.
    fn provider_plan_cache(
        &self,
        input: &FormationPlanInput<'_>,
        template: &Json,
        desired: &Desired,
        incomplete: bool,
    ) -> Result<ProviderPlanCache, ControlError> {
        let options = input.options;
        let mut provider_plan_cache =
            self.pipeline.provider_planner.provider_plan_cache(input.caller, options.plan_hash);
        provider_plan_cache.opinions.restricted = !input.caller.may_connect();
        provider_plan_cache.repeatable.clone_from(&options.repeatable_questions);
        // Without all of its parameters, a plan cannot tell which resources change.
        if input.observe == ObservePolicy::Live && (!incomplete || options.refresh == Refresh::None) {
            provider_plan_cache.deferred.mode = options.refresh;
        }
        if options.refresh != Refresh::Changed {
            return Ok(provider_plan_cache);
        }
        let Some(record) = input.existing else {
            return Ok(provider_plan_cache);
        };
        // Only changed resources are read, and those that the request names.
        let deferred = &mut provider_plan_cache.deferred;
        deferred.forces_all = options.refresh_resources.iter().any(|id| id == "*");
        let forced = options.refresh_resources.iter().map(|id| (record.id.clone(), id.as_str().into()));
        deferred.forced = forced.collect();
        // An edited output is a change too, although it has no step.
        let stored = record.template(&self.services.key)?;
        let outputs = desired.stacks.iter().flat_map(|stack| &stack.outputs);
        for (_, value) in
            outputs.filter(|(name, _)| template["outputs"][&***name] != stored["outputs"][&***name])
        {
            for reference in references_in(value) {
                if let RefTarget::Resource { label, .. } = &reference.to {
                    deferred.forced.insert((record.id.clone(), label.clone()));
                }
            }
        }
        Ok(provider_plan_cache)
    }
}

/// The options of a template's plan. Nothing cascades from its one stack, and drift does not stop a deploy on the server.
fn plan_options() -> PlanOptions {
    PlanOptions {
        dependents: Dependents::Stay,
        validates: false,
        stops_for_drift: false,
        reports_reads: true,
        ..PlanOptions::default()
    }
}

/// The error for a parameter without a value, as a warning of a preview.
fn missing_parameter_warning(error: Diagnostic) -> Diagnostic {
    Diagnostic { severity: Severity::Warning, ..error }
        .hint("give it a value: this plan leaves it out, and a deploy without it fails")
}
