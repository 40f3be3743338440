//! Compares the plan that a source has now with an approved one.
//!
//! Their hashes cannot be compared. A hash also covers file names, line numbers and the resources that stay as they
//! are, and a merge changes those.

use super::changes_state;
use formwork_core_model::group::is_declaration;
use formwork_core_model::{Action, Digest, InstanceKey, Json, Patch, PatchOp, Plan, Step, digest_of};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The stack, the type and the label of a resource.
type Address<'p> = (&'p str, &'p str, &'p str);

/// Describes the first difference in the steps of two plans, or in their response to a failure. It names no value.
pub fn first_difference(approved: &Plan, planned: &Plan) -> Option<String> {
    let approved_steps = steps_by_resource(approved);
    let planned_steps = steps_by_resource(planned);
    let addresses: BTreeSet<&Address<'_>> = approved_steps.keys().chain(planned_steps.keys()).collect();
    for address in addresses {
        let (_, _, label) = address;
        match (approved_steps.get(address), planned_steps.get(address)) {
            (Some(old), Some(new)) => {
                let old = old.iter().map(|step| effect(approved, step));
                if !old.eq(new.iter().map(|step| effect(planned, step))) {
                    return Some(format!("it changes `{label}` in another way"));
                }
            }
            (Some(_), None) => return Some(format!("it does not change `{label}`")),
            (None, _) => return Some(format!("it also changes `{label}`")),
        }
    }
    for old in &approved.stacks {
        let Some(new) = planned.stacks.iter().find(|stack| stack.id == old.id) else { continue };
        if old.on_failure != new.on_failure || approved.restore != planned.restore {
            return Some("it has another `--on-failure`".to_owned());
        }
        if json!(old.outputs) != json!(new.outputs) {
            return Some("it has other outputs".to_owned());
        }
    }
    None
}

/// A digest that two plans share if their steps have the same effects; `None` for a plan that has no such step.
pub fn digest_of_steps(plan: &Plan, key: &InstanceKey) -> Option<Digest> {
    let mut effects = Vec::new();
    for (address, steps) in steps_by_resource(plan) {
        effects.extend(steps.into_iter().map(|step| json!([address, effect(plan, step)])));
    }
    (!effects.is_empty()).then(|| digest_of(key, &Json::Array(effects)))
}

/// Groups the steps that change the state or read a data source by their resource.
fn steps_by_resource(plan: &Plan) -> BTreeMap<Address<'_>, Vec<&Step>> {
    let mut steps: BTreeMap<Address<'_>, Vec<&Step>> = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| changes_state(step) || is_data_read(plan, step)) {
        let address = (step.stack.as_str(), step.type_name.as_str(), step.label.as_str());
        steps.entry(address).or_default().push(step);
    }
    steps
}

/// Whether a step reads a data source during the apply. Its arguments then decide values that the plan does not show.
fn is_data_read(plan: &Plan, step: &Step) -> bool {
    step.action == Action::Read && plan.is_data_source(&step.type_name)
}

/// A step's effect as JSON, without its position in the source or the plan. Secrets appear as their keyed digests.
///
/// The state that it starts from is left out, since the run of the approved plan checks that.
fn effect(plan: &Plan, step: &Step) -> Json {
    let mut effect = json!({
        "action": step.action,
        "inputs": step.whole_inputs(),
        "target": step.target.name,
        "undo": step.undo,
        "deletion_policy": step.deletion_policy,
        "metadata": step.metadata,
        "ownership": plan.ownership(step),
        "hooks": step.hooks,
        "provider": plan.types.get(&step.type_name).and_then(|pinned| pinned.provider_version.as_deref()),
    });
    // A data source may give a target a new token at each read. Any value that reaches an object is in that object's
    // step.
    if !plan.kind_of(&step.type_name).only_passes_values() {
        effect["after"] = json!(step.after);
        effect["patch"] = match &step.patch {
            Patch::Final(changes) => {
                let effective = changes.iter().filter(|change| !is_declaration(&change.path));
                effective.map(|change| json!(PatchOp { place: None, ..change.clone() })).collect()
            }
            other => json!(other),
        };
    }
    effect
}
