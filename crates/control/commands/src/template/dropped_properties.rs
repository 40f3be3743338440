//! The properties that a template has stopped declaring.
//!
//! A plugin's resource loses them, as in a forma: a role that is not declared a superuser must not stay one. The platform's
//! types and custom types keep them, as their API specifies.
//!
//! Only what the last successful deploy or a later one declared is removed. An object may have been sent more: earlier
//! releases kept every omitted property, and an import counts all live ones as sent.

use crate::records::formations::FormationRecord;
use crate::records::formations::declared_properties::DeclaredProperties;
use formwork_core_model::{
    Catalog as _, Desired, Diagnostic, Diagnostics, ErrorCode, Json, Observation, Ownership, Path,
    ResourceDesired, Row, RowId,
};
use formwork_deploy::shared::secrets::kept_write_only::{keep_present, undeclared_write_only};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, BTreeSet};

/// The earlier declarations of a template's resources.
pub(super) struct EarlierDeclarations<'a> {
    /// The stored template.
    pub(crate) template: &'a Json,
    pub(super) declared: &'a DeclaredProperties,
    /// The row of each resource of the new template, in their order.
    pub(crate) rows: Vec<Option<&'a Row>>,
}

impl<'a> EarlierDeclarations<'a> {
    /// `matched` has the index of each resource's row.
    pub(super) fn new(
        record: &'a FormationRecord,
        template: &'a Json,
        matched: Vec<Option<usize>>,
        rows: &'a [Row],
    ) -> Self {
        let rows = matched.into_iter().map(|row| row.map(|row| &rows[row])).collect();
        Self { template, declared: &record.doc.declared_properties, rows }
    }

    /// Whether the stored template or a later, failed deploy has declared a property of a row.
    pub(super) fn declares(&self, row: &Row, name: &str) -> bool {
        self.declared.has(self.template, row, name)
    }
}

/// The write-only secrets that a deploy keeps, although its template lacks them.
#[derive(Default)]
pub(super) struct KeptSecrets {
    pub(crate) names: BTreeMap<RowId, BTreeSet<String>>,
    pub(super) warnings: Vec<Diagnostic>,
}

/// The properties that were sent to an object and are not declared.
#[derive(Default)]
struct Omitted {
    /// Those that this template drops, and that an update can remove.
    dropped: Vec<String>,
    /// The others, which must stay.
    staying: Vec<String>,
}

/// Keeps a revision or the stored template from removing the write-only secrets of plugins' resources.
pub(super) fn keep_write_only(
    desired: &mut Desired,
    earlier: &EarlierDeclarations<'_>,
    observed: &BTreeMap<RowId, Observation>,
    catalog: &TypeCatalog,
) -> KeptSecrets {
    let mut kept = KeptSecrets::default();
    for (resource, row) in desired.resources_mut().zip(&earlier.rows) {
        let Some(row) = row else { continue };
        let (Some(rules), Some(object)) = (catalog.get(&resource.type_name), &row.current) else { continue };
        let is_gone = matches!(observed.get(&row.id), Some(Observation::Gone { .. }));
        if is_gone || rules.target_namespace().is_none() || object.type_name != resource.type_name {
            continue;
        }
        let contents = catalog.hints().contents(&resource.type_name);
        let mut names = undeclared_write_only(&resource.properties, &object.sent, &*rules, contents);
        names.retain(|name| earlier.declares(row, name));
        keep_present(&mut resource.properties, &names);
        for name in names {
            let message =
                format!("The secret `{}.{name}` is not removed: it keeps its present value", resource.label);
            let warning =
                Diagnostic::warning(ErrorCode::SecretUnavailableDiagnostic, resource.path.clone(), message);
            kept.warnings.push(warning.hint("to remove it, deploy a template without it"));
            kept.names.entry(row.id.clone()).or_default().insert(name.to_string());
        }
    }
    kept
}

/// Makes the plan remove the properties of plugins' resources that were declared earlier, and that this template omits.
///
/// # Errors
/// `VALIDATION_FAILED` if an update would then remove another property too.
pub(super) fn mark_for_removal(
    desired: &mut Desired,
    earlier: &EarlierDeclarations<'_>,
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    let mut found = Diagnostics::default();
    let resources = desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources);
    for (resource, row) in resources.zip(&earlier.rows) {
        let Some(row) = row else { continue };
        let Omitted { dropped, staying } = omitted(resource, earlier, row, catalog);
        // Full ownership removes every omitted property, so it is safe only if none must stay.
        match (dropped.first(), staying.first()) {
            (None, _) => {}
            (Some(_), None) => resource.handling.ownership = Some(Ownership::Full),
            (Some(dropped), Some(staying)) => {
                let message = format!(
                    "Cannot remove `{dropped}` from `{}` without `{staying}`, which is omitted too",
                    resource.label
                );
                let error = Diagnostic::error(ErrorCode::MissingProperty, resource.path.clone(), message)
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

/// Sorts the properties that a resource omits and its object was sent. Empty unless an ordinary plugin serves it.
fn omitted(
    resource: &ResourceDesired,
    earlier: &EarlierDeclarations<'_>,
    row: &Row,
    catalog: &TypeCatalog,
) -> Omitted {
    let mut omitted = Omitted::default();
    let (Some(rules), Some(object)) = (catalog.get(&resource.type_name), &row.current) else {
        return omitted;
    };
    // A provider that plans decides for itself.
    if rules.target_namespace().is_none() || rules.abilities().plans || object.type_name != resource.type_name
    {
        return omitted;
    }
    for (name, property) in &rules.schema().properties {
        let path = Path::of([name]);
        if property.hint.has_provider_default
            || resource.properties.at(&path).is_some()
            || object.sent.at(&path).is_none()
        {
            continue;
        }
        // An omission must never replace an object.
        if earlier.declares(row, name) && !property.hint.create_only {
            omitted.dropped.push(name.to_string());
        } else {
            omitted.staying.push(name.to_string());
        }
    }
    omitted
}
