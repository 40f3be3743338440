//! Values in calls: MessagePack, read and written under the guidance of a type.

use super::{Malformed, Number, Value};
use crate::schema::Type;
use rmpv::ValueRef as Packed;
use std::collections::BTreeMap;

/// The deepest nesting that is read. The decoder counts two for each level.
const MAX_DEPTH: usize = 256;

pub(crate) fn encode(value: &Value, value_type: &Type) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(256);
    rmpv::encode::write_value(&mut bytes, &pack(value, value_type)).expect("a Vec accepts every write");
    bytes
}

/// Converts a value for encoding. An unknown one is an extension, and a dynamic one is the pair of its type and value.
fn pack(value: &Value, value_type: &Type) -> rmpv::Value {
    match (value, value_type) {
        (Value::Null, _) => rmpv::Value::Nil,
        (Value::Unknown, _) => rmpv::Value::Ext(0, vec![0]),
        (_, Type::Dynamic) => {
            let own = value.implied_type();
            let description = rmpv::Value::Binary(own.to_json().to_string().into_bytes());
            let inner = if own == Type::Dynamic { rmpv::Value::Nil } else { pack(value.plain(), &own) };
            rmpv::Value::Array(vec![description, inner])
        }
        (Value::Dynamic(_, inner), _) => pack(inner, value_type),
        (Value::Bool(flag), _) => (*flag).into(),
        (Value::Number(number), _) if number.is_infinite() => number.approximate().into(),
        (Value::Number(number), _) => {
            number.as_str().parse::<i64>().map_or_else(|_| number.as_str().into(), Into::into)
        }
        (Value::String(text), _) => text.as_str().into(),
        (Value::List(elements) | Value::Set(elements), _) => rmpv::Value::Array(
            elements
                .iter()
                .enumerate()
                .map(|(index, element)| pack(element, value_type.element(index)))
                .collect(),
        ),
        (Value::Map(members), _) => rmpv::Value::Map(
            members
                .iter()
                .map(|(key, member)| (key.as_str().into(), pack(member, value_type.member(key))))
                .collect(),
        ),
    }
}

pub(crate) fn decode(mut bytes: &[u8], value_type: &Type) -> Result<Value, Malformed> {
    let packed = rmpv::decode::read_value_ref_with_max_depth(&mut bytes, MAX_DEPTH)
        .map_err(|error| Malformed(format!("invalid MessagePack: {error}")))?;
    unpack(&packed, value_type)
}

/// Converts decoded MessagePack to a value of this type. Any extension is an unknown value.
fn unpack(packed: &Packed<'_>, value_type: &Type) -> Result<Value, Malformed> {
    let wrong = || Malformed(format!("expected {}", value_type.described()));
    let number = |number: Option<Number>| number.map(Value::Number).ok_or_else(wrong);
    let elements = |items: &[Packed<'_>]| -> Result<Vec<Value>, Malformed> {
        items.iter().enumerate().map(|(index, item)| unpack(item, value_type.element(index))).collect()
    };
    match (packed, value_type) {
        (Packed::Nil, _) => Ok(Value::Null),
        (Packed::Ext(..), _) => Ok(Value::Unknown),
        (Packed::Boolean(flag), Type::Bool) => Ok(Value::Bool(*flag)),
        (Packed::Integer(integer), Type::Number) => number(Number::parse(&integer.to_string())),
        (Packed::F32(float), Type::Number) => number(Number::from_float(f64::from(*float))),
        (Packed::F64(float), Type::Number) => number(Number::from_float(*float)),
        (Packed::String(text), Type::Number) => number(text.as_str().and_then(Number::parse)),
        // Go's strings may hold any bytes. Terraform's state file replaces the invalid ones too.
        (Packed::String(text), Type::String) => Ok(Value::text(&String::from_utf8_lossy(text.as_bytes()))),
        (Packed::Array(items), Type::List(_)) => elements(items).map(Value::List),
        (Packed::Array(items), Type::Tuple(types)) if items.len() == types.len() => {
            elements(items).map(Value::List)
        }
        (Packed::Array(items), Type::Set(_)) => elements(items).map(Value::set),
        (Packed::Array(pair), Type::Dynamic) => {
            let own = match pair.as_slice() {
                [Packed::Binary(description), _] => Type::parse(description),
                [Packed::String(description), _] => Type::parse(description.as_bytes()),
                _ => return Err(wrong()),
            };
            let own = own.map_err(|_| wrong())?;
            Ok(Value::dynamic(unpack(&pair[1], &own)?, own))
        }
        (Packed::Map(pairs), Type::Map(_) | Type::Object(_)) => {
            let mut members = BTreeMap::new();
            for (key, member) in pairs {
                let Packed::String(key) = key else { return Err(wrong()) };
                let key = String::from_utf8_lossy(key.as_bytes()).into_owned();
                let member = unpack(member, value_type.member(&key));
                members.insert(key.clone(), member.map_err(|error| error.within(value_type, &key))?);
            }
            Value::object(members, value_type)
        }
        _ => Err(wrong()),
    }
}
