//! Compares a forma with the stored state and with its objects. No plan comes of it, so no guard can refuse it.

use crate::formae::Formae;
use crate::planning::FormaPlanInput;
use crate::planning::common::lower_forma;
use formwork_access::authorise;
use formwork_api::ResourceDiff;
use formwork_core_model::{
    Action, Certainty, DeletionPolicy, Json, Mode, Observation, Patch, Path, Plan, ProjectId, Row, RowId,
    RowRef, Step, Unabsorbed, is_target_stack, target_stack,
};
use formwork_deploy::assess::overwrite::undeclared::add_edits;
use formwork_deploy::authorise::{AuthorisedCaller, Purpose};
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::observe::drift::known_drift::KnownDrift;
use formwork_deploy::observe::drift::{last_synced, unabsorbed_drift};
use formwork_deploy::observe::pasted::SecretSources;
use formwork_deploy::prepare::consent::OverwriteConsent;
use formwork_forma_model::Forma;
use formwork_identity::Principal;
use formwork_planner::{Opinions, Question, Round, plan_with};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

/// The source of the objects' values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiffBasis {
    /// No provider is called.
    LastSync,
    /// They are read at the stored targets.
    Live,
}

impl Formae {
    /// The resources of a forma that have drifted, and those that their schemas say an apply would replace.
    /// Requires permission to plan, which shows the same data.
    ///
    /// # Errors
    /// `FORBIDDEN`; `VALIDATION_FAILED` if the forma cannot be planned.
    pub fn resource_diffs<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        forma: &'a Forma,
        basis: DiffBasis,
    ) -> BoxFuture<'a, Result<Vec<ResourceDiff>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let caller = self.planner.authorise(principal, &project, Purpose::Plan, forma).await?;
            let desired = lower_forma(forma, &project, Mode::Reconcile, &self.services.catalog);
            let mut input = FormaPlanInput::new(desired);
            let targets = self.services.reader.rows(&target_stack(&project)).await?;
            caller.authorise_declared(&input.desired, &targets).await?;
            crate::planning::secret_settings::seal(&mut input.desired, forma, &targets);
            (input.rows, input.known) = self.planner.stored_rows(&input).await?;
            // Authorise again, since the loaded rows show what the references lead to.
            caller.authorise_declared(&input.desired, &input.rows).await?;
            match basis {
                DiffBasis::LastSync => self.add_last_sync(&mut input).await?,
                DiffBasis::Live => self.add_reads(&caller, &mut input).await?,
            }
            let imports = new_imports(forma, &input.rows);
            let mut found = self.compare(&caller, input, basis).await?;
            // An import takes the place of an object that is gone, so its declaration must stay.
            found.retain(|resource_diff| {
                let key = (
                    resource_diff.stack.as_str(),
                    resource_diff.resource_type.as_str(),
                    resource_diff.label.as_str(),
                );
                !(matches!(resource_diff.drift, Some(Unabsorbed::Gone)) && imports.contains(&key))
            });
            Ok(found)
        })
    }

    /// Uses the last sync's observations in place of reads.
    async fn add_last_sync(&self, input: &mut FormaPlanInput) -> Result<(), ControlError> {
        for stack in input.desired.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
            let known = KnownDrift::load(&*self.services.reader, &stack.id).await?;
            let rows = input.rows.iter().filter(|row| row.stack == stack.id);
            input.observed.extend(
                rows.filter_map(|row| Some((row.id.clone(), recorded(&self.services, row, &known)?))),
            );
        }
        Ok(())
    }

    async fn add_reads(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        input.desired.stacks.retain(|stack| !is_target_stack(&stack.id));
        self.pipeline.versions.check_declared(&input.desired).await?;
        input.provider_plan_cache = self.pipeline.provider_planner.provider_plan_cache(caller, None);
        self.planner.load(caller, input).await?;
        for seen in input.observed.values() {
            if let Observation::Failed { message, .. } = seen {
                return Err(ControlError::validation(format!("An object could not be read: {message}")));
            }
        }
        Ok(())
    }

    /// Finds the resource diffs of a loaded input.
    async fn compare(
        &self,
        caller: &AuthorisedCaller,
        mut input: FormaPlanInput,
        basis: DiffBasis,
    ) -> Result<Vec<ResourceDiff>, ControlError> {
        let is_live = basis == DiffBasis::Live;
        let protected = lift_safeguards(&mut input);
        // A provider may refuse to undo the drift. The schemas then decide.
        let consulted =
            if is_live { self.planner.consulted_plan(caller, &mut input).await.ok() } else { None };
        let Round { result, questions } = match consulted {
            Some(output) => Round { result: Ok(output), questions: Vec::new() },
            None => plan_with(&input.request(&self.planner), &Opinions::default()),
        };
        let output = result.map_err(|found| crate::planning::safeguards::unplannable(&found))?;
        let observer = &self.pipeline.observer;
        let mut prepared = self.pipeline.preparer.prepare(output, input.rows.clone()).await?;
        prepared.observed.clone_from(&input.observed);
        if is_live {
            prepared.overwrite_consent =
                Some(OverwriteConsent { is_reconcile: true, ..OverwriteConsent::default() });
            prepared.remains = observer
                .remains(caller, &input.desired, &input.relocations, &input.rows, &input.observed)
                .await?;
        }
        let changes = self.pipeline.assessor.changes(&prepared).await?;
        let plan = &*prepared.plan;
        let is_observed =
            |step: &&Step| matches!(&step.row, RowRef::Existing(id) if input.observed.contains_key(id));
        let drifted: Vec<&Step> = plan.steps.iter().filter(is_observed).collect();
        let stacks = drifted.iter().map(|step| step.stack.clone()).collect();
        let sources = if is_live {
            SecretSources::StateAndProviders(caller, &input.observed)
        } else {
            SecretSources::State
        };
        let mut secrets = observer.stack_secrets(caller, &plan.project, &input.rows, &stacks, sources).await;
        secrets.add_remains(&input.rows, &prepared.remains, &input.observed);
        let comparison = Comparison { formae: self, plan, input: &input, questions, drifted, protected };
        let mut found: Vec<_> =
            changes.into_iter().filter_map(|change| comparison.resource_diff(change)).collect();
        for drift in found.iter_mut().filter_map(|resource_diff| resource_diff.drift.as_mut()) {
            secrets.index.mask_amendments(drift);
        }
        Ok(found)
    }
}

