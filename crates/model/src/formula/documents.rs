//! Writes JSON and YAML.
//!
//! `internal/documents.pkl` of the `@formae` package writes the documents that have no references. Both must produce the
//! same bytes, so that a document does not change when one of its values becomes a reference.

use crate::Json;
use serde_json::Number;
use std::fmt::Write as _;

/// Whole numbers below this are exact in a float.
const EXACT: f64 = 9_007_199_254_740_992.0;

/// A longer key is written after `?`, because YAML limits the length of other keys.
const MAX_SIMPLE_KEY: usize = 200;

/// The words that YAML 1.1 or 1.2 does not read as strings.
const RESERVED: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];

/// Writes compact JSON with sorted keys.
pub(super) fn json(value: &Json) -> String {
    compact(value, number, escaped)
}

/// Writes JSON without spaces and with sorted keys. `escape` gives the content of a string literal.
fn compact(value: &Json, number: fn(&Number) -> String, escape: fn(&str) -> String) -> String {
    let inner = |value| compact(value, number, escape);
    match value {
        Json::Null | Json::Bool(_) => value.to_string(),
        Json::Number(value) => number(value),
        Json::String(text) => format!("\"{}\"", escape(text)),
        Json::Array(items) => format!("[{}]", items.iter().map(inner).collect::<Vec<_>>().join(",")),
        Json::Object(members) => {
            let members =
                sorted(members).map(|(key, member)| format!("\"{}\":{}", escape(key), inner(member)));
            format!("{{{}}}", members.collect::<Vec<_>>().join(","))
        }
    }
}

/// JSON as Go's standard library writes it. Its bytes matter where a document is hashed.
pub(super) fn html_safe_json(value: &Json) -> String {
    let without_exponent = |number: &Number| match number.as_f64() {
        Some(float) if number.is_f64() => (float + 0.0).to_string(),
        _ => number.to_string(),
    };
    compact(value, without_exponent, html_safe)
}

/// Escapes the content of a JSON string as Go does, which includes `<`, `>` and `&`.
pub(super) fn html_safe(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            _ if letter < ' ' || matches!(letter, '<' | '>' | '&' | '\u{2028}' | '\u{2029}') => {
                _ = write!(out, "\\u{:04x}", u32::from(letter));
            }
            _ => out.push(letter),
        }
    }
    out
}

/// Writes block-style YAML with sorted keys and a final newline.
pub(super) fn yaml(value: &Json) -> String {
    block(value, "") + "\n"
}

/// Writes a value as YAML. Every line but the first begins with `indent`.
fn block(value: &Json, indent: &str) -> String {
    let inner = format!("{indent}  ");
    let lines: Vec<String> = match value {
        Json::Array(items) if !items.is_empty() => {
            items.iter().map(|item| format!("- {}", block(item, &inner))).collect()
        }
        Json::Object(members) if !members.is_empty() => sorted(members)
            .map(|(name, member)| {
                let gap = if is_block(member) { format!("\n{inner}") } else { " ".to_owned() };
                format!("{}:{gap}{}", key(name, indent), block(member, &inner))
            })
            .collect(),
        _ => return json(value),
    };
    lines.join(&format!("\n{indent}"))
}

/// Whether a value takes lines of its own in YAML, as a collection that is not empty does.
fn is_block(value: &Json) -> bool {
    match value {
        Json::Array(items) => !items.is_empty(),
        Json::Object(members) => !members.is_empty(),
        _ => false,
    }
}

/// Writes a YAML key, quoted unless it is certain to be read as a string.
fn key(name: &str, indent: &str) -> String {
    let is_plain = name.starts_with(|letter: char| letter.is_ascii_alphabetic())
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '.' | '/' | '-'))
        && !RESERVED.iter().any(|word| word.eq_ignore_ascii_case(name));
    let written = if is_plain { name.to_owned() } else { quoted(name) };
    if written.chars().count() > MAX_SIMPLE_KEY { format!("? {written}\n{indent}") } else { written }
}

/// The members in the order in which Pkl sorts strings. A provider's order may differ from one read to the next.
fn sorted(members: &serde_json::Map<String, Json>) -> impl Iterator<Item = (&String, &Json)> {
    let mut members: Vec<_> = members.iter().collect();
    members.sort_by(|(a, _), (b, _)| a.encode_utf16().cmp(b.encode_utf16()));
    members.into_iter()
}

/// A string literal that is valid in both formats.
pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", escaped(text))
}

/// Escapes the content of a string literal so that it is valid in both JSON and YAML.
pub(super) fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\0'..='\u{1f}'
            | '\u{7f}'..='\u{9f}'
            | '\u{2028}'
            | '\u{2029}'
            | '\u{feff}'
            | '\u{fffe}'
            | '\u{ffff}' => {
                _ = write!(out, "\\u{:04x}", u32::from(letter));
            }
            letter => out.push(letter),
        }
    }
    out
}

/// A number as Pkl prints it, except that a whole one has no fraction, and an exponent has the sign that YAML 1.1 needs.
fn number(number: &Number) -> String {
    if !number.is_f64() {
        return number.to_string();
    }
    let Some(float) = number.as_f64() else { return number.to_string() };
    if float.fract() == 0.0 && float.abs() < EXACT || (1e-3..1e7).contains(&float.abs()) {
        // Adding zero drops the sign of a negative zero.
        return (float + 0.0).to_string();
    }
    let text = format!("{float:e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let fraction = if digits.contains('.') { "" } else { ".0" };
    let sign = if exponent.starts_with('-') { "" } else { "+" };
    format!("{digits}{fraction}E{sign}{exponent}")
}
