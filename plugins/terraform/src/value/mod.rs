//! A provider's values, and their conversions: MessagePack for calls, JSON for stored state, declarations and
//! properties for Formwork. Nothing here does I/O.

pub(crate) mod changes;
pub(crate) mod config;
pub(crate) mod dummy_values;
pub(crate) mod ignore;
pub(crate) mod msgpack;
mod number;
pub(crate) mod omitted;
pub(crate) mod paths;
pub(crate) mod properties;
pub(crate) mod proposed;
pub(crate) mod state_json;
#[cfg(test)]
mod tests;
pub(crate) mod write_only;

pub(crate) use number::Number;

use crate::schema::{AttributeKind, Block, NestedBlock, Nesting, Type};
use std::collections::BTreeMap;
use std::fmt;
use unicode_normalization::UnicodeNormalization;

/// A value. It may hold secrets, so `Debug` shows only its kind.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Value {
    #[default]
    Null,
    /// Known only after an apply.
    Unknown,
    Bool(bool),
    Number(Number),
    String(String),
    /// A list or a tuple.
    List(Vec<Value>),
    /// Sorted; build it with [`Value::set`].
    Set(Vec<Value>),
    /// A map or an object.
    Map(BTreeMap<String, Value>),
    /// A value at a place of dynamic type, with its own type.
    Dynamic(Type, Box<Value>),
}

/// A provider's value does not have the type that its schema gives it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Malformed(pub(crate) String);

impl Malformed {
    /// Names the attribute that has the error. A map's keys are data, and may be secret.
    fn within(self, parent: &Type, key: &str) -> Self {
        match parent {
            Type::Object(members) if members.contains_key(key) => Self(format!("{key}: {}", self.0)),
            _ => self,
        }
    }
}

impl Value {
    /// A string, in Unicode normal form C like all strings of the protocol.
    pub(crate) fn text(text: &str) -> Self {
        Self::String(if text.is_ascii() { text.to_owned() } else { text.nfc().collect() })
    }

    /// A value of type `own` at a place of dynamic type. Null and unknown need no type.
    pub(crate) fn dynamic(value: Self, own: Type) -> Self {
        match value {
            Self::Null | Self::Unknown | Self::Dynamic(..) => value,
            _ => Self::Dynamic(own, Box::new(value)),
        }
    }

    /// A map, or an object with exactly the members of its type; missing ones are null.
    fn object(mut members: BTreeMap<String, Self>, value_type: &Type) -> Result<Self, Malformed> {
        if let Type::Object(types) = value_type {
            if members.keys().any(|key| !types.contains_key(key)) {
                return Err(Malformed("an object has a member that its schema lacks".to_owned()));
            }
            if members.len() < types.len() {
                for key in types.keys() {
                    members.entry(key.clone()).or_default();
                }
            }
        }
        Ok(Self::Map(members))
    }

