//! Matches a user's `--adopt` and `--discard` decisions to the steps of a plan.
//!
//! After an interrupted create, it may be unknown whether the object exists. The next plan has a `resolve` step for it.

use formwork_core_model::group::is_module_call;
use formwork_core_model::{Action, NativeId, Plan, Row, Step, StepId};
use formwork_engine_core::{decision_names, is_decidable};
use formwork_services::error::ControlError;
use indexmap::IndexMap;
use std::collections::{BTreeMap, BTreeSet};

/// For each resource whose create has an unknown outcome: the object that it created, or `None` if it created
/// none. A key is `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.
pub type Decisions = IndexMap<String, Option<NativeId>>;

/// The `resolve` steps that the decisions name, each with the object to adopt, or `None` to discard.
///
/// # Errors
/// `VALIDATION_FAILED` if a name does not match exactly one create with an unknown outcome.
pub(crate) fn decided_steps(
    plan: &Plan,
    rows: &[Row],
    decisions: &Decisions,
) -> Result<BTreeMap<StepId, Option<NativeId>>, ControlError> {
    let mut steps = BTreeMap::new();
    for (name, adopt) in decisions {
        let step = named_step(plan, name, |step| has_decidable_create(plan, step, rows))?;
        if steps.insert(step.id, adopt.clone()).is_some() {
            return Err(ControlError::validation(format!("'{}' has more than one decision.", step.label)));
        }
    }
    Ok(steps)
}

/// The objects that decisions ask a `resolve` step to adopt.
pub(crate) fn adopted_by<'d>(
    plan: &Plan,
    step: &Step,
    decisions: &'d Decisions,
) -> impl Iterator<Item = &'d NativeId> + use<'d> {
    decision_names(plan, step).into_iter().filter_map(|name| decisions.get(&name)?.as_ref())
}

/// The one `resolve` step that a decision's name matches.
fn named_step<'p>(
    plan: &'p Plan,
    name: &str,
    may_decide: impl Fn(&Step) -> bool,
) -> Result<&'p Step, ControlError> {
    let open = plan.steps.iter().filter(|step| step.action == Action::Resolve && may_decide(step));
    let named: Vec<_> =
        open.filter(|step| decision_names(plan, step).iter().any(|candidate| candidate == name)).collect();
    match named[..] {
        [step] => Ok(step),
        [] => Err(ControlError::validation(without_call(plan, name).unwrap_or_else(|| {
            format!("'{name}' needs no decision: it has no create whose outcome is unknown.")
        }))),
        _ => {
            let full_name = |step: &&Step| {
                let [.., full] = decision_names(plan, step);
                full
            };
            let names: Vec<String> = named.iter().map(full_name).collect();
            Err(ControlError::validation(format!(
                "'{name}' names several creates whose outcome is unknown. Use one of: {}.",
                names.join(", ")
            )))
        }
    }
}

/// The error for a name that seems to be the address of an object, without the module call that has it.
fn without_call(plan: &Plan, name: &str) -> Option<String> {
    let is_address = name.split('[').next().is_some_and(|start| start.contains('.') && !start.contains('/'));
    if !is_address || plan.steps.iter().any(|step| step.label.as_str() == name) {
        return None;
    }
    let calls = plan.steps.iter().filter(|step| is_module_call(&step.type_name));
    let labels: BTreeSet<&str> = calls.map(|step| step.label.as_str()).collect();
    let call = if labels.len() > 1 { "CALL" } else { labels.first().copied()? };
    Some(format!(
        "'{name}' is not a resource. Name an object of a module or a root with its call, as in '{call}/{name}'."
    ))
}

/// Whether a row has an interrupted create that the user may decide.
fn has_decidable_create(plan: &Plan, step: &Step, rows: &[Row]) -> bool {
    let intent = step.row_in(rows).and_then(|row| row.intent.as_ref());
    intent.is_some_and(|intent| is_decidable(plan, intent))
}
