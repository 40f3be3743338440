//! Finds the shared targets that a forma replaces.

use crate::records::stacks::origin::Origin;
use formwork_core_model::target::{TargetView, config_path};
use formwork_core_model::{
    Catalog as _, Desired, Diagnostic, Diagnostics, ErrorCode, Path, Row, RowId, TARGET_STACK,
    is_target_stack,
};
use formwork_deploy::shared::targets::replacement::changed_keys;
use formwork_forma_model::{Forma, Target};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::{BTreeMap, BTreeSet};

/// The targets to replace, by label, each with the properties that force the replacement.
pub(crate) type TargetReplacements = BTreeMap<String, Vec<Path>>;

/// The declared targets that must be replaced, because a create-only key of their configuration changes.
///
/// # Errors
/// One for each target whose namespace would change, which would orphan its resources.
pub(crate) fn target_replacements(
    services: &Services,
    forma: &Forma,
    rows: &[Row],
) -> Result<TargetReplacements, ControlError> {
    let mut found = Diagnostics::default();
    let mut replacements = TargetReplacements::new();
    for target in &forma.targets {
        let row = rows.iter().find(|row| row.label.as_str() == target.label.as_str());
        let Some(object) = row.and_then(|row| row.current.as_ref()) else { continue };
        let stored = TargetView::new(&object.sent);
        if let Some(before) = stored.namespace()
            && before != &*target.namespace
        {
            found.push(another_namespace(forma, target, before));
        }
        let before = stored.config().unwrap_or_default();
        let mut fixed = changed_keys(&target.config, &before, &services.key);
        fixed.retain(|key| !may_change(services, target, key));
        if !fixed.is_empty() {
            let paths = fixed.into_iter().map(|key| config_path().key(key)).collect();
            replacements.insert(target.label.to_string(), paths);
        }
    }
    if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(replacements) }
}

/// Warnings for a destroy whose forma points a target at a different location than its resources are in, as happens
/// in a copy of a project. The destroy uses the stored configuration.
///
/// # Errors
/// The same findings, for a project with an id that does not take over.
pub(crate) fn check_destroyed_targets(
    services: &Services,
    forma: &Forma,
    origin: &Origin,
    all: &[(String, Vec<Row>)],
    destroyed: &BTreeSet<RowId>,
) -> Result<Vec<Diagnostic>, ControlError> {
    let Some((_, targets)) = all.iter().find(|(label, _)| label == TARGET_STACK) else {
        return Ok(Vec::new());
    };
    let rows = all.iter().flat_map(|(_, rows)| rows).filter(|row| destroyed.contains(&row.id));
    let used: BTreeSet<&str> = rows.filter_map(|row| Some(row.target()?.as_str())).collect();
    let moved = target_replacements(services, forma, targets).unwrap_or_default();
    let severity = if origin.is_restricted() { Diagnostic::error } else { Diagnostic::warning };
    let mut found = Diagnostics::default();
    for target in forma.targets.iter().filter(|target| used.contains(target.label.as_str())) {
        let Some(key) = moved.get(target.label.as_str()).and_then(|paths| paths.first()) else {
            continue;
        };
        let message = format!(
            "The resources of target `{}` were created with another `{key}` than this forma has, and would be \
             deleted there",
            target.label
        );
        let mut diagnostic = severity(ErrorCode::ImmutableProperty, target.path.clone(), message)
            .refined(ErrorCode::TargetMismatch);
        if origin.is_restricted() {
            diagnostic = diagnostic.hint("destroy with the values that were applied, or pass `--take-over`");
        }
        found.push(diagnostic.at(forma.source_map.place(&target.path)));
    }
    if found.has_errors() {
        let error = ControlError::validation("The forma's target is not the one that was applied.");
        return Err(error.with_diagnostics(found.errors().cloned()));
    }
    Ok(found.warnings().cloned().collect())
}

/// Whether a configuration key can change without replacing the target. If the target has no schema hints, the
/// plugin of its namespace decides.
fn may_change(services: &Services, target: &Target, key: &str) -> bool {
    match &target.config_schema {
        Some(schema) => schema.hints.get(key).is_some_and(|hint| !hint.create_only),
        None => services.catalog.config_may_change(&target.namespace, key),
    }
}

/// Marks the declared targets that must be replaced.
pub(crate) fn mark(desired: &mut Desired, replacements: &TargetReplacements) {
    let targets = desired.stacks.iter_mut().filter(|stack| is_target_stack(&stack.id));
    for target in targets.flat_map(|stack| &mut stack.resources) {
        target.handling.fixed = replacements.get(target.label.as_str()).cloned().unwrap_or_default();
    }
}

/// Drops the targets that turned out to change only their address.
pub(crate) fn still_replaced(mut replacements: TargetReplacements, desired: &Desired) -> TargetReplacements {
    let targets = desired.stacks.iter().filter(|stack| is_target_stack(&stack.id));
    for target in
        targets.flat_map(|stack| &stack.resources).filter(|resource| resource.handling.fixed.is_empty())
    {
        replacements.remove(target.label.as_str());
    }
    replacements
}

fn another_namespace(forma: &Forma, target: &Target, before: &str) -> Diagnostic {
    let message = format!(
        "Cannot change the namespace of target `{}` from `{before}` to `{}`: its resources would be orphaned",
        target.label, target.namespace
    );
    let place = forma.source_map.place(&target.path);
    Diagnostic::error(ErrorCode::ImmutableProperty, target.path.clone(), message)
        .at(place)
        .hint("declare it under another label")
}
