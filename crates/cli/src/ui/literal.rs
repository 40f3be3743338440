//! The values of a plan as text. Two different values never read the same: every character that
//! a terminal would hide, merge or act on is escaped.

use super::excerpt::Extent;
use super::long_line;
use super::partial_text::{self, MARKER, Marked, UNKNOWN_OPENING};
use super::text::columns;
use formwork_api::PropertyChange;
use formwork_rules::is_invisible;
use serde_json::Value;
use std::fmt::Write as _;

/// The width at which an object or a list is broken into lines. Of strings, only JSON is broken.
pub(super) const WIDTH: usize = 100;
/// Heads a string of JSON that is shown with line breaks of our own.
pub(super) const JSON_NOTE: &str = "(JSON on one line)";

/// Whether a value is the placeholder of a secret.
pub(super) fn is_secret(value: &Value) -> bool {
    value.get(PropertyChange::SECRET).is_some()
}

/// Whether a value is a secret, or a string with one in it.
pub(super) fn holds_secret(value: &Value) -> bool {
    is_secret(value) || partial_text::has_secret(value)
}

/// Converts a value to the notation of plans, with masks shown as secrets.
pub(crate) fn with_secrets(value: &Value) -> Value {
    fn replace_masks(value: &mut Value) {
        match value {
            _ if *value == formwork_core_model::mask() => {
                *value = serde_json::json!({ PropertyChange::SECRET: 0 });
            }
            Value::Array(items) => items.iter_mut().for_each(replace_masks),
            Value::Object(members) => members.values_mut().for_each(replace_masks),
            _ => {}
        }
    }
    let mut value = PropertyChange::plain("", None, Some(value)).after.unwrap_or_default();
    replace_masks(&mut value);
    value
}

/// The members of an object; `None` for anything else, placeholders included.
pub(super) fn members(value: &Value) -> Option<&serde_json::Map<String, Value>> {
    let placeholders = [PropertyChange::SECRET, PropertyChange::UNKNOWN, partial_text::PARTS];
    value.as_object().filter(|members| !placeholders.iter().any(|key| members.contains_key(*key)))
}

/// Whether a value is a string with a line break before its end.
pub(super) fn is_multiline(value: &Value) -> bool {
    Marked::from_value(value).is_some_and(|text| text.strip_suffix('\n').unwrap_or(&text).contains('\n'))
}

/// A value on one line.
pub(super) fn inline(value: &Value) -> String {
    if let Some(text) = Marked::from_value(value) {
        return quoted(&text);
    }
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(inline).collect::<Vec<_>>().join(", ")),
        Value::Object(_) if is_secret(value) => "(secret)".to_owned(),
        Value::Object(members) if members.is_empty() => "{}".to_owned(),
        Value::Object(members) => {
            if let Some(references) = value[PropertyChange::UNKNOWN].as_array() {
                let names = references.iter().filter_map(Value::as_str);
                let references: Vec<_> =
                    names.filter(|name| !super::releases::names_generated(name)).map(reference).collect();
                let colon = if references.is_empty() { "" } else { ": " };
                let secret = if members.contains_key(partial_text::WILL_BE_SECRET) { "secret, " } else { "" };
                return format!("({secret}known after apply{colon}{})", references.join(", "));
            }
            let members: Vec<_> =
                members.iter().map(|(name, member)| format!("{} = {}", key(name), inline(member))).collect();
            format!("{{ {} }}", members.join("; "))
        }
        scalar => scalar.to_string(),
    }
}

/// A value on one line, if it is a single-line scalar or takes at most `room` columns.
pub(super) fn fitting(value: &Value, room: usize) -> Option<String> {
    if has_multiline(value) {
        return None;
    }
    let text = inline(value);
    let breaks = members(value).is_some_and(|fields| !fields.is_empty())
        || value.as_array().is_some_and(|items| !items.is_empty());
    (!breaks || columns(&text) <= room).then_some(text)
}

fn has_multiline(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_multiline),
        _ => members(value).map_or_else(|| is_multiline(value), |fields| fields.values().any(has_multiline)),
    }
}