/// The stack, type and label of each declaration that imports another object than the one that it has.
fn new_imports<'f>(forma: &'f Forma, rows: &[Row]) -> BTreeSet<(&'f str, &'f str, &'f str)> {
    let mut imports = BTreeSet::new();
    for resource in &forma.resources {
        let Some(id) = &resource.import_id else { continue };
        let own =
            rows.iter().filter(|row| row.label == resource.label && row.type_name == resource.type_name);
        if own.filter_map(|row| row.current.as_ref()).all(|object| object.native_id != *id) {
            imports.insert((&*resource.stack, resource.type_name.as_str(), resource.label.as_str()));
        }
    }
    imports
}

/// The last sync's observation of an object, if it had drifted.
fn recorded(services: &Services, row: &Row, known: &KnownDrift) -> Option<Observation> {
    let object = row.current.as_ref()?;
    let native_id = object.native_id.clone();
    if known.gone_since(row).is_some() {
        return Some(Observation::Gone { row: row.id.clone(), native_id });
    }
    object.drifted_since.as_ref()?;
    let properties = last_synced(services, object)?;
    let (_, at) = object.observed.as_ref()?;
    Some(Observation::Present { row: row.id.clone(), native_id, properties, at: *at })
}

/// Removes deletion protection, which would fail the plan, and imports, which would need a read. It returns the rows that were protected.
fn lift_safeguards(input: &mut FormaPlanInput) -> BTreeSet<RowId> {
    let lift = |policy: &mut DeletionPolicy| {
        let is_protected = *policy == DeletionPolicy::Protect;
        if is_protected {
            *policy = DeletionPolicy::Delete;
        }
        is_protected
    };
    for resource in input.desired.resources_mut() {
        resource.import = None;
        lift(&mut resource.deletion_policy);
    }
    let mut protected = BTreeSet::new();
    for row in &mut input.rows {
        if row.current.as_mut().is_some_and(|object| lift(&mut object.deletion_policy)) {
            protected.insert(row.id.clone());
        }
    }
    protected
}

