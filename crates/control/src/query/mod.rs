//! The query language of inventories and commands, such as `stack:site -type:AWS::* label:"my bucket"`.
//!
//! Pure: a text becomes a [`Query`] or one error with its place, and a query says which records pass.
//!
//! ```text
//! query  = { term }                              in any order, between white space
//! term   = [ "+" | "-" ] field ":" value
//! value  = '"' { any | "\" any } '"'             taken as it is
//!        | { any but white space | "\" any }     in which an unescaped `*` stands for anything
//! ```
//!
//! Terms of one field are alternatives, fields must all pass, and what a `-` names must not be there.

mod fields;
mod parse;
mod pattern;
mod rows;

#[cfg(test)]
mod tests;

pub(crate) use fields::{COMMANDS, DESTROYABLE, POLICIES, RESOURCES, STACKS, TARGETS};
pub(crate) use rows::SearchableRow;

use crate::ControlError;
use fields::Vocabulary;
use pattern::Pattern;
use std::borrow::Cow;

/// A query that was understood. The empty one lets everything pass.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Query {
    terms: Vec<Term>,
}

/// One condition.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Term {
    field: &'static str,
    sign: Sign,
    pattern: Pattern,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sign {
    Wanted,
    Excluded,
}

/// What queries can ask about.
pub(crate) trait Searchable {
    /// The values of a field; none where the record has nothing there.
    fn values(&self, field: &str) -> Vec<Cow<'_, str>>;
}

impl Query {
    /// Reads a query.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` with the one place at which it can't be understood.
    pub(crate) fn parse(text: &str, vocabulary: &'static Vocabulary) -> Result<Self, ControlError> {
        parse::parse(text, vocabulary).map_err(|error| error.of(text))
    }

    /// Reads a query that may be missing.
    ///
    /// # Errors
    /// As of [`parse`](Self::parse).
    pub(crate) fn maybe(text: Option<&str>, vocabulary: &'static Vocabulary) -> Result<Self, ControlError> {
        text.map_or_else(|| Ok(Self::default()), |text| Self::parse(text, vocabulary))
    }

    /// Whether it asks for nothing.
    pub(crate) fn is_empty(&self) -> bool {
        self.terms.is_empty()
    }

    /// Whether a record passes.
    pub(crate) fn passes(&self, record: &impl Searchable) -> bool {
        let mut seen: Vec<&'static str> = Vec::new();
        self.terms.iter().all(|term| {
            if seen.contains(&term.field) {
                return true;
            }
            seen.push(term.field);
            let values = record.values(term.field);
            self.passes_by(term.field, &values.iter().map(|value| &**value).collect::<Vec<_>>())
        })
    }

    /// Whether a record of which only one field is known might pass.
    pub(crate) fn allows(&self, field: &str, value: &str) -> bool {
        self.passes_by(field, &[value])
    }

    fn passes_by(&self, field: &str, values: &[&str]) -> bool {
        let matches = |term: &Term| values.iter().any(|value| term.pattern.matches(value));
        let of = |sign| self.terms.iter().filter(move |term| term.field == field && term.sign == sign);
        let mut wanted = of(Sign::Wanted).peekable();
        (wanted.peek().is_none() || wanted.any(matches)) && !of(Sign::Excluded).any(matches)
    }

    /// The only values that a field can have in what passes; `None` if there may be others.
    pub(crate) fn only(&self, field: &str) -> Option<Vec<&str>> {
        let wanted: Vec<&Term> =
            self.terms.iter().filter(|term| term.field == field && term.sign == Sign::Wanted).collect();
        if wanted.is_empty() {
            return None;
        }
        wanted.into_iter().map(|term| term.pattern.exactly()).collect()
    }

    /// The query, a word of a field standing for something else.
    pub(crate) fn meaning(mut self, field: &str, word: &str, meaning: &str) -> Self {
        for term in self.terms.iter_mut().filter(|term| term.field == field) {
            if term.pattern.exactly() == Some(word) {
                term.pattern = Pattern::exact(meaning);
            }
        }
        self
    }
}

/// A truth value as queries spell it.
pub(crate) fn truth(value: bool) -> Cow<'static, str> {
    Cow::Borrowed(if value { "true" } else { "false" })
}
