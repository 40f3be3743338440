//! Writes and parses strings that embed references, in the wire format: text with frames in it.
//!
//! A frame is base64-encoded JSON between two separators. It holds a reference, or one token of a formula: a literal, a
//! secret, the start of a call or the end of one. The releases without formulas reject those tokens.

use crate::references::{Envelope, envelope, secret_part};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{Expr, ExprLeaf, Formula, Function, Json, Part, Ref, Secret, Term};
use serde::Deserialize as _;
use serde_json::json;

/// Begins a frame.
pub const OPENING: char = '\u{1e}';
/// Ends it.
pub const CLOSING: char = '\u{1f}';

/// The deepest nesting of calls.
const MAX_DEPTH: usize = 64;

const CALL: &str = "$call";
const LITERAL: &str = "literal";
const SECRET: &str = "secret";
const END: &str = "end";
/// A call that makes its argument secret.
const OPAQUE: &str = "opaque";
/// A call around the whole value, which is set only once.
const ONCE: &str = "once";

/// Whether a string contains an embedded reference, or part of one.
pub fn has_frame(text: &str) -> bool {
    text.contains([OPENING, CLOSING])
}

/// Whether a string has a secret encoded in it.
pub fn has_embedded_secret(text: &str) -> bool {
    text.split([OPENING, CLOSING]).skip(1).step_by(2).any(|encoded| {
        let token: Json =
            serde_json::from_slice(&STANDARD.decode(encoded).unwrap_or_default()).unwrap_or_default();
        token[CALL] == SECRET || token[CALL] == OPAQUE
    })
}

/// Encodes one token as a frame.
fn frame(json: &Json) -> String {
    format!("{OPENING}{}{CLOSING}", STANDARD.encode(json.to_string()))
}

/// Wraps encoded arguments in the start and end frames of a call.
fn call(name: &str, arguments: &str) -> String {
    format!("{}{arguments}{}", frame(&json!({ CALL: name })), frame(&json!({ CALL: END })))
}

/// Encodes a template (a concatenation of text and references), with its secrets in the clear.
pub(crate) fn template(parts: &[Part]) -> String {
    parts.iter().map(part).collect()
}

/// Encodes a formula, with its secrets in the clear.
pub(crate) fn formula(formula: &Formula, operands: &[Part]) -> String {
    term(formula.term(), operands)
}

/// Encodes a template that is set only once.
pub(crate) fn template_once(parts: &[Part]) -> String {
    call(ONCE, &call(Function::Text.name(), &template(parts)))
}

/// Encodes a formula that is set only once.
pub(crate) fn formula_once(formula: &Formula, operands: &[Part]) -> String {
    call(ONCE, &term(formula.term(), operands))
}

/// Encodes a part: text as it is, and a reference or a secret as a frame.
fn part(part: &Part) -> String {
    match part {
        Part::Text(text) => text.to_string(),
        Part::Ref(reference) => frame(&envelope(reference)),
        Part::Secret(secret) => frame(&json!({ CALL: SECRET, "$value": secret.expose() })),
    }
}

/// Encodes a term of a formula, with each operand written in place.
fn term(of: &Term, operands: &[Part]) -> String {
    match of {
        Term::Literal(value) => frame(&json!({ CALL: LITERAL, "$value": value })),
        // An incomplete frame makes the reader fail.
        Term::Operand(at) => operands.get(*at).map_or_else(|| OPENING.to_string(), part),
        Term::Call(function, arguments) => call(
            function.name(),
            &arguments.iter().map(|argument| term(argument, operands)).collect::<String>(),
        ),
    }
}

/// Parses a string with embedded references. The result is plain if it has no reference and no secret.
///
/// # Errors
/// A message if a frame is malformed, or the error of `resolve`.
pub fn parts(
    template: &str,
    resolve: &mut dyn FnMut(Envelope) -> Result<Ref, String>,
) -> Result<Expr, String> {
    if !has_frame(template) {
        return Ok(Expr::Plain(template.into()));
    }
    let mut parser = Parser { rest: template, resolve, operands: Vec::new(), is_once: false };
    let mut terms = parser.arguments(0)?;
    // A call that stands alone keeps its type, and so does a secret.
    let is_whole = match terms.as_slice() {
        [Term::Operand(_)] => !matches!(parser.operands.first(), Some(Part::Ref(_))),
        [_] => true,
        _ => false,
    };
    let whole = if is_whole { terms.swap_remove(0) } else { text(terms) };
    let value = value(whole, parser.operands)?;
    Ok(if parser.is_once { Expr::Leaf(ExprLeaf::Once(Box::new(value))) } else { value })
}

