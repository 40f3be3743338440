//! Hides the secrets in the values of a plan. Nothing here does I/O.

use crate::secret_flow::{Paths, below, parts_at};
use formwork_api::PropertyChange;
use formwork_core_model::json::agree;
use formwork_core_model::setting_names::holds_credential;
use formwork_secret::{Redactor, has_secret_form};
use serde_json::{Value, json};

/// The marks that the program gives to the unknown or sensitive parts of a value, at a key or an index.
pub(crate) fn marks_at(marks: &Value, index: impl serde_json::value::Index) -> &Value {
    if *marks == true { marks } else { &marks[index] }
}

/// The paths of the parts that the program marks.
pub(crate) fn marked(marks: &Value) -> Paths {
    if *marks == true {
        return Paths::from([Vec::new()]);
    }
    children(marks).flat_map(|(key, child)| below(&key, marked(child))).collect()
}

/// The members or elements of a value, by their keys or positions.
fn children(value: &Value) -> impl Iterator<Item = (String, &Value)> {
    let items = value.as_array().into_iter().flatten().enumerate().map(|(at, item)| (at.to_string(), item));
    items.chain(value.as_object().into_iter().flatten().map(|(key, member)| (key.clone(), member)))
}

/// The secret parts of one child of a value. Code names the arguments of nested blocks without the blocks' positions.
fn of_child(secret: &Paths, value: &Value, key: String) -> Paths {
    let is_name = |step: &Option<String>| step.as_ref().is_some_and(|step| step.parse::<usize>().is_err());
    let mut parts = parts_at(secret, &[Some(key)]);
    parts.extend(secret.iter().filter(|path| value.is_array() && path.first().is_some_and(is_name)).cloned());
    parts
}

/// Whether a value is secret as a whole. A path that leads into a string means that the string was made from a secret.
fn is_secret(value: &Value, secret: &Paths) -> bool {
    let is_scalar = !(value.is_object() || value.is_array());
    !value.is_null() && secret.iter().any(|path| path.is_empty() || is_scalar)
}

/// The secret parts of a value.
pub(crate) fn secret_values<'v>(value: &'v Value, secret: &Paths) -> Vec<&'v Value> {
    if is_secret(value, secret) {
        return vec![value];
    }
    let children = children(value).filter(|_| !secret.is_empty());
    children.flat_map(|(key, child)| secret_values(child, &of_child(secret, value, key))).collect()
}

/// Adds the strings in those to the ones that are searched for.
pub(crate) fn collect(value: &Value, secret: &Paths, secrets: &mut Redactor) {
    for part in secret_values(value, secret) {
        secrets.add_json(part);
    }
}

/// Adds the strings that look like credentials, by their keys or their forms. Another repository's outputs have no marks.
pub(crate) fn collect_likely(value: &Value, secrets: &mut Redactor) {
    for (key, child) in children(value) {
        if child.as_str().is_some_and(|text| holds_credential(&key) || has_secret_form(text)) {
            secrets.add_json(child);
        }
        collect_likely(child, secrets);
    }
}

/// The paths of the parts of a value that repeat a secret.
pub(crate) fn repeating(value: &Value, secrets: &Redactor) -> Paths {
    let repeats = |text: &str| secrets.redact(text) != text;
    let mut keys = value.as_object().into_iter().flat_map(|members| members.keys());
    if value.as_str().is_some_and(repeats) || keys.any(|key| repeats(key)) {
        return Paths::from([Vec::new()]);
    }
    children(value).flat_map(|(key, child)| below(&key, repeating(child, secrets))).collect()
}

/// A value in the form of a [`PropertyChange`], with placeholders. Secrets that are equal to one in `seen` get its number.
pub(crate) fn shown<'v>(
    value: &'v Value,
    secret: &Paths,
    unknown: &Value,
    seen: &mut Vec<&'v Value>,
) -> Value {
    if *unknown == true {
        return json!({ PropertyChange::UNKNOWN: [] });
    }
    if is_secret(value, secret) {
        let number = seen.iter().position(|known| *known == value).unwrap_or(seen.len());
        seen.push(value);
        return json!({ PropertyChange::SECRET: number });
    }
    match value {
        Value::Array(items) => (items.iter().enumerate())
            .map(|(at, item)| shown(item, &of_child(secret, value, at.to_string()), &unknown[at], seen))
            .collect(),
        Value::Object(_) => {
            let mut members = serde_json::Map::new();
            for key in keys([value, unknown])
                .into_iter()
                .filter(|key| value.get(key).is_some() || unknown[key] == true)
            {
                let escaped = if key.starts_with('$') { format!("${key}") } else { key.to_owned() };
                members.insert(
                    escaped,
                    shown(&value[key], &of_child(secret, value, key.to_owned()), &unknown[key], seen),
                );
            }
            members.into()
        }
        _ => value.clone(),
    }
}

/// Whether a value is the one that was shown. An unknown part stands for anything, and a secret one for nothing.
pub(crate) fn is_as_shown(shown: &Value, value: &Value) -> bool {
    match (shown, value) {
        _ if shown.get(PropertyChange::UNKNOWN).is_some() => true,
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| is_as_shown(old, new))
        }
        (Value::Object(old), Value::Object(new)) => {
            old.len() == new.len()
                && old.iter().all(|(key, old)| is_as_shown(old, &value[key.strip_prefix('$').unwrap_or(key)]))
        }
        _ => is_alike(shown, value),
    }
}

/// Whether two values are equal, if null and empty ones count as the same at any depth. Providers swap those when they read.
pub(crate) fn is_alike(left: &Value, right: &Value) -> bool {
    agree(left, right, |left, right| {
        let is_blank =
            |value: &Value| value.is_null() || *value == "" || *value == json!([]) || *value == json!({});
        formwork_model::same(left, right) || is_blank(left) && is_blank(right)
    })
}

/// The keys of some objects.
pub(crate) fn keys<const N: usize>(objects: [&Value; N]) -> std::collections::BTreeSet<&str> {
    objects
        .into_iter()
        .filter_map(Value::as_object)
        .flat_map(|object| object.keys())
        .map(String::as_str)
        .collect()
}
