//! The query language of inventories and commands, such as `stack:site -type:AWS::* label:"my bucket"`.
//!
//! This module is pure. It parses a string into a [`Query`] or one located error, and tests records against a
//! query.
//!
//! ```text
//! query  = { term }                              in any order, separated by white space
//! term   = [ "+" | "-" ] field ":" value
//! value  = '"' { any | "\" any } '"'             a literal value
//!        | { any but white space | "\" any }     an unescaped `*` matches any string
//! ```
//!
//! Terms for the same field are alternatives, every field must match, and a `-` term must not match. Each key of
//! `tag:KEY=VALUE` counts as a field of its own.

mod fields;
mod parse;
mod rows;
mod tags;

#[cfg(test)]
mod tests;

pub use fields::{COMMANDS, DESTROYABLE, GENERATORS, POLICIES, RESOURCES, STACKS, TARGETS};
pub use rows::SearchableRow;
pub use tags::Tags;

use crate::error::ControlError;
use fields::Vocabulary;
use std::borrow::Cow;

/// A parsed query. The empty query matches every record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    terms: Vec<Term>,
}

/// One condition.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Term {
    field: &'static str,
    sign: Sign,
    pattern: Pattern,
}

impl Term {
    /// The key of a term for a tag.
    fn tag_key(&self) -> Option<&str> {
        if self.field != "tag" {
            return None;
        }
        self.pattern.parts.first()?.split('=').next()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sign {
    Wanted,
    Excluded,
}

/// A record that a query can be tested against.
pub trait Searchable {
    /// The values of a field; empty if the record has none.
    fn values(&self, field: &str) -> Vec<Cow<'_, str>>;
}

impl Query {
    /// Parses a query.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` with the position of the first error.
    pub fn parse(text: &str, vocabulary: &'static Vocabulary) -> Result<Self, ControlError> {
        parse::parse(text, vocabulary).map_err(|error| error.located_in(text))
    }

    /// Parses an optional query. A missing one matches every record.
    ///
    /// # Errors
    /// The same as for [`parse`](Self::parse).
    pub fn maybe(text: Option<&str>, vocabulary: &'static Vocabulary) -> Result<Self, ControlError> {
        text.map_or_else(|| Ok(Self::default()), |text| Self::parse(text, vocabulary))
    }

    /// Whether the query has no terms.
    pub fn is_empty(&self) -> bool {
        self.terms.is_empty()
    }

    /// Whether a record matches.
    pub fn passes(&self, record: &impl Searchable) -> bool {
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

    /// Whether a record with this value in this field could match, whatever its other fields are.
    pub fn allows(&self, field: &str, value: &str) -> bool {
        self.passes_by(field, &[value])
    }

    /// Whether the values of one field match one of its wanted terms, if it has any, and none of its excluded ones.
    fn passes_by(&self, field: &str, values: &[&str]) -> bool {
        let matches = |term: &Term| values.iter().any(|value| term.pattern.matches(value));
        let of = |sign| self.terms.iter().filter(move |term| term.field == field && term.sign == sign);
        let is_met =
            |term: &Term| of(Sign::Wanted).any(|other| other.tag_key() == term.tag_key() && matches(other));
        of(Sign::Wanted).all(is_met) && !of(Sign::Excluded).any(matches)
    }

    /// Whether the query has a term for a field.
    pub fn mentions(&self, field: &str) -> bool {
        self.terms.iter().any(|term| term.field == field)
    }

    /// The exact values that a field can have in a matching record; `None` if the query does not limit it to a
    /// list.
    pub fn only(&self, field: &str) -> Option<Vec<&str>> {
        let wanted: Vec<&Term> =
            self.terms.iter().filter(|term| term.field == field && term.sign == Sign::Wanted).collect();
        if wanted.is_empty() {
            return None;
        }
        wanted.into_iter().map(|term| term.pattern.exactly()).collect()
    }

    /// The values without a pattern in a field's terms. A misspelt one would select too little or, if excluded, too much.
    pub fn literals(&self, field: &str) -> Vec<&str> {
        self.terms
            .iter()
            .filter(|term| term.field == field)
            .filter_map(|term| term.pattern.exactly())
            .collect()
    }

    /// Replaces the exact value `word` with `meaning` in a field's terms, as for `client:me`.
    #[must_use]
    pub fn meaning(mut self, field: &str, word: &str, meaning: &str) -> Self {
        for term in self.terms.iter_mut().filter(|term| term.field == field) {
            if term.pattern.exactly() == Some(word) {
                term.pattern = Pattern::exact(meaning);
            }
        }
        self
    }
}

/// A Boolean as it is written in queries.
pub fn truth(value: bool) -> Cow<'static, str> {
    Cow::Borrowed(if value { "true" } else { "false" })
}

/// A value in which each wildcard matches any string.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Pattern {
    /// The literal parts between the wildcards, in order. A pattern without wildcards has exactly one.
    parts: Vec<String>,
}

impl Pattern {
    fn exact(value: &str) -> Self {
        Self { parts: vec![value.to_owned()] }
    }

    /// The literal value, if the pattern has no wildcard.
    fn exactly(&self) -> Option<&str> {
        match &*self.parts {
            [only] => Some(only),
            _ => None,
        }
    }

    /// Whether the pattern consists only of wildcards.
    fn is_anything(&self) -> bool {
        self.parts.len() > 1 && self.parts.iter().all(String::is_empty)
    }

    /// The number of wildcards.
    fn wildcard_count(&self) -> usize {
        self.parts.len().saturating_sub(1)
    }

    /// Whether it matches the whole text.
    fn matches(&self, text: &str) -> bool {
        formwork_rules::matches_parts(&self.parts, text)
    }
}
