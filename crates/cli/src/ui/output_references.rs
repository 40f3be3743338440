//! The references in the declaration of an output, which a plan has as `${stack/label.property}`, in the notation of its
//! other values.

use super::partial_text::{PARTS, VALUE_OF};
use formwork_api::{PropertyChange, SettingChange};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The change of a setting, with placeholders for the references of an output. Only a reference that the old declaration
/// lacks is unknown, so that the parts which stay compare as equal.
pub(super) fn marked(setting: &SettingChange) -> PropertyChange {
    let mut change = setting.change.clone();
    let Some(stack) = setting.stack.as_deref().filter(|_| setting.kind == "output") else { return change };
    let mut old = BTreeSet::new();
    if let Some(before) = &mut change.before {
        mark(before, stack, &mut |name| {
            old.insert(name.to_owned());
            json!({ VALUE_OF: name })
        });
    }
    if let Some(after) = &mut change.after {
        mark(after, stack, &mut |name| {
            if old.contains(name) { json!({ VALUE_OF: name }) } else { json!({ "unknown": name }) }
        });
    }
    change
}

/// Replaces each string that has references with its parts. `part` makes the part for a reference.
fn mark(value: &mut Value, stack: &str, part: &mut dyn FnMut(&str) -> Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| mark(item, stack, part)),
        Value::Object(members) if !members.contains_key(PARTS) => {
            members.values_mut().for_each(|member| mark(member, stack, part));
        }
        Value::String(text) => {
            let mut parts = Vec::new();
            let mut rest = text.as_str();
            while let Some((head, name, tail)) = first_reference(rest, stack) {
                parts.extend([json!({ "text": head }), part(name)]);
                rest = tail;
            }
            if parts.is_empty() {
                return;
            }
            parts.push(json!({ "text": rest }));
            parts.retain(|piece| piece["text"] != "");
            *value = match parts.as_slice() {
                [only] if only["unknown"].is_string() => {
                    json!({ PropertyChange::UNKNOWN: [only["unknown"]] })
                }
                _ => json!({ PARTS: parts }),
            };
        }
        _ => {}
    }
}

/// The text before the first reference, its name, and the text after it. The `${HOME}` of a script is no reference.
fn first_reference<'t>(text: &'t str, own_stack: &str) -> Option<(&'t str, &'t str, &'t str)> {
    text.match_indices("${").find_map(|(at, opening)| {
        let (name, tail) = text[at + opening.len()..].split_once('}')?;
        let (stack, rest) = name.split_once('/')?;
        let is_label = stack.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter));
        (stack == own_stack || is_label && rest.contains('.')).then_some((&text[..at], name, tail))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ui::literal::inline;

    fn sides(before: &str, after: &str) -> [String; 2] {
        let setting =
            json!({ "kind": "output", "stack": "s", "name": "url", "before": before, "after": after });
        let change = marked(&serde_json::from_value(setting).expect("a setting"));
        [change.before, change.after].map(|side| inline(&side.expect("it is set")))
    }

    #[test]
    fn a_new_reference_is_an_unknown_value() {
        assert_eq!(sides("a", "${s/db.id}"), [r#""a""#, "(known after apply: s/db.id)"]);
        assert_eq!(
            sides("${s/db.host}", "${s/db.host}:${net/lb.port}"),
            [r#""(value of s/db.host)""#, r#""(value of s/db.host):(known after apply: net/lb.port)""#]
        );
    }

    #[test]
    fn the_variables_of_other_languages_are_text() {
        assert_eq!(sides("${aws:username}/*", "${x/a/b}"), [r#""${aws:username}/*""#, r#""${x/a/b}""#]);
    }
}
