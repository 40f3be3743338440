//! Finds the parts of stacks that a plan changes, for a comparison with later confirmations.

use super::changes::PlanChange;
use super::details::ShownAction;
use crate::shared::history::confirmations::PartsByStack;
use formwork_core_model::{Plan, StackId, is_target_stack};
use formwork_services::services::Services;
use std::collections::BTreeMap;

/// The parts of stacks that a plan changes. Its creates do not count, since they undo nothing.
pub fn changed_parts(services: &Services, plan: &Plan, changes: &[PlanChange]) -> PartsByStack {
    let mut parts = PartsByStack::new();
    // A formation has no confirmations: each of its deploys is an operation.
    if plan.stacks.iter().any(|stack| !services.conventions.shares_targets(&stack.id)) {
        return parts;
    }
    let names: BTreeMap<&StackId, &str> =
        plan.stacks.iter().map(|stack| (&stack.id, &*stack.key.name)).collect();
    let mut changes_targets = false;
    for change in changes {
        let action = &change.details.shown_action;
        if *action == ShownAction::Create || action.is_unchanged() {
            continue;
        }
        for step in change.details.steps.iter().filter_map(|id| plan.step(*id)) {
            if is_target_stack(&step.stack) {
                changes_targets = true;
                continue;
            }
            // A move counts as a change of the stack that the resource leaves.
            let source = step.move_source().and_then(|source| source.stack);
            let Some(name) = source.or(names.get(&step.stack).copied()) else { continue };
            let of_stack = parts.entry(name.to_owned()).or_default();
            if let Some(row) = step.row.existing() {
                of_stack.rows.insert(row.clone());
            } else {
                // An import has no row yet, and may overwrite an object that the later source leaves alone.
                of_stack.settings = true;
            }
        }
    }
    // A change of a target counts against the settings of the plan's stacks, or else of the stack of targets.
    let has_own_stack = plan.stacks.iter().any(|stack| !is_target_stack(&stack.id));
    for stack in plan.stacks.iter().filter(|stack| !has_own_stack || !is_target_stack(&stack.id)) {
        if changes_targets || stack.metadata.is_some() {
            parts.entry(stack.key.name.to_string()).or_default().settings = true;
        }
    }
    parts
}
