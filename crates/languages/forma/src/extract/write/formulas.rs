//! Writes formulas as Pkl. A formula is a value computed from references, such as `formae.json(…)` or `.split(…)`.

use super::ObservedPart;
use super::tree::{ClassName, Code, Member, MemberKind, Piece};
use super::values::{Unwritable, ValueWriter, WriteResult, WrittenValue};
use formwork_core_model::{Formula, Function, Json, Term};
use std::sync::Arc;

impl ValueWriter<'_, '_> {
    /// Writes a formula with its operands.
    pub(super) fn formula(&mut self, formula: &Formula, operands: &[ObservedPart]) -> WriteResult {
        let mut writer = Writer { values: self, operands, notes: Vec::new() };
        writer.receiver(formula.term()).map(|code| WrittenValue { code, notes: writer.notes })
    }
}

struct Writer<'w, 'v, 'a> {
    values: &'w mut ValueWriter<'v, 'a>,
    operands: &'w [ObservedPart],
    notes: Vec<String>,
}

impl Writer<'_, '_, '_> {
    /// Writes a term so that the methods of a reference can be called on it: a string is wrapped in `formae.embed`.
    fn receiver(&mut self, term: &Term) -> Result<Code, Unwritable> {
        let code = self.term(term)?;
        let is_string = matches!(code, Code::Text(_) | Code::Interpolated(_));
        Ok(if is_string { Code::formae("embed", code) } else { code })
    }

    /// Writes a literal, a reference or a call as a Pkl expression.
    fn term(&mut self, term: &Term) -> Result<Code, Unwritable> {
        let (function, arguments) = match term {
            Term::Literal(value) => return Ok(literal(value)),
            Term::Operand(at) => {
                let Some(ObservedPart::Reference(to)) = self.operands.get(*at) else {
                    return Err(malformed());
                };
                let written = self.values.referred(to).map_err(Unwritable::new)?;
                self.notes.extend(written.notes);
                return Ok(written.code);
            }
            Term::Call(function, arguments) => (*function, arguments),
        };
        if function.is_method()
            && let Some((receiver, rest)) = arguments.split_first()
        {
            let receiver = self.receiver(receiver)?;
            return Ok(receiver.call(function.name(), self.terms(rest)?));
        }
        let mut codes = self.terms(arguments)?.into_iter();
        Ok(match function {
            Function::Text => Code::Interpolated(codes.map(piece).collect()),
            Function::Array => listing(codes),
            Function::Object => {
                let mut members = Vec::new();
                while let (Some(Code::Text(key)), Some(value)) = (codes.next(), codes.next()) {
                    members.push((key, value));
                }
                mapping(members.into_iter())
            }
            _ => Code::formae(function.name(), codes.next().ok_or_else(malformed)?),
        })
    }

    fn terms(&mut self, terms: &[Term]) -> Result<Vec<Code>, Unwritable> {
        terms.iter().map(|term| self.term(term)).collect()
    }
}

fn piece(code: Code) -> Piece {
    if let Code::Text(text) = code { Piece::Text(text) } else { Piece::Code(code) }
}

fn malformed() -> Unwritable {
    Unwritable::new("its expression is malformed")
}

/// Writes a JSON value as a Pkl literal.
fn literal(value: &Json) -> Code {
    match value {
        Json::Null => Code::Null,
        Json::Bool(value) => Code::Bool(*value),
        Json::Number(number) => {
            number.as_i64().map_or_else(|| Code::Float(number.as_f64().unwrap_or_default()), Code::Int)
        }
        Json::String(text) => Code::text(text.as_str()),
        Json::Array(items) => listing(items.iter().map(literal)),
        Json::Object(members) => {
            mapping(members.iter().map(|(key, value)| (key.as_str().into(), literal(value))))
        }
    }
}

fn listing(items: impl Iterator<Item = Code>) -> Code {
    Code::New(ClassName::BuiltIn("Listing"), items.map(MemberKind::Element).map(Member::from).collect())
}

fn mapping(members: impl Iterator<Item = (Arc<str>, Code)>) -> Code {
    let members = members.map(|(key, value)| Member::from(MemberKind::Entry(key, value)));
    Code::New(ClassName::BuiltIn("Mapping"), members.collect())
}
