//! Values that appear in an omitted property because another resource manages them, as a user lists its attached policies.
//!
//! No schema says which properties those are. Removing such a value would delete that resource's object, so a likeness is
//! enough: the resource is of the same stack and another type, names the object, and has a string that is in the value.

use super::grow::property_of;
use super::omitted::appeared;
use formwork_core_model::{Json, Object, Row, Schema, Stored};
use std::collections::BTreeSet;

/// A copy of a row's object, whose list of [unset](Object::unset) properties omits those with a value that
/// another resource manages. Returns `None` if there is no such property.
pub fn without_shared<'r>(
    schema: &Schema,
    row: &Row,
    observed: &Stored,
    rows: impl IntoIterator<Item = &'r Row>,
) -> Option<Object> {
    let object = row.current.as_ref()?;
    let mut shared: Vec<_> = appeared(schema, object, observed).collect();
    if shared.is_empty() {
        return None;
    }
    // Collect the strings of the resources that refer to this object, or contain its id.
    let mut managed = BTreeSet::new();
    for other in rows.into_iter().filter(|other| other.stack == row.stack && other.type_name != row.type_name)
    {
        let Some(sibling) = &other.current else { continue };
        let texts = texts_of(&sibling.sent.masked());
        if other.references.contains(&row.id) || texts.contains(object.native_id.as_str()) {
            managed.extend(texts);
            managed.insert(sibling.native_id.as_str().to_owned());
        }
    }
    // The object's own strings are no evidence: the other resources have them only to name the object.
    let own = texts_of(&object.echo.masked());
    managed.retain(|text| !text.is_empty() && !own.contains(text) && text != object.native_id.as_str());
    shared.retain(|name| {
        let value = property_of(observed, name).unwrap_or_default().masked();
        let has_key =
            value.as_object().is_some_and(|members| members.keys().any(|key| managed.contains(key)));
        has_key || !texts_of(&value).is_disjoint(&managed)
    });
    let unset = object.unset.iter().filter(|name| !shared.contains(name)).cloned();
    (!shared.is_empty()).then(|| Object { unset: unset.collect(), ..object.clone() })
}

/// All string values in a JSON value, at any depth.
fn texts_of(value: &Json) -> BTreeSet<String> {
    match value {
        Json::String(text) => BTreeSet::from([text.clone()]),
        Json::Array(items) => items.iter().flat_map(texts_of).collect(),
        Json::Object(members) => members.values().flat_map(texts_of).collect(),
        Json::Null | Json::Bool(_) | Json::Number(_) => BTreeSet::new(),
    }
}
