//! Lists the objects of a group, and finds them by their bare addresses.

use super::{NamedObjects, find_objects, groups_among};
use crate::state::{ListedRow, find_row};
use formwork_api::{StateEntry, StateObject};
use formwork_core_model::group::type_in;
use formwork_core_model::{Json, Row, RowObject};
use formwork_deploy::shared::secrets::attributes::shown_inner_attributes;
use formwork_rules::ObjectAddress;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;

/// The object at an address in a group, given its attributes with their secrets masked.
pub(super) fn state_object(address: &str, attributes: &Json) -> StateObject {
    StateObject {
        address: address.to_owned(),
        type_name: type_in(address).to_string(),
        id: attributes["id"].as_str().map(str::to_owned),
    }
}

/// An object as an entry of its own, given that of its group.
pub fn entry_in(object: &StateObject, group: StateEntry) -> StateEntry {
    StateEntry {
        address: format!("{}/{}", group.address, object.address),
        type_name: object.type_name.clone(),
        label: format!("{}/{}", group.label, object.address),
        id: object.id.clone(),
        ..group
    }
}

/// The objects of a row as they were last applied; none unless it is a group. Only callers who may plan its stack see them.
pub fn objects_of(row: &Row, catalog: &TypeCatalog) -> Vec<StateObject> {
    let Some(group) = &row.current else { return Vec::new() };
    let mut objects = Vec::new();
    for RowObject { address, .. } in catalog.inner_objects(group) {
        let attributes = shown_inner_attributes(&group.echo, address, catalog.hints()).unwrap_or_default();
        objects.push(state_object(address, &attributes));
    }
    objects.sort_by_cached_key(|object| ObjectAddress::parse(&object.address));
    objects
}

/// The objects that a name stands for in a command that only reads. There `ADDRESS` and `STACK/ADDRESS` work without the
/// call, in the stacks that the caller `may_plan`.
///
/// # Errors
/// `VALIDATION_FAILED` if several groups have that name or that address.
pub fn find_shown_objects<'r>(
    name: &str,
    rows: &'r [ListedRow],
    catalog: &TypeCatalog,
    may_plan: &dyn Fn(&str) -> bool,
) -> Result<Option<NamedObjects<'r>>, ControlError> {
    let with_call = find_objects(name, rows, catalog)?;
    if with_call.is_some() || find_row(name, rows).is_ok() {
        return Ok(with_call);
    }
    let mut found = Vec::new();
    for group @ (stack, row) in groups_among(rows, catalog) {
        let bare = name.strip_prefix(&format!("{stack}/")).unwrap_or(name);
        let Some(address) = ObjectAddress::parse(bare).filter(ObjectAddress::is_plausible) else { continue };
        if !may_plan(stack) {
            continue;
        }
        let is_selected = |object: &StateObject| {
            ObjectAddress::parse(&object.address).is_some_and(|own| address.selects(&own))
        };
        // A deleted object still has a history. `module.CALL` is rather Terraform's name for the call itself.
        let is_implied =
            rows.len() == 1 && address.modules.first().is_none_or(|first| first.name != row.label.as_str());
        if is_implied || objects_of(row, catalog).iter().any(is_selected) {
            found.push(NamedObjects { group, address });
        }
    }
    if found.len() > 1 {
        let full = |NamedObjects { group: (stack, row), address }: &NamedObjects<'_>| {
            format!("{stack}/{}/{address}", row.label)
        };
        let names: Vec<String> = found.iter().map(full).collect();
        return Err(ControlError::validation(format!(
            "`{name}` is in {} calls. Use one of `{}`.",
            names.len(),
            names.join("`, `")
        )));
    }
    Ok(found.pop())
}
