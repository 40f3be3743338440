//! An index of the objects of types whose providers plan. The store finds rows by native id, but two of these rows may
//! have one object under different ids.

use super::evidence::{mark, provider_id};
use formwork_core_model::{Object, PinnedType, RowId, TypeName};
use std::collections::{BTreeSet, HashMap};

/// A key under which an object is found.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Key {
    /// The provider's own id.
    Id(String),
    /// The [`mark`] of its properties.
    Mark(String),
}

/// Rows by their current objects. Entries are never removed, so a row has to be read again before it counts.
#[derive(Default)]
pub(super) struct Index(HashMap<(TypeName, Key), BTreeSet<RowId>>);

impl Index {
    /// Indexes a row under its object's provider id, and under the digest of its properties if they are evidence.
    pub(super) fn add(&mut self, pinned: &PinnedType, row: &RowId, object: &Object) {
        let marked = mark(pinned, &object.echo.comparable()).map(Key::Mark);
        for key in marked.into_iter().chain([Key::Id(provider_id(object))]) {
            self.0.entry((object.type_name.clone(), key)).or_default().insert(row.clone());
        }
    }

    pub(super) fn rows(&self, type_name: &TypeName, key: Key) -> impl Iterator<Item = &RowId> {
        self.0.get(&(type_name.clone(), key)).into_iter().flatten()
    }
}
