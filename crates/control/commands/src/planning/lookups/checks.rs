//! Checks the lookups that a forma was evaluated with against its caller and its plan.

use super::{failed, too_early};
use crate::records::stacks::stack_labels;
use formwork_core_model::{
    Action, Expr, Json, Patch, Plan, ProjectId, Ref, RefPath, RefTarget, Step, references_in,
};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Effects};
use formwork_forma_model::{Forma, Lookup, LookupKind, stack_id, wire};
use formwork_services::error::ControlError;

/// Decodes the references that a lookup's answer depends on, as one list.
fn referred(lookup: &Lookup, project: &ProjectId) -> Expr {
    wire::read_value(Json::Array(lookup.references.clone()), project).unwrap_or_default()
}

/// Authorises the lookups of a forma again, so that they count for whoever applies its plan file. Rejects one that reads
/// the outputs of the forma's own stack: each apply would see those of the apply before.
///
/// # Errors
/// `FORBIDDEN`, `VALIDATION_FAILED`.
pub(crate) async fn cover(caller: &AuthorisedCaller, forma: &Forma) -> Result<(), ControlError> {
    // Plans and stacks record a forma's lookups in the clear.
    let mut all = forma.lookups.iter().chain(forma.parts.iter().flat_map(|part| &part.lookups));
    if let Some(lookup) = all.find(|lookup| Lookup::names_values(&lookup.name)) {
        return Err(failed(lookup, "only charts read it", "use a reference (`.res`)"));
    }
    if forma.lookups.is_empty() {
        return Ok(());
    }
    let excess = if forma.is_merged() {
        forma.parts.iter().find_map(|part| Lookup::excess(&part.lookups))
    } else {
        Lookup::excess(&forma.lookups)
    };
    if let Some(excess) = excess {
        return Err(ControlError::validation(format!("Too many lookups: {excess}.")));
    }
    let stacks = stack_labels(forma);
    let reads_own_stack = |lookup: &Lookup| {
        let is_former = forma.stacks.iter().any(|stack| stack.alias.as_deref() == Some(lookup.name.as_str()));
        // Another file of a merged forma may look it up, and gets its planned outputs.
        is_former || stacks.contains(&lookup.name) && forma.lookups_of(&lookup.name).contains(lookup)
    };
    let mut effects = Effects::default();
    // A lookup of a target's capabilities needs no check: the resources that it is made for use that target anyway.
    for lookup in forma.lookups.iter().filter(|lookup| !lookup.is_of_capabilities()) {
        if lookup.kind == LookupKind::Stack {
            if reads_own_stack(lookup) {
                let hint =
                    "use references (`.res`) within one forma, or apply that stack from a forma of its own";
                return Err(too_early(lookup, "this forma changes that stack", hint));
            }
            effects.add(Effect::Refer(lookup.name.clone()));
        }
        effects.add_use(lookup.target.as_deref().unwrap_or_default());
    }
    caller.authorise(effects).await
}

/// Rejects a plan that changes a value which one of the forma's lookups was made with. `--only` is the way to change it.
///
/// # Errors
/// `VALIDATION_FAILED`.
pub(crate) fn check_undisturbed(forma: &Forma, plan: &Plan) -> Result<(), ControlError> {
    if !forma.selection.only.is_empty() {
        return Ok(());
    }
    for lookup in &forma.lookups {
        for reference in references_in(&referred(lookup, &plan.project)) {
            let RefTarget::Resource { stack: Some(key), label, .. } = &reference.to else { continue };
            let stack = stack_id(&plan.project, &key.name);
            if plan
                .steps
                .iter()
                .any(|step| step.label == *label && step.stack == stack && changes(step, reference))
            {
                let why = format!("it depends on `{reference}`, which this plan changes");
                let hint = format!("apply with `--only {label}` first, and then apply the whole forma");
                return Err(too_early(lookup, &why, &hint));
            }
        }
    }
    Ok(())
}

/// Whether a step changes the value that a reference reads from its resource.
fn changes(step: &Step, reference: &Ref) -> bool {
    if matches!(&reference.to, RefTarget::Resource { type_name: Some(name), .. } if *name != step.type_name) {
        return false;
    }
    match (&step.action, &step.patch, &reference.path) {
        (Action::Create | Action::Replace | Action::Delete { .. }, ..) => true,
        (Action::Update, Patch::Final(patch), RefPath::Property(path)) => {
            patch.iter().any(|change| change.path.segments().first() == path.segments().first())
        }
        _ => false,
    }
}
