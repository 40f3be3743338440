//! Finds the changes of an object outside its declaration, and those of them that a step reverts.

use formwork_core_model::group::{GroupChanges, RESOURCES, inner_path, is_group};
use formwork_core_model::{Catalog as _, DriftedProperty, Observation, Patch, PatchOp, Path, Row, Step};
use formwork_planner::{IgnoredChanges, UndeclaredChanges};
use formwork_services::services::Services;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The properties outside the declaration that a step reverts, each with the edits that would keep it.
pub(crate) fn reverted_drift(
    services: &Services,
    step: &Step,
    row: &Row,
    seen: &Observation,
) -> Vec<DriftedProperty> {
    let (Patch::Final(patch), Some(declared)) = (&step.patch, &step.after) else { return Vec::new() };
    undeclared_drift(services, row, seen, |changes| {
        changes.reverted_by(&under_old_addresses(step, patch), declared)
    })
    .unwrap_or_default()
}

/// Inspects the changes outside a row's declaration; `None` if there are none, or its provider does not plan.
pub(crate) fn undeclared_drift<T>(
    services: &Services,
    row: &Row,
    seen: &Observation,
    inspect: impl FnOnce(&UndeclaredChanges<'_>) -> T,
) -> Option<T> {
    let (Some(object), Observation::Present { properties, .. }) = (&row.current, seen) else {
        return None;
    };
    let rules = services.catalog.get(&object.type_name).filter(|rules| rules.abilities().plans)?;
    let is_group = is_group(&object.type_name, rules.abilities());
    // A group's unfinished run changes its objects.
    if is_group && row.intent.is_some() {
        return None;
    }
    let ignored = IgnoredChanges::from_metadata(row.declared_metadata());
    let quiet = ignored.map(|ignored| ignored.as_answered(Some(&**rules.schema()), properties, &object.echo));
    let properties = quiet.as_ref().unwrap_or(properties);
    let changes = if is_group {
        UndeclaredChanges::of_group(object, properties)?
    } else {
        UndeclaredChanges::new(rules.schema(), rules.capabilities(), object, properties)?
    };
    Some(inspect(&changes))
}

/// A step's patch with the addresses that the objects of its group have before it, and under which they were read.
fn under_old_addresses<'p>(step: &Step, patch: &'p [PatchOp]) -> Cow<'p, [PatchOp]> {
    let objects = GroupChanges::decode(step).objects;
    let moved: BTreeMap<&str, &str> =
        objects.iter().filter_map(|object| Some((object.address, object.moved_from?))).collect();
    if moved.is_empty() {
        return Cow::Borrowed(patch);
    }
    let old_path = |path: &Path| {
        let (address, rest) = inner_path(path)?;
        Some(Path::of([RESOURCES, *moved.get(address)?]).join(&rest.iter().cloned().collect::<Path>()))
    };
    let renamed = |change: &PatchOp| PatchOp {
        path: old_path(&change.path).unwrap_or_else(|| change.path.clone()),
        ..change.clone()
    };
    patch.iter().map(renamed).collect()
}
