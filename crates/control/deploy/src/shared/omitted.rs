//! Facts about a property that a declaration omits, for the types whose objects then keep its value.

use formwork_core_model::target::is_target;
use formwork_core_model::{
    Catalog as _, Json, Lifecycle, Object, Path, PathPattern, PropertySchema, Row, Selector, TypeRules, same,
};
use formwork_services::types::catalog::TypeCatalog;
use std::sync::Arc;

/// The rules of a row's type, if it is the platform's or a custom one. Those keep the properties that a template omits.
pub fn rules_if_keeping(row: &Row, catalog: &TypeCatalog) -> Option<Arc<dyn TypeRules>> {
    let type_name = &row.current.as_ref()?.type_name;
    catalog.get(type_name).filter(|rules| rules.target_namespace().is_none() && !is_target(type_name))
}

/// The value whose declaration makes a property read as if it had never been set, if there is one.
pub fn cleared_value(property: &PropertySchema) -> Option<Json> {
    if property.nullable { Some(Json::Null) } else { property.default.clone() }
}

/// Whether an object's last write left a property with a value other than its default.
pub fn has_value(object: &Object, name: &str, property: &PropertySchema) -> bool {
    let path = Path::of([name]);
    // A handler need not answer with the properties, and then only the last request is known.
    let Some(value) = object.echo.at(&path).or_else(|| object.sent.at(&path)) else { return false };
    let value = value.comparable();
    !value.is_null() && property.default.as_ref().is_none_or(|default| !same(default, &value))
}

/// Whether changes are ignored in a property, or anywhere below it.
pub fn ignores_part_of(lifecycle: &Lifecycle, name: &str) -> bool {
    lifecycle.ignore_changes.iter().any(|pattern| begins_at(pattern, name))
}

/// Whether all changes of a property are ignored.
pub fn ignores_all_of(lifecycle: &Lifecycle, name: &str) -> bool {
    lifecycle.ignore_changes.iter().any(|pattern| pattern.selectors().len() <= 1 && begins_at(pattern, name))
}

/// Whether a path pattern can match the top-level property with this name, or something below it.
pub fn begins_at(pattern: &PathPattern, name: &str) -> bool {
    match pattern.selectors().first() {
        Some(Selector::Name(first) | Selector::Key(first)) => **first == *name,
        Some(Selector::Index(_)) => false,
        Some(Selector::Each) | None => true,
    }
}
