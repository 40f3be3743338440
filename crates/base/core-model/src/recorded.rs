//! The values that the state records in place of those that a step sends.
//!
//! An undo sends values that no declaration has, such as a provider's default or a change from outside. They must not
//! come to count as declared: a default stays undeclared, a reference stays one, and drift stays drift.

use crate::{Object, Path, Segment, Step, Stored, Tree, digests_in};
use indexmap::IndexMap;
use serde::{Deserialize, Serialize};

/// The parts of an object's record that a step does not take from its call. `None` stands for no value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RecordedValues {
    /// The paths of the [added values](crate::reserved::ADDED) that its update removes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<Path>,
    /// The parts of [`Object::sent`].
    pub sent: Vec<(Path, Option<Stored>)>,
    /// The parts of [`Object::echo`].
    pub echo: Vec<(Path, Option<Stored>)>,
    /// The values against which drift is measured from now on. Null is no value.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub baseline: Vec<(Path, Stored)>,
    /// The paths whose live values become the baseline.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<Path>,
    /// The paths of the sent values into which somebody has pasted a secret. They are sent as secrets, and never recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pasted: Vec<Path>,
}

impl Step {
    /// Its [pasted](RecordedValues::pasted) paths.
    pub fn pasted(&self) -> &[Path] {
        self.recorded.as_ref().map_or(&[], |recorded| &recorded.pasted)
    }
}

impl RecordedValues {
    /// Puts the values into a record. One that would add, reveal or drop a secret is skipped.
    pub fn apply_to(&self, object: &mut Object) {
        for (record, values) in [(&mut object.sent, &self.sent), (&mut object.echo, &self.echo)] {
            for (path, value) in values {
                let edited = with_value(record, path, value.clone());
                if digests_in(&edited).eq(digests_in(record)) {
                    *record = edited;
                }
            }
        }
    }
}

/// A tree with a value at a path, or without that member. It stays the same if the path's parent is missing.
pub fn with_value<L: Clone>(tree: &Tree<L>, path: &Path, value: Option<Tree<L>>) -> Tree<L> {
    let Some((first, rest)) = path.segments().split_first() else { return value.unwrap_or_default() };
    let child = match tree.child(first) {
        _ if rest.is_empty() => value,
        Some(child) => Some(with_value(&child, &rest.iter().cloned().collect(), value)),
        None => return tree.clone(),
    };
    match (first, tree.members(), child) {
        (Segment::Key(name), Some(members), child) => {
            let mut members = IndexMap::from_iter(members);
            match child {
                Some(child) => members.insert(name.clone(), child),
                None => members.shift_remove(name),
            };
            Tree::object(members)
        }
        (Segment::Index(index), None, Some(child)) if tree.child(first).is_some() => {
            let mut items: Vec<Tree<L>> = (0..).map_while(|at| tree.child(&Segment::Index(at))).collect();
            items[*index] = child;
            Tree::array(items)
        }
        _ => tree.clone(),
    }
}
