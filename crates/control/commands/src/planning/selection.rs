//! `--only` and `--replace`: selecting individual resources of a forma.

use super::object_requests;
use super::only::OnlySelection;
use crate::records::address::{Address, find};
use formwork_core_model::{
    Desired, Diagnostic, ErrorCode, Expr, ExprLeaf, Label, Mode, Path, ProjectId, Ref, RefTarget, StackId,
    TypeName, references_in,
};
use formwork_deploy::shared::request::decisions::Decisions;
use formwork_forma_model::{Forma, Resource, Selection, stack_id};
use formwork_services::error::ControlError;
use std::collections::{BTreeSet, HashMap};

/// The indices of the resources that `names` match.
fn named(forma: &Forma, names: &[String], flag: &str) -> Result<BTreeSet<usize>, ControlError> {
    let all: Vec<Address<'_>> = forma.resources.iter().map(object_requests::address).collect();
    names.iter().map(|name| find(name, &all, &format!("in the forma (`{flag}`)"))).collect()
}

/// The indices of the resources that `--replace` names whole.
fn replaced(forma: &Forma) -> Result<BTreeSet<usize>, ControlError> {
    let mut names = Vec::new();
    for name in &forma.selection.replace {
        if object_requests::in_call(forma, name, "--replace")?.is_none() {
            names.push(name.clone());
        }
    }
    named(forma, &names, "--replace")
}

/// The declared resources that `--force=LABEL` names, and the calls with an object to replace or import. The flag's other
/// names are checked against the plan.
pub(crate) fn forced(
    forma: &Forma,
    decisions: &Decisions,
    project: &ProjectId,
) -> BTreeSet<(StackId, Label)> {
    let calls = object_requests::requested(forma, decisions).unwrap_or_default().into_keys();
    let of_objects =
        forma.selection.force.iter().filter_map(|name| object_requests::in_call(forma, name, "").ok()?);
    let calls = calls.chain(of_objects.map(|(at, _)| at));
    let resources = forced_by_name(forma).into_iter().chain(calls).map(|at| &forma.resources[at]);
    resources.map(|resource| (stack_id(project, &resource.stack), resource.label.clone())).collect()
}

/// The indices of the declared resources that `--force=LABEL` names.
pub(crate) fn forced_by_name(forma: &Forma) -> Vec<usize> {
    let names = forma.selection.force.iter();
    names.filter_map(|name| named(forma, std::slice::from_ref(name), "").ok()).flatten().collect()
}

/// Visits the stack, type and label of each resource that a value refers to.
pub(crate) fn referred_by(value: &Expr, visit: &mut dyn FnMut(&str, &TypeName, &Label)) {
    for reference in references_in(value) {
        if let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = &reference.to {
            visit(&stack.name, type_name, label);
        }
    }
}

