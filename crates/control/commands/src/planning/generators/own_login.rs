//! Rejects a rotation that would lock a target out. A target that logs in with a generated password switches to the new
//! one as soon as it is generated, so it cannot log in to set that password.

use super::locate;
use super::new_bindings::NewBindings;
use super::rotating::{Rotating, drawn, generator_of, scheduled};
use crate::planning::FormaPlanInput;
use crate::planning::common::keyed_resources;
use crate::records::from_rows::expression;
use formwork_core_model::{
    Diagnostic, Diagnostics, ErrorCode, Expr, Label, Plan, StackId, is_target_stack, references_in,
};
use formwork_forma_model::extract::from_stored;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

/// Rejects a plan in which a resource gets a drawn or scheduled value through a target that has that value too.
///
/// # Errors
/// `VALIDATION_FAILED`, with the location of each such property.
pub(super) fn check_no_lockout(input: &FormaPlanInput, plan: &Plan) -> Result<(), ControlError> {
    // Check this plan's rotations for all resources, and future rotations only for those that are
    // declared.
    for (rotating, rotates_in_plan) in [(drawn(input, plan), true), (scheduled(input), false)] {
        if rotating.is_empty() {
            continue;
        }
        let logins = logins(input, &rotating);
        let bindings = NewBindings::from_plan(plan, &input.rows);
        let mut found = Diagnostics::default();
        for (key, resource) in keyed_resources(&input.desired) {
            if !rotates_in_plan && resource.handling.follows.is_some() {
                continue;
            }
            let Some(target) = &resource.target else { continue };
            let Some(generators) = logins.get(target.as_str()) else { continue };
            let paths = rotating.get(&key).into_iter().flatten();
            for (path, generator) in paths.filter(|(_, generator)| generators.contains(generator)) {
                let is_new = bindings.has(&key, path, generator) || bindings.changes_target(target.as_str());
                if !rotates_in_plan && !is_new {
                    continue;
                }
                let (full, place) = locate(&input.desired, resource, path);
                let message = format!(
                    "A rotation of `{generator}` could not update `{}.{path}`: its target `{target}` logs in with the same value",
                    resource.label
                );
                let error = Diagnostic::error(ErrorCode::InvalidValue, full, message).at(place);
                found.push(error.hint("give the resource a target with other credentials"));
            }
        }
        if found.has_errors() {
            return Err(ControlError::invalid_template(&found));
        }
    }
    Ok(())
}

/// The generators whose values each target has: by its declaration, or else by its row.
fn logins<'a>(input: &'a FormaPlanInput, rotating: &Rotating) -> BTreeMap<&'a str, Vec<Label>> {
    let generators = |stack: &StackId, properties: &Expr| -> Vec<Label> {
        references_in(properties).filter_map(|reference| generator_of(rotating, stack, reference)).collect()
    };
    let mut logins = BTreeMap::new();
    for row in input.rows.iter().filter(|row| is_target_stack(&row.stack)) {
        if let Some(object) = &row.current {
            logins
                .insert(row.label.as_str(), generators(&row.stack, &expression(&from_stored(&object.sent))));
        }
    }
    for stack in input.desired.stacks.iter().filter(|stack| is_target_stack(&stack.id)) {
        for target in &stack.resources {
            logins.insert(target.label.as_str(), generators(&stack.id, &target.properties));
        }
    }
    logins
}
