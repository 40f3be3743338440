//! Formulas as the parts of a declared template.

use super::{Formula, Operand, Term};
use crate::{Json, Part, Ref, Secret, as_text};

impl Formula {
    /// The parts of a template with this formula and these operands.
    pub fn to_parts(&self, operands: impl IntoIterator<Item = Part>) -> Vec<Part> {
        self.header().map(Part::Text).into_iter().chain(operands).collect()
    }

    /// The value of any template, with or without a formula; `None` if it needs a secret or an operand that `resolve`
    /// does not know, or if it fails.
    pub fn value_of(parts: &[Part], resolve: &dyn Fn(&Ref) -> Operand) -> Option<Json> {
        let operand = |part: &Part| match part {
            Part::Text(text) => Operand::Known(Json::from(&**text)),
            Part::Ref(reference) => resolve(reference),
            Part::Secret(_) => Operand::Pending,
        };
        if let Some((formula, operands)) = Self::of_parts(parts) {
            return formula.evaluate(&operands.iter().map(operand).collect::<Vec<_>>()).ok()?;
        }
        let text =
            |part| if let Operand::Known(value) = operand(part) { Some(as_text(&value)) } else { None };
        parts.iter().map(text).collect::<Option<String>>().map(Json::from)
    }

    /// The parts of a formula in which each literal that `other` does not have in the same place is a secret operand;
    /// `None` for an ordinary template.
    pub fn with_secret_literals(parts: &[Part], other: &[Part]) -> Option<Vec<Part>> {
        let (formula, operands) = Self::of_parts(parts)?;
        let other = Self::of_parts(other).map(|(other, _)| other.0);
        let mut operands = operands.to_vec();
        let term = hide_differing_literals(&formula.0, other.as_ref(), &mut operands);
        Some(Self(term).to_parts(operands))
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
