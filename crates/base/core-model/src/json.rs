//! Walks over the parts of a JSON value, at any depth.

use crate::Json;

/// Whether a value, or any value within it, passes a test.
pub fn any_part(value: &Json, test: &impl Fn(&Json) -> bool) -> bool {
    test(value)
        || match value {
            Json::Array(items) => items.iter().any(|item| any_part(item, test)),
            Json::Object(members) => members.values().any(|member| any_part(member, test)),
            _ => false,
        }
}

/// Whether a value has a scalar that passes a test.
pub fn any_scalar(value: &Json, test: &impl Fn(&Json) -> bool) -> bool {
    any_part(value, &|part| !part.is_array() && !part.is_object() && test(part))
}

/// Whether a value has a string that passes a test. Keys are not tested.
pub fn any_string(value: &Json, test: &impl Fn(&str) -> bool) -> bool {
    any_part(value, &|part| part.as_str().is_some_and(test))
}

/// Whether an object in a value has a key and a member that pass a test.
pub fn any_member(value: &Json, test: &impl Fn(&str, &Json) -> bool) -> bool {
    any_part(value, &|part| part.as_object().into_iter().flatten().any(|(key, member)| test(key, member)))
}

/// Shows `visit` each scalar of a value, in order.
pub fn for_each_scalar<'v>(value: &'v Json, visit: &mut dyn FnMut(&'v Json)) {
    match value {
        Json::Array(items) => items.iter().for_each(|item| for_each_scalar(item, visit)),
        Json::Object(members) => members.values().for_each(|member| for_each_scalar(member, visit)),
        scalar => visit(scalar),
    }
}

/// Lets `edit` change each scalar of a value.
pub fn edit_scalars(value: &mut Json, edit: &dyn Fn(&mut Json)) {
    match value {
        Json::Array(items) => items.iter_mut().for_each(|item| edit_scalars(item, edit)),
        Json::Object(members) => members.values_mut().for_each(|member| edit_scalars(member, edit)),
        scalar => edit(scalar),
    }
}

/// Whether two values have the same structure down to pairs of parts that `accept` takes.
pub fn agree(old: &Json, new: &Json, accept: fn(&Json, &Json) -> bool) -> bool {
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

/// Replaces each string of a value, but not its keys.
pub fn edit_strings(value: &mut Json, edit: &dyn Fn(&str) -> String) {
    edit_scalars(value, &|scalar| {
        if let Json::String(text) = scalar {
            *text = edit(text);
        }
    });
}
