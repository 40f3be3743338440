//! Declared values, and those that a step will send.

use crate::{Digest, Json, Leaf, Ref, RowRef, Secret, SlotId, Tree};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A declared value: data with expressions in it.
pub type Expr = Tree<ExprLeaf>;
/// The value that a step will send once its references are known. It is safe to store, because each secret is only the
/// name of a *slot* that holds its plaintext.
pub type Inputs = Tree<InputLeaf>;

/// A placeholder for a value in a declaration.
#[derive(Clone, Debug)]
pub enum ExprLeaf {
    /// A reference to another resource.
    Ref(Ref),
    /// A text with references in it. It has at least one [`Part::Ref`]; secrets in it make it
    /// secret. It may instead be a [`Formula`](crate::Formula), whose operands are references or secrets.
    Template(Vec<Part>),
    /// A value that must not be shown or stored.
    Secret(Secret<Json>),
    /// Reuses the previous value at this path. If there is none, the key is dropped.
    KeepPrevious,
    /// Evaluated at the first apply, kept afterwards (`setOnce`).
    Once(Box<Expr>),
}

/// A piece of a [`ExprLeaf::Template`].
#[derive(Clone, Debug)]
pub enum Part {
    /// Literal text.
    Text(Arc<str>),
    /// A reference, written as text.
    Ref(Ref),
    /// A secret, written as text.
    Secret(Secret<Json>),
}

/// A placeholder for a value in the inputs of a step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InputLeaf {
    /// A reference, bound to the row that will answer it.
    Ref(BoundRef),
    /// A text with at least one reference, or a [`Formula`](crate::Formula).
    Template(#[serde(with = "crate::formula::stored")] Vec<InputPart>),
    /// A secret, kept in a slot of the operation.
    Secret {
        /// The slot with its plaintext.
        slot: SlotId,
        /// The digest that it compares as.
        digest: Digest,
    },
    /// The provider keeps its own copy: the call names the path instead of sending a value.
    Kept(Digest),
}

/// A piece of an [`InputLeaf::Template`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InputPart {
    /// Literal text.
    Text(Arc<str>),
    /// A reference, written as text.
    Ref(BoundRef),
    /// A secret, written as text.
    Secret {
        /// The slot with its plaintext.
        slot: SlotId,
        /// The digest that it compares as.
        digest: Digest,
    },
}

/// A reference bound to a row.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BoundRef {
    /// The row that answers it.
    pub row: RowRef,
    /// The reference as declared.
    pub reference: Arc<Ref>,
}

impl Leaf for ExprLeaf {}
impl Leaf for InputLeaf {}
