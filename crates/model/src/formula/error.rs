//! Why a formula has no value.

use super::{Function, MAX_BYTES};
use crate::{Json, Ref};

/// A failure of a [`Formula`](super::Formula). [`message`](Self::message) words it.
#[derive(Clone, PartialEq)]
pub struct FormulaError(Problem);

#[derive(Clone, PartialEq)]
pub(super) enum Problem {
    /// The operand at this position has no value.
    Missing(usize),
    WrongType {
        function: Function,
        wanted: &'static str,
        found: &'static str,
    },
    NoElement {
        index: u64,
        length: usize,
    },
    NoKey(String),
    NoMatch,
    TooLarge,
    Malformed,
}

const NULL: &str = "null";

impl Problem {
    pub(super) fn wrong_type(function: Function, wanted: &'static str, value: &Json) -> Self {
        let found = match value {
            Json::Null => NULL,
            Json::Bool(_) => "a boolean",
            Json::Number(_) => "a number",
            Json::String(text) if text.is_empty() => "an empty string",
            Json::String(_) => "a string",
            Json::Array(_) => "a list",
            Json::Object(_) => "an object",
        };
        Self::WrongType { function, wanted, found }
    }
}

impl From<Problem> for FormulaError {
    fn from(problem: Problem) -> Self {
        Self(problem)
    }
}

impl std::fmt::Debug for FormulaError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.reason(&[], true))
    }
}

impl FormulaError {
    /// Whether a value is null or missing, so that `orElse` supplies one.
    pub fn is_absence(&self) -> bool {
        match &self.0 {
            Problem::Missing(_) | Problem::NoElement { .. } | Problem::NoKey(_) | Problem::NoMatch => true,
            Problem::WrongType { found, .. } => *found == NULL,
            Problem::TooLarge | Problem::Malformed => false,
        }
    }

    /// The message for the value `subject`. `names` has the name of each operand that is a reference. For a secret
    /// value, it names no key, index or length.
    pub fn message(&self, subject: &str, names: &[Option<String>], is_secret: bool) -> String {
        let mut sources: Vec<String> = Vec::new();
        for name in names.iter().flatten().map(|name| format!("`{name}`")) {
            if !sources.contains(&name) {
                sources.push(name);
            }
        }
        let from = if sources.is_empty() || matches!(self.0, Problem::Missing(_)) {
            String::new()
        } else {
            format!(" from {}", sources.join(", "))
        };
        let advice = if self.is_absence() { ". Add `.orElse(…)` to give a default" } else { "" };
        format!("Cannot compute {subject}{from}: {}{advice}", self.reason(names, is_secret))
    }

    /// The names of operands for [`message`](Self::message).
    pub fn names<'r>(references: impl IntoIterator<Item = Option<&'r Ref>>) -> Vec<Option<String>> {
        references.into_iter().map(|reference| reference.map(ToString::to_string)).collect()
    }

    /// The part of the message that says what went wrong. With `is_secret`, it names no key, index or length.
    fn reason(&self, names: &[Option<String>], is_secret: bool) -> String {
        match &self.0 {
            Problem::Missing(at) => match names.get(*at) {
                Some(Some(name)) => format!("`{name}` has no value"),
                _ => "a reference has no value".to_owned(),
            },
            Problem::WrongType { function: Function::Text, found, .. } => {
                format!("a value that is interpolated into a string is {found}")
            }
            Problem::WrongType { function, wanted, found } => {
                format!("`{}` needs {wanted}, but got {found}", function.name())
            }
            Problem::NoElement { .. } if is_secret => "the index of `at` is out of range".to_owned(),
            Problem::NoElement { index, length } => {
                format!("`at({index})` is out of range for a list of length {length}")
            }
            Problem::NoKey(_) if is_secret => "the key of `at` does not exist".to_owned(),
            Problem::NoKey(key) => format!("the object has no key {}", super::documents::quoted(key)),
            Problem::NoMatch => "the pattern of `firstMatch` does not match".to_owned(),
            Problem::TooLarge => format!("the result exceeds {} MiB", MAX_BYTES >> 20),
            Problem::Malformed => "its expression is malformed".to_owned(),
        }
    }
}