/// The error message for a malformed frame.
fn broken() -> String {
    "An embedded string contains part of a reference: interpolate whole references".to_owned()
}

fn too_deep() -> String {
    format!("A document or a chain of operations is nested more than {MAX_DEPTH} levels deep")
}

struct Parser<'a> {
    rest: &'a str,
    resolve: &'a mut dyn FnMut(Envelope) -> Result<Ref, String>,
    operands: Vec<Part>,
    is_once: bool,
}

impl Parser<'_> {
    /// Reads the terms up to the end of a call or, at depth 0, of the text.
    fn arguments(&mut self, depth: usize) -> Result<Vec<Term>, String> {
        if depth > MAX_DEPTH {
            return Err(too_deep());
        }
        let mut terms = Vec::new();
        loop {
            let (literal, rest) =
                self.rest.split_at(self.rest.find([OPENING, CLOSING]).unwrap_or(self.rest.len()));
            if !literal.is_empty() {
                terms.push(Term::Literal(literal.into()));
            }
            if rest.is_empty() && depth == 0 {
                return Ok(terms);
            }
            let (encoded, rest) =
                rest.strip_prefix(OPENING).and_then(|rest| rest.split_once(CLOSING)).ok_or_else(broken)?;
            self.rest = rest;
            let bytes = STANDARD.decode(encoded).map_err(|_| broken())?;
            let token: Json = serde_json::from_slice(&bytes).map_err(|_| broken())?;
            if token[CALL] == END && depth > 0 {
                return Ok(terms);
            }
            terms.push(self.term(&token, depth)?);
        }
    }

    /// Parses the term that begins with `token`, including the arguments of a call.
    fn term(&mut self, token: &Json, depth: usize) -> Result<Term, String> {
        if let Some(envelope) = Envelope::read(token) {
            let reference = (self.resolve)(envelope)?;
            return Ok(self.operand(Part::Ref(reference)));
        }
        Ok(match token[CALL].as_str().ok_or_else(broken)? {
            LITERAL => Term::Literal(token["$value"].clone()),
            SECRET => self.operand(Part::Secret(Secret::new(token["$value"].clone()))),
            OPAQUE => self.opaque(depth)?,
            ONCE if depth == 0 => {
                self.is_once = true;
                self.only_argument(depth)?
            }
            _ => match Function::deserialize(&token[CALL]).map_err(|_| broken())? {
                Function::Text => text(self.arguments(depth + 1)?),
                function => Term::Call(function, self.arguments(depth + 1)?),
            },
        })
    }

    /// Parses the arguments of a call that must have exactly one.
    fn only_argument(&mut self, depth: usize) -> Result<Term, String> {
        let [only] = <[Term; 1]>::try_from(self.arguments(depth + 1)?).map_err(|_| broken())?;
        Ok(only)
    }

    /// Parses the argument of an `opaque` call, and makes it secret.
    fn opaque(&mut self, depth: usize) -> Result<Term, String> {
        let first = self.operands.len();
        let inner = self.only_argument(depth)?;
        // An argument without operands is a constant, which becomes a single secret.
        if self.operands.len() == first {
            return Ok(self.operand(Part::Secret(Secret::new(constant(inner, true)?))));
        }
        // Otherwise its references and its literals each become secret.
        let within = self.operands.split_off(first);
        self.operands.extend(within.into_iter().map(secret_part));
        Ok(crate::literals::sealed(inner, &mut self.operands))
    }

    /// Appends an operand, and returns the term that stands for it.
    fn operand(&mut self, part: Part) -> Term {
        self.operands.push(part);
        Term::Operand(self.operands.len() - 1)
    }
}

/// The concatenation of some terms, in its one canonical form.
fn text(terms: Vec<Term>) -> Term {
    let pieces = terms.into_iter().flat_map(|term| match term {
        Term::Call(Function::Text, inner) => inner,
        other => vec![other],
    });
    let mut merged = Vec::new();
    for piece in pieces {
        match (merged.last_mut(), piece) {
            (_, Term::Literal(Json::String(next))) if next.is_empty() => {}
            (Some(Term::Literal(Json::String(last))), Term::Literal(Json::String(next))) => {
                last.push_str(&next);
            }
            (_, piece) => merged.push(piece),
        }
    }
    match merged.as_slice() {
        [] => Term::Literal("".into()),
        [Term::Literal(Json::String(_))] => merged.swap_remove(0),
        _ => Term::Call(Function::Text, merged),
    }
}

