//! Imports in a forma: an apply that only adopts the objects of a Terraform state, the objects that `importId` names,
//! and each `importId` whose object has already been imported.

use super::phases::ApplyPlanner;
use crate::planning::FormaPlanInput;
use formwork_core_model::group::is_module_call;
use formwork_core_model::{
    Action, Catalog as _, Certainty, Desired, ExprLeaf, InstanceKey, Json, Label, Mode, NativeId, Object,
    Observation, Path, Plan, ProjectId, ResourceDesired, Row, RowId, Secret, StackId, Stored, TypeName,
    is_target_stack,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::import::import_calls::{Instance, Instances};
use formwork_deploy::shared::provisional_rows::{provisional_row, provisional_target_row};
use formwork_deploy::shared::steps::ResourceKey;
use formwork_forma_model::extract::TerraformInstance;
use formwork_forma_model::{Forma, stack_id};
use formwork_planner::{Import, Imports, Move, SecretIndex};
use formwork_plugin::ImportSource;
use formwork_secret::Redactor;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

impl ApplyPlanner {
    /// Drops an `importId` if its resource already manages that object, or manages another and that object is gone.
    /// The id can therefore stay in the source, as `extract` writes it, when the object is replaced or created again.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub(crate) async fn drop_spent_imports(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        let catalog = &self.services.catalog;
        let mut doubtful = Vec::new();
        let mut probes = Vec::new();
        let mut managed = None;
        let mut may_move = false;
        let declared = input.desired.stacks.iter().map(|stack| (&stack.key, &stack.id));
        let names: BTreeMap<StackId, _> =
            declared.chain(&input.known).map(|(key, id)| (id.clone(), key.name.clone())).collect();
        for stack in &mut input.desired.stacks {
            for resource in &mut stack.resources {
                let (Some(id), Some(target)) = (&resource.import, &resource.target) else { continue };
                let managed = managed.get_or_insert_with(|| {
                    by_name(&input.desired.project, &input.rows, &input.relocations.moves)
                });
                let keys = possible_keys(&input.desired.project, &stack.id, resource);
                let Some((row, object)) = keys.iter().find_map(|key| managed.get(key)) else { continue };
                let follows = input.relocations.facts.reachable.get(&(row.id.clone(), target.clone()));
                // A plugin that imports by itself takes other ids than native ones, so its id hides a move.
                let imports = catalog.get(&resource.type_name).is_some_and(|rules| rules.abilities().imports);
                if object.target.name != *target && follows != Some(&true) {
                    if !imports || row.stack != stack.id {
                        continue;
                    }
                    may_move = true;
                }
                // The id may be all that ties a relabelled resource to its row.
                if let Some(name) = names.get(&row.stack)
                    && (row.stack != stack.id || row.label != resource.label)
                {
                    resource.alias.get_or_insert_with(|| format!("{name}/{}", row.label).as_str().into());
                }
                if imports || object.native_id == *id || self.declares_both(resource, [id, &object.native_id])
                {
                    resource.import = None;
                } else {
                    // The id names another object than the managed one. Read it below, to see whether it still exists.
                    let probe = RowId::from(format!("import/{}", probes.len()));
                    probes.push(provisional_row(
                        probe.clone(),
                        &stack.id,
                        &resource.type_name,
                        &resource.label,
                        &object.target.name,
                        id.clone(),
                    ));
                    doubtful.push((probe, &mut resource.import));
                }
            }
        }
        let seen =
            self.pipeline.observer.observe(caller, &input.desired.project, &probes, &input.rows).await?;
        for (probe, import) in doubtful {
            if matches!(seen.get(&probe), Some(Observation::Gone { .. })) {
                *import = None;
            }
        }
        // Without its `importId`, a resource may be a move to another target, which loading checks.
        if may_move { self.planner.load(caller, input).await } else { Ok(()) }
    }

    /// Whether two ids both name the declared object, as those of a Kubernetes object in two API versions do.
    fn declares_both(&self, resource: &ResourceDesired, ids: [&NativeId; 2]) -> bool {
        // A value that is not known yet equals nothing.
        let text_at = |path: &Path| {
            let value = resource.properties.at(path)?;
            Some(value.as_plain().and_then(Json::as_str).unwrap_or_default().to_owned())
        };
        let rules = self.services.catalog.get(&resource.type_name);
        rules.is_some_and(|rules| ids.iter().all(|id| rules.declares_id(id, &text_at)))
    }

    /// Reads the objects that `importId` names. Returns whether there are any.
    pub(crate) async fn read_imports(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        instances: &Instances,
    ) -> Result<bool, ControlError> {
        if input.desired.resources().all(|resource| resource.import.is_none()) {
            return Ok(false);
        }
        let mut rows = input.rows.clone();
        // A resource whose object is gone may import another.
        for row in &mut rows {
            if instances.is_empty() && matches!(input.observed.get(&row.id), Some(Observation::Gone { .. })) {
                row.current = None;
            }
        }
        let (new_targets, redactor) = self.new_targets(&input.desired, &input.rows);
        rows.extend(new_targets);
        let imports = self
            .pipeline
            .importer
            .imports(
                caller,
                &mut input.desired,
                &rows,
                instances,
                Imports::new(),
                &input.provider_plan_cache.fresh,
            )
            .await;
        input.imports = imports?;
        // Neither the values that were read nor the error messages may reveal a secret.
        conceal_target_secrets(&mut input.imports, &input.desired, &self.services.key);
        for import in input.imports.values_mut() {
            if let Import::Refused(why) = import {
                *why = redactor.redact(why).into_owned();
            }
        }
        Ok(!input.imports.is_empty())
    }

    /// Provisional rows for the targets that the plan creates, so that a first apply can import. They hold their
    /// secrets in the clear and must not outlive the reads; the redactor knows those secrets. A target that refers to
    /// a resource has none.
    fn new_targets(&self, desired: &Desired, rows: &[Row]) -> (Vec<Row>, Redactor) {
        let mut provisional_rows = Vec::new();
        let mut redactor = Redactor::new();
        let Some(stack) = desired.stacks.iter().find(|stack| is_target_stack(&stack.id)) else {
            return (provisional_rows, redactor);
        };
        for target in &stack.resources {
            if rows
                .iter()
                .any(|row| row.stack == stack.id && row.label == target.label && row.current.is_some())
            {
                continue;
            }
            let there = desired.resources().filter(|resource| {
                resource.import.is_some()
                    && resource.target.as_ref().is_some_and(|at| at.as_str() == target.label.as_str())
            });
            let plugins: Vec<_> =
                there.filter_map(|resource| self.services.registry.plugin(&resource.type_name)).collect();
            let sent = target.properties.try_map(&mut |_, leaf| match leaf {
                ExprLeaf::Secret(secret) => {
                    redactor.add_json(secret.expose());
                    for plugin in &plugins {
                        plugin.conceal(secret);
                    }
                    Ok(Some(Stored::Plain(secret.expose().clone())))
                }
                _ => Err(()),
            });
            let Ok(Some(sent)) = sent else { continue };
            provisional_rows.push(provisional_target_row(&stack.id, &target.label, sent));
        }
        (provisional_rows, redactor)
    }
}

