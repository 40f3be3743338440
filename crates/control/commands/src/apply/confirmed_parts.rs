//! Finds the rows and settings that an apply [confirms](formwork_deploy::shared::history::confirmations). An apply that has nothing to
//! change confirms that the parts which it declares match its source.

use super::ApplyForma;
use crate::records::stacks::stack_labels;
use formwork_core_model::{Mode, Plan, StackId, TARGET_STACK, is_target_stack};
use formwork_deploy::shared::history::confirmations::PartsByStack;
use formwork_forma_model::Stack;
use std::collections::BTreeMap;

/// The parts that a request declares. A patch, `--only` and `--exclude` say nothing about the resources that they leave
/// out, and a file with only a stack's policies says nothing about any.
pub(crate) fn by_stack(request: &ApplyForma, plan: &Plan) -> PartsByStack {
    let forma = &request.forma;
    let declares_stacks = forma.selection.only.is_empty();
    let is_reconcile = declares_stacks && request.mode == Mode::Reconcile;
    let is_whole = is_reconcile && !forma.leaves_out();
    let own = plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id));
    let names: BTreeMap<&StackId, &str> = own.map(|stack| (&stack.id, &*stack.key.name)).collect();
    let mut parts = PartsByStack::new();
    for step in &plan.steps {
        let (Some(name), Some(row)) = (names.get(&step.stack), step.row.existing()) else { continue };
        let of_stack = parts.entry((*name).to_owned()).or_default();
        if is_whole {
            of_stack.all_rows = true;
        } else {
            of_stack.rows.insert(row.clone());
        }
    }
    // A reconcile confirms the settings of all its stacks; a patch only where it declares some.
    let mut with_settings = Vec::new();
    if is_reconcile {
        with_settings.extend(stack_labels(forma));
    } else if declares_stacks {
        let patched = forma.stacks.iter().filter(|stack| has_settings(stack));
        with_settings.extend(patched.map(|stack| stack.label.to_string()));
    }
    if forma.resources.is_empty() && !(forma.targets.is_empty() && forma.policies.is_empty()) {
        with_settings.push(TARGET_STACK.to_owned());
    }
    for name in with_settings {
        parts.entry(name).or_default().settings = true;
    }
    parts
}

/// Whether a stack declares a description, a policy, a safeguard or an output.
fn has_settings(stack: &Stack) -> bool {
    stack.description.is_some()
        || stack.policies.as_ref().is_some_and(|policies| !policies.is_empty())
        || !stack.safeguards.is_unset()
        || !stack.outputs.is_empty()
}