/// A plan from which resource diffs are read.
struct Comparison<'a> {
    formae: &'a Formae,
    plan: &'a Plan,
    input: &'a FormaPlanInput,
    /// The unanswered questions to providers. The planner assumes that those resources stay as they are.
    questions: Vec<Question>,
    /// The steps of the objects that have drifted.
    drifted: Vec<&'a Step>,
    protected: BTreeSet<RowId>,
}

impl Comparison<'_> {
    /// A planned change as a resource diff; `None` unless it is an existing resource that has drifted or would be
    /// replaced.
    fn resource_diff(&self, change: PlanChange) -> Option<ResourceDiff> {
        let is_for_change = |step: &&Step| {
            (&step.stack, &step.type_name, step.label.as_str())
                == (&change.stack, &change.resource_type, change.logical_id.as_str())
        };
        // A change that does nothing names no step.
        let named = change.details.steps.first().and_then(|id| self.plan.step(*id));
        let step = named.or_else(|| self.drifted.iter().copied().find(is_for_change))?;
        let stack = self.plan.stack(&step.stack).filter(|stack| !is_target_stack(&stack.id))?;
        let id = step.row.existing()?;
        let replaced_by: Vec<Path> = if change.action == "replace" {
            let properties = change.details.properties.iter().flatten();
            properties.flat_map(|property| property.forces_replacement.clone()).collect()
        } else {
            Vec::new()
        };
        if replaced_by.is_empty() && !self.input.observed.contains_key(id) {
            return None;
        }
        let row = self.input.rows.iter().find(|row| row.id == *id)?;
        // A half-created object is replaced whatever its declaration says.
        let is_tainted = row.current.as_ref().is_some_and(|object| object.certainty == Certainty::Tainted);
        let replaced_by = if is_tainted { Vec::new() } else { replaced_by };
        let (declared, drift) = match self.without_provider(step, row, &self.input.observed) {
            Some((declared, mut drift)) => {
                if let Some(Unabsorbed::Changed(undeclared)) = change.drift {
                    add_edits(&mut drift, undeclared);
                }
                (declared, drift)
            }
            None => (change.diff.map_or_default(|diff| diff.desired), change.drift),
        };
        (drift.is_some() || !replaced_by.is_empty()).then(|| ResourceDiff {
            stack: stack.key.name.to_string(),
            resource_type: change.resource_type.to_string(),
            label: change.logical_id,
            declared,
            drift,
            replaced_by,
            protected: self.protected.contains(id),
        })
    }

    /// The declaration and the drift of a resource whose provider would have been asked, by the generic rule.
    fn without_provider(
        &self,
        step: &Step,
        row: &Row,
        observed: &BTreeMap<RowId, Observation>,
    ) -> Option<(Json, Option<Unabsorbed>)> {
        if step.action.has_effect() {
            return None;
        }
        let seen = observed.get(&row.id)?;
        let is_about = |question: &&Question| {
            (&question.stack, &question.type_name, &question.label)
                == (&step.stack, &step.type_name, &step.label)
        };
        let declared = &self.questions.iter().find(is_about)?.properties.planned;
        let update = Step {
            action: Action::Update,
            after: Some(declared.clone()),
            patch: Patch::None,
            ..step.clone()
        };
        Some((declared.masked(), unabsorbed_drift(&self.formae.services, &update, row, seen)))
    }
}