/// Replaces each string that contains a secret of its object's target with its digest.
///
/// A read does so for a stored target. A new or changed one is stored only when the run reads the object again, and the two reads
/// must agree.
fn conceal_target_secrets(imports: &mut Imports, desired: &Desired, key: &InstanceKey) {
    let mut by_target: BTreeMap<&str, SecretIndex> = BTreeMap::new();
    for target in desired.resources().filter(|resource| resource.is_target()) {
        let secrets = by_target.entry(target.label.as_str()).or_insert_with(|| SecretIndex::new(key));
        target.properties.for_each_leaf(&mut |_, leaf| {
            if let ExprLeaf::Secret(secret) = leaf {
                secrets.add_value(secret.expose());
            }
        });
    }
    for import in imports.values_mut() {
        let (Import::Free(row) | Import::AsItIs(row)) = import else { continue };
        let Some(object) = &mut row.current else { continue };
        let Some(secrets) = by_target.get(object.target.name.as_str()) else { continue };
        let observed = object.observed.iter_mut().map(|(seen, _)| seen);
        for properties in observed.chain([&mut object.sent, &mut object.echo]) {
            secrets.mask_stored(properties, &Path::root(), &[]);
        }
    }
}

/// The keys that a resource's row may have, in the order in which the planner tries them: its own, then its alias's.
pub(crate) fn possible_keys(
    project: &ProjectId,
    stack: &StackId,
    resource: &ResourceDesired,
) -> Vec<ResourceKey> {
    let key = |stack: StackId, label: &str| (stack, resource.type_name.clone(), Label::from(label));
    let mut keys = vec![key(stack.clone(), resource.label.as_str())];
    if let Some(alias) = resource.alias.as_ref().map(Label::as_str) {
        keys.push(key(stack.clone(), alias));
        // An alias may be `STACK/LABEL`, and both parts may contain slashes.
        let slashes = alias.match_indices('/');
        keys.extend(slashes.map(|(at, _)| key(stack_id(project, &alias[..at]), &alias[at + 1..])));
    }
    keys
}