/// The value of a term without operands.
fn constant(term: Term, is_secret: bool) -> Result<Json, String> {
    let value = Formula::new(term).ok_or_else(too_deep)?.evaluate(&[]);
    value.map_err(|error| error.message("this value", &[], is_secret))?.ok_or_else(broken)
}

/// The simplest expression for a term.
fn value(term: Term, operands: Vec<Part>) -> Result<Expr, String> {
    if operands.is_empty() {
        return constant(term, false).map(Expr::Plain);
    }
    if let (Term::Operand(_), [Part::Secret(secret)]) = (&term, operands.as_slice()) {
        return Ok(Expr::Leaf(ExprLeaf::Secret(secret.clone())));
    }
    Ok(Expr::Leaf(match ordinary(&term, &operands) {
        Some(parts) => ExprLeaf::Template(parts),
        None => ExprLeaf::Formula(Formula::new(term).ok_or_else(too_deep)?, operands),
    }))
}

/// The parts of an ordinary template, if a term only concatenates text and references.
fn ordinary(term: &Term, operands: &[Part]) -> Option<Vec<Part>> {
    let Term::Call(Function::Text, pieces) = term else { return None };
    let part = |piece: &Term| match piece {
        Term::Literal(Json::String(text)) if !has_frame(text) => Some(Part::Text(text.as_str().into())),
        Term::Operand(at) => operands.get(*at).filter(|operand| matches!(operand, Part::Ref(_))).cloned(),
        _ => None,
    };
    pieces.iter().map(part).collect()
}

/// A value in which each formula of secrets and literals is replaced by its result, as one secret.
pub(crate) fn with_whole_secrets(value: Expr) -> Expr {
    if value.as_plain().is_some() {
        return value;
    }
    let whole = |leaf: &ExprLeaf| {
        let ExprLeaf::Formula(formula, operands) = leaf else { return None };
        let operand = |part: &Part| match part {
            Part::Secret(secret) => Some(formwork_core_model::Operand::Known(secret.expose().clone())),
            Part::Text(_) | Part::Ref(_) => None,
        };
        formula.evaluate(&operands.iter().map(operand).collect::<Option<Vec<_>>>()?).ok()?
    };
    value.map_leaves(|_, leaf| {
        Expr::Leaf(whole(leaf).map_or_else(|| leaf.clone(), |result| ExprLeaf::Secret(Secret::new(result))))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::ProjectId;

    fn read(text: &str) -> Result<Expr, String> {
        parts(text, &mut |envelope| envelope.resolved(&ProjectId::from("p")))
    }

    fn reference() -> String {
        frame(&json!({ "$res": true, "$label": "db", "$type": "A::B::C", "$property": "Host" }))
    }

    fn secret() -> String {
        part(&Part::Secret(Secret::new("hunter2".into())))
    }

    #[test]
    fn a_written_template_reads_as_itself() {
        let upper = call("toUpperCase", &reference());
        for text in
            [format!("a{}{}", reference(), secret()), format!("a{upper}"), call("json", &secret()), upper]
        {
            let written = |text: &str| match read(text) {
                Ok(Expr::Leaf(ExprLeaf::Template(parts))) => (template(&parts), template_once(&parts)),
                Ok(Expr::Leaf(ExprLeaf::Formula(computation, operands))) => {
                    (formula(&computation, &operands), formula_once(&computation, &operands))
                }
                other => panic!("{text:?}: {other:?}"),
            };
            let (first, once) = written(&text);
            assert_eq!(written(&first).0, first);
            assert_eq!(first.matches(&secret()).count(), text.matches(&secret()).count());
            assert!(matches!(read(&once), Ok(Expr::Leaf(ExprLeaf::Once(_)))));
        }
    }

    #[test]
    fn an_incomplete_unknown_or_bottomless_call_is_refused() {
        let start = frame(&json!({ CALL: "json" }));
        let end = frame(&json!({ CALL: END }));
        let deep = (0..=MAX_DEPTH).fold(reference(), |inner, _| call("json", &inner));
        for text in [start.repeat(100_000), start, end, call("eval", &reference()), deep, frame(&json!([1]))]
        {
            assert!(read(&text).is_err());
        }
    }
}
