//! Kubernetes manifests as people save them, and their conversion to the resources of a forma. No I/O.

mod convert;
mod fields;
mod lines;
mod read;
mod repeats;
mod yaml;

pub use convert::{Converted, Options, convert};
pub(crate) use convert::{DEFAULT_NAMESPACE, defined_scope, in_any_version, resource, tidy, without_repeats};
pub(crate) use fields::{remove_unknown, respell_whole_numbers, zero_null_quantities};
pub(crate) use lines::Lines;
pub(crate) use read::read_rendered;
pub use read::{Manifest, read};

/// The value of a text of YAML or JSON.
pub(crate) fn parsed(text: &str) -> Option<formwork_core_model::Json> {
    yaml::parse(text, 0, false).ok().map(|document| document.value)
}

use std::fmt;

/// A file, and a line in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileLine {
    /// The file's name, as messages show it.
    pub file: String,
    /// The line, counted from one.
    pub line: usize,
}

/// A mistake in a manifest, or a remark about one. It never quotes a value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {message}")]
pub struct Problem {
    /// The mistake's place, or the start of its document.
    pub place: FileLine,
    /// The description of the problem.
    pub message: String,
    /// The kind, for a caller that has advice of its own.
    pub kind: ProblemKind,
}

/// The kinds of problems that callers tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProblemKind {
    /// The document is not a Kubernetes object.
    NotAnObject,
    /// The document configures Kustomize.
    KustomizeInput,
    /// Any other problem.
    Other,
}

/// The message of [`ProblemKind::KustomizeInput`], without advice.
pub(crate) const KUSTOMIZE_INPUT: &str = "this is an input of Kustomize";

impl FileLine {
    /// A problem at this place.
    pub fn problem(&self, message: impl Into<String>) -> Problem {
        Problem { place: self.clone(), message: message.into(), kind: ProblemKind::Other }
    }
}

impl fmt::Display for FileLine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.file, self.line)
    }
}
