//! Looks up a data source. It is planned as the only resource of a stack that is never stored, so its target, references
//! and secrets are resolved exactly as those of a declared one.

use super::{LookUp, failed, too_early, values};
use crate::planning::common::lower_forma;
use crate::planning::targets::target_replacements;
use crate::planning::validate::check_valid;
use crate::planning::{FormaPlanInput, FormaPlanner};
use crate::records::lookups::was_applied;
use crate::records::values::means;
use formwork_core_model::reserved::LOOKUP_STACK;
use formwork_core_model::target::{CONFIG, PLUGIN_NAMESPACE};
use formwork_core_model::{
    Catalog as _, Desired, Expr, ExprLeaf, Json, Mode, Path, ProjectId, Ref, RefTarget, Row, Stored,
    StoredLeaf, Visibility, is_target_stack, references_in, target_stack,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::consult::limits::Unapplied;
use formwork_deploy::observe::lookups::LookupPlace;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::targets::replacement::changed_keys;
use formwork_forma_model::{Forma, Lookup, LookupKind, stack_id, wire};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use serde_json::json;
use std::sync::Arc;

/// A lookup of a data source, expressed as a forma with that one resource.
pub struct DataQuestion {
    pub asked: Lookup,
    target: String,
    forma: Forma,
    desired: Desired,
    /// All references in its arguments and its target.
    references: Vec<Ref>,
    /// Whether `asked` leaves out a secret argument.
    is_masked: bool,
}

/// Answers the lookups of data sources.
pub struct DataLookups {
    pub(crate) services: Arc<Services>,
    planner: Arc<FormaPlanner>,
    pub(super) pipeline: Arc<Pipeline>,
}

impl DataLookups {
    pub fn new(services: &Arc<Services>, planner: &Arc<FormaPlanner>, pipeline: &Arc<Pipeline>) -> Self {
        Self { services: services.clone(), planner: planner.clone(), pipeline: pipeline.clone() }
    }

    /// Parses a request. No state is loaded.
    pub fn data_question(&self, project: &ProjectId, request: &LookUp) -> Result<DataQuestion, ControlError> {
        let declared = request.target.expose();
        let Some(target) = declared.as_str().or(declared["Label"].as_str()).filter(|label| !label.is_empty())
        else {
            return Err(ControlError::validation("`target` must be a label, or a target with a `Label`."));
        };
        let arguments = Some(request.arguments.expose()).filter(|value| !value.is_null());
        // The catalog knows which properties are secret, so the schema needs no hints.
        let schema = json!({
            "Identifier": "", "Fields": [], "Hints": {}, "Discoverable": false, "Extractable": false,
            "Portable": false, "Parent": "", "ParentMappings": [],
        });
        let document = json!({
            "Targets": Vec::from_iter(declared.is_object().then_some(declared)),
            "Resources": [{
                "Label": "lookup", "Type": request.name, "Stack": LOOKUP_STACK, "Target": target, "Schema": schema,
                "Properties": arguments.unwrap_or(&json!({})),
            }],
        });
        // The cause may quote a credential.
        let forma = wire::from_json(document, project)
            .map_err(|_| ControlError::validation("`target` or `arguments` is not as in a forma in JSON."))?;
        let desired = lower_forma(&forma, project, Mode::Reconcile, &self.services.catalog);
        let mut all = Vec::new();
        // The references whose values can change the answer.
        let mut decisive = Vec::new();
        let mut arguments = Json::Null;
        let mut is_masked = false;
        for stack in &desired.stacks {
            let of_target = is_target_stack(&stack.id);
            for resource in &stack.resources {
                for reference in references_in(&resource.properties) {
                    // Other credentials do not change the answer.
                    if !of_target || reference.visibility == Visibility::Clear {
                        decisive.push(wire::write_value(&Expr::Leaf(ExprLeaf::Ref(reference.clone()))));
                    }
                    all.push(reference.clone());
                }
                if !of_target {
                    arguments = values::arguments(&resource.properties);
                    is_masked |= resource.properties.leaves().any(values::is_masked);
                }
            }
        }
        let asked = Lookup {
            kind: LookupKind::Data,
            name: request.name.clone(),
            target: Some(target.to_owned()),
            arguments,
            values: Json::Null,
            references: decisive,
        };
        Ok(DataQuestion { asked, target: target.to_owned(), forma, desired, references: all, is_masked })
    }

    /// Reads a data source, after authorising that and checking its target.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `RATE_LIMITED`.
    pub fn read_data<'a>(
        &'a self,
        caller: &'a AuthorisedCaller,
        project: &'a ProjectId,
        request: &'a LookUp,
    ) -> BoxFuture<'a, Result<Lookup, ControlError>> {
        Box::pin(async move {
            let DataQuestion { asked, target, forma, mut desired, references, is_masked } =
                self.data_question(project, request)?;
            self.check_data_source(&asked)?;
            check_references_name_stacks(&asked, &references)?;
            let targets = self.services.rows(&target_stack(project)).await?;
            crate::planning::secret_settings::seal(&mut desired, &forma, &targets);
            let stored =
                targets.iter().find(|row| row.label.as_str() == target).and_then(|row| row.current.as_ref());
            let is_stored = stored.is_some_and(|object| self.is_declared_as(&desired, &object.sent));
            // A target that is declared as it is stored needs no planning, and no permission to change it.
            if is_stored {
                desired.stacks.retain(|stack| !is_target_stack(&stack.id));
            }
            caller.authorise_lookup(&desired, &targets).await?;
            if stored.is_none() && forma.targets.is_empty() {
                let hint = "if the forma declares it, pass the target itself and not its `.res`";
                return Err(too_early(&asked, &format!("the target `{target}` is not stored"), hint));
            }
            let reveals = Lookup::names_values(&asked.name);
            if reveals {
                self.authorise_values(caller, project, &asked, is_stored).await?;
            }
            let mut input = FormaPlanInput::new(desired);
            (input.rows, input.known) = self.planner.stored_rows(&input).await?;
            let own = stack_id(project, LOOKUP_STACK);
            input.rows.retain(|row| row.stack != own);
            // Authorise again, since the loaded rows show what the references lead to.
            caller.authorise_lookup(&input.desired, &input.rows).await?;
            let is_restricted = !caller.may_connect();
            let has_no_inputs = asked.is_of_capabilities() && asked.arguments == json!({});
            let is_repeated = has_no_inputs
                || reveals
                || Lookup::names_outline(&asked.name)
                || is_restricted
                    && !is_masked
                    && was_applied(&self.services, caller, project, &asked).await?;
            input.provider_plan_cache.opinions.restricted = is_restricted;
            input.provider_plan_cache.has_applied_inputs = is_repeated;
            let observer = &self.pipeline.observer;
            if !Box::pin(observer.may_look_up(caller, &input.desired, &input.rows, &target, is_repeated))
                .await?
            {
                return Err(caller.refusal_to_look_up(&target).await?);
            }
            check_references_exist(&asked, &input)?;
            // The rules of that type reject every declaration, so that no other way leads to it.
            if !reveals {
                check_valid(&self.services, &forma, &input.desired, &targets)?;
            }
            // Tell the check below whether the target is allowed to lead to another location than the recorded
            // one.
            let place = match (
                target_replacements(&self.services, &forma, &targets)?.is_empty(),
                request.take_over,
            ) {
                (false, _) => LookupPlace::Replaced,
                (true, true) => LookupPlace::TakenOver,
                (true, false) => LookupPlace::Recorded,
            };
            caller.audit_secret_reads().await?;
            let checked = observer.check_lookup_target(caller, &input.desired, &input.rows, &target, place);
            if let Some(failure) = checked.await? {
                let why = format!("it is not known where the target `{target}` leads: {}", failure.message);
                return Err(failed(&asked, &why, "make the target reachable, and try again"));
            }
            let values = self.ask(caller, &asked, input).await?;
            values::complete_lookup(asked, &values)
        })
    }

    /// Plans the lookup's stack, which makes the provider read the data source, and returns its values.
    async fn ask(
        &self,
        caller: &AuthorisedCaller,
        asked: &Lookup,
        mut input: FormaPlanInput,
    ) -> Result<Stored, ControlError> {
        let planned = self.planner.consulted_plan(caller, &mut input).await;
        match input.provider_plan_cache.unasked.keys().next() {
            Some(Unapplied::Failed(reason)) => {
                return Err(failed(
                    asked,
                    reason,
                    "ask the server's operator to grant the target its credentials",
                ));
            }
            Some(_) => {
                return Err(caller.refusal_to_look_up(asked.target.as_deref().unwrap_or_default()).await?);
            }
            None => {}
        }
        let opinion = input.provider_plan_cache.opinions.answers.into_values().next().unwrap_or_default();
        let problem = |(path, text): &(Path, String)| {
            if path.is_root() { text.clone() } else { format!("`{path}`: {text}") }
        };
        let problems: Vec<String> = opinion.problems.iter().map(problem).chain(opinion.failure).collect();
        if !problems.is_empty() {
            let hint =
                "check its arguments and its target. It cannot read an object that this apply is to create";
            return Err(failed(asked, &problems.join("; "), hint));
        }
        planned?;
        opinion.values.ok_or_else(|| {
            too_early(asked, "its arguments or its target are known only after an apply", USE_A_REFERENCE)
        })
    }

    /// Fails unless the type is a data source. A type whose plugin is unavailable passes, since its kind is not
    /// known.
    pub(super) fn check_data_source(&self, asked: &Lookup) -> Result<(), ControlError> {
        match self.services.catalog.get(&asked.name.as_str().into()) {
            Some(rules) if rules.abilities().data_source || rules.unavailable().is_some() => Ok(()),
            Some(_) => Err(failed(
                asked,
                "it is a resource type, not a data source",
                "refer to a resource by `.res`",
            )),
            None => Err(failed(
                asked,
                "no installed plugin has this type",
                "`formwork plugin list` shows the plugins",
            )),
        }
    }

    /// Whether the declared target, if there is one, certainly has the stored configuration.
    fn is_declared_as(&self, desired: &Desired, sent: &Stored) -> bool {
        desired.resources().filter(|resource| resource.is_target()).all(|target| {
            let mut is_comparable = true;
            target.properties.for_each_leaf(&mut |path, leaf| {
                is_comparable &= match leaf {
                    ExprLeaf::Ref(_) => matches!(
                        sent.at(path),
                        Some(Stored::Leaf(StoredLeaf::Resolved { .. } | StoredLeaf::Held { .. }))
                    ),
                    ExprLeaf::Template(_) | ExprLeaf::Formula(..) => false,
                    ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious | ExprLeaf::Once(_) => {
                        sent.at(path).is_some()
                    }
                };
            });
            let changed = changed_keys(&target.properties, sent, &self.services.key);
            is_comparable && changed.iter().all(|key| key != CONFIG && key != PLUGIN_NAMESPACE)
        })
    }
}

