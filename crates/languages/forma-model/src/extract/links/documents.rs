//! Turns a JSON string, such as a policy, into a document with references.
//!
//! The terms have the form that `formae.json` evaluates to, since an extract is checked by comparing the two.

use super::{Linker, Referrer};
use crate::extract::{Observed, ObservedLeaf, ObservedPart};
use formwork_core_model::{Formula, Function, Json, Path, Term, depth};

/// The deepest nesting of a document. A deeper one stays a string.
const MAX_DEPTH: usize = 20;

/// The document that a public string holds; `None` unless encoding it gives exactly that string again.
pub(super) fn linked(
    linker: &mut Linker<'_>,
    referrer: &Referrer<'_>,
    text: &str,
    path: &Path,
) -> Option<ObservedLeaf> {
    if !text.starts_with("{\"") && !text.starts_with("[{") {
        return None;
    }
    let document: Json = serde_json::from_str(text).ok()?;
    if depth(&document) > MAX_DEPTH {
        return None;
    }
    let function = [Function::Json, Function::HtmlSafeJson]
        .into_iter()
        .find(|function| encoded(*function, &document).is_some_and(|again| again == text))?;
    let value = linker.value(referrer, &document, &mut path.clone());
    let mut parts = Vec::new();
    let formula = Formula::new(Term::Call(function, vec![term(value, &mut parts)?]))?;
    Some(ObservedLeaf::Formula { formula, parts, gave: Some(text.into()) })
}

fn encoded(function: Function, document: &Json) -> Option<Json> {
    Formula::new(Term::Call(function, vec![Term::Literal(document.clone())]))?.evaluate(&[]).ok()?
}

/// The term of a value, whose references are appended to `operands`; `None` if it has a secret.
fn term(value: Observed, operands: &mut Vec<ObservedPart>) -> Option<Term> {
    Some(match value {
        Observed::Plain(data) => Term::Literal(data),
        Observed::Array(items) => {
            let items = items.into_iter().map(|item| term(item, operands));
            Term::Call(Function::Array, items.collect::<Option<_>>()?)
        }
        Observed::Object(members) => {
            let mut arguments = Vec::new();
            for (key, member) in members {
                arguments.push(Term::Literal(Json::from(&*key)));
                arguments.push(term(member, operands)?);
            }
            Term::Call(Function::Object, arguments)
        }
        Observed::Leaf(ObservedLeaf::Reference { to, .. }) => piece(ObservedPart::Reference(to), operands),
        Observed::Leaf(ObservedLeaf::Template { parts, .. }) => {
            Term::Call(Function::Text, parts.into_iter().map(|part| piece(part, operands)).collect())
        }
        Observed::Leaf(_) => return None,
    })
}

fn piece(part: ObservedPart, operands: &mut Vec<ObservedPart>) -> Term {
    if let ObservedPart::Text(text) = &part {
        return Term::Literal(Json::from(&**text));
    }
    operands.push(part);
    Term::Operand(operands.len() - 1)
}
