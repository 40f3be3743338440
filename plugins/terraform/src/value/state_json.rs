//! Values as stored state: the JSON form that a provider accepts for an upgrade.

use super::{Malformed, Number, Value};
use crate::schema::Type;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// The JSON of a value. Unknown parts become null.
pub(crate) fn encode(value: &Value, value_type: &Type) -> Json {
    match (value, value_type) {
        (Value::Null | Value::Unknown, _) => Json::Null,
        (_, Type::Dynamic) => match value.implied_type() {
            Type::Dynamic => Json::Null,
            own => json!({"value": encode(value.plain(), &own), "type": own.to_json()}),
        },
        (Value::Dynamic(_, inner), _) => encode(inner, value_type),
        (Value::Bool(flag), _) => (*flag).into(),
        (Value::Number(number), _) => number.to_json(),
        (Value::String(text), _) => text.as_str().into(),
        (Value::List(elements) | Value::Set(elements), _) => elements
            .iter()
            .enumerate()
            .map(|(index, element)| encode(element, value_type.element(index)))
            .collect(),
        (Value::Map(members), _) => Json::Object(
            members
                .iter()
                .map(|(key, member)| (key.clone(), encode(member, value_type.member(key))))
                .collect(),
        ),
    }
}

/// Reads a value of this type from the JSON of a state.
pub(crate) fn decode(json: &Json, value_type: &Type) -> Result<Value, Malformed> {
    let wrong = || Malformed(format!("expected {}", value_type.described()));
    let elements = |items: &[Json]| -> Result<Vec<Value>, Malformed> {
        items.iter().enumerate().map(|(index, item)| decode(item, value_type.element(index))).collect()
    };
    match (json, value_type) {
        (Json::Null, _) => Ok(Value::Null),
        (Json::Bool(flag), Type::Bool) => Ok(Value::Bool(*flag)),
        (Json::Number(number), Type::Number) => {
            Number::parse(&number.to_string()).map(Value::Number).ok_or_else(wrong)
        }
        (Json::String(text), Type::Number) => Number::parse(text).map(Value::Number).ok_or_else(wrong),
        (Json::String(text), Type::String) => Ok(Value::text(text)),
        (Json::Array(items), Type::List(_)) => elements(items).map(Value::List),
        (Json::Array(items), Type::Tuple(types)) if items.len() == types.len() => {
            elements(items).map(Value::List)
        }
        (Json::Array(items), Type::Set(_)) => elements(items).map(Value::set),
        (Json::Object(pair), Type::Dynamic) => {
            let own = pair.get("type").and_then(|own| Type::from_json(own).ok()).ok_or_else(wrong)?;
            Ok(Value::dynamic(decode(pair.get("value").ok_or_else(wrong)?, &own)?, own))
        }
        (Json::Object(pairs), Type::Map(_) | Type::Object(_)) => {
            let mut members = BTreeMap::new();
            for (key, member) in pairs {
                let member = decode(member, value_type.member(key));
                members.insert(key.clone(), member.map_err(|error| error.within(value_type, key))?);
            }
            Value::object(members, value_type)
        }
        _ => Err(wrong()),
    }
}
