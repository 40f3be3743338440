//! The functions of a formula, on known values.

use super::error::Problem;
use super::{Function, documents};
use crate::{INPUT_DEPTH, Json, as_text, depth};
use base64::Engine as _;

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
            let (text, separator) = (string(function, text)?, pattern(function, separator)?);
            fits(text.matches(separator).count(), size_of::<Json>())?;
            let mut parts: Vec<&str> = text.split(separator).collect();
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
            let (text, old, new) = (string(function, text)?, pattern(function, old)?, string(function, new)?);
            fits(text.matches(old).count(), new.len())?;
            text.replace(old, new).into()
        }
        (Function::ToUpperCase, [text]) => string(function, text)?.to_uppercase().into(),
        (Function::ToLowerCase, [text]) => string(function, text)?.to_lowercase().into(),
        (Function::At, [value, key]) => at(value, key)?,
        _ => return Err(Problem::Malformed),
    })
}

fn string(function: Function, value: &Json) -> Result<&str, Problem> {
    value.as_str().ok_or_else(|| Problem::wrong_type(function, "a string", value))
}

fn pattern(function: Function, value: &Json) -> Result<&str, Problem> {
    let text = value.as_str().filter(|text| !text.is_empty());
    text.ok_or_else(|| Problem::wrong_type(function, "a string to search for", value))
}

pub(super) fn object(members: &mut [Json]) -> Result<Json, Problem> {
    let member = |pair: &mut [Json]| match pair {
        [Json::String(key), value] => Ok((std::mem::take(key), value.take())),
        _ => Err(Problem::Malformed),
    };
    members.chunks_mut(2).map(member).collect::<Result<_, _>>().map(Json::Object)
}

fn at(value: &mut Json, key: &Json) -> Result<Json, Problem> {
    match value {
        Json::Array(items) => {
            let wrong = || Problem::wrong_type(Function::At, "an index for a list", key);
            let (index, length) = (key.as_u64().ok_or_else(wrong)?, items.len());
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
