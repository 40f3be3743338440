//! The stated fate of the objects that name a deleted one.

use crate::{Path, TypeName};
use formwork_rules::Wildcards;

/// States what the delete of an object means for those that name it. Types may have the wildcards `*` and `?`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DependentHint {
    /// The types of the deleted object.
    pub named: Vec<String>,
    /// The types of the objects that name it.
    pub dependents: Vec<String>,
    /// Their fate.
    pub fate: DependentFate,
}

/// The fate of an object that names a deleted one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DependentFate {
    /// With the name in this property, it is lost with the other object, or blocks its delete.
    GoesFirst(Path),
    /// The same, for a property with a path in which the name follows this prefix.
    GoesFirstBelow(Path, String),
    /// It stays as it is, unless another hint or its schema says that it goes first.
    Survives,
}

impl DependentHint {
    pub(super) fn applies_to(&self, dependent: &TypeName, named: &TypeName) -> bool {
        let has = |patterns: &[String], name: &TypeName| {
            patterns.iter().any(|pattern| Wildcards::StarAndQuestionMark.matches(pattern, name.as_str()))
        };
        has(&self.named, named) && has(&self.dependents, dependent)
    }
}