/// The row and the current object of each resource that has one. A row that moves is also found under its new name.
pub(crate) fn by_name<'r>(
    project: &ProjectId,
    rows: &'r [Row],
    moves: &[Move],
) -> BTreeMap<ResourceKey, (&'r Row, &'r Object)> {
    let moves: BTreeMap<&RowId, &Move> = moves.iter().map(|row_move| (&row_move.row, row_move)).collect();
    let new_key = |row: &Row| {
        moves
            .get(&row.id)
            .map(|to| (stack_id(project, &to.stack.name), row.type_name.clone(), to.label.clone()))
    };
    let key = |row: &Row| (row.stack.clone(), row.type_name.clone(), row.label.clone());
    let moved = rows.iter().filter_map(|row| Some((new_key(row)?, row)));
    let named = rows.iter().map(|row| (key(row), row)).chain(moved);
    named.filter_map(|(key, row)| Some((key, (row, row.current.as_ref()?)))).collect()
}

/// Marks the resources that adopt an instance as imports, and returns the instances. If there are any, every
/// stack is planned as a patch, so that undeclared resources are not deleted. `imports` says whether a type can be imported,
/// unless no plugin has it.
///
/// # Errors
/// `VALIDATION_FAILED` for an instance whose resource is not declared, or cannot be imported.
pub(crate) fn prepare(
    forma: &Forma,
    desired: &mut Desired,
    imports: impl Fn(&TypeName) -> Option<bool>,
) -> Result<Instances, ControlError> {
    let key = |adoption: &formwork_forma_model::Adoption| {
        (stack_id(&desired.project, &adoption.stack), adoption.type_name.clone(), adoption.label.clone())
    };
    let instances: Instances =
        forma.selection.adopt.iter().map(|adoption| (key(adoption), instance(&adoption.instance))).collect();
    if instances.is_empty() {
        return Ok(instances);
    }
    for (_, type_name, label) in instances.keys() {
        let problem = match imports(type_name) {
            Some(true) => continue,
            Some(false) => format!("the plugin of `{type_name}` cannot import"),
            // The validation of the forma says how to let Terraform code run.
            None if is_module_call(type_name) => continue,
            None => format!(
                "no plugin of the server has the type `{type_name}`. Run `formwork provider add` there, and restart it"
            ),
        };
        return Err(ControlError::validation(format!("Cannot import `{label}`: {problem}.")));
    }
    let mut marked = 0;
    for stack in &mut desired.stacks {
        stack.mode = Mode::Patch;
        for resource in &mut stack.resources {
            if instances.contains_key(&(stack.id.clone(), resource.type_name.clone(), resource.label.clone()))
            {
                // A placeholder until the plugin returns the native id.
                resource.import = Some(NativeId::new(resource.label.as_str()));
                marked += 1;
            }
        }
    }
    if marked < instances.len() {
        let message = "`Selection.Adopt` names a resource that the forma does not declare";
        return Err(ControlError::validation(message));
    }
    Ok(instances)
}

/// Converts an instance of a Terraform state to the importer's input.
fn instance(of: &TerraformInstance) -> Instance {
    Instance {
        source: ImportSource::TerraformState(Secret::new(of.expose().clone())),
        certainty: if of.is_tainted() { Certainty::Tainted } else { Certainty::Certain },
    }
}

/// Rejects a plan that would do more than adopt.
///
/// # Errors
/// `VALIDATION_FAILED`.
pub(crate) fn check_no_writes(plan: &Plan) -> Result<(), ControlError> {
    let writes = |step: &&formwork_core_model::Step| match step.action {
        Action::NoOp | Action::Adopt { .. } | Action::Record | Action::Read => false,
        Action::Create | Action::Update => !is_target_stack(&step.stack),
        _ => true,
    };
    match plan.steps.iter().find(writes) {
        Some(step) => Err(ControlError::validation(format!(
            "Nothing was imported: the forma would also {} `{}`, and an import changes no object. Make that change afterwards",
            step.action.name(),
            step.label
        ))),
        None => Ok(()),
    }
}
