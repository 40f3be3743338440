//! The values of a plan as text. Nothing is cut, and two different values never read the same: every character that
//! a terminal would hide, merge or act on is escaped.

use super::text::columns;
use formwork_api::PropertyChange;
use formwork_rules::is_invisible;
use serde_json::Value;
use std::fmt::Write as _;

/// The width at which an object or a list is broken into lines. Strings are never broken.
pub(super) const WIDTH: usize = 100;

/// Whether a value is the placeholder of a secret.
pub(super) fn is_secret(value: &Value) -> bool {
    value.get(PropertyChange::SECRET).is_some()
}

/// The members of an object; `None` for anything else, placeholders included.
pub(super) fn members(value: &Value) -> Option<&serde_json::Map<String, Value>> {
    value.as_object().filter(|_| !is_secret(value) && value.get(PropertyChange::UNKNOWN).is_none())
}

/// Whether a value is a string with a line break before its end.
pub(super) fn is_multiline(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.strip_suffix('\n').unwrap_or(text).contains('\n'))
}

/// A value on one line.
pub(super) fn inline(value: &Value) -> String {
    match value {
        Value::String(text) => quoted(text),
        Value::Array(items) => format!("[{}]", items.iter().map(inline).collect::<Vec<_>>().join(", ")),
        Value::Object(_) if is_secret(value) => "(secret)".to_owned(),
        Value::Object(members) if members.is_empty() => "{}".to_owned(),
        Value::Object(members) => {
            if let Some(references) = value[PropertyChange::UNKNOWN].as_array() {
                let references: Vec<_> = references.iter().filter_map(Value::as_str).map(escaped).collect();
                let colon = if references.is_empty() { "" } else { ": " };
                return format!("(known after apply{colon}{})", references.join(", "));
            }
            let members: Vec<_> =
                members.iter().map(|(name, it)| format!("{} = {}", key(name), inline(it))).collect();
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
    let breaks =
        members(value).is_some_and(|it| !it.is_empty()) || value.as_array().is_some_and(|it| !it.is_empty());
    (!breaks || columns(&text) <= room).then_some(text)
}

fn has_multiline(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_multiline),
        Value::Object(members) => members.values().any(has_multiline),
        scalar => is_multiline(scalar),
    }
}

/// A value on as many lines as it needs. The first begins with `lead`.
pub(super) fn block(lead: &str, value: &Value, room: usize) -> Vec<String> {
    if let Some(text) = fitting(value, room.saturating_sub(columns(lead))) {
        return vec![format!("{lead}{text}")];
    }
    let room = room.saturating_sub(2);
    let (open, inner, close): (_, Vec<String>, _) = match value {
        Value::Array(items) => ("[", items.iter().flat_map(|item| block("", item, room)).collect(), "]"),
        Value::Object(members) => {
            let member =
                |(name, member): (&String, &Value)| block(&format!("{} = ", key(name)), member, room);
            ("{", members.iter().flat_map(member).collect(), "}")
        }
        text => (r#"""""#, text.as_str().unwrap_or_default().split('\n').map(line).collect(), r#"""""#),
    };
    let inner = inner.into_iter().map(|line| format!("  {line}"));
    std::iter::once(format!("{lead}{open}")).chain(inner).chain([close.to_owned()]).collect()
}

/// One line of a multi-line string: as it is, or quoted if it would hide something.
pub(super) fn line(text: &str) -> String {
    let looks_quoted = text.trim_start().starts_with('"') && text.ends_with('"') && !text.starts_with(' ');
    if looks_quoted || text.ends_with(' ') || text.chars().any(is_hidden) {
        quoted(text)
    } else {
        text.to_owned()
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
    if is_word { name.to_owned() } else { quoted(name) }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", escaped(text))
}

fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '"' | '\\' | '\n' | '\r' | '\t' => out.extend(letter.escape_default()),
            _ if is_hidden(letter) => out.extend(letter.escape_unicode()),
            _ => out.push(letter),
        }
    }
    out
}

/// Whether a character is invisible, passes for a space, joins its neighbour or controls the terminal.
fn is_hidden(letter: char) -> bool {
    if letter.is_ascii() {
        return letter.is_ascii_control();
    }
    // Rust escapes controls, format characters, separators, combining marks and unassigned code points. Hangul jamo,
    // the blank Braille pattern and the object replacement character count as printable there.
    is_invisible(letter)
        || letter.escape_debug().len() > 1
        || matches!(letter, '\u{1100}'..='\u{11ff}' | '\u{2800}' | '\u{fffc}')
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
