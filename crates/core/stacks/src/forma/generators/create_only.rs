//! Rejects a rotating value in a create-only property, because a rotation must never replace an object.

use super::rotating::scheduled;
use super::{key_of_resource, locate, referent};
use crate::forma::plan::FormaPlanInput;
use formwork_control_core::error::ControlError;
use formwork_control_core::types::catalog::TypeCatalog;
use formwork_core_model::generator::draws_again;
use formwork_core_model::{
    Action, Catalog as _, Diagnostic, DiagnosticCode, Diagnostics, Label, Patch, Path, Plan, PlannedLeaf,
};
use formwork_deploy::assess::overwrite::{ResourceKey, key_of};
use formwork_planner::is_create_only;
use std::collections::BTreeMap;

/// The generator behind each create-only value that rotates, by its resource and path.
type Findings = BTreeMap<(ResourceKey, Path), Label>;

/// Rejects a plan that binds a create-only property to a generator with a schedule, or gives such a property a new draw.
///
/// # Errors
/// `VALIDATION_FAILED`, with the location of each such property.
pub(super) fn check_no_replacement(
    input: &FormaPlanInput,
    plan: &Plan,
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    let mut findings = rotated_in_plan(plan, catalog);
    findings.extend(rotated_on_schedule(input, catalog));
    if findings.is_empty() {
        return Ok(());
    }
    let mut found = Diagnostics::default();
    for stack in &input.desired.stacks {
        for resource in &stack.resources {
            let key = key_of_resource(&stack.id, resource);
            for ((_, path), generator) in findings.iter().filter(|((own, _), _)| *own == key) {
                let (full, place) = locate(&input.desired, resource, path);
                let message = format!(
                    "`{0}.{path}` cannot change in place, so a rotation of `{generator}` would replace `{0}`",
                    resource.label
                );
                let error = Diagnostic::error(DiagnosticCode::ImmutableProperty, full, message).at(place);
                found.push(error.hint(
                    "give it a value that no rotation changes, such as that of a generator of its own",
                ));
            }
        }
    }
    Err(ControlError::invalid_template(&found))
}

/// The declared create-only properties that have the value of a generator with a schedule.
fn rotated_on_schedule(input: &FormaPlanInput, catalog: &TypeCatalog) -> Findings {
    let mut rotating = scheduled(input);
    let mut findings = Findings::new();
    if rotating.is_empty() {
        return findings;
    }
    for stack in &input.desired.stacks {
        for resource in stack.resources.iter().filter(|resource| resource.handling.follows.is_none()) {
            let key = key_of_resource(&stack.id, resource);
            let Some(rules) = catalog.get(&resource.type_name) else { continue };
            for (path, generator) in rotating.remove(&key).unwrap_or_default() {
                if !path.is_root() && is_create_only(rules.schema(), &path) {
                    findings.insert((key.clone(), path), generator);
                }
            }
        }
    }
    findings
}

/// Follows the plan's rotations through its steps. This also finds the properties of which only a provider knows that they
/// are create-only. Replacing a generator on request is no rotation.
fn rotated_in_plan(plan: &Plan, catalog: &TypeCatalog) -> Findings {
    // The resources that get a new value so far, each with the generator that it comes from.
    let mut reached: BTreeMap<ResourceKey, Label> = BTreeMap::new();
    let mut findings = Findings::new();
    for step in plan.steps.iter().filter(|step| matches!(step.action, Action::Update | Action::Replace)) {
        if draws_again(step) && step.action == Action::Update {
            reached.insert(key_of(step), step.label.clone());
        }
        if reached.is_empty() {
            continue;
        }
        let Some(after) = step.after.as_ref() else { continue };
        after.for_each_leaf(&mut |path, leaf| {
            let PlannedLeaf::Unknown { from, secret: true } = leaf else { return };
            let generator = from.iter().find_map(|reference| reached.get(&referent(&step.stack, reference)?));
            let Some(generator) = generator.cloned() else { return };
            let forces = matches!(&step.patch, Patch::Final(changes) if changes.iter().any(|change| {
                change.immutable && (change.path.contains(path) || path.contains(&change.path))
            }));
            if forces
                || catalog.get(&step.type_name).is_some_and(|rules| is_create_only(rules.schema(), path))
            {
                findings.insert((key_of(step), path.clone()), generator.clone());
            }
            reached.insert(key_of(step), generator);
        });
    }
    findings
}
