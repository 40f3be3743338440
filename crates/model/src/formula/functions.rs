//! The functions of a formula, on known values.
//!
//! A formula is a computation on references and secrets.

use super::error::Problem;
use super::{Function, documents, patterns};
use crate::{INPUT_DEPTH, Json, as_text, depth};
use base64::Engine as _;
use formwork_secret::hex;
use sha2::Digest as _;
use std::fmt::Write as _;

/// Applies a function. One that could produce far more than `budget` bytes fails before it does.
pub(super) fn apply(function: Function, mut arguments: Vec<Json>, budget: usize) -> Result<Json, Problem> {
    let fits = |count: usize, each: usize| {
        if count.saturating_mul(each) > budget { Err(Problem::TooLarge) } else { Ok(()) }
    };
    Ok(match (function, arguments.as_mut_slice()) {
        (Function::Text, parts) => {
            let part = |part: &Json| match part {
                Json::Null => Err(Problem::wrong_type(function, "a value", part)),
                part => Ok(as_text(part)),
            };
            parts.iter().map(part).collect::<Result<String, _>>()?.into()
        }
        (Function::Array, items) => items.iter_mut().map(Json::take).collect(),
        (Function::Object, members) => object(members)?,
        (Function::Json, [value]) => documents::json(value).into(),
        (Function::Yaml, [value]) if depth(value) > 2 * INPUT_DEPTH => return Err(Problem::TooLarge),
        (Function::Yaml, [value]) => documents::yaml(value).into(),
        (Function::Base64, [text]) => {
            base64::engine::general_purpose::STANDARD.encode(string(function, text)?).into()
        }
        (Function::Split, [text, separator]) => {
            let text = string(function, text)?;
            let separator = pattern(function, separator)?;
            fits(text.matches(separator).count(), size_of::<Json>())?;
            let mut parts: Vec<&str> = text.split(separator).collect();
            // Like Pkl's `split`, this drops empty trailing parts.
            while !text.is_empty() && parts.last() == Some(&"") {
                parts.pop();
            }
            parts.into()
        }
        (Function::Join, [list, separator]) => {
            let items = list.as_array().ok_or_else(|| Problem::wrong_type(function, "a list", list))?;
            let separator = string(function, separator)?;
            fits(items.len(), separator.len())?;
            let item = |item: &Json| match item {
                Json::String(_) | Json::Number(_) | Json::Bool(_) => Ok(as_text(item)),
                other => Err(Problem::wrong_type(function, "strings, numbers or booleans", other)),
            };
            items.iter().map(item).collect::<Result<Vec<_>, _>>()?.join(separator).into()
        }
        (Function::ReplaceAll, [text, old, new]) => {
            let text = string(function, text)?;
            let old = pattern(function, old)?;
            let new = string(function, new)?;
            fits(text.matches(old).count(), new.len())?;
            text.replace(old, new).into()
        }
        (Function::ToUpperCase, [text]) => string(function, text)?.to_uppercase().into(),
        (Function::ToLowerCase, [text]) => string(function, text)?.to_lowercase().into(),
        (Function::At, [value, key]) => at(value, key)?,
        (Function::HtmlSafeJson, [value]) => documents::html_safe_json(value).into(),
        (Function::Md5, [text]) => hex(&md5::Md5::digest(string(function, text)?)).into(),
        (Function::Sha1, [text]) => hex(&sha1::Sha1::digest(string(function, text)?)).into(),
        (Function::Sha256, [text]) => hex(&sha2::Sha256::digest(string(function, text)?)).into(),
        (Function::UrlEncode, [text]) => url_encoded(string(function, text)?).into(),
        (Function::ParseJson, [text]) => parsed(string(function, text)?)?,
        (Function::Take | Function::Drop, [value, count]) => cut(function, value.take(), count)?,
        (Function::SplitAll, [text, separator]) => {
            let text = string(function, text)?;
            let separator = pattern(function, separator)?;
            fits(text.matches(separator).count(), size_of::<Json>())?;
            text.split(separator).collect()
        }
        (Function::ReplaceMatches, [text, old, new]) => {
            let text = string(function, text)?;
            let regex = patterns::compiled(function, string(function, old)?)?;
            let new = string(function, new)?;
            fits(regex.find_iter(text).count(), new.len())?;
            // Each `$` in the replacement can copy up to the whole text.
            fits(new.matches('$').count(), text.len())?;
            regex.replace_all(text, new).into_owned().into()
        }
        (Function::FirstMatch, [text, wanted]) => {
            let text = string(function, text)?;
            let regex = patterns::compiled(function, string(function, wanted)?)?;
            fits(regex.captures_len(), text.len())?;
            patterns::first_match(&regex, text)?
        }
        (Function::Element, [list, index]) => element(items(function, list)?, index)?,
        (Function::Sort, [list]) => {
            let texts = items(function, list)?.iter().map(|item| string(function, item));
            let mut texts = texts.collect::<Result<Vec<_>, _>>()?;
            texts.sort_unstable();
            texts.into()
        }
        (Function::Concat, [first, second]) => {
            items(function, first)?.iter_mut().chain(items(function, second)?).map(Json::take).collect()
        }
        (Function::Flatten, [list]) => flattened(items(function, list)?).into(),
        _ => return Err(Problem::Malformed),
    })
}

