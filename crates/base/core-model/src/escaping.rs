//! Escapes the keys of data, so that it cannot imitate a marker such as `$secret` or `$unknown`.

use crate::{Json, Tree};

/// Converts a tree to JSON with escaped keys. `leaf` converts its special leaves, such as secrets and unknown values.
pub fn encoded<L>(value: &Tree<L>, leaf: &mut dyn FnMut(&L) -> Json) -> Json {
    match value {
        Tree::Plain(value) => escaped(value),
        Tree::Leaf(value) => leaf(value),
        Tree::Array(items) => items.iter().map(|item| encoded(item, leaf)).collect(),
        Tree::Object(members) => {
            members.iter().map(|(name, member)| (escaped_key(name), encoded(member, leaf))).collect()
        }
    }
}

/// A copy of a value in which the `$` at the start of any key is doubled.
pub fn escaped(value: &Json) -> Json {
    with_keys(value, escaped_key)
}

/// The value that was [`escaped`].
pub fn unescaped(value: &Json) -> Json {
    with_keys(value, |key| unescaped_key(key).to_owned())
}

/// Doubles the `$` at the start of a key.
pub fn escaped_key(key: &str) -> String {
    if key.starts_with('$') { format!("${key}") } else { key.to_owned() }
}

/// A key of an [`escaped`] value, as it was before.
pub fn unescaped_key(key: &str) -> &str {
    key.strip_prefix('$').unwrap_or(key)
}

fn with_keys(value: &Json, rename: fn(&str) -> String) -> Json {
    match value {
        Json::Array(items) => items.iter().map(|item| with_keys(item, rename)).collect(),
        Json::Object(members) => {
            members.iter().map(|(key, member)| (rename(key), with_keys(member, rename))).collect()
        }
        scalar => scalar.clone(),
    }
}
