//! Rejects a rotation whose new value a provider would ignore.
//!
//! A provider sends a write-only attribute, such as `password_wo`, only when its version attribute changes too. Otherwise
//! the rotation would succeed and leave the old value in force.

use super::locate;
use super::new_bindings::NewBindings;
use super::rotating::{Rotating, drawn, scheduled};
use crate::planning::FormaPlanInput;
use crate::planning::common::keyed_resources;
use formwork_core_model::{
    Action, Catalog as _, Diagnostic, Diagnostics, ErrorCode, Expr, Json, Path, Plan, Segment, Step,
};
use formwork_deploy::shared::steps::ResourceKey;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeMap;

/// The end of the name of a write-only attribute. The name of its version continues it.
const WRITE_ONLY: &str = "_wo";

/// Rejects a plan in which a provider would not take a drawn value, or a later one of a schedule.
///
/// # Errors
/// `VALIDATION_FAILED`, with the location of each such property.
pub(super) fn check_values_taken(
    input: &FormaPlanInput,
    plan: &Plan,
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    let drawn = drawn(input, plan);
    let scheduled = scheduled(input);
    if drawn.is_empty() && scheduled.is_empty() {
        return Ok(());
    }
    let mut steps: BTreeMap<ResourceKey, Vec<&Step>> = BTreeMap::new();
    for step in &plan.steps {
        steps.entry(step.key()).or_default().push(step);
    }
    let bindings = NewBindings::from_plan(plan, &input.rows);
    let mut found = Diagnostics::default();
    for (key, resource) in keyed_resources(&input.desired) {
        // Only a plugin that plans by itself, as a Terraform provider does, has such attributes.
        if !catalog.abilities_of(&resource.type_name).plans {
            continue;
        }
        let steps = steps.get(&key).map_or(&[][..], Vec::as_slice);
        let paths = |rotating: &Rotating| rotating.get(&key).cloned().unwrap_or_default();
        let mut ignored = paths(&drawn);
        ignored.retain(|path, _| is_ignored(steps, fixed_version(&resource.properties, path)));
        // For a resource that the source declares, check future rotations too.
        if resource.handling.follows.is_none() {
            let mut later = paths(&scheduled);
            later.retain(|path, generator| {
                fixed_version(&resource.properties, path).is_some_and(|(version, _)| {
                    bindings.has(&key, path, generator) || bindings.has(&key, &version, generator)
                })
            });
            ignored.extend(later);
        }
        for (path, generator) in ignored {
            let (full, place) = locate(&input.desired, resource, &path);
            let message = format!(
                "The provider of `{}` would ignore a new value of `{generator}` in `{path}`",
                resource.label
            );
            let hint = match fixed_version(&resource.properties, &path) {
                Some((version, _)) => {
                    format!("bind `{version}` to the generator's `gen.generation`, and apply that")
                }
                None => "give it a value that no rotation changes, or add it to `ignoreChanges`".to_owned(),
            };
            found.push(Diagnostic::error(ErrorCode::InvalidValue, full, message).at(place).hint(hint));
        }
    }
    if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
}

/// Whether the steps of a resource leave a value as it is, whose [`fixed_version`] is given.
fn is_ignored(steps: &[&Step], version: Option<(Path, Json)>) -> bool {
    let is_idle = |step: &&Step| matches!(step.action, Action::NoOp | Action::Record);
    let keeps_version = version.is_some_and(|(path, declared)| {
        let updates = steps.iter().filter(|step| step.action == Action::Update);
        updates
            .filter_map(|step| step.before.as_ref()?.at(&path)?.into_plain())
            .any(|before| before == declared)
    });
    keeps_version || !steps.is_empty() && steps.iter().all(is_idle)
}

/// The path and the value of a literal that is the version of the write-only attribute at or around a path.
fn fixed_version(properties: &Expr, path: &Path) -> Option<(Path, Json)> {
    let segments = path.segments();
    let (depth, name) = segments.iter().enumerate().find_map(|(depth, segment)| match segment {
        Segment::Key(name) if name.ends_with(WRITE_ONLY) => Some((depth, name)),
        _ => None,
    })?;
    let parent: Path = segments[..depth].iter().cloned().collect();
    let prefix = format!("{name}_");
    let members = properties.at(&parent)?.members()?;
    let (version, value) = members.into_iter().find(|(other, _)| other.starts_with(&prefix))?;
    Some((parent.key(version), value.into_plain()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::ExprLeaf;
    use serde_json::json;

    #[test]
    fn only_a_literal_beside_a_write_only_attribute_is_a_fixed_version() {
        let literal = Expr::Plain(
            json!({ "login": { "data_wo": { "key": "x" }, "data_wo_revision": 1 }, "a": 1, "a_b": 2 }),
        );
        assert_eq!(
            fixed_version(&literal, &Path::of(["login", "data_wo", "key"])),
            Some((Path::of(["login", "data_wo_revision"]), json!(1)))
        );
        assert_eq!(fixed_version(&literal, &Path::of(["a"])), None);
        let bound = Expr::object([("password_wo_version".into(), Expr::Leaf(ExprLeaf::KeepPrevious))].into());
        assert_eq!(fixed_version(&bound, &Path::of(["password_wo"])), None);
    }
}
