//! Questions about JSON values that states, plans and exports share. Nothing here does I/O.

use formwork_model::Json;

/// Whether a value is null or empty. Providers switch between these at will.
pub(crate) fn is_blank(value: &Json) -> bool {
    match value {
        Json::Null => true,
        Json::String(text) => text.is_empty(),
        Json::Array(items) => items.is_empty(),
        Json::Object(members) => members.is_empty(),
        Json::Bool(_) | Json::Number(_) => false,
    }
}

/// The numbers and the strings in a value, at any depth.
pub(crate) fn numbers_and_texts(value: &Json) -> Vec<&Json> {
    match value {
        Json::Array(items) => items.iter().flat_map(numbers_and_texts).collect(),
        Json::Object(members) => members.values().flat_map(numbers_and_texts).collect(),
        Json::Number(_) | Json::String(_) => vec![value],
        Json::Null | Json::Bool(_) => Vec::new(),
    }
}
