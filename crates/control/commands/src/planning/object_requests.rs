//! `--replace`, `--adopt` and `--only` with a `CALL/ADDRESS` in an apply. The group's plugin plans them.

use super::only::OnlySelection;
use crate::planning::common::keyed_resources;
use crate::records::address::{Address, is_named, split};
use formwork_core_model::group::{GroupChanges, InnerAction, Requested, is_group, mark_partial};
use formwork_core_model::{Action, Desired, Plan, PlanAttachments, Step, TypeAbilities};
use formwork_deploy::shared::request::decisions::Decisions;
use formwork_forma_model::{Forma, Resource};
use formwork_rules::ObjectAddress;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) fn address(resource: &Resource) -> Address<'_> {
    Address { stack: &resource.stack, type_name: resource.type_name.as_str(), label: resource.label.as_str() }
}

/// The indices of a forma's calls among its resources, and their addresses.
pub(super) fn declared_calls(forma: &Forma) -> (Vec<usize>, Vec<Address<'_>>) {
    let all = forma.resources.iter().enumerate();
    let calls = all.filter(|(_, resource)| is_group(&resource.type_name, TypeAbilities::default()));
    calls.map(|(at, call)| (at, address(call))).unzip()
}

/// The index of the declared call that a name begins with, and the address that follows; `None` for any other name.
///
/// # Errors
/// `VALIDATION_FAILED` if several calls have that name, or if no address follows it.
pub(crate) fn in_call(
    forma: &Forma,
    name: &str,
    flag: &str,
) -> Result<Option<(usize, ObjectAddress)>, ControlError> {
    let all: Vec<Address<'_>> = forma.resources.iter().map(address).collect();
    if !name.contains('/') || is_named(name, &all) {
        return Ok(None);
    }
    let (calls, addresses) = declared_calls(forma);
    let found = split(name, &addresses, &format!("in the forma (`{flag}`)"))?;
    Ok(found.map(|(at, address)| (calls[at], address)))
}

/// The requests of an apply, by the index of their call among the forma's resources.
///
/// # Errors
/// As [`in_call`].
pub(crate) fn requested(
    forma: &Forma,
    decisions: &Decisions,
) -> Result<BTreeMap<usize, Requested>, ControlError> {
    let mut all: BTreeMap<usize, Requested> = BTreeMap::new();
    for name in &forma.selection.replace {
        if let Some((at, address)) = in_call(forma, name, "--replace")? {
            all.entry(at).or_default().replace.push(address.to_string());
        }
    }
    for (name, id) in decisions {
        if let Some((id, (at, address))) = id.as_ref().zip(in_call(forma, name, "--adopt")?) {
            all.entry(at).or_default().import.insert(address.to_string(), id.to_string());
        }
    }
    for (at, addresses) in OnlySelection::from_forma(forma)?.objects {
        let requested = all.entry(at).or_default();
        requested.only = addresses;
        requested.destroy = forma.selection.destroy;
    }
    Ok(all)
}

/// Gives each call its requests.
///
/// # Errors
/// As [`in_call`].
pub(crate) fn apply(forma: &Forma, decisions: &Decisions, desired: &mut Desired) -> Result<(), ControlError> {
    for (at, requested) in requested(forma, decisions)? {
        let mut resources = desired.resources_mut();
        if let Some(resource) = resources.find(|resource| resource.path == forma.resources[at].path) {
            resource.handling.requested = Some(Arc::new(requested));
        }
    }
    Ok(())
}

/// Hands the requests that a plan carries out over to its run. An import that the plan does not show is left to
/// the guard of decisions, since it may be that of an unsaved object.
///
/// # Errors
/// `VALIDATION_FAILED` for a replacement that the plan lacks.
pub(crate) fn hand_over(
    desired: &Desired,
    plan: &mut Plan,
    attachments: &mut PlanAttachments,
) -> Result<(), ControlError> {
    for ((stack, type_name, label), resource) in keyed_resources(desired) {
        let Some(requested) = &resource.handling.requested else { continue };
        let is_own = |step: &Step| step.stack == stack && step.type_name == type_name && step.label == label;
        if requested.is_partial() {
            plan.steps.iter_mut().filter(|step| is_own(step)).for_each(mark_partial);
        }
        let runs = |step: &&Step| {
            matches!(step.action, Action::Create | Action::Update | Action::Replace) && is_own(step)
        };
        let steps: Vec<&Step> = plan.steps.iter().filter(runs).collect();
        let is_planned = |address: &&String| steps.iter().any(|step| replaces(step, address));
        if let Some(address) = requested.replace.iter().find(|address| !is_planned(address)) {
            return Err(ControlError::validation(format!(
                "Cannot replace `{0}/{address}`: the objects of `{0}` cannot be planned yet. Apply the changes of its \
                     target first.",
                resource.label
            )));
        }
        if requested.is_partial() && steps.iter().any(|step| step.action == Action::Replace) {
            let flag = if requested.only.is_empty() { "--exclude" } else { "--only" };
            return Err(ControlError::validation(format!(
                "Cannot select some objects of `{0}`, because the whole call is replaced. Pass `{flag} {0}`.",
                resource.label
            )));
        }
        for step in steps {
            let adopted: Vec<_> =
                GroupChanges::decode(step).adopted().filter_map(ObjectAddress::parse).collect();
            let mut shown = Requested::clone(requested);
            shown
                .import
                .retain(|text, _| ObjectAddress::parse(text).is_some_and(|own| adopted.contains(&own)));
            if shown != Requested::default() {
                attachments.requested.insert(step.id, shown);
            }
        }
    }
    Ok(())
}

/// Whether a group's step ends the objects at an address, or creates them.
fn replaces(step: &Step, address: &str) -> bool {
    let Some(selector) = ObjectAddress::parse(address) else { return false };
    step.action != Action::Update
        || GroupChanges::decode(step).objects.iter().any(|object| {
            (object.action.deletes() || object.action == InnerAction::Create)
                && ObjectAddress::parse(object.address).is_some_and(|own| selector.selects(&own))
        })
}
