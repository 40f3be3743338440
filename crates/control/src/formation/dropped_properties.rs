//! The properties that a template has stopped declaring.
//!
//! A plugin's resource loses them, as in a forma: a role that is not declared a superuser must not stay one. The platform's
//! types and custom types keep them, as their API specifies.
//!
//! Only what the last deployed template declared is removed. An object may have been sent more: earlier releases kept
//! every omitted property, and an import counts all live ones as sent.

use crate::{ControlError, TypeCatalog};
use formwork_core_model::{
    Catalog as _, Desired, Diagnostic, DiagnosticCode, Diagnostics, Json, Ownership, Path, ResourceDesired,
    Row,
};
use std::collections::HashMap;

/// The properties that were sent to an object and are not declared.
#[derive(Default)]
struct Omitted {
    /// Those that this template drops, and that an update can remove.
    dropped: Vec<String>,
    /// The others, which must stay.
    staying: Vec<String>,
}

/// Makes the plan remove the properties of plugins' resources that the `previous` template declared and this one omits.
///
/// # Errors
/// `VALIDATION_FAILED` if an update would then remove another property too.
pub(super) fn mark_for_removal(
    desired: &mut Desired,
    previous: &Json,
    rows: &[Row],
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    let rows: HashMap<_, _> =
        rows.iter().filter(|row| row.current.is_some()).map(|row| (&row.label, row)).collect();
    let mut found = Diagnostics::default();
    for resource in desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources) {
        let mut labels = std::iter::once(&resource.label).chain(&resource.alias);
        let Some(row) = labels.find_map(|label| rows.get(label).copied()) else { continue };
        let Omitted { dropped, staying } = omitted(resource, previous, row, catalog);
        match (dropped.first(), staying.first()) {
            (None, _) => {}
            (Some(_), None) => resource.handling.ownership = Some(Ownership::Full),
            (Some(dropped), Some(staying)) => {
                let message = format!(
                    "Cannot remove `{dropped}` from `{}` without `{staying}`, which is omitted too",
                    resource.label
                );
                let error = Diagnostic::error(
                    DiagnosticCode::MissingProperty,
                    resource.path.clone(),
                    message,
                )
                .at(desired.source_map.place(&resource.path))
                .hint(format!(
                    "declare `{dropped}` with the value that it should have, or declare `{staying}` again"
                ));
                found.push(error);
            }
        }
    }
    if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
}

fn omitted(resource: &ResourceDesired, previous: &Json, row: &Row, catalog: &TypeCatalog) -> Omitted {
    let mut omitted = Omitted::default();
    let (Some(rules), Some(object)) = (catalog.get(&resource.type_name), &row.current) else {
        return omitted;
    };
    // A provider that plans decides for itself.
    if rules.target_namespace().is_none() || rules.abilities().plans || object.type_name != resource.type_name
    {
        return omitted;
    }
    let declared_before = &previous["resources"][row.label.as_str()]["properties"];
    for (name, property) in &rules.schema().properties {
        let path = Path::of([name]);
        if property.hint.has_provider_default
            || resource.properties.at(&path).is_some()
            || object.sent.at(&path).is_none()
        {
            continue;
        }
        // An omission must never replace an object.
        if declared_before.get(&**name).is_some() && !property.hint.create_only {
            omitted.dropped.push(name.to_string());
        } else {
            omitted.staying.push(name.to_string());
        }
    }
    omitted
}