/// A value on as many lines as it needs. The first begins with `lead`.
pub(super) fn block(lead: &str, value: &Value, room: usize, extent: Extent) -> Vec<String> {
    let breaks_json = extent == Extent::Excerpt && has_long_json(value);
    if let Some(text) = fitting(value, room.saturating_sub(columns(lead)))
        && !breaks_json
    {
        return vec![format!("{lead}{text}")];
    }
    let room = room.saturating_sub(2);
    let lines = |text: &str| text.split('\n').map(line).collect();
    // Break a list into elements, an object into members, and a string into lines.
    let (open, inner, close): (_, Vec<String>, _) = match (value, members(value)) {
        (Value::Array(items), _) => {
            ("[", items.iter().flat_map(|item| block("", item, room, extent)).collect(), "]")
        }
        (_, Some(members)) => {
            let member =
                |(name, member): (&String, &Value)| block(&format!("{} = ", key(name)), member, room, extent);
            ("{", members.iter().flat_map(member).collect(), "}")
        }
        _ => {
            let text = Marked::from_value(value).unwrap_or_default();
            let json = if breaks_json { long_line::json_lines(&text) } else { None };
            match json {
                Some(json) => (JSON_NOTE, lines(&json), ""),
                None => (r#"""""#, lines(&text), r#"""""#),
            }
        }
    };
    let inner = inner.into_iter().map(|line| format!("  {line}"));
    std::iter::once(format!("{lead}{open}"))
        .chain(inner)
        .chain((!close.is_empty()).then(|| close.to_owned()))
        .collect()
}

/// Whether a value is a string of JSON that is too long for its one line.
pub(super) fn has_long_json(value: &Value) -> bool {
    Marked::from_value(value).is_some_and(|text| text.len() > WIDTH && long_line::json_lines(&text).is_some())
}

/// One line of a [`Marked`] multi-line string: as it is, or quoted if it would hide something.
pub(super) fn line(text: &str) -> String {
    let looks_quoted = text.trim_start().starts_with('"') && text.ends_with('"') && !text.starts_with(' ');
    let needs_escape = |piece: &str| piece.chars().any(is_hidden) || piece.contains(UNKNOWN_OPENING);
    let hides = Marked::pieces(text).any(|(is_marker, piece)| !is_marker && needs_escape(piece));
    if looks_quoted || text.ends_with(' ') || hides {
        quoted(text)
    } else {
        Marked::pieces(text).map(|(_, piece)| piece).collect()
    }
}

/// A key inside a value, without the escape that [`PropertyChange`] adds.
pub(super) fn key(encoded: &str) -> String {
    name(encoded.strip_prefix('$').unwrap_or(encoded))
}

/// A name, quoted unless it is a plain word.
pub(crate) fn name(name: &str) -> String {
    let is_word = name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-./".contains(letter));
    if is_word { name.to_owned() } else { format!("\"{}\"", escaped(name)) }
}

/// A [`Marked`] string, or a part of one, in quotes.
pub(super) fn quoted(text: &str) -> String {
    let piece = |(is_marker, piece): (bool, &str)| if is_marker { piece.to_owned() } else { escaped(piece) };
    format!("\"{}\"", Marked::pieces(text).map(piece).collect::<String>())
}

/// The name of a reference. It may have quotes of its own, as in `db.host.split(",")`.
pub(super) fn reference(name: &str) -> String {
    name.split('"').map(escaped).collect::<Vec<_>>().join("\"")
}

/// Escapes quotes, backslashes, every character for which [`is_hidden`] holds, and text that reads like an unknown value.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for (at, letter) in text.char_indices() {
        match letter {
            '(' if text[at..].starts_with(UNKNOWN_OPENING) => out.extend(letter.escape_unicode()),
            '"' | '\\' | '\n' | '\r' | '\t' => out.extend(letter.escape_default()),
            _ if is_hidden(letter) => out.extend(letter.escape_unicode()),
            _ => out.push(letter),
        }
    }
    out
}

/// Whether a character is invisible, passes for a space, joins its neighbour, controls the terminal or begins a marker.
pub(super) fn is_hidden(letter: char) -> bool {
    if letter.is_ascii() {
        return letter.is_ascii_control();
    }
    // Rust escapes controls, format characters, separators, combining marks and unassigned code points. Hangul jamo,
    // the blank Braille pattern and the object replacement character count as printable there.
    is_invisible(letter)
        || letter.escape_debug().len() > 1
        || matches!(letter, '\u{1100}'..='\u{11ff}' | '\u{2800}' | '\u{fffc}' | MARKER)
}

/// Names the code points in which two texts differ, if they might look the same: `a` and Cyrillic `а`.
pub(super) fn lookalikes(old: &str, new: &str) -> Option<String> {
    let pairs = || old.chars().zip(new.chars()).filter(|(old, new)| old != new);
    if old.chars().count() != new.chars().count()
        || pairs().any(|(old, new)| old.is_ascii() && new.is_ascii())
    {
        return None;
    }
    let (old, new) = pairs().next()?;
    let mut note = format!("(U+{:04X} → U+{:04X}", u32::from(old), u32::from(new));
    let more = pairs().count() - 1;
    if more > 0 {
        let _ = write!(note, ", and {more} more");
    }
    Some(note + ")")
}