/// The part of a forma that `--only` selects: the named resources, those of `--replace`, the calls that import an object,
/// and the resources and targets that they depend on. It declares no stack, policy or output, so these stay as they are. `None`
/// without `--only`.
///
/// # Errors
/// `VALIDATION_FAILED` for a name that does not match exactly one resource.
pub(crate) fn narrowed(forma: &Forma, decisions: &Decisions) -> Result<Option<Forma>, ControlError> {
    if forma.selection.only.is_empty() {
        return Ok(None);
    }
    let OnlySelection { whole: named_whole, objects } = OnlySelection::from_forma(forma)?;
    let mut whole = &named_whole | &replaced(forma)?;
    let mut resources = whole.clone();
    resources.extend(object_requests::requested(forma, decisions)?.into_keys());
    let index: HashMap<_, usize> = forma
        .resources
        .iter()
        .enumerate()
        .map(|(at, resource)| ((&*resource.stack, &resource.type_name, &resource.label), at))
        .collect();
    let referred = |value: &Expr, found: &mut Vec<usize>| {
        referred_by(value, &mut |stack, type_name, label| {
            found.extend(index.get(&(stack, type_name, label)).copied());
        });
    };
    let mut targets = BTreeSet::new();
    let mut open: Vec<usize> = resources.iter().copied().collect();
    while let Some(at) = open.pop() {
        let resource = &forma.resources[at];
        let mut found = Vec::new();
        referred(&resource.properties, &mut found);
        for on in &resource.lifecycle.depends_on {
            referred(&Expr::Leaf(ExprLeaf::Ref(Ref::to(on.clone()))), &mut found);
        }
        if targets.insert(&resource.target) {
            let target = forma.targets.iter().filter(|target| target.label == resource.target);
            target.for_each(|target| referred(&target.config, &mut found));
        }
        whole.extend(found.iter().copied());
        open.extend(found.into_iter().filter(|at| resources.insert(*at)));
    }
    // A call that another selected resource depends on is applied whole, since any object may feed its outputs.
    let full_name = |at: usize| object_requests::address(&forma.resources[at]).full();
    let mut only: Vec<String> = named_whole.into_iter().map(full_name).collect();
    for (at, addresses) in objects {
        if whole.contains(&at) {
            only.push(full_name(at));
        } else {
            only.extend(addresses.iter().map(|address| format!("{}/{address}", full_name(at))));
        }
    }
    // The result declares no stacks, so each resource must carry the safeguards that it inherits.
    let with_stack_safeguards = |at: usize| {
        let resource = &forma.resources[at];
        Resource { safeguards: forma.safeguards_of(resource), ..resource.clone() }
    };
    let without_outputs = |part: &formwork_forma_model::Part| {
        let mut part = part.clone();
        part.outputs.clear();
        part
    };
    Ok(Some(Forma {
        resources: resources.into_iter().map(with_stack_safeguards).collect(),
        targets: forma.targets.iter().filter(|target| targets.contains(&target.label)).cloned().collect(),
        defaults: forma.defaults.clone(),
        known_stacks: forma.known_stacks.clone(),
        known_targets: forma.known_targets.clone(),
        selection: Selection { only, ..forma.selection.clone() },
        inputs: forma.inputs.clone(),
        lookups: forma.lookups.clone(),
        parts: forma.parts.iter().map(without_outputs).collect(),
        waiting: forma.waiting.clone(),
        root_states: forma.root_states.clone(),
        package_versions: forma.package_versions.clone(),
        source_map: std::sync::Arc::clone(&forma.source_map),
        ..Forma::default()
    }))
}

/// Marks the resources to replace. With `--only`, undeclared resources are not deleted, and a warning is returned.
///
/// # Errors
/// `VALIDATION_FAILED` for a name that does not match exactly one resource.
pub(crate) fn apply(forma: &Forma, desired: &mut Desired) -> Result<Option<Diagnostic>, ControlError> {
    let replaced: BTreeSet<&Path> =
        replaced(forma)?.into_iter().map(|at| &forma.resources[at].path).collect();
    for resource in desired.resources_mut() {
        if replaced.contains(&resource.path) {
            formwork_planner::request_replacement(&mut resource.handling);
        }
    }
    if forma.selection.only.is_empty() {
        return Ok(None);
    }
    for stack in &mut desired.stacks {
        stack.mode = Mode::Patch;
    }
    if forma.selection.destroy {
        let message = "This plan destroys only the selected objects and those that depend on them";
        let warning = partial_plan(message.to_owned(), "--only");
        return Ok(Some(warning.hint("remove them from the code too, or the next apply creates them again")));
    }
    let message = "This plan covers only the selected resources and what they depend on";
    Ok(Some(partial_plan(message.to_owned(), "--only")))
}

/// The warning that a flag has narrowed a plan.
pub(crate) fn partial_plan(message: String, flag: &str) -> Diagnostic {
    Diagnostic::warning(ErrorCode::DependentNotDeclared, Path::root(), message)
        .refined(ErrorCode::PartialPlan)
        .hint(format!("apply without `{flag}` to bring the rest up to date"))
}
