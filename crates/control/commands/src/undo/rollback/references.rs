//! Rejects a rollback after which a resource would refer to one that does not exist.

use crate::planning::FormaPlanInput;
use formwork_core_model::{Diagnostic, ErrorCode, Path, RefTarget, StackDesired};
use formwork_deploy::authorise::each_ref;
use formwork_forma_model::stack_id;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

/// Checks the references of a rollback's stack, which is the first of `input`.
///
/// # Errors
/// `VALIDATION_FAILED`, with a diagnostic for each missing resource.
pub(super) fn check_references(input: &FormaPlanInput) -> Result<(), ControlError> {
    let Some(StackDesired { id, resources, .. }) = input.desired.stacks.first() else { return Ok(()) };
    let others = input.rows.iter().filter(|row| row.stack != *id && row.current.is_some());
    let mut existing: BTreeSet<_> = others.map(|row| (&row.stack, &row.type_name, &row.label)).collect();
    existing.extend(resources.iter().map(|resource| (id, &resource.type_name, &resource.label)));
    let mut refusals = Vec::new();
    for resource in resources {
        let mut referred: Vec<RefTarget> = resource.dependencies().map(|(on, _)| on).collect();
        resource.properties.for_each_leaf(&mut |_, leaf| {
            each_ref(leaf, &mut |reference| {
                if !referred.contains(&reference.to) {
                    referred.push(reference.to.clone());
                }
            });
        });
        for target in &referred {
            let RefTarget::Resource { stack: Some(key), type_name: Some(type_name), label } = target else {
                continue;
            };
            let stack = stack_id(&key.project, &key.name);
            if existing.contains(&(&stack, type_name, label)) {
                continue;
            }
            let own = &resource.label;
            let hint = if resource.handling.follows.is_some() {
                format!("keep that too, with `--exclude {}`, or roll both back", shell_word(label.as_str()))
            } else {
                format!(
                    "leave it as it is with `--exclude {}`, or restore `{label}`",
                    shell_word(own.as_str())
                )
            };
            let message = format!(
                "`{own}` would refer to `{}/{label}`, which does not exist after this rollback",
                key.name
            );
            let error =
                Diagnostic::error(ErrorCode::InvalidValue, Path::of(["resources", own.as_str()]), message);
            refusals.push(error.refined(ErrorCode::CannotRollBack).hint(hint));
        }
    }
    if refusals.is_empty() { Ok(()) } else { Err(super::cannot_roll_back(refusals)) }
}
