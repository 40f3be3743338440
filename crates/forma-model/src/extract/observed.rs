//! Values as they exist: data, references, and where secrets are. No secret itself is in them.

use formwork_model::{Expr, ExprLeaf, Json, Leaf, Part, Ref, Stored, StoredLeaf, Tree};
use std::convert::Infallible;
use std::sync::Arc;

/// A value as it exists.
pub type Observed = Tree<ObservedLeaf>;

/// What can stand for a value of what exists.
#[derive(Clone, Debug, PartialEq)]
pub enum ObservedLeaf {
    /// What a property of something else gave.
    Reference {
        /// To what.
        to: Ref,
        /// What it gave, if that is known and no secret.
        gave: Option<Json>,
    },
    /// A text with references in it.
    Template {
        /// Its pieces.
        parts: Vec<ObservedPart>,
        /// The text that came of it, if that is known and no secret.
        gave: Option<Json>,
    },
    /// A secret, whoever has it.
    Secret,
    /// A value that was written once and is kept.
    Once(Box<Observed>),
}

impl Leaf for ObservedLeaf {}

/// A piece of an [`ObservedLeaf::Template`].
#[derive(Clone, Debug, PartialEq)]
pub enum ObservedPart {
    /// Literal text.
    Text(Arc<str>),
    /// A reference, written as text.
    Reference(Ref),
}

/// A declared value as one that exists.
pub fn from_declared(value: &Expr) -> Observed {
    mapped(value.try_map(&mut |_, leaf| Ok::<_, Infallible>(Some(declared_leaf(leaf)))))
}

/// What a row keeps of a value.
pub fn from_stored(value: &Stored) -> Observed {
    mapped(value.try_map(&mut |_, leaf| Ok::<_, Infallible>(Some(Observed::Leaf(stored_leaf(leaf))))))
}

fn mapped(value: Result<Option<Observed>, Infallible>) -> Observed {
    match value {
        Ok(value) => value.unwrap_or_default(),
        Err(never) => match never {},
    }
}

fn declared_leaf(leaf: &ExprLeaf) -> Observed {
    Observed::Leaf(match leaf {
        ExprLeaf::Secret(secret) => return hidden(secret.expose()),
        ExprLeaf::Ref(to) => ObservedLeaf::Reference { to: to.clone(), gave: None },
        ExprLeaf::KeepPrevious => ObservedLeaf::Secret,
        ExprLeaf::Once(inner) => ObservedLeaf::Once(Box::new(from_declared(inner))),
        ExprLeaf::Template(parts) => {
            let parts: Option<Vec<ObservedPart>> = parts
                .iter()
                .map(|part| match part {
                    Part::Text(text) => Some(ObservedPart::Text(Arc::clone(text))),
                    Part::Ref(to) => Some(ObservedPart::Reference(to.clone())),
                    Part::Secret(_) => None,
                })
                .collect();
            parts.map_or(ObservedLeaf::Secret, |parts| ObservedLeaf::Template { parts, gave: None })
        }
    })
}

/// A secret: what it is made of is none.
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

/// The elements of an array; `None` if a value is none.
pub fn elements(value: &Observed) -> Option<Vec<Observed>> {
    match value {
        Observed::Plain(Json::Array(items)) => Some(items.iter().cloned().map(Observed::Plain).collect()),
        Observed::Array(items) => Some(items.clone()),
        _ => None,
    }
}
