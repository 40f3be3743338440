//! Compares a provider's states, to list the changes of a plan and to keep differences of spelling from counting as
//! drift.
//!
//! A respelling turns null into a zero value (`""`, `0`, `false` or an empty collection), or back.

use super::Value;
use super::paths::SecretPatterns;
use super::properties::{Shape, View, render_at};
use crate::schema::Block;
use formwork_model::{Json, Path, Segment};
use formwork_plugin::PropertyChange;
use std::collections::{BTreeMap, BTreeSet};

/// Whether two values are known and equal. The types of dynamic values do not count.
pub(crate) fn same(a: &Value, b: &Value) -> bool {
    match (a.plain(), b.plain()) {
        (Value::Unknown, _) => false,
        (Value::List(a) | Value::Set(a), Value::List(b) | Value::Set(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same(a, b))
        }
        (Value::Map(a), Value::Map(b)) => {
            a.keys().eq(b.keys()) && a.values().zip(b.values()).all(|(a, b)| same(a, b))
        }
        (a, b) => a == b,
    }
}

/// Like [`same`], but null also equals `""`, `0`, `false` and an empty collection.
pub(crate) fn alike(a: &Value, b: &Value) -> bool {
    match (a.plain(), b.plain()) {
        (Value::Null, other) | (other, Value::Null) => other.is_zero(),
        (Value::List(a), Value::List(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| alike(a, b)),
        (Value::Set(a), Value::Set(b)) => {
            let mut unused: Vec<&Value> = b.iter().collect();
            a.len() == b.len()
                && a.iter()
                    .all(|a| unused.iter().position(|b| alike(a, b)).map(|at| unused.remove(at)).is_some())
        }
        (Value::Map(a), Value::Map(b)) => {
            a.keys().eq(b.keys()) && a.values().zip(b.values()).all(|(a, b)| alike(a, b))
        }
        (a, b) => same(a, b),
    }
}

/// A fresh state with the earlier spelling of each attribute that is [`alike`], so that a respelling is not drift.
pub(crate) fn with_earlier_spelling(earlier: &Value, fresh: &Value) -> Value {
    fresh.map_members(|name, member| {
        let earlier = earlier.get(name);
        if !earlier.is_null() && alike(earlier, member) { earlier } else { member }.clone()
    })
}

/// A fresh state in which each tag that has not changed is in `tags` exactly if it was before. A provider with default
/// tags reads all tags into `tags_all`, and puts those that its configuration lacks into `tags`. A changed default would
/// then look like a tag that was added outside Formwork.
pub(crate) fn with_earlier_tags(earlier: &Value, mut fresh: Value) -> Value {
    let mut tags: BTreeMap<String, Value> =
        fresh.get("tags").members().map(|(key, tag)| (key.clone(), tag.clone())).collect();
    let mut is_corrected = false;
    for (key, tag) in earlier.get("tags_all").members() {
        let own = earlier.get("tags").get(key);
        if same(tag, fresh.get("tags_all").get(key)) && !same(own, fresh.get("tags").get(key)) {
            is_corrected = true;
            tags.remove(key);
            if !own.is_null() {
                tags.insert(key.clone(), own.clone());
            }
        }
    }
    if is_corrected && let Value::Map(members) = &mut fresh {
        members.insert("tags".to_owned(), Value::Map(tags));
    }
    fresh
}

/// A difference between two states.
pub(crate) struct Change {
    pub(crate) change: PropertyChange,
    /// Whether it only turns null into a zero value, or back.
    pub(crate) is_respelling: bool,
}

/// The differences between two states of a block; `before` is null for a create.
///
/// How deep a path goes depends on the values' shapes, never on whether a part is unknown. The paths of a later plan with
/// more known values therefore lie within those of an earlier one.
pub(crate) fn changes(block: &Block, before: &Value, after: &Value, hidden: &SecretPatterns) -> Vec<Change> {
    let mut differ = Differ { hidden, path: Path::root(), found: Vec::new() };
    differ.compare(Shape::Object(block), before, after);
    differ.found
}

struct Differ<'a> {
    hidden: &'a SecretPatterns,
    path: Path,
    found: Vec<Change>,
}

impl Differ<'_> {
    /// Compares two values one step deeper.
    fn below(&mut self, segment: Segment, shape: Shape<'_>, before: &Value, after: &Value) {
        self.path.push(segment);
        self.compare(shape, before, after);
        self.path.pop();
    }

    /// Reports the differences inside two values, or the values as a whole if none is found inside.
    fn compare(&mut self, shape: Shape<'_>, before: &Value, after: &Value) {
        if same(before, after) {
            return;
        }
        let count = self.found.len();
        if !matches!(shape, Shape::Secret) && !self.hidden.covers(&self.path) {
            self.descend(shape, before, after);
        }
        let is_no_block = matches!(shape, Shape::Objects(_)) && before.is_empty() && after.is_empty();
        if self.found.len() == count && !is_no_block {
            self.report(shape, before, after);
        }
    }

    /// Compares the members of two maps, or the elements of two lists of blocks that can be paired by position.
    fn descend(&mut self, shape: Shape<'_>, before: &Value, after: &Value) {
        let old = before.elements().len();
        let new = after.elements().len();
        match (shape, after.plain()) {
            (_, Value::Map(_)) if matches!(before.plain(), Value::Map(_) | Value::Null) => {
                let keys: BTreeSet<&String> =
                    before.members().chain(after.members()).map(|(key, _)| key).collect();
                for key in keys {
                    self.below(
                        Segment::Key(key.as_str().into()),
                        shape.member(key),
                        before.get(key),
                        after.get(key),
                    );
                }
            }
            _ if new == 1 && shape.is_one_object(before) => {
                self.compare(shape.element(), before.at(0), after.at(0));
            }
            (Shape::Objects(_), Value::List(_)) if old == new || old == 0 => {
                for index in 0..new {
                    self.below(Segment::Index(index), shape.element(), before.at(index), after.at(index));
                }
            }
            _ => {}
        }
    }

    /// Records that the value at the current path changes as a whole. It is secret if any part of it is.
    fn report(&mut self, shape: Shape<'_>, before: &Value, after: &Value) {
        let mut is_secret = matches!(shape, Shape::Secret) || self.hidden.covers(&self.path);
        let mut shown = |value: &Value| {
            let rendered = render_at(shape, value, self.hidden, View::Redacted, self.path.clone());
            is_secret |= !rendered.secret_paths.is_empty();
            Some(rendered.json).filter(|json| !Json::is_null(json))
        };
        let change = if after.is_known() {
            PropertyChange::new(self.path.clone(), shown(before), shown(after))
        } else {
            PropertyChange::unknown(self.path.clone(), shown(before))
        };
        let change = if is_secret { change.into_secret() } else { change };
        self.found.push(Change { change, is_respelling: alike(before, after) });
    }
}
