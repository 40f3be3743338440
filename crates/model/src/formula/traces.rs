//! The forms that secrets take inside a formula's result. A provider that decodes the result may repeat any of them.

use super::{Formula, Function, Operand, Term, documents, reduce};
use crate::{Json, Secret};
use formwork_secret::for_each_text;
use std::collections::BTreeSet;

impl Formula {
    /// The strings to redact besides the result: the secret operands, their escaped forms, and each value that is
    /// computed from them.
    pub fn traces(&self, operands: &[Operand], is_secret: &dyn Fn(usize) -> bool) -> Secret<Json> {
        let found = Tracer { operands, is_secret }.traces(&self.0, false);
        Secret::new(found.into_iter().flatten().collect())
    }
}

struct Tracer<'a> {
    operands: &'a [Operand],
    is_secret: &'a dyn Fn(usize) -> bool,
}

impl Tracer<'_> {
    /// The strings that reveal a secret in a term; `None` if the term has no secret. `is_indexed` says that
    /// only one element of its result is used.
    fn traces(&self, term: &Term, is_indexed: bool) -> Option<BTreeSet<String>> {
        let (function, arguments) = match term {
            Term::Literal(_) => return None,
            Term::Operand(at) => return (self.is_secret)(*at).then(|| self.strings(term)),
            Term::Call(function, arguments) => (*function, arguments),
        };
        let selects = matches!(function, Function::At | Function::Element);
        let inner = arguments.iter().filter_map(|argument| self.traces(argument, selects));
        let mut found = inner.reduce(|mut all, more| {
            all.extend(more);
            all
        })?;
        let derived: BTreeSet<String> = match function {
            // Their results also hold public values.
            Function::Text
            | Function::Array
            | Function::Object
            | Function::OrElse
            | Function::Sort
            | Function::Concat
            | Function::Flatten => BTreeSet::new(),
            Function::Split | Function::SplitAll | Function::ParseJson if is_indexed => BTreeSet::new(),
            Function::Json | Function::Yaml => found.iter().map(|text| documents::escaped(text)).collect(),
            Function::HtmlSafeJson => found.iter().map(|text| documents::html_safe(text)).collect(),
            Function::ToUpperCase => found.iter().map(|text| text.to_uppercase()).collect(),
            Function::ToLowerCase => found.iter().map(|text| text.to_lowercase()).collect(),
            Function::Base64
            | Function::Split
            | Function::Join
            | Function::ReplaceAll
            | Function::At
            | Function::Md5
            | Function::Sha1
            | Function::Sha256
            | Function::UrlEncode
            | Function::ParseJson
            | Function::Take
            | Function::Drop
            | Function::SplitAll
            | Function::ReplaceMatches
            | Function::FirstMatch
            | Function::Element => self.strings(term),
        };
        found.extend(derived);
        Some(found)
    }

    /// The strings in a term's value; none if it cannot be evaluated.
    fn strings(&self, term: &Term) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        if let Ok(Term::Literal(value)) = reduce(term, self.operands) {
            for_each_text(&value, &mut |text| _ = found.insert(text.to_owned()));
        }
        found
    }
}
