//! The properties that a template has stopped declaring.
//!
//! A plugin's resource loses them, as in a forma: a role that is not declared a superuser must not stay one. The platform's
//! types and custom types keep them, as their API specifies.

use crate::TypeCatalog;
use formwork_core_model::{Catalog as _, Desired, Object, Ownership, Path, ResourceDesired, Row};
use std::collections::HashMap;

/// Makes the plan remove the properties that were sent to the resources of plugins and are not declared.
pub(super) fn mark_for_removal(desired: &mut Desired, rows: &[Row], catalog: &TypeCatalog) {
    let objects: HashMap<_, _> =
        rows.iter().filter_map(|row| Some((&row.label, row.current.as_ref()?))).collect();
    for resource in desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources) {
        let object = std::iter::once(&resource.label)
            .chain(&resource.alias)
            .find_map(|label| objects.get(label))
            .copied();
        if object.is_some_and(|object| drops_properties(resource, object, catalog)) {
            resource.handling.ownership = Some(Ownership::Full);
        }
    }
}

/// Whether a declaration lacks properties that were sent, and all of them can be removed in place.
fn drops_properties(resource: &ResourceDesired, object: &Object, catalog: &TypeCatalog) -> bool {
    let Some(rules) = catalog.get(&resource.type_name) else { return false };
    // A provider that plans decides for itself.
    if rules.target_namespace().is_none() || rules.abilities().plans || object.type_name != resource.type_name
    {
        return false;
    }
    // Until its first update, an imported object counts all of its live properties as sent.
    if resource.import.is_some() && object.sent == object.echo {
        return false;
    }
    let mut drops = false;
    for (name, property) in &rules.schema().properties {
        let path = Path::of([name]);
        if !property.hint.has_provider_default
            && resource.properties.at(&path).is_none()
            && object.sent.at(&path).is_some()
        {
            // An omission must never replace an object.
            if property.hint.create_only {
                return false;
            }
            drops = true;
        }
    }
    drops
}
