//! Strings of which a plan knows only parts. They are shown like other strings, with a marker for each other part.

use super::literal;
use formwork_api::PropertyChange;
use formwork_core_model::json::any_part;
use serde_json::{Value, json};
use std::borrow::Cow;

/// The key of the object that stands for such a string, and holds its parts.
pub(super) const PARTS: &str = "$parts";
/// The key that is added to the placeholder of an unknown value if that will be secret.
pub(super) const WILL_BE_SECRET: &str = "$will_be_secret";
/// The kind of a part that stands for a reference of an output, whose value a plan does not have.
pub(super) const VALUE_OF: &str = "value_of";
/// Begins an unknown value, or the marker of an unknown part. It is escaped in values, so that none can pass for one.
pub(super) const UNKNOWN_OPENING: &str = "(known after apply";
/// Begins the marker of a part that is left out. It is escaped in values too.
pub(super) const MARKER: char = '‹';
/// Stands before and after each marker in a [`Marked`] string.
pub(super) const FENCE: char = '\u{fdd0}';

/// A copy of a property in which each placeholder of a partly known string is replaced with that string's parts.
pub(super) fn merged(property: &PropertyChange) -> PropertyChange {
    let mut merged = property.clone();
    for (pointer, parts) in std::mem::take(&mut merged.partial_texts) {
        let Some(placeholder) = merged.after.as_mut().and_then(|after| after.pointer_mut(&pointer)) else {
            continue;
        };
        match parts.as_array().map(Vec::as_slice) {
            // An unchanged secret must stay equal to its old value.
            _ if property.before.as_ref().is_some_and(|before| has(before, placeholder)) => {}
            // A single part is the whole text. Otherwise the placeholder gains its reference or the fact that it is secret.
            Some([only]) if only["text"].is_string() => *placeholder = only["text"].clone(),
            Some([only]) if only["unknown"].is_string() => {
                *placeholder = json!({ PropertyChange::UNKNOWN: [only["unknown"]] });
            }
            Some([_])
                if placeholder.get(PropertyChange::UNKNOWN).is_some() && parts[0]["secret"].is_string() =>
            {
                placeholder[WILL_BE_SECRET] = true.into();
            }
            Some([_, _, ..]) => *placeholder = json!({ PARTS: parts }),
            _ => {}
        }
    }
    merged
}

/// Whether `part` occurs in `value`, at any depth.
fn has(value: &Value, part: &Value) -> bool {
    any_part(value, &|within| within == part)
}

/// Whether a value is a partly known string with a secret in it.
pub(super) fn has_secret(value: &Value) -> bool {
    value
        .get(PARTS)
        .and_then(Value::as_array)
        .is_some_and(|parts| parts.iter().any(|part| part.get("secret").is_some()))
}

/// Strings in which each marker is between two [`FENCE`]s. A marker is ready to print, and has no line break.
pub(super) struct Marked;

impl Marked {
    /// A string, or a partly known one; `None` for any other value.
    pub(super) fn from_value(value: &Value) -> Option<Cow<'_, str>> {
        if let Some(text) = value.as_str() {
            return Some(Self::plain(text));
        }
        let part = |part: &Value| {
            let marker = match ["text", "unknown", VALUE_OF, "secret"].map(|kind| part[kind].as_str()) {
                [Some(text), ..] => return Self::plain(text).into_owned(),
                [_, Some(name), ..] => format!("{UNKNOWN_OPENING}: {})", literal::reference(name)),
                [_, _, Some(name), _] => format!("(value of {})", literal::reference(name)),
                [.., Some("")] => format!("{MARKER}secret›"),
                [.., Some(name)] => format!("{MARKER}secret: {}›", literal::reference(name)),
                _ => format!("{MARKER}not shown›"),
            };
            format!("{FENCE}{marker}{FENCE}")
        };
        Some(Cow::Owned(value.get(PARTS)?.as_array()?.iter().map(part).collect()))
    }

    /// A string without markers.
    pub(super) fn plain(text: &str) -> Cow<'_, str> {
        if !text.contains(FENCE) {
            return Cow::Borrowed(text);
        }
        Cow::Owned(text.replace(FENCE, &format!("{FENCE}{MARKER}U+FDD0›{FENCE}")))
    }

    /// The texts and the markers of a string, each with whether it is a marker.
    pub(super) fn pieces(text: &str) -> impl Iterator<Item = (bool, &str)> {
        [false, true].into_iter().cycle().zip(text.split(FENCE))
    }
}
