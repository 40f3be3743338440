//! Shows a formula whose operands are not all known.

use super::{Formula, Function, Operand, Term, documents, functions, reduce};
use crate::{Json, as_text};

impl Formula {
    /// The value as far as it is known, with `mark(description)` for each unknown part. `name` gives the name of an
    /// operand. The result shows literals and known operands, so it is not for a secret value.
    pub fn preview(
        &self,
        operands: &[Operand],
        name: &dyn Fn(usize) -> String,
        mark: &dyn Fn(&str) -> String,
    ) -> Json {
        let reduced = reduce(&self.0, operands);
        Preview { name, mark }.value(reduced.as_ref().unwrap_or(&self.0))
    }
}

struct Preview<'a> {
    name: &'a dyn Fn(usize) -> String,
    mark: &'a dyn Fn(&str) -> String,
}

impl Preview<'_> {
    /// Evaluates the documents and strings of a term, with a mark in place of each operand and method call that
    /// is not known.
    fn value(&self, term: &Term) -> Json {
        let (function, arguments) = match term {
            Term::Literal(value) => return value.clone(),
            Term::Call(function, arguments) if !function.is_method() => (*function, arguments),
            unknown => return (self.mark)(&self.description(unknown)).into(),
        };
        let mut values: Vec<Json> = arguments.iter().map(|argument| self.value(argument)).collect();
        match (function, values.as_mut_slice()) {
            (Function::Array, items) => items.iter_mut().map(Json::take).collect(),
            (Function::Object, members) => functions::object(members).unwrap_or_default(),
            (Function::Json, [value]) => documents::json(value).into(),
            (Function::HtmlSafeJson, [value]) => documents::html_safe_json(value).into(),
            (Function::Yaml, [value]) => documents::yaml(value).into(),
            (Function::Base64, [text]) => format!("base64({})", as_text(text)).into(),
            (_, parts) => parts.iter().map(as_text).collect::<String>().into(),
        }
    }

    /// A term, much as a forma writes it.
    fn description(&self, term: &Term) -> String {
        let list = |terms: &[Term]| {
            terms.iter().map(|argument| self.description(argument)).collect::<Vec<_>>().join(", ")
        };
        match term {
            Term::Literal(value) => documents::json(value),
            Term::Operand(at) => (self.name)(*at),
            Term::Call(function, arguments) => match arguments.split_first() {
                Some((receiver, rest)) if function.is_method() => {
                    format!("{}.{}({})", self.description(receiver), function.name(), list(rest))
                }
                _ => format!("{}({})", function.name(), list(arguments)),
            },
        }
    }
}
