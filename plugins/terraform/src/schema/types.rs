//! The type of a value, and its JSON form: `"string"`, `["list", T]`, `["object", {name: T}]`.

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// The type of a provider's value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "Json", into = "Json")]
pub enum Type {
    /// Unicode text.
    String,
    /// A number of any precision.
    Number,
    /// True or false.
    Bool,
    /// Any type; the value carries its own.
    Dynamic,
    /// Ordered elements of one type.
    List(Box<Type>),
    /// Distinct, unordered elements of one type.
    Set(Box<Type>),
    /// Elements of one type under string keys.
    Map(Box<Type>),
    /// Named members, each with its own type.
    Object(BTreeMap<String, Type>),
    /// Ordered elements, each with its own type.
    Tuple(Vec<Type>),
}

/// JSON that does not describe a [`Type`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid type description")]
pub struct InvalidType;

impl Type {
    /// Parses a type from the bytes of its JSON form.
    pub fn parse(bytes: &[u8]) -> Result<Self, InvalidType> {
        Self::from_json(&serde_json::from_slice(bytes).map_err(|_| InvalidType)?)
    }

    /// Reads a type from its JSON form.
    pub fn from_json(json: &Json) -> Result<Self, InvalidType> {
        let element = |json| Self::from_json(json).map(Box::new);
        match json {
            Json::String(name) => match name.as_str() {
                "string" => Ok(Self::String),
                "number" => Ok(Self::Number),
                "bool" => Ok(Self::Bool),
                "dynamic" => Ok(Self::Dynamic),
                _ => Err(InvalidType),
            },
            // An object may have a third item, its optional members, which only conversions use.
            Json::Array(items) => match (items.first().and_then(Json::as_str), items.get(1)) {
                (Some("list"), Some(inner)) => element(inner).map(Self::List),
                (Some("set"), Some(inner)) => element(inner).map(Self::Set),
                (Some("map"), Some(inner)) => element(inner).map(Self::Map),
                (Some("object"), Some(Json::Object(members))) => members
                    .iter()
                    .map(|(name, member)| Ok((name.clone(), Self::from_json(member)?)))
                    .collect::<Result<_, _>>()
                    .map(Self::Object),
                (Some("tuple"), Some(Json::Array(elements))) => {
                    elements.iter().map(Self::from_json).collect::<Result<_, _>>().map(Self::Tuple)
                }
                _ => Err(InvalidType),
            },
            _ => Err(InvalidType),
        }
    }

    /// The type that a literal, or `jsondecode`, gives a value.
    pub(crate) fn from_literal(value: &Json) -> Self {
        match value {
            Json::Null => Self::Dynamic,
            Json::Bool(_) => Self::Bool,
            Json::Number(_) => Self::Number,
            Json::String(_) => Self::String,
            Json::Array(items) => Self::Tuple(items.iter().map(Self::from_literal).collect()),
            Json::Object(members) => Self::Object(
                members.iter().map(|(key, member)| (key.clone(), Self::from_literal(member))).collect(),
            ),
        }
    }

    /// The JSON form.
    pub fn to_json(&self) -> Json {
        match self {
            Self::String => json!("string"),
            Self::Number => json!("number"),
            Self::Bool => json!("bool"),
            Self::Dynamic => json!("dynamic"),
            Self::List(element) => json!(["list", element.to_json()]),
            Self::Set(element) => json!(["set", element.to_json()]),
            Self::Map(element) => json!(["map", element.to_json()]),
            Self::Object(members) => {
                let members = members.iter().map(|(name, member)| (name.clone(), member.to_json()));
                json!(["object", Json::Object(members.collect())])
            }
            Self::Tuple(elements) => json!(["tuple", elements.iter().map(Self::to_json).collect::<Json>()]),
        }
    }

    /// The type of an element of a list, set or tuple; dynamic for anything else.
    pub(crate) fn element(&self, index: usize) -> &Self {
        match self {
            Self::List(element) | Self::Set(element) => element,
            Self::Tuple(elements) => elements.get(index).unwrap_or(&Self::Dynamic),
            _ => &Self::Dynamic,
        }
    }

    /// The type of a member of a map or object; dynamic for anything else.
    pub(crate) fn member(&self, key: &str) -> &Self {
        match self {
            Self::Map(element) => element,
            Self::Object(members) => members.get(key).unwrap_or(&Self::Dynamic),
            _ => &Self::Dynamic,
        }
    }

    /// The kind of value, for messages: "a list".
    pub(crate) fn described(&self) -> &'static str {
        match self {
            Self::String => "a string",
            Self::Number => "a number",
            Self::Bool => "true or false",
            Self::Dynamic => "a value with its type",
            Self::List(_) | Self::Set(_) | Self::Tuple(_) => "a list",
            Self::Map(_) => "a map",
            Self::Object(_) => "an object",
        }
    }

    /// Whether the type is, or contains, [`Type::Dynamic`].
    pub fn has_dynamic(&self) -> bool {
        match self {
            Self::String | Self::Number | Self::Bool => false,
            Self::Dynamic => true,
            Self::List(element) | Self::Set(element) | Self::Map(element) => element.has_dynamic(),
            Self::Object(members) => members.values().any(Self::has_dynamic),
            Self::Tuple(elements) => elements.iter().any(Self::has_dynamic),
        }
    }
}

impl TryFrom<Json> for Type {
    type Error = InvalidType;

    fn try_from(json: Json) -> Result<Self, InvalidType> {
        Self::from_json(&json)
    }
}

impl From<Type> for Json {
    fn from(value_type: Type) -> Self {
        value_type.to_json()
    }
}