const USE_A_REFERENCE: &str = "apply it first, from another forma or before you add the lookup. Or list the data source \
     in `forma` and use its `.res`, which is read during the apply";

/// Fails if a reference names no stack. The forma is not evaluated yet, so it cannot say which stack a resource
/// is in, and a guess could send one environment's credentials to another.
fn check_references_name_stacks(asked: &Lookup, references: &[Ref]) -> Result<(), ControlError> {
    for reference in references {
        if let RefTarget::Resource { stack, label, .. } = &reference.to
            && stack.as_ref().is_none_or(|key| &*key.name == LOOKUP_STACK)
        {
            let why = format!("it depends on the resource `{label}`, which names no stack");
            let hint = format!("if `{label}` exists already, set its `stack`. If not, {USE_A_REFERENCE}");
            return Err(too_early(asked, &why, &hint));
        }
    }
    Ok(())
}

/// Fails if the lookup refers to a resource that has no object yet.
fn check_references_exist(
    asked: &Lookup,
    FormaPlanInput { desired, rows, .. }: &FormaPlanInput,
) -> Result<(), ControlError> {
    for reference in desired.resources().flat_map(|resource| references_in(&resource.properties)) {
        let RefTarget::Resource { stack: Some(key), label, .. } = &reference.to else { continue };
        let is_referred = |row: &Row| means(reference, &row.stack, &row.type_name, &row.label);
        if !rows.iter().any(|row| is_referred(row) && row.current.is_some()) {
            let why = format!("it depends on `{}/{label}`, which is not created yet", key.name);
            return Err(too_early(asked, &why, USE_A_REFERENCE));
        }
    }
    Ok(())
}
