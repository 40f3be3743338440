//! Seals the literals of a formula whose result is secret: turns them into secrets.
//!
//! A formula's program is stored in the clear, so each literal becomes a secret operand. But a secret is redacted
//! wherever it occurs, and most literals are words like `postgres`. So the operand has a prefix, which no other text
//! has, and the formula removes it.

use formwork_core_model::{ExprLeaf, Formula, Function, Json, Part, Secret, Term};

/// The prefix. The engine knows it too, and does not redact the text that follows it.
const PREFIX: &str = "formwork-sealed-literal:";

/// A formula with its literals as secrets.
pub(crate) fn sealed_formula(formula: &Formula, mut operands: Vec<Part>) -> ExprLeaf {
    let count = operands.len();
    let formula = Formula::new(sealed(formula.term().clone(), &mut operands)).unwrap_or_else(|| {
        // Without the prefix the formula gets no deeper.
        operands.truncate(count);
        formula.with_secret_literals(None, &mut operands)
    });
    ExprLeaf::Formula(formula, operands)
}

/// An operand without the prefix, so that it is redacted. Its formula gives the same result.
pub(crate) fn redacted(operand: &Secret<Json>) -> Part {
    let text = operand.expose().as_str().and_then(|text| text.strip_prefix(PREFIX));
    Part::Secret(text.map_or_else(|| operand.clone(), |text| Secret::new(text.into())))
}

/// Whether an operand is a literal that is secret only because its formula's result is.
pub fn is_sealed_literal(operand: &Secret<Json>) -> bool {
    operand.expose().as_str().is_some_and(|text| text.starts_with(PREFIX))
}

/// The text of an operand as the source has it.
pub(crate) fn without_prefix(text: &str) -> &str {
    text.strip_prefix(PREFIX).unwrap_or(text)
}

/// A term whose literals are appended to `operands` as secrets. Sealing it again changes nothing.
pub(crate) fn sealed(term: Term, operands: &mut Vec<Part>) -> Term {
    match term {
        Term::Operand(_) => term,
        Term::Literal(value) => literal(value, operands),
        Term::Call(function, arguments) => {
            // A separator, an index or a key selects from a value, and is not part of the result.
            let selects = matches!(
                function,
                Function::Split
                    | Function::SplitAll
                    | Function::At
                    | Function::Element
                    | Function::Take
                    | Function::Drop
                    | Function::FirstMatch
            );
            let argument = |(at, term)| if selects && at > 0 { term } else { sealed(term, operands) };
            Term::Call(function, arguments.into_iter().enumerate().map(argument).collect())
        }
    }
}

/// A sealed term in which each literal is a plain secret operand again. The prefix is removed from those `operands`.
pub fn unsealed(term: Term, operands: &mut [Part]) -> Term {
    let Term::Call(function, arguments) = term else { return term };
    if let (Function::ReplaceAll, [Term::Operand(position), Term::Literal(prefix), _]) =
        (function, &*arguments)
        && prefix.as_str() == Some(PREFIX)
        && let Some(Part::Secret(secret)) = operands.get(*position)
    {
        let plain = redacted(secret);
        operands[*position] = plain;
        return Term::Operand(*position);
    }
    Term::Call(function, arguments.into_iter().map(|argument| unsealed(argument, operands)).collect())
}

/// Seals one literal. Nulls, Booleans, empty strings and the prefix itself stay in the clear.
fn literal(value: Json, operands: &mut Vec<Part>) -> Term {
    match value {
        Json::Null | Json::Bool(_) => Term::Literal(value),
        Json::String(text) if text.is_empty() || text == PREFIX => Term::Literal(text.into()),
        Json::String(text) if !text.contains(PREFIX) => {
            let prefixed = secret(format!("{PREFIX}{text}").into(), operands);
            let arguments = vec![prefixed, Term::Literal(PREFIX.into()), Term::Literal("".into())];
            Term::Call(Function::ReplaceAll, arguments)
        }
        Json::String(_) | Json::Number(_) => secret(value, operands),
        Json::Array(items) => {
            Term::Call(Function::Array, items.into_iter().map(|item| literal(item, operands)).collect())
        }
        Json::Object(members) => {
            let flat = members.into_iter().flat_map(|(key, member)| [Json::String(key), member]);
            Term::Call(Function::Object, flat.map(|item| literal(item, operands)).collect())
        }
    }
}

/// Appends a secret operand, and returns the term that stands for it.
fn secret(value: Json, operands: &mut Vec<Part>) -> Term {
    operands.push(Part::Secret(Secret::new(value)));
    Term::Operand(operands.len() - 1)
}
