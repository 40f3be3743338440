//! The phases that turn a template into a plan which the guards can assess. Each takes the result of the one before.
//!
//! A *consultation* holds the reads and the answers of providers for one plan.

use super::dropped_properties::{EarlierDeclarations, KeptSecrets, keep_write_only, mark_for_removal};
use super::plan::{FormationPlanInput, ObservePolicy, PLACEHOLDER_ID, TemplateSource};
use super::prepare::CheckedTemplate;
use super::{Templates, kept_properties};
use crate::planning::common::{ObjectReader, admit_declarations, request_from_rows};
use crate::records::formations::FormationRecord;
use crate::records::former_addresses::FormerRows;
use formwork_core_model::{
    Desired, Diagnostic, Json, Observation, OperationKind, RefTarget, ResourceDesired, Row, RowId, Severity,
    StackKey,
};
use formwork_deploy::authorise::each_ref;
use formwork_deploy::consult::{Consultation, Consulted};
use formwork_deploy::locate::relocations::Relocations;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::prepare::kept_parts::has_kept_parts;
use formwork_deploy::shared::kept_safeguards::keep_safeguards;
use formwork_deploy::shared::request::Refresh;
use formwork_deploy::shared::secrets::kept_secrecy::keep_secrecy;
use formwork_deploy::shared::secrets::later_secrets::earlier_rows;
use formwork_engine::progress::{self, Phase};
use formwork_formation::missing_parameters;
use formwork_planner::{Imports, MoveFacts, PlanOutput, PlanRequest, matched_rows, plan};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::services::Services;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Declarations that are authorised and valid, with the formation's rows. No object has been read.
struct Declared {
    desired: Desired,
    rows: Vec<Row>,
    /// The errors for the parameters without a value.
    missing: Vec<Diagnostic>,
    /// Whether the properties that use those parameters are left out.
    incomplete: bool,
}

/// Declarations with their live objects.
struct Loaded {
    declared: Declared,
    relocations: Relocations,
    observed: BTreeMap<RowId, Observation>,
    imports: Imports,
    consultation: Consultation,
}

/// A plan whose steps are final.
struct Planned {
    loaded: Loaded,
    output: PlanOutput,
    kept: KeptSecrets,
}

/// Plans the deploy of a template.
pub(super) struct TemplatePlanner {
    pub(super) services: Arc<Services>,
    pub(super) templates: Arc<Templates>,
    pub(super) pipeline: Arc<Pipeline>,
}

impl TemplatePlanner {
    pub(super) fn new(
        services: &Arc<Services>,
        templates: &Arc<Templates>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self { services: services.clone(), templates: templates.clone(), pipeline: pipeline.clone() }
    }

    /// Reads the live state and plans.
    pub(super) async fn prepare_formation(
        &self,
        checked: &mut CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
    ) -> Result<PreparedPlan, ControlError> {
        let _phase = progress::enter(Phase::Planning);
        let declared = Box::pin(self.declare(checked, plan_input)).await?;
        let loaded = Box::pin(self.load(checked, plan_input, declared)).await?;
        let planned = Box::pin(self.plan(checked, plan_input, loaded)).await?;
        let prepared = Box::pin(self.prepare(checked, plan_input, planned)).await?;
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
    ) -> Result<Declared, ControlError> {
        let _stage = Stage::for_names("declare", || BTreeSet::from([plan_input.name.to_owned()]));
        let clearance = plan_input.clearance;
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
        admit_declarations(&self.pipeline, clearance, &desired, &rows).await?;
        let found = self.pipeline.consultant.ask_handlers(clearance, &desired).await?;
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
        Ok(Declared { desired, rows, missing, incomplete })
    }

    /// Reads the live objects, and those to import.
    async fn load(
        &self,
        checked: &CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
        mut declared: Declared,
    ) -> Result<Loaded, ControlError> {
        let clearance = plan_input.clearance;
        let incomplete = declared.incomplete;
        let Declared { desired, rows, .. } = &mut declared;
        let _stage = Stage::for_desired("load", desired);
        let mut consultation = self.consultation(plan_input, checked.template.raw(), desired, incomplete)?;
        let (mut relocations, observed) =
            self.observe_formation(plan_input, desired, rows, &mut consultation).await?;
        relocations.facts.is_from_history = plan_input.template_source != TemplateSource::Request;
        let imports = self
            .pipeline
            .importer
            .imports(clearance, desired, rows, &BTreeMap::new(), BTreeMap::new(), &consultation.fresh)
            .await?;
        Ok(Loaded { declared, relocations, observed, imports, consultation })
    }

