//! The type constraints of variables.

use crate::literal;
use hcl::edit::expr::{Expression, FuncCall, ObjectKey};
use serde_json::Value;

/// The type of a variable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    /// `any`, or no type.
    Any,
    /// `string`.
    String,
    /// `number`.
    Number,
    /// `bool`.
    Bool,
    /// `list(..)`.
    List(Box<Type>),
    /// `set(..)`.
    Set(Box<Type>),
    /// `map(..)`.
    Map(Box<Type>),
    /// `tuple([..])`.
    Tuple(Vec<Type>),
    /// `object({..})`.
    Object(Vec<Member>),
}

/// An attribute of an object type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its name.
    pub name: String,
    /// Its type.
    pub kind: Type,
    /// Whether it is marked `optional(..)`.
    pub is_optional: bool,
    /// The second argument of `optional(..)`, if it is a literal.
    pub default: Option<Value>,
}

impl Type {
    /// Reads a type expression. In the JSON syntax it is written inside a string.
    pub(crate) fn from_expression(expression: &Expression) -> Option<Self> {
        match expression.as_str() {
            Some(text) => Self::read(&hcl::edit::parser::parse_expr(text.trim()).ok()?),
            None => Self::read(expression),
        }
    }

    /// Reads a type expression in the native syntax; `None` if it is not a valid type.
    fn read(expression: &Expression) -> Option<Self> {
        match expression {
            Expression::Parenthesis(inner) => Self::read(inner.inner()),
            Expression::FuncCall(call) => Self::constructed(call),
            Expression::Variable(name) => match name.as_str() {
                "any" => Some(Self::Any),
                "string" => Some(Self::String),
                "number" => Some(Self::Number),
                "bool" => Some(Self::Bool),
                "list" => Some(Self::List(Box::new(Self::Any))),
                "map" => Some(Self::Map(Box::new(Self::Any))),
                _ => None,
            },
            _ => None,
        }
    }

    /// Reads a type constructor, such as `list(string)` or `object({..})`.
    fn constructed(call: &FuncCall) -> Option<Self> {
        if call.args.len() != 1 {
            return None;
        }
        let argument = call.args.get(0)?;
        let element = || Self::read(argument).map(Box::new);
        match call.name.name.as_str() {
            "list" => element().map(Self::List),
            "set" => element().map(Self::Set),
            "map" => element().map(Self::Map),
            "tuple" => argument.as_array()?.iter().map(Self::read).collect::<Option<_>>().map(Self::Tuple),
            "object" => {
                let members = argument.as_object()?.iter().map(|(key, value)| member(key, value.expr()));
                members.collect::<Option<_>>().map(Self::Object)
            }
            _ => None,
        }
    }
}

/// Reads one attribute of an object type, which may be wrapped in `optional(..)`.
fn member(key: &ObjectKey, expression: &Expression) -> Option<Member> {
    let optional = expression.as_func_call().filter(|call| call.name.name.as_str() == "optional");
    Some(Member {
        name: key_name(key)?.to_owned(),
        kind: Type::read(optional.map_or(Some(expression), |call| call.args.get(0))?)?,
        is_optional: optional.is_some(),
        default: optional.and_then(|call| literal(call.args.get(1)?)),
    })
}

/// The name that a key of an object spells out.
pub fn key_name(key: &ObjectKey) -> Option<&str> {
    match key {
        ObjectKey::Ident(name) => Some(name.as_str()),
        ObjectKey::Expression(name) => name.as_str(),
    }
}