/// The elements of an argument that must be a list.
fn items(function: Function, value: &mut Json) -> Result<&mut [Json], Problem> {
    match value {
        Json::Array(items) => Ok(items.as_mut_slice()),
        other => Err(Problem::wrong_type(function, "a list", other)),
    }
}

fn flattened(items: &mut [Json]) -> Vec<Json> {
    let mut all = Vec::new();
    for item in items {
        match item {
            Json::Array(inner) => all.extend(flattened(inner)),
            other => all.push(other.take()),
        }
    }
    all
}

fn whole_number(function: Function, value: &Json) -> Result<usize, Problem> {
    let number = value.as_u64().and_then(|number| usize::try_from(number).ok());
    number.ok_or_else(|| Problem::wrong_type(function, "a whole number that is not negative", value))
}

/// Takes the element at an index, which wraps around at both ends of the list: -1 is the last element.
fn element(items: &mut [Json], index: &Json) -> Result<Json, Problem> {
    let number = index.as_i64().and_then(|number| isize::try_from(number).ok());
    let number = number.ok_or_else(|| Problem::wrong_type(Function::Element, "a whole number", index))?;
    let position = number.checked_rem_euclid(items.len().cast_signed());
    let position = position.ok_or(Problem::NoElement { index: 0, length: 0 })?;
    Ok(items[position.unsigned_abs()].take())
}

/// The result of `take` or `drop`.
fn cut(function: Function, value: Json, count: &Json) -> Result<Json, Problem> {
    let count = whole_number(function, count)?;
    let (skipped, kept) = if function == Function::Take { (0, count) } else { (count, usize::MAX) };
    match value {
        Json::String(text) => Ok(text.chars().skip(skipped).take(kept).collect::<String>().into()),
        Json::Array(items) => Ok(items.into_iter().skip(skipped).take(kept).collect()),
        other => Err(Problem::wrong_type(function, "a string or a list", &other)),
    }
}

fn url_encoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b' ' => encoded.push('+'),
            _ if byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) => encoded.push(char::from(byte)),
            _ => _ = write!(encoded, "%{byte:02X}"),
        }
    }
    encoded
}

/// Parses JSON that is nested no deeper than an input may be.
fn parsed(text: &str) -> Result<Json, Problem> {
    // The parser's message could quote a secret.
    let invalid =
        Problem::WrongType { function: Function::ParseJson, wanted: "JSON", found: "another string" };
    let value: Json = serde_json::from_str(text).map_err(|_| invalid)?;
    if depth(&value) > INPUT_DEPTH { Err(Problem::TooLarge) } else { Ok(value) }
}

fn string(function: Function, value: &Json) -> Result<&str, Problem> {
    value.as_str().ok_or_else(|| Problem::wrong_type(function, "a string", value))
}

/// The text of an argument that must be a non-empty string to search for.
fn pattern(function: Function, value: &Json) -> Result<&str, Problem> {
    let text = value.as_str().filter(|text| !text.is_empty());
    text.ok_or_else(|| Problem::wrong_type(function, "a string to search for", value))
}

/// Builds an object from alternating keys and values.
pub(super) fn object(members: &mut [Json]) -> Result<Json, Problem> {
    let member = |pair: &mut [Json]| match pair {
        [Json::String(key), value] => Ok((std::mem::take(key), value.take())),
        _ => Err(Problem::Malformed),
    };
    members.chunks_mut(2).map(member).collect::<Result<_, _>>().map(Json::Object)
}

/// Takes an element of a list by its index, or a member of an object by its key.
fn at(value: &mut Json, key: &Json) -> Result<Json, Problem> {
    match value {
        Json::Array(items) => {
            let wrong = || Problem::wrong_type(Function::At, "an index for a list", key);
            let index = key.as_u64().ok_or_else(wrong)?;
            let length = items.len();
            let item = usize::try_from(index).ok().and_then(|index| items.get_mut(index));
            item.map(Json::take).ok_or(Problem::NoElement { index, length })
        }
        Json::Object(members) => {
            let wrong = || Problem::wrong_type(Function::At, "a string as the key of an object", key);
            let key = key.as_str().ok_or_else(wrong)?;
            members.get_mut(key).map(Json::take).ok_or_else(|| Problem::NoKey(key.to_owned()))
        }
        other => Err(Problem::wrong_type(Function::At, "a list or an object", other)),
    }
}
