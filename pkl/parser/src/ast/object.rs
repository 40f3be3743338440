//! The syntax tree's nodes for object bodies, `{ … }`, and their members.

use super::{ExprId, Id, List, MethodId, Parameter, PropertyId};
use crate::Span;

/// The id of an object body in its [`Ast`](super::Ast).
pub type BodyId = Id<Body>;

/// `{ members }` or `{ params -> members }`
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct Body {
    /// Its whole span, braces included.
    pub span: Span,
    /// The parameters before `->`; empty without.
    pub params: List<Parameter>,
    /// The members in source order.
    pub members: List<ObjectMember>,
}

/// A member of an object body.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct ObjectMember {
    /// Its whole span.
    pub span: Span,
    /// Its kind and parts.
    pub kind: ObjectMemberKind,
}

/// The kinds of members of an object body.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub enum ObjectMemberKind {
    /// `expr`
    Element(ExprId),
    /// `name = expr`, `name: T = expr`, `name { … }`, each with modifiers. Also `default = …`.
    Property(PropertyId),
    /// `local function name(…) = expr`
    Method(MethodId),
    /// `[key] = expr`, `[key] { … }`
    Entry {
        /// The key.
        key: ExprId,
        /// The value.
        value: MemberValue,
    },
    /// `[[condition]] = expr`, `[[condition]] { … }`
    Predicate {
        /// The test that selects the members to override. In it, `this` is the member being tested.
        condition: ExprId,
        /// The value.
        value: MemberValue,
    },
    /// `...expr`, `...?expr`
    Spread {
        /// The collection or object whose members are added.
        value: ExprId,
        /// Whether it is `...?`, which allows null.
        nullable: bool,
    },
    /// `when (condition) { … } else { … }`
    When {
        /// The condition.
        condition: ExprId,
        /// The members if it holds. Never with parameters.
        then: BodyId,
        /// The members if it doesn't. Never with parameters.
        otherwise: Option<BodyId>,
    },
    /// `for (value in iterable) { … }`, `for (key, value in iterable) { … }`
    For {
        /// One variable, the value, or two, the key and the value.
        variables: List<Parameter>,
        /// The collection or object that is iterated over.
        iterable: ExprId,
        /// The members for each. Never with parameters.
        body: BodyId,
    },
}

/// The value of an entry or of a member predicate.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub enum MemberValue {
    /// `= expr`
    Expr(ExprId),
    /// `{ … } { … }`: amends the inherited value, body after body; at least one.
    Bodies(List<BodyId>),
}
