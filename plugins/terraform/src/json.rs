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

/// Whether a value has a scalar, at any depth, that passes a test.
pub(crate) fn any_scalar(value: &Json, test: &dyn Fn(&Json) -> bool) -> bool {
    match value {
        Json::Array(items) => items.iter().any(|item| any_scalar(item, test)),
        Json::Object(members) => members.values().any(|member| any_scalar(member, test)),
        scalar => test(scalar),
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

/// Lets `edit` change each scalar of a value.
pub(crate) fn edit_scalars(value: &mut Json, edit: &dyn Fn(&mut Json)) {
    match value {
        Json::Array(items) => items.iter_mut().for_each(|item| edit_scalars(item, edit)),
        Json::Object(members) => members.values_mut().for_each(|member| edit_scalars(member, edit)),
        scalar => edit(scalar),
    }
}

/// Whether two values have the same structure down to pairs of parts that `accept` takes.
pub(crate) fn agree(old: &Json, new: &Json, accept: fn(&Json, &Json) -> bool) -> bool {
    match (old, new) {
        _ if accept(old, new) => true,
        (Json::Array(old), Json::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| agree(old, new, accept))
        }
        (Json::Object(old), Json::Object(new)) => {
            old.len() == new.len()
                && old.iter().all(|(key, old)| new.get(key).is_some_and(|new| agree(old, new, accept)))
        }
        _ => false,
    }
}
