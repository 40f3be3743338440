//! The values of existing resources: data, references, and the positions of secrets. They never contain a secret.

use formwork_core_model::{Expr, ExprLeaf, Formula, Json, Leaf, Part, Ref, Stored, StoredLeaf, Tree};
use std::sync::Arc;

/// A value of an existing resource.
pub type Observed = Tree<ObservedLeaf>;

/// A part of an [`Observed`] value that is not plain data.
#[derive(Clone, Debug, PartialEq)]
pub enum ObservedLeaf {
    /// A reference to a property of another resource.
    Reference {
        /// The reference.
        to: Ref,
        /// The value that it resolved to, if that is known and no secret.
        gave: Option<Json>,
    },
    /// A string with embedded references.
    Template {
        /// Its pieces.
        parts: Vec<ObservedPart>,
        /// The text that came of it, if that is known and no secret.
        gave: Option<Json>,
    },
    /// A computation on references.
    Formula {
        /// The computation.
        formula: Formula,
        /// Its operands.
        parts: Vec<ObservedPart>,
        /// The value that came of it, if that is known and no secret.
        gave: Option<Json>,
    },
    /// A secret. Its value is not included.
    Secret,
    /// A value that was written once and is kept.
    Once(Box<Observed>),
}

impl Leaf for ObservedLeaf {}

/// A piece of a template, or an operand of a formula.
#[derive(Clone, Debug, PartialEq)]
pub enum ObservedPart {
    /// Literal text.
    Text(Arc<str>),
    /// A reference, written as text.
    Reference(Ref),
}

/// Converts a declared value, dropping the values of secrets.
pub fn from_declared(value: &Expr) -> Observed {
    value.map_leaves(|_, leaf| declared_leaf(leaf))
}

/// Converts a value stored in a row, dropping the values of secrets.
pub fn from_stored(value: &Stored) -> Observed {
    value.map_leaves(|_, leaf| Observed::Leaf(stored_leaf(leaf)))
}

/// Converts a declared leaf. A template or formula with a secret part becomes one placeholder.
fn declared_leaf(leaf: &ExprLeaf) -> Observed {
    Observed::Leaf(match leaf {
        ExprLeaf::Secret(secret) => return hidden(secret.expose()),
        ExprLeaf::Ref(to) => ObservedLeaf::Reference { to: to.clone(), gave: None },
        ExprLeaf::KeepPrevious => ObservedLeaf::Secret,
        ExprLeaf::Once(inner) => ObservedLeaf::Once(Box::new(from_declared(inner))),
        ExprLeaf::Template(parts) => match public_parts(parts) {
            Some(parts) => ObservedLeaf::Template { parts, gave: None },
            None => ObservedLeaf::Secret,
        },
        ExprLeaf::Formula(formula, operands) => match public_parts(operands) {
            Some(parts) => ObservedLeaf::Formula { formula: formula.clone(), parts, gave: None },
            None => ObservedLeaf::Secret,
        },
    })
}

/// The parts; `None` if one is a secret.
fn public_parts(parts: &[Part]) -> Option<Vec<ObservedPart>> {
    let public = |part: &Part| match part {
        Part::Text(text) => Some(ObservedPart::Text(Arc::clone(text))),
        Part::Ref(to) => Some(ObservedPart::Reference(to.clone())),
        Part::Secret(_) => None,
    };
    parts.iter().map(public).collect()
}

/// Keeps the structure of a secret value, and replaces each scalar other than null by a placeholder.
fn hidden(secret: &Json) -> Observed {
    match secret {
        Json::Null => Observed::Plain(Json::Null),
        Json::Array(items) => Observed::array(items.iter().map(hidden).collect()),
        Json::Object(members) => Observed::object(
            members.iter().map(|(key, member)| (key.as_str().into(), hidden(member))).collect(),
        ),
        _ => Observed::Leaf(ObservedLeaf::Secret),
    }
}

/// Converts a leaf from the state. An encrypted secret and the digest of one both become a placeholder.
fn stored_leaf(leaf: &StoredLeaf) -> ObservedLeaf {
    match leaf {
        StoredLeaf::Resolved { reference, sent } => {
            ObservedLeaf::Reference { to: Ref::clone(reference), gave: Some(sent.clone()) }
        }
        StoredLeaf::Held { reference, .. } => {
            ObservedLeaf::Reference { to: Ref::clone(reference), gave: None }
        }
        StoredLeaf::Sealed { .. } | StoredLeaf::Digest(_) => ObservedLeaf::Secret,
    }
}