    /// A set of these elements. Elements with unknown parts may turn out to differ, so they all stay.
    pub(crate) fn set(mut elements: Vec<Self>) -> Self {
        elements.sort();
        elements.dedup_by(|a, b| a == b && a.is_known());
        Self::Set(elements)
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Whether no part is unknown.
    pub(crate) fn is_known(&self) -> bool {
        !matches!(self, Self::Unknown) && self.children().all(Self::is_known)
    }

    /// Whether it is null or a collection without elements.
    pub(crate) fn is_empty(&self) -> bool {
        match self.plain() {
            Self::Null => true,
            Self::List(elements) | Self::Set(elements) => elements.is_empty(),
            Self::Map(members) => members.is_empty(),
            _ => false,
        }
    }

    /// Whether it is empty, `""`, `0` or `false`: the values that older providers store in place of null.
    pub(crate) fn is_zero(&self) -> bool {
        match self.plain() {
            Self::Bool(flag) => !flag,
            Self::Number(number) => number.as_str() == "0",
            Self::String(text) => text.is_empty(),
            other => other.is_empty(),
        }
    }

    /// The value without its dynamic type.
    pub(crate) fn plain(&self) -> &Self {
        match self {
            Self::Dynamic(_, inner) => inner.plain(),
            other => other,
        }
    }

    /// A member of an object or map; null if there is none, and unknown in an unknown value.
    pub(crate) fn get(&self, key: &str) -> &Self {
        match self.plain() {
            Self::Map(members) => members.get(key).unwrap_or(&Self::Null),
            Self::Unknown => &Self::Unknown,
            _ => &Self::Null,
        }
    }

    /// An element of a list or set; null if there is none, and unknown in an unknown value.
    pub(crate) fn at(&self, index: usize) -> &Self {
        match self.plain() {
            Self::Unknown => &Self::Unknown,
            other => other.elements().get(index).unwrap_or(&Self::Null),
        }
    }

    /// The elements of a list or set.
    pub(crate) fn elements(&self) -> &[Self] {
        match self.plain() {
            Self::List(elements) | Self::Set(elements) => elements,
            _ => &[],
        }
    }

    /// The members of an object or map.
    pub(crate) fn members(&self) -> impl Iterator<Item = (&String, &Self)> {
        let members = match self.plain() {
            Self::Map(members) => Some(members),
            _ => None,
        };
        members.into_iter().flatten()
    }

    /// The elements of a list or set, or the values of an object or map.
    pub(crate) fn children(&self) -> impl Iterator<Item = &Self> {
        self.elements().iter().chain(self.members().map(|(_, member)| member))
    }

    /// An object or map with the same keys, and with the value that `map` gives for each member.
    pub(crate) fn map_members(&self, mut map: impl FnMut(&String, &Self) -> Self) -> Self {
        Self::Map(self.members().map(|(name, member)| (name.clone(), map(name, member))).collect())
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        match self.plain() {
            Self::String(text) => Some(text),
            _ => None,
        }
    }

    /// The value with null in place of each unknown part.
    pub(crate) fn without_unknowns(self) -> Self {
        match self {
            Self::Unknown => Self::Null,
            Self::List(elements) => Self::List(elements.into_iter().map(Self::without_unknowns).collect()),
            Self::Set(elements) => Self::set(elements.into_iter().map(Self::without_unknowns).collect()),
            Self::Map(members) => {
                Self::Map(members.into_iter().map(|(key, member)| (key, member.without_unknowns())).collect())
            }
            Self::Dynamic(own, inner) => Self::Dynamic(own, Box::new(inner.without_unknowns())),
            other => other,
        }
    }

    /// A type for a value that comes without one.
    pub(crate) fn implied_type(&self) -> Type {
        self.guessed_type(&Type::Dynamic)
    }

    /// [`implied_type`](Self::implied_type) with a guess for the unknown parts.
    fn guessed_type(&self, guess: &Type) -> Type {
        match self {
            Self::Null => Type::Dynamic,
            Self::Unknown => guess.clone(),
            Self::Bool(_) => Type::Bool,
            Self::Number(_) => Type::Number,
            Self::String(_) => Type::String,
            Self::List(elements) | Self::Set(elements) => {
                Type::Tuple(elements.iter().map(|element| element.guessed_type(guess)).collect())
            }
            Self::Map(members) => Type::Object(
                members.iter().map(|(key, member)| (key.clone(), member.guessed_type(guess))).collect(),
            ),
            Self::Dynamic(own, _) => own.clone(),
        }
    }

    /// The value with a guess for the type of each unknown part of a dynamic value.
    pub(crate) fn guessing(&self, guess: &Type) -> Self {
        let each = |elements: &[Self]| elements.iter().map(|element| element.guessing(guess)).collect();
        match self {
            Self::Dynamic(_, inner) if !inner.is_known() => {
                Self::Dynamic(inner.guessed_type(guess), inner.clone())
            }
            Self::List(elements) => Self::List(each(elements)),
            Self::Set(elements) => Self::set(each(elements)),
            Self::Map(_) => self.map_members(|_, member| member.guessing(guess)),
            other => other.clone(),
        }
    }

    /// The configuration of a block in which nothing is declared.
    pub(crate) fn empty_block(block: &Block) -> Self {
        let attributes = block.attributes.keys().map(|name| (name.clone(), Self::Null));
        let blocks = block.blocks.iter().map(|(name, nested)| (name.clone(), Self::no_blocks(nested)));
        Self::Map(attributes.chain(blocks).collect())
    }

    /// The value of a nested block that is not declared.
    pub(crate) fn no_blocks(nested: &NestedBlock) -> Self {
        match nested.nesting {
            Nesting::Single => Self::Null,
            Nesting::List => Self::List(Vec::new()),
            Nesting::Set => Self::Set(Vec::new()),
            Nesting::Map => Self::Map(BTreeMap::new()),
            Nesting::Group => Self::empty_block(&nested.block),
        }
    }

    /// The objects in the value of a nested block or attribute.
    pub(crate) fn objects(&self, nesting: Nesting) -> Vec<&Self> {
        match nesting {
            Nesting::Single | Nesting::Group if self.is_null() => Vec::new(),
            Nesting::Single | Nesting::Group => vec![self],
            Nesting::List | Nesting::Set | Nesting::Map => self.children().collect(),
        }
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self.plain() {
            Self::Null => "null",
            Self::Unknown => "unknown",
            _ => "value",
        })
    }
}

/// The schema of the objects in a block's member, if that is a nested block or a nested attribute.
pub(crate) fn nested<'b>(block: &'b Block, name: &str) -> Option<&'b NestedBlock> {
    match block.attributes.get(name).map(|attribute| &attribute.kind) {
        Some(AttributeKind::Nested(nested)) => Some(nested),
        Some(AttributeKind::Plain(_)) => None,
        None => block.blocks.get(name),
    }
}

/// Visits the values of the attributes that `select` chooses, at any depth.
pub(crate) fn for_each_attribute(
    block: &Block,
    value: &Value,
    select: fn(&crate::schema::Attribute) -> bool,
    visit: &mut dyn FnMut(&Value),
) {
    for (name, member) in value.members().filter(|(_, member)| !member.is_null()) {
        if block.attributes.get(name).is_some_and(select) {
            visit(member);
        } else if let Some(nested) = nested(block, name) {
            for object in member.objects(nested.nesting) {
                for_each_attribute(&nested.block, object, select, visit);
            }
        }
    }
}
