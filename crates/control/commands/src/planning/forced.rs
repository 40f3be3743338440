//! `--force`, `--force=LABEL` and `--update-adopted`: which objects a request may overwrite.

use super::only::as_in_terraform;
use super::options::PlanOptions;
use crate::planning::common::keyed_resources;
use crate::records::address::{Address, find, is_named, split};
use formwork_core_model::group::is_group;
use formwork_core_model::{Action, Desired, Mode, Path, Plan, ResourceDesired, is_target_stack};
use formwork_deploy::assess::overwrite::Overwrite;
use formwork_deploy::prepare::consent::OverwriteConsent;
use formwork_deploy::shared::steps::ResourceKey;
use formwork_forma_model::{Forma, Resource, stack_id};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// Resolves the names with which a request allows overwriting drift.
///
/// # Errors
/// `VALIDATION_FAILED` for a name that does not match exactly one resource.
pub(super) fn consent(options: &PlanOptions, plan: &Plan) -> Result<OverwriteConsent, ControlError> {
    let Forma { resources, selection, .. } = &*options.forma;
    Ok(OverwriteConsent {
        is_patch: options.mode == Some(Mode::Patch),
        is_reconcile: options.mode == Some(Mode::Reconcile),
        ..by_names(resources, plan, &selection.force, &selection.replace)?
    })
}

/// The paths of the declarations that some names match.
pub(crate) fn named_paths(desired: &Desired, names: &[String]) -> BTreeSet<Path> {
    let mut paths = BTreeSet::new();
    for stack in &desired.stacks {
        for resource in &stack.resources {
            let address =
                |label| Address { stack: &stack.key.name, type_name: resource.type_name.as_str(), label };
            let labels = resource.alias.iter().chain([&resource.label]);
            let addresses: Vec<Address<'_>> = labels.map(|label| address(label.as_str())).collect();
            if names.iter().any(|name| is_named(name, &addresses)) {
                paths.insert(resource.path.clone());
            }
        }
    }
    paths
}

/// The declaration of a resource, for a change to it.
pub(crate) fn declaration<'d>(
    desired: &'d mut Desired,
    (stack, type_name, label): &ResourceKey,
) -> Option<&'d mut ResourceDesired> {
    let stack = desired.stacks.iter_mut().find(|own| own.id == *stack)?;
    stack.resources.iter_mut().find(|own| own.label == *label && own.type_name == *type_name)
}

/// The consent that the names of `--force` and `--replace` give.
pub(crate) fn by_names(
    declared: &[Resource],
    plan: &Plan,
    force: &[String],
    replace: &[String],
) -> Result<OverwriteConsent, ControlError> {
    let mut consent = OverwriteConsent::default();
    if force.is_empty() && replace.is_empty() {
        return Ok(consent);
    }
    let (addresses, keys): (Vec<_>, Vec<_>) = nameable(declared, plan).into_iter().unzip();
    let is_call = |at: &usize| is_group(&keys[*at].1, plan.abilities(&keys[*at].1));
    let calls: Vec<usize> = (0..keys.len()).filter(is_call).collect();
    let call_names: Vec<Address<'_>> = calls.iter().map(|at| addresses[*at]).collect();
    for name in force {
        if !is_named(name, &addresses)
            && let Some((at, object)) = split(name, &call_names, "in the forma or its plan (`--force`)")?
                .or_else(|| as_in_terraform(name, &call_names))
        {
            consent.forced_objects.entry(keys[calls[at]].clone()).or_default().push(object);
            continue;
        }
        let at = find(name, &addresses, "in the forma or its plan (`--force`)")?;
        consent.forced.insert(keys[at].clone());
    }
    let replaced = replace.iter().filter_map(|name| find(name, &addresses, "").ok());
    consent.replaced = replaced.map(|at| keys[at].clone()).collect();
    Ok(consent)
}

/// The resources that may adopt a discovered object only as it is. A plain `--force` is about drift, and so takes over
/// no object.
pub(crate) fn adopt_unchanged(
    forma: &Forma,
    consent: &OverwriteConsent,
    desired: &Desired,
) -> BTreeSet<ResourceKey> {
    if forma.selection.update_adopted {
        return BTreeSet::new();
    }
    let found = keyed_resources(desired).filter(|(_, resource)| resource.handling.found);
    found.map(|(key, _)| key).filter(|key| !consent.forced.contains(key)).collect()
}

/// For each overwrite, the name of its resource on a command line, without quotes.
pub(super) fn names_in_flags(declared: &[Resource], plan: &Plan, overwrites: &[&Overwrite]) -> Vec<String> {
    let names = shortest_names(&nameable(declared, plan));
    let mut words = Vec::new();
    for overwrite in overwrites {
        let name = names.get(&overwrite.resource).unwrap_or(&overwrite.drift.logical_id);
        words.push(name.clone());
    }
    words
}

/// The resources that a flag can name: the declared ones and those that the plan changes. One that the plan renames also
/// has its old label, under which its drift is reported.
fn nameable<'a>(declared: &'a [Resource], plan: &'a Plan) -> Vec<(Address<'a>, ResourceKey)> {
    let stacks: BTreeMap<_, &str> = plan.stacks.iter().map(|stack| (&stack.id, &*stack.key.name)).collect();
    let mut all = BTreeMap::new();
    for resource in declared {
        let key =
            (stack_id(&plan.project, &resource.stack), resource.type_name.clone(), resource.label.clone());
        all.insert((&*resource.stack, resource.type_name.as_str(), resource.label.as_str()), key);
    }
    for step in plan.steps.iter().filter(|step| !is_target_stack(&step.stack)) {
        let Some(stack) = stacks.get(&step.stack) else { continue };
        let label = if let Action::Rename { from } = &step.action { from } else { &step.label };
        all.entry((*stack, step.type_name.as_str(), label.as_str())).or_insert_with(|| step.key());
    }
    all.into_iter()
        .map(|((stack, type_name, label), key)| (Address { stack, type_name, label }, key))
        .collect()
}

/// The label of each resource or, if another has it too, its full address.
fn shortest_names(all: &[(Address<'_>, ResourceKey)]) -> BTreeMap<ResourceKey, String> {
    let mut uses: BTreeMap<&str, usize> = BTreeMap::new();
    for (address, _) in all {
        *uses.entry(address.label).or_default() += 1;
    }
    let current = all.iter().filter(|(address, (_, _, label))| address.label == label.as_str());
    let name = |address: &Address<'_>| {
        if uses[address.label] == 1 { address.label.to_owned() } else { address.full() }
    };
    current.map(|(address, key)| (key.clone(), name(address))).collect()
}
