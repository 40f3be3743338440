//! How values convert and compare. These are JavaScript's rules, as SOAT's engine applies them, except where deployed
//! guards rely on others.

use super::evaluation::Fault;
use formwork_core_model::Json;
use std::cmp::Ordering;

/// 2^53: up to here every integer is a float.
const EXACT: f64 = 9_007_199_254_740_992.0;

/// Whether a value is truthy. Null, false, 0, and empty strings, lists and objects are not.
pub fn is_true(value: &Json) -> bool {
    match value {
        Json::Null => false,
        Json::Bool(flag) => *flag,
        Json::Number(number) => number.as_f64() != Some(0.0),
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(members) => !members.is_empty(),
    }
}

/// A value as a number; `None` if it has none.
pub(super) fn number(value: &Json) -> Option<f64> {
    match value {
        Json::Null => Some(0.0),
        Json::Bool(flag) => Some(f64::from(u8::from(*flag))),
        Json::Number(number) => number.as_f64(),
        Json::String(text) => parsed(text.trim()),
        Json::Array(_) | Json::Object(_) => None,
    }
}

/// Parses a string as JavaScript's `Number` does.
fn parsed(text: &str) -> Option<f64> {
    let radix = match text.get(..2) {
        Some("0x" | "0X") => 16,
        Some("0o" | "0O") => 8,
        Some("0b" | "0B") => 2,
        _ if text.is_empty() => return Some(0.0),
        // Rust also reads `inf` and `nan`.
        _ => {
            return text.parse().ok().filter(|number: &f64| number.is_finite() || text.ends_with("Infinity"));
        }
    };
    let add = |sum: f64, digit: char| Some(sum * f64::from(radix) + f64::from(digit.to_digit(radix)?));
    if text.len() > 2 { text[2..].chars().try_fold(0.0, add) } else { None }
}

/// The result of a calculation, as an integer if it is whole.
pub(super) fn calculated(number: f64) -> Result<Json, Fault> {
    if number.fract() == 0.0 && number.abs() <= EXACT {
        #[expect(clippy::cast_possible_truncation, reason = "whole and within the range of exact floats")]
        return Ok(Json::from(number as i64));
    }
    serde_json::Number::from_f64(number).map(Json::Number).ok_or(Fault::NotANumber)
}

/// A value as a string. The items of a list are joined by commas, and an object is written as JSON.
pub fn text(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Number(number) if number.is_f64() => written(number.as_f64().unwrap_or_default()),
        Json::Array(items) => {
            let item = |item: &Json| if item.is_null() { String::new() } else { text(item) };
            items.iter().map(item).collect::<Vec<_>>().join(",")
        }
        other => other.to_string(),
    }
}

/// Formats a number as JavaScript does.
fn written(number: f64) -> String {
    match number.abs() {
        0.0 => "0".to_owned(),
        1e21.. => format!("{number:e}").replace('e', "e+"),
        1e-6.. => number.to_string(),
        _ => format!("{number:e}"),
    }
}

/// Strict equality. Lists and objects compare by their contents.
pub(super) fn is_same(one: &Json, other: &Json) -> bool {
    match (one, other) {
        (Json::Number(one), Json::Number(other)) => one.as_f64() == other.as_f64(),
        (Json::Array(one), Json::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_same(one, other))
        }
        (Json::Object(one), Json::Object(other)) => {
            one.len() == other.len()
                && one.iter().all(|(name, one)| other.get(name).is_some_and(|other| is_same(one, other)))
        }
        _ => one == other,
    }
}

/// Loose equality; `None` if the values compare as numbers. A guard that asks for `!= ""` must not pass for a missing
/// value, and one that looks for `true` must not overlook `"true"`.
fn is_alike(one: &Json, other: &Json) -> Option<bool> {
    let is_plain = |value: &Json| value.is_null() || value.is_array() || value.is_object();
    match (one, other) {
        (Json::String(one), Json::String(other)) => Some(one == other),
        (Json::String(text), Json::Null) | (Json::Null, Json::String(text)) => Some(text.is_empty()),
        (Json::String(text), Json::Bool(flag)) | (Json::Bool(flag), Json::String(text)) => {
            Some(text.parse() == Ok(*flag))
        }
        _ => (is_plain(one) && is_plain(other)).then(|| is_same(one, other)),
    }
}

/// Whether a comparison operator holds for two values.
pub(super) fn compares(operator: &str, one: &Json, other: &Json) -> Result<bool, Fault> {
    let is_textual = |value: &Json| value.is_string() || value.is_null();
    let equal = match operator {
        "===" | "!==" => Some(is_same(one, other)),
        "==" | "!=" => is_alike(one, other),
        _ => None,
    };
    if let Some(equal) = equal {
        return Ok(equal == operator.starts_with('='));
    }
    // Two strings compare by UTF-16 units, and other values as numbers. Without an order every operator is false.
    let order = match (one, other, number(one), number(other)) {
        (Json::String(one), Json::String(other), ..) => Some(one.encode_utf16().cmp(other.encode_utf16())),
        (.., Some(one), Some(other)) => one.partial_cmp(&other),
        _ if is_textual(one) && is_textual(other) => None,
        (Json::String(_), Json::Bool(_), ..) | (Json::Bool(_), Json::String(_), ..) => None,
        _ => return Err(Fault::NotANumber),
    };
    Ok(order.is_some_and(match operator {
        "==" => Ordering::is_eq,
        "!=" => Ordering::is_ne,
        "<" => Ordering::is_lt,
        "<=" => Ordering::is_le,
        ">" => Ordering::is_gt,
        _ => Ordering::is_ge,
    }))
}