    /// Plans the steps, and rejects a plan that loses an object which cannot be created again.
    async fn plan(
        &self,
        checked: &CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
        mut loaded: Loaded,
    ) -> Result<Planned, ControlError> {
        let clearance = plan_input.clearance;
        let Loaded { declared, relocations, observed, imports, consultation } = &mut loaded;
        let incomplete = declared.incomplete;
        let Declared { desired, rows, .. } = declared;
        let _stage = Stage::for_desired("plan", desired);
        if !incomplete && has_kept_parts(desired) {
            let matched = self.matched(desired, rows, &relocations.facts);
            self.pipeline.preparer.fill_kept_parts(desired, rows, matched).await?;
        }
        let kind = if plan_input.existing.is_some() { OperationKind::Update } else { OperationKind::Create };
        // The secrets that an earlier template keeps depend on the observations, so each read decides about them again.
        let is_from_past = plan_input.template_source != TemplateSource::Request;
        let lowered = (is_from_past && consultation.may_read_more()).then(|| desired.clone());
        // A property whose parameter has no value yet is left out, but still declared.
        let mut kept = if incomplete {
            KeptSecrets::default()
        } else {
            self.drop_omitted(plan_input, desired, rows, &relocations.facts, observed)?
        };
        // Plan again for as long as planning asks for objects whose reads were deferred.
        let planning = loop {
            let request = PlanRequest {
                kind,
                moves: &relocations.facts,
                observations: observed,
                imports,
                incomplete,
                ..request_from_rows(desired, rows, &self.services.catalog, &self.services.key)
            };
            // A provider would reject a declaration whose values are left out.
            if incomplete {
                break plan(&request);
            }
            let wanted = match self.pipeline.consultant.consult(clearance, &request, consultation).await? {
                Consulted::Done(planning) => break *planning,
                Consulted::NeedsReads(wanted) => wanted,
            };
            let reader = ObjectReader { pipeline: &self.pipeline, clearance, desired, rows, relocations };
            observed.extend(Box::pin(reader.read_deferred(&wanted, consultation)).await?);
            if let Some(lowered) = &lowered {
                desired.clone_from(lowered);
                kept = self.drop_omitted(plan_input, desired, rows, &relocations.facts, observed)?;
            }
        };
        let output = planning.map_err(|found| ControlError::invalid_template(&found))?;
        self.check_portable(&checked.template, desired, &output.plan, rows)?;
        if plan_input.template_source.revision().is_some() {
            super::older_objects::check_none_deleted(
                &*self.services.reader,
                &self.services.catalog,
                &output.plan,
                rows,
            )
            .await?;
        }
        Ok(Planned { loaded, output, kept })
    }

    /// Fixes the plan's hash, and adds its warnings and its notes for the history.
    async fn prepare(
        &self,
        checked: &mut CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
        planned: Planned,
    ) -> Result<PreparedPlan, ControlError> {
        let Planned { loaded, output, mut kept } = planned;
        let Loaded { declared, relocations, observed, mut consultation, .. } = loaded;
        let Declared { desired, rows, missing, incomplete } = declared;
        let _stage = Stage::for_desired("prepare", &desired);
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
        prepared.unasked = std::mem::take(&mut consultation.unasked);
        prepared.asked = std::mem::take(&mut consultation.asked);
        self.pipeline.preparer.report_unread(&mut consultation, &mut prepared).await?;
        self.pipeline.consultant.keep_reads(plan_input.clearance, prepared.hash, consultation);
        checked.warnings.extend(missing.into_iter().map(missing_parameter_warning));
        prepared.notes = crate::records::formations::notes::notes(
            &checked.template,
            plan_input.supplied,
            &desired,
            &*self.services.catalog,
            &prepared.plan,
        );
        prepared.notes.kept_secrets = kept.names;
        prepared.notes.origin = Some(plan_input.origin());
        prepared.warnings.splice(..0, checked.warnings.drain(..).chain(kept.warnings));
        Ok(prepared)
    }

    /// The index of each declared resource's row.
    fn matched(&self, desired: &Desired, rows: &[Row], moves: &MoveFacts) -> Vec<Option<usize>> {
        matched_rows(&PlanRequest {
            moves,
            incomplete: true,
            ..request_from_rows(desired, rows, &self.services.catalog, &self.services.key)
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
        keep_secrecy(desired, rows, &matched, &deleted, &*self.services.catalog, &self.services.key);
        keep_safeguards(desired, rows, matched, &self.services.catalog, is_passed);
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
        let template = record.template(&self.services.key).unwrap_or_default();
        let matched = self.matched(desired, rows, moves);
        let earlier = EarlierDeclarations {
            template: &template,
            declared: &record.doc.declared_properties,
            rows: matched.into_iter().map(|row| row.map(|row| &rows[row])).collect(),
        };
        if input.template_source != TemplateSource::Request {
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
        let template = record.template(&self.services.key).unwrap_or_default();
        let matched = self.matched(desired, &prepared.rows, moves);
        let earlier = EarlierDeclarations {
            template: &template,
            declared: &record.doc.declared_properties,
            rows: matched.into_iter().map(|row| row.map(|row| &prepared.rows[row])).collect(),
        };
        let mut warnings = kept_properties::lost_secrets(desired, &earlier, &self.services.catalog);
        warnings.extend(kept_properties::kept_texts(desired, new_template, &template));
        let kept = kept_properties::warnings(desired, &earlier, &prepared.plan, &self.services.catalog);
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
        let mut consultation = self.pipeline.consultant.consultation(input.clearance, options.plan_hash);
        consultation.opinions.restricted = !input.clearance.may_connect();
        consultation.repeatable.clone_from(&options.repeatable_questions);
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
        let stored = record.template(&self.services.key)?;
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
}

/// The error for a parameter without a value, as a warning of a preview.
fn missing_parameter_warning(error: Diagnostic) -> Diagnostic {
    Diagnostic { severity: Severity::Warning, ..error }
        .hint("give it a value: this plan leaves it out, and a deploy without it fails")
}
