//! The static checks that follow from a type's schema: unknown and missing properties, JSON types and allowed values.
//! The messages match those for templates. Each type checks its own list elements and object members.

use crate::definition::{LABEL, TypeEntry};
use crate::findings::Findings;
use crate::node::Node;
use formwork_core_model::{ErrorCode, Json, Kind, Path, PropertySchema, TypeRules, name_problem, same};

/// Whether a write gives all properties, so that the required ones must be present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Completeness {
    /// A create, or an update that replaces everything.
    Whole,
    /// An update of what is named.
    Partial,
}

/// Checks the properties against the schema alone.
pub(crate) fn check_properties(
    entry: &TypeEntry,
    properties: Node<'_>,
    completeness: Completeness,
    findings: &mut Findings,
) {
    let schema = entry.stored_schema();
    if !properties.is_object() {
        let message = format!("{} `properties` must be an object", entry.title());
        findings.error(ErrorCode::WrongType, Path::root(), message);
        return;
    }
    for (name, value) in properties.members() {
        match schema.property(name) {
            Some(property) => {
                check_property(entry, name, property, value, findings);
                check_name(entry, name, value, findings);
            }
            None => findings.error(
                ErrorCode::UnknownProperty,
                Path::of([name]),
                format!("Unknown {} field '{name}'. Allowed: {}", entry.title(), names(entry)),
            ),
        }
    }
    if completeness == Completeness::Whole {
        for name in missing(entry, properties) {
            findings.missing(name);
        }
    }
}

/// The required properties that are not given, in the schema's order.
pub(crate) fn missing<'e>(entry: &'e TypeEntry, properties: Node<'_>) -> Vec<&'e str> {
    let required =
        entry.stored_schema().properties.iter().filter(|(_, property)| property.hint.required_on_create);
    required.map(|(name, _)| &**name).filter(|name| properties.raw_member(name).is_none()).collect()
}

/// The names of a type's properties, as a list for a message.
fn names(entry: &TypeEntry) -> String {
    entry.stored_schema().names().collect::<Vec<_>>().join(", ")
}

/// Checks one property's JSON type and allowed values. An expression passes, since its value is not known yet.
fn check_property(
    entry: &TypeEntry,
    name: &str,
    property: &PropertySchema,
    value: Node<'_>,
    findings: &mut Findings,
) {
    if value.is_expression() || (value.is_null() && property.nullable) {
        return;
    }
    if !is_kind(value, property.kind) {
        let or_null = if property.nullable { " or null" } else { "" };
        let message = format!("`{name}` must be {}{or_null}", property.kind.in_words());
        let wire = entry.kind().wire_code(name);
        findings.coded(wire, ErrorCode::WrongType, Path::of([name]), message);
        return;
    }
    let Some(json) = value.json() else { return };
    if !property.allowed.is_empty() && !property.allowed.iter().any(|allowed| same(allowed, json)) {
        let allowed: Vec<_> = property.allowed.iter().map(formwork_core_model::as_text).collect();
        let message = format!("`{name}` must be one of: {}", allowed.join(", "));
        findings.error(ErrorCode::InvalidValue, Path::of([name]), message);
    }
}

/// Checks that a property which names the object has no invisible characters.
fn check_name(entry: &TypeEntry, property: &str, value: Node<'_>, findings: &mut Findings) {
    if property != LABEL && !entry.definition().name_properties.contains(&property) {
        return;
    }
    let Some(problem) = value.known_text().and_then(|name| name_problem(&name)) else { return };
    let message = format!("`{property}` {problem}");
    findings.error(ErrorCode::InvalidValue, Path::of([property]), message);
}

/// Whether a value is of a kind.
pub(crate) fn is_kind(value: Node<'_>, kind: Kind) -> bool {
    match kind {
        Kind::Any => true,
        Kind::Object => value.is_object(),
        Kind::Array => value.is_array(),
        Kind::String => value.text().is_some(),
        Kind::Boolean => value.json().is_some_and(Json::is_boolean),
        Kind::Integer => value.integer().is_some(),
        Kind::Number => value.json().is_some_and(Json::is_number),
    }
}
