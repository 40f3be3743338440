//! Finds the secret-only stores: the objects that hold only a secret, such as a secret's version. A rotation may replace those.
//! It updates them last, like the other objects that only store a secret for clients.

use super::rotating::{generated, scheduled_within};
use crate::planning::FormaPlanInput;
use crate::planning::common::key_of_resource;
use formwork_core_model::group::type_in;
use formwork_core_model::{
    Catalog as _, Diagnostic, ErrorCode, ImmutableRule, LookupRule, Metadata, Path, ReplaceOrder, TypeName,
};
use formwork_forma_model::Annotations;
use formwork_services::types::catalog::TypeCatalog;

/// Whether a resource's own object is a secret-only store. Its declaration takes precedence over its type.
pub(crate) fn is_secret_only(type_name: &TypeName, metadata: &Metadata, catalog: &TypeCatalog) -> bool {
    let declared = declared_secret_only(metadata, None);
    let is_replaceable = catalog
        .get(type_name)
        .is_some_and(|rules| !matches!(rules.capabilities().on_immutable, ImmutableRule::Refuse { .. }));
    is_replaceable && declared.unwrap_or_else(|| catalog.hints().holds_only_secret(type_name.as_str()))
}

/// Whether the object at an address in a group is a secret-only store.
pub(crate) fn is_inner_secret_only(address: &str, metadata: &Metadata, catalog: &TypeCatalog) -> bool {
    let declared = declared_secret_only(metadata, Some(address));
    declared.unwrap_or_else(|| catalog.hints().holds_only_secret(type_in(address)))
}

/// Whether an object stores secrets for clients, and checks no login. Its declaration takes precedence over its type.
pub(super) fn publishes(type_name: &TypeName, metadata: &Metadata, catalog: &TypeCatalog) -> bool {
    let declared = declared_secret_only(metadata, None);
    declared.unwrap_or_else(|| catalog.hints().stores_secrets(type_name))
}

/// The declared `holdsOnlySecret` of a resource's own object, or of the one at an address in it.
fn declared_secret_only(metadata: &Metadata, address: Option<&str>) -> Option<bool> {
    Annotations::from_metadata(metadata).holds_only_secret?.includes(address)
}

/// Marks the resources that publish secrets. Gives each secret-only store of a generated value the order of its replacement, and notes those
/// that only follow a rotation.
pub(super) fn prepare(input: &mut FormaPlanInput, catalog: &TypeCatalog) {
    let bound = generated(input);
    for stack in &mut input.desired.stacks {
        for resource in &mut stack.resources {
            resource.handling.publishes = publishes(&resource.type_name, &resource.metadata, catalog);
            let secret_consumer = resource
                .handling
                .follows
                .clone()
                .filter(|row| input.rotations.secret_consumers.contains(row));
            let is_bound =
                secret_consumer.is_some() || bound.contains_key(&key_of_resource(&stack.id, resource));
            if is_bound && is_secret_only(&resource.type_name, &resource.metadata, catalog) {
                let declared = Annotations::from_metadata(&resource.metadata).replace_order;
                resource.handling.order = declared.or_else(|| best_order(&resource.type_name, catalog));
                input.rotations.secret_only_stores.extend(secret_consumer);
            }
        }
    }
}

/// A warning for each store that a schedule gives new values more often than its service sustains.
pub(super) fn frequency_warnings(input: &FormaPlanInput, catalog: &TypeCatalog) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    for (type_name, minutes) in catalog.hints().shortest_rotations() {
        for ((_, own_type, label), paths) in scheduled_within(input, minutes * 60_000 - 1) {
            let Some(generator) = paths.values().next().filter(|_| own_type == *type_name) else { continue };
            let message = format!(
                "`{generator}` rotates so often that the service of `{label}` may run out of versions"
            );
            let warning = Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message);
            warnings.push(warning.hint(format!("set its `every` to `{minutes}.min` or more")));
        }
    }
    warnings
}

/// Creates first where both objects can exist at once, so that readers always find a secret.
fn best_order(type_name: &TypeName, catalog: &TypeCatalog) -> Option<ReplaceOrder> {
    if let Some(order) = catalog.hints().secret_only_order(type_name.as_str()) {
        return Some(order);
    }
    let rules = catalog.get(type_name)?;
    let has_fixed_name =
        matches!(rules.capabilities().lookup, LookupRule::ByNativeId(_) | LookupRule::ByUnique(_));
    // Such a create may take over the old object, instead of reporting that it exists.
    let may_overwrite = rules.abilities().plans || rules.abilities().dry_runs;
    if has_fixed_name || may_overwrite { None } else { Some(ReplaceOrder::CreateFirst) }
}
