//! Values that are computed from references and secrets: documents, and operations such as `split`.
//!
//! `formwork-model` evaluates them. This type adds the stored text.

use crate::{Part, Secret, Term, read_stored};
use std::sync::Arc;

/// A computation on operands. It is cheap to clone.
#[derive(Clone, Debug, PartialEq)]
pub struct Formula {
    parsed: Arc<formwork_model::Formula>,
    /// The term as it is stored. It is kept, so that a plan is written without encoding the term again.
    program: Arc<str>,
}

impl std::ops::Deref for Formula {
    type Target = formwork_model::Formula;

    fn deref(&self) -> &Self::Target {
        &self.parsed
    }
}

impl Formula {
    /// A formula; `None` if it is nested too deeply to be stored.
    pub fn new(term: Term) -> Option<Self> {
        formwork_model::Formula::new(term).map(Self::from_parsed)
    }

    /// Wraps a formula, and caches its stored text.
    fn from_parsed(parsed: formwork_model::Formula) -> Self {
        let program = parsed.program().into();
        Self { parsed: Arc::new(parsed), program }
    }

    /// The formula of a stored program. One that cannot be read keeps its text, and fails when it is evaluated.
    pub(crate) fn read(program: Arc<str>) -> Self {
        let readable = read_stored(&program).ok().and_then(formwork_model::Formula::new);
        // No operand has this index, so evaluating the term is an error.
        let failing = || formwork_model::Formula::new(Term::Operand(usize::MAX));
        let Some(parsed) = readable.or_else(failing) else { unreachable!("an operand is not nested") };
        Self { parsed: Arc::new(parsed), program }
    }

    /// Its term as JSON, with all literals in the clear.
    pub fn program(&self) -> &Arc<str> {
        &self.program
    }

    /// The same formula with null in place of some operands. The others keep their positions.
    #[must_use]
    pub fn with_nulls(&self, is_null: &dyn Fn(usize) -> bool) -> Self {
        Self::from_parsed(self.parsed.with_nulls(is_null))
    }

    /// The same formula, in which each literal that `other` does not have in the same place is a secret operand. The
    /// new operands are appended to `operands`.
    #[must_use]
    pub fn with_secret_literals(&self, other: Option<&Self>, operands: &mut Vec<Part>) -> Self {
        let term = hide_differing_literals(self.term(), other.map(|other| other.term()), operands);
        let Some(formula) = Self::new(term) else {
            unreachable!("an operand is nested no deeper than a literal")
        };
        formula
    }
}

/// Copies `term`, turning each literal that differs from its counterpart in `other` into a new secret operand.
fn hide_differing_literals(term: &Term, other: Option<&Term>, operands: &mut Vec<Part>) -> Term {
    match term {
        Term::Literal(value) if other != Some(term) => {
            operands.push(Part::Secret(Secret::new(value.clone())));
            Term::Operand(operands.len() - 1)
        }
        Term::Call(function, arguments) => {
            let others = match other {
                Some(Term::Call(_, others)) => others.as_slice(),
                _ => &[],
            };
            let arguments = arguments
                .iter()
                .enumerate()
                .map(|(at, argument)| hide_differing_literals(argument, others.get(at), operands));
            Term::Call(*function, arguments.collect())
        }
        _ => term.clone(),
    }
}
