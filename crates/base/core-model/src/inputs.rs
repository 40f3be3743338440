//! The values that a step will send.

use crate::{Digest, Formula, Leaf, Ref, RowRef, SlotId, Tree};
use serde::ser::SerializeSeq as _;
use serde::{Deserialize, Serialize, Serializer};
use std::sync::Arc;

/// The value that a step will send once its references are known. It is safe to store, because secrets are slots.
pub type Inputs = Tree<InputLeaf>;

/// A placeholder for a value in the inputs of a step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", try_from = "StoredInputLeaf")]
pub enum InputLeaf {
    /// A reference, bound to the row that will answer it.
    Ref(BoundRef),
    /// A text with at least one reference.
    Template(Vec<InputPart>),
    /// A computation with its operands, which are references or secrets.
    #[serde(rename = "template", serialize_with = "serialize_formula")]
    Formula(Formula, Vec<InputPart>),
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

impl InputLeaf {
    /// The references in it.
    pub fn references(&self) -> impl Iterator<Item = &BoundRef> {
        let own = if let Self::Ref(bound) = self { Some(bound) } else { None };
        let parts = self.parts().iter();
        own.into_iter()
            .chain(parts.filter_map(|part| if let InputPart::Ref(bound) = part { Some(bound) } else { None }))
    }

    /// The slots of the secrets that it states.
    pub fn slots(&self) -> impl Iterator<Item = &SlotId> {
        let own = if let Self::Secret { slot, .. } = self { Some(slot) } else { None };
        let parts = self.parts().iter();
        own.into_iter().chain(
            parts
                .filter_map(|part| if let InputPart::Secret { slot, .. } = part { Some(slot) } else { None }),
        )
    }

    fn parts(&self) -> &[InputPart] {
        if let Self::Template(parts) | Self::Formula(_, parts) = self { parts } else { &[] }
    }
}

impl Leaf for InputLeaf {}

/// A piece of a template, or an operand of a formula.
#[derive(Clone, Debug, PartialEq, Serialize)]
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

/// The stored form of an [`InputLeaf`], in which a formula is a template whose first part is the program. A release that
/// knows no formulas rejects that part, instead of sending the program as text.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum StoredInputLeaf {
    Ref(BoundRef),
    Template(Vec<StoredPart>),
    Secret { slot: SlotId, digest: Digest },
    Kept(Digest),
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum StoredPart {
    Formula(Arc<str>),
    Text(Arc<str>),
    Ref(BoundRef),
    Secret { slot: SlotId, digest: Digest },
}

/// Writes a formula as a list of template parts: its program, followed by its operands.
fn serialize_formula<S: Serializer>(
    formula: &Formula,
    operands: &[InputPart],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut parts = serializer.serialize_seq(Some(1 + operands.len()))?;
    parts.serialize_element(&StoredPart::Formula(Arc::clone(formula.program())))?;
    for operand in operands {
        parts.serialize_element(operand)?;
    }
    parts.end()
}

impl TryFrom<StoredInputLeaf> for InputLeaf {
    type Error = &'static str;

    fn try_from(stored: StoredInputLeaf) -> Result<Self, Self::Error> {
        let stored_parts = match stored {
            StoredInputLeaf::Ref(bound) => return Ok(Self::Ref(bound)),
            StoredInputLeaf::Secret { slot, digest } => return Ok(Self::Secret { slot, digest }),
            StoredInputLeaf::Kept(digest) => return Ok(Self::Kept(digest)),
            StoredInputLeaf::Template(parts) => parts,
        };
        let mut formula = None;
        let mut parts = Vec::with_capacity(stored_parts.len());
        for (position, part) in stored_parts.into_iter().enumerate() {
            match part {
                StoredPart::Formula(program) if position == 0 => formula = Some(Formula::read(program)),
                StoredPart::Formula(_) => return Err("a formula must be the first part of a template"),
                StoredPart::Text(text) => parts.push(InputPart::Text(text)),
                StoredPart::Ref(bound) => parts.push(InputPart::Ref(bound)),
                StoredPart::Secret { slot, digest } => parts.push(InputPart::Secret { slot, digest }),
            }
        }
        Ok(match formula {
            Some(formula) => Self::Formula(formula, parts),
            None => Self::Template(parts),
        })
    }
}
