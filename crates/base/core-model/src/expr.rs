//! Declared values: JSON in which references, secrets and computations stand for values that are resolved later.

use crate::{Formula, Json, Leaf, Operand, Ref, Secret, Tree, as_text};
use std::sync::Arc;

/// A declared value: data with expressions in it.
pub type Expr = Tree<ExprLeaf>;

/// A placeholder for a value in a declaration.
#[derive(Clone, Debug)]
pub enum ExprLeaf {
    /// A reference to another resource.
    Ref(Ref),
    /// A text with references in it. It has at least one [`Part::Ref`]; secrets in it make it
    /// secret.
    Template(Vec<Part>),
    /// A computation with its operands, which are references or secrets.
    Formula(Formula, Vec<Part>),
    /// A value that must not be shown or stored.
    Secret(Secret<Json>),
    /// Reuses the previous value at this path. If there is none, the key is dropped.
    KeepPrevious,
    /// Evaluated at the first apply, kept afterwards (`setOnce`).
    Once(Box<Expr>),
}

impl Leaf for ExprLeaf {}

impl ExprLeaf {
    /// The parts of a template, or the operands of a formula.
    pub fn parts(&self) -> &[Part] {
        if let Self::Template(parts) | Self::Formula(_, parts) = self { parts } else { &[] }
    }

    /// The references in it, also those of a value that is set once.
    pub fn references(&self) -> Vec<&Ref> {
        match self {
            Self::Ref(reference) => vec![reference],
            Self::Once(inner) => references_in(inner).collect(),
            _ => self
                .parts()
                .iter()
                .filter_map(|part| if let Part::Ref(to) = part { Some(to) } else { None })
                .collect(),
        }
    }

    /// Whether it is or contains a literal secret. A reference to a secret does not count.
    pub fn states_secret(&self) -> bool {
        match self {
            Self::Secret(_) => true,
            Self::Once(inner) => inner.leaves().any(Self::states_secret),
            _ => self.parts().iter().any(|part| matches!(part, Part::Secret(_))),
        }
    }

    /// The value of a template or a formula; `None` for any other leaf, if it needs a secret or an operand that
    /// `resolve` does not know, or if it fails.
    pub fn computed(&self, resolve: &dyn Fn(&Ref) -> Operand) -> Option<Json> {
        self.computed_from(&|part| match part {
            Part::Text(text) => Operand::Known(Json::from(&**text)),
            Part::Ref(reference) => resolve(reference),
            Part::Secret(_) => Operand::Pending,
        })
    }

    /// As [`computed`](Self::computed), but with the value that `operand` gives to each part.
    pub fn computed_from(&self, operand: &dyn Fn(&Part) -> Operand) -> Option<Json> {
        match self {
            Self::Formula(formula, parts) => {
                formula.evaluate(&parts.iter().map(operand).collect::<Vec<_>>()).ok()?
            }
            Self::Template(parts) => {
                let text = |part| match operand(part) {
                    Operand::Known(value) => Some(as_text(&value)),
                    Operand::Missing | Operand::Pending => None,
                };
                parts.iter().map(text).collect::<Option<String>>().map(Json::from)
            }
            Self::Ref(_) | Self::Secret(_) | Self::KeepPrevious | Self::Once(_) => None,
        }
    }
}

/// A piece of a template, or an operand of a formula.
#[derive(Clone, Debug)]
pub enum Part {
    /// Literal text.
    Text(Arc<str>),
    /// A reference, written as text.
    Ref(Ref),
    /// A secret, written as text.
    Secret(Secret<Json>),
}

/// The references anywhere in a declared value.
pub fn references_in(value: &Expr) -> impl Iterator<Item = &Ref> {
    value.leaves().flat_map(ExprLeaf::references)
}
