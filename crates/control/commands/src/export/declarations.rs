//! Converts stored properties and outputs to the declarations of a snapshot.
//!
//! A snapshot is the input of an exporter.

use crate::records::from_rows::declared_parts;
use crate::records::stacks::outputs::{StackRows, row_of};
use formwork_core_model::{
    Expr, ExprLeaf, Function, Json, Operand, Part, Ref, RefTarget, Row, Secret, SecretSlots, Stored,
    StoredLeaf, Term, Visibility,
};
use formwork_engine_core::shown_by;
use formwork_forma_model::export::{Computation, Declaration, DeclaredLeaf, Reference, unsealed};
use formwork_forma_model::extract::{Observed, ObservedLeaf};
use formwork_planner::referred_operand;
use std::collections::HashMap;

/// The rows and secrets by which the references of one stack are resolved.
pub(super) struct ReferenceResolver {
    /// The label of the exported stack.
    pub(crate) label: String,
    /// Its live rows, in the order of the snapshot, and the rows of the other stacks that the caller may list.
    pub(crate) stacks: StackRows,
    /// The secrets that were fetched.
    pub(super) revealed: HashMap<Ref, Secret<Json>>,
    /// The reasons why others could not be.
    pub(super) failures: Vec<String>,
}

impl ReferenceResolver {
    pub(super) fn new(label: &str, rows: &[Row]) -> Self {
        let stacks = StackRows::from([(label.to_owned(), rows.to_vec())]);
        Self { label: label.to_owned(), stacks, revealed: HashMap::new(), failures: Vec::new() }
    }

    /// Resolves a reference: the position of its resource in the snapshot, and its value if that is public or
    /// fetched.
    pub(super) fn reference(&self, reference: &Ref) -> Reference {
        let row = row_of(&self.stacks, reference);
        let is_own = matches!(&reference.to, RefTarget::Resource { stack: Some(stack), .. } if *stack.name == *self.label);
        let own_rows = &self.stacks[&self.label];
        let resource = match row {
            Some(row) if is_own => own_rows.iter().position(|own| own.id == row.id),
            _ => None,
        };
        let is_opaque = reference.visibility == Visibility::Opaque;
        let shown = if is_opaque { None } else { row.and_then(|row| shown_by(row, reference)) };
        let is_hidden =
            shown.is_none() && row.is_some_and(|row| referred_operand(row, reference) == Operand::Pending);
        Reference {
            name: reference.to_string(),
            resource,
            path: reference.path.property(),
            json: reference.json.clone(),
            is_secret: is_opaque || is_hidden,
            value: shown.map(Secret::new).or_else(|| self.revealed.get(reference).cloned()),
        }
    }

    /// The properties of a row, with those of its `secrets` that may be read.
    pub(super) fn of_row(&self, row: &Row, properties: &Observed, secrets: &SecretSlots) -> Declaration {
        let Some(object) = &row.current else { return Declaration::default() };
        self.of_sent(properties, &object.sent, secrets)
    }

    /// Converts properties leaf by leaf. `sent` is their stored form, which names the slot of each secret in
    /// `secrets`.
    fn of_sent(&self, properties: &Observed, sent: &Stored, secrets: &SecretSlots) -> Declaration {
        properties.map_leaves(|path, leaf| match leaf {
            ObservedLeaf::Once(inner) => self.of_sent(inner, &sent.at(path).unwrap_or_default(), secrets),
            ObservedLeaf::Secret => Declaration::Leaf(match sent.at(path) {
                Some(Stored::Leaf(StoredLeaf::Sealed { slot, digest })) => {
                    DeclaredLeaf::Secret { value: secrets.get(&slot).cloned(), digest: Some(digest) }
                }
                Some(Stored::Leaf(other)) => DeclaredLeaf::Secret { value: None, digest: other.digest() },
                _ => DeclaredLeaf::Secret { value: None, digest: None },
            }),
            ObservedLeaf::Reference { to, gave } => {
                self.computed(Term::Operand(0), &[Part::Ref(to.clone())], gave.clone(), gave.is_none())
            }
            ObservedLeaf::Template { parts, gave } => {
                self.computed(joined(parts.len()), &declared_parts(parts), gave.clone(), gave.is_none())
            }
            ObservedLeaf::Formula { formula, parts, gave } => {
                self.computed(formula.term().clone(), &declared_parts(parts), gave.clone(), gave.is_none())
            }
        })
    }

    /// An output. The literal parts of a secret text count as secret.
    pub(super) fn of_output(&self, value: &Expr, is_secret: bool) -> Declaration {
        value.map_leaves(|_, leaf| match leaf {
            ExprLeaf::Ref(to) => self.computed(Term::Operand(0), &[Part::Ref(to.clone())], None, is_secret),
            ExprLeaf::Template(parts) => self.computed(joined(parts.len()), parts, None, is_secret),
            ExprLeaf::Formula(formula, parts) => {
                let mut parts = parts.clone();
                let term = unsealed(formula.term().clone(), &mut parts);
                let term = if is_secret { with_secret_texts(term, &mut parts) } else { term };
                self.computed(term, &parts, None, is_secret)
            }
            ExprLeaf::Secret(secret) => {
                Declaration::Leaf(DeclaredLeaf::Secret { value: Some(secret.clone()), digest: None })
            }
            ExprLeaf::Once(inner) => self.of_output(inner, is_secret),
            ExprLeaf::KeepPrevious => Declaration::Leaf(DeclaredLeaf::Secret { value: None, digest: None }),
        })
    }

    /// A term over parts. Text among them moves into the term, and a secret becomes an operand without a resource.
    fn computed(&self, term: Term, parts: &[Part], sent: Option<Json>, is_secret: bool) -> Declaration {
        let operand = |part: &Part| match part {
            Part::Ref(reference) => self.reference(reference),
            Part::Secret(secret) => {
                Reference { value: Some(secret.clone()), is_secret: true, ..Reference::default() }
            }
            Part::Text(_) => Reference::default(),
        };
        let operands = parts.iter().map(operand).collect();
        let computation = Computation { term: with_texts(term, parts), operands, sent, is_secret };
        Declaration::Leaf(DeclaredLeaf::Computed(computation))
    }
}

/// The term that concatenates a number of operands.
fn joined(count: usize) -> Term {
    Term::Call(Function::Text, (0..count).map(Term::Operand).collect())
}

/// A concatenation with its secret strings as literals, which count as secret there. Any other term stays as it is.
fn with_secret_texts(term: Term, parts: &mut [Part]) -> Term {
    let Term::Call(Function::Text, mut pieces) = term else { return term };
    for piece in &mut pieces {
        let Term::Operand(position) = *piece else { continue };
        if let Some(Part::Secret(secret)) = parts.get(position)
            && secret.expose().is_string()
        {
            *piece = Term::Literal(secret.expose().clone());
            parts[position] = Part::Text("".into());
        }
    }
    Term::Call(Function::Text, pieces)
}

/// Replaces each operand that stands for plain text with that text as a literal.
fn with_texts(term: Term, parts: &[Part]) -> Term {
    match term {
        Term::Operand(position) => match parts.get(position) {
            Some(Part::Text(text)) => Term::Literal(Json::from(&**text)),
            _ => Term::Operand(position),
        },
        Term::Call(function, arguments) => {
            Term::Call(function, arguments.into_iter().map(|argument| with_texts(argument, parts)).collect())
        }
        literal @ Term::Literal(_) => literal,
    }
}
