//! Paths into values: a provider's paths as Formwork's, and patterns that ignore positions.

use super::{Value, nested};
use crate::schema::{Block, Nesting};
use crate::wire::messages::AttributePath;
use formwork_model::{Path, Segment};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A provider's path as it appears in declarations and properties, where a block that allows one element has no index.
pub(crate) fn declared_path(block: &Block, provider_path: &AttributePath) -> Path {
    let mut path = Path::root();
    let mut block = Some(block);
    let mut steps = provider_path.steps.iter().map(segment).peekable();
    while let Some(Some(step)) = steps.next() {
        let inner = match &step {
            Segment::Key(name) => block.and_then(|block| nested(block, name)),
            Segment::Index(_) => None,
        };
        path.push(step);
        block = inner.map(|inner| &inner.block);
        let Some(inner) = inner.filter(|inner| !matches!(inner.nesting, Nesting::Single | Nesting::Group))
        else {
            continue;
        };
        // The next step selects an element of the nested blocks, which a declared path has only in a list or map.
        let element =
            steps.next_if(|next| inner.nesting == Nesting::Map || matches!(next, Some(Segment::Index(_))));
        match element.flatten() {
            _ if inner.is_one_object() => {}
            // The provider's order of a set is not the declaration's.
            _ if inner.nesting == Nesting::Set => break,
            Some(element) => path.push(element),
            None => break,
        }
    }
    path
}

/// A provider's path as it is, as far as it has keys and indices.
pub(crate) fn literal_path(provider_path: &AttributePath) -> Path {
    provider_path.steps.iter().map_while(segment).collect()
}

/// Whether a declared path is at or in a write-only attribute.
pub(crate) fn is_write_only(mut block: &Block, path: &Path) -> bool {
    let mut keys = pattern(path).into_iter();
    while let Some(name) = keys.next() {
        if block.attributes.get(&name).is_some_and(|attribute| attribute.write_only) {
            return true;
        }
        let Some(inner) = nested(block, &name) else { break };
        if inner.nesting == Nesting::Map {
            keys.next();
        }
        block = &inner.block;
    }
    false
}

/// The value at a provider's path. A path into a set ends at the set.
pub(crate) fn value_at<'v>(mut value: &'v Value, provider_path: &AttributePath) -> &'v Value {
    for step in provider_path.steps.iter().map(segment) {
        value = match step {
            _ if matches!(value.plain(), Value::Set(_)) => break,
            Some(Segment::Key(key)) => value.get(&key),
            Some(Segment::Index(index)) => value.at(index),
            None => break,
        };
    }
    value
}

/// Converts one step of a provider's path; `None` if it has neither a key nor a valid index.
fn segment(step: &crate::wire::messages::Step) -> Option<Segment> {
    match step.attribute.as_ref().or(step.key.as_ref()) {
        Some(key) => Some(Segment::Key(key.as_str().into())),
        None => usize::try_from(step.index?).ok().map(Segment::Index),
    }
}

/// A path without its indices: it matches in every element of the lists and sets on its way.
pub(crate) type Pattern = Vec<String>;

pub(crate) fn pattern(path: &Path) -> Pattern {
    let keys = path.segments().iter().filter_map(|segment| match segment {
        Segment::Key(key) => Some(key.to_string()),
        Segment::Index(_) => None,
    });
    keys.collect()
}

/// The places of secrets that the schema does not mark. They are patterns because providers reorder elements.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SecretPatterns(BTreeSet<Pattern>);

impl SecretPatterns {
    pub(crate) fn from_paths(paths: &[Path]) -> Self {
        Self(paths.iter().map(pattern).filter(|pattern| !pattern.is_empty()).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn patterns(&self) -> impl Iterator<Item = &Pattern> {
        self.0.iter()
    }

    pub(crate) fn extend(&mut self, other: &Self) {
        self.0.extend(other.0.iter().cloned());
    }

    /// Adds the places where a provider repeats one of the secrets, as AWS repeats `tags` in `tags_all`.
    pub(crate) fn add_copies(&mut self, value: &Value, secrets: &[&str]) {
        if !secrets.is_empty() {
            self.add_copies_at(value, secrets, &mut Vec::new());
        }
    }

    fn add_copies_at(&mut self, value: &Value, secrets: &[&str], at: &mut Pattern) {
        if value.as_str().is_some_and(|text| secrets.iter().any(|secret| text.contains(secret))) {
            self.0.insert(at.clone());
        }
        value.elements().iter().for_each(|element| self.add_copies_at(element, secrets, at));
        for (key, member) in value.members() {
            at.push(key.clone());
            self.add_copies_at(member, secrets, at);
            at.pop();
        }
    }

    /// Whether the value at `path` is a secret, or lies in one.
    pub(crate) fn covers(&self, path: &Path) -> bool {
        !self.0.is_empty() && {
            let keys = pattern(path);
            self.0.iter().any(|secret| keys.starts_with(secret))
        }
    }

    /// Visits the hidden parts of a value.
    pub(crate) fn for_each(&self, value: &Value, visit: &mut dyn FnMut(&Value)) {
        fn descend(value: &Value, keys: &[String], visit: &mut dyn FnMut(&Value)) {
            let Some((first, rest)) = keys.split_first() else { return visit(value) };
            value.elements().iter().for_each(|element| descend(element, keys, visit));
            descend(value.get(first), rest, visit);
        }
        for keys in &self.0 {
            descend(value, keys, visit);
        }
    }
}
