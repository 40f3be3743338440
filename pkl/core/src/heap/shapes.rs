//! Shapes: which properties an object has, in which order, at which positions.

use hashbrown::HashTable;
use pkl_parser::Symbol;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use std::hash::{BuildHasher, Hash, Hasher};

use crate::value::ShapeId;

/// The key of a property: its name, or for a local one the number of its declaration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PropertyKey {
    /// By name.
    Named(Symbol),
    /// A `local` declaration.
    Local(u32),
}

impl Hash for PropertyKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(match *self {
            Self::Named(name) => name.index(),
            Self::Local(number) => number as usize,
        });
    }
}

/// Up to this many keys, a shape is scanned and has no index.
const SMALL: usize = 8;

/// An ordered set of property keys.
#[derive(Debug, Default)]
pub(crate) struct Shape {
    keys: Box<[PropertyKey]>,
    index: FxHashMap<PropertyKey, u32>,
}

impl Shape {
    fn new(keys: Box<[PropertyKey]>) -> Self {
        let index =
            if keys.len() <= SMALL { FxHashMap::default() } else { keys.iter().copied().zip(0..).collect() };
        Self { keys, index }
    }

    pub(crate) fn keys(&self) -> &[PropertyKey] {
        &self.keys
    }

    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    #[inline]
    pub(crate) fn position(&self, key: PropertyKey) -> Option<u32> {
        if self.keys.len() <= SMALL {
            self.keys.iter().zip(0..).find(|(candidate, _)| **candidate == key).map(|(_, position)| position)
        } else {
            self.position_in_index(key)
        }
    }

    #[inline(never)]
    fn position_in_index(&self, key: PropertyKey) -> Option<u32> {
        self.index.get(&key).copied()
    }
}

/// All shapes of one evaluation; equal key lists are one shape.
pub(crate) struct Shapes {
    all: Vec<Shape>,
    by_keys: HashTable<ShapeId>,
    /// (shape, body) → shape, for bodies whose properties are known statically.
    grown: FxHashMap<(ShapeId, usize), ShapeId>,
}

impl Default for Shapes {
    fn default() -> Self {
        let mut shapes = Self { all: Vec::new(), by_keys: HashTable::new(), grown: FxHashMap::default() };
        shapes.intern(Vec::new());
        shapes
    }
}

impl Shapes {
    /// The shape without properties.
    pub(crate) const EMPTY: ShapeId = ShapeId::at(0);

    pub(crate) fn get(&self, id: ShapeId) -> &Shape {
        &self.all[id.index()]
    }

    /// The shape of these keys in this order.
    pub(crate) fn intern(&mut self, keys: Vec<PropertyKey>) -> ShapeId {
        if let Some(found) = self.find(&keys) {
            return found;
        }
        let hash = FxBuildHasher.hash_one(&keys[..]);
        let id = ShapeId::at(self.all.len());
        self.all.push(Shape::new(keys.into_boxed_slice()));
        let shapes = &self.all;
        self.by_keys.insert_unique(hash, id, |&id| FxBuildHasher.hash_one(&*shapes[id.index()].keys));
        id
    }

    /// The shape of `base` grown by the keys of one body that it lacks. `body` identifies the key list.
    pub(crate) fn grow(&mut self, base: ShapeId, body: usize, keys: &[PropertyKey]) -> ShapeId {
        if let Some(&known) = self.grown.get(&(base, body)) {
            return known;
        }
        if keys.len() <= SMALL && keys.iter().all(|key| self.get(base).position(*key).is_some()) {
            // The body adds no key. Checking that is as fast as the cache, so it is not cached.
            return base;
        }
        let shape = self.grow_once(base, keys.iter().copied());
        self.grown.insert((base, body), shape);
        shape
    }

    /// Like [`Shapes::grow`], without caching the result.
    pub(crate) fn grow_once(&mut self, base: ShapeId, keys: impl Iterator<Item = PropertyKey>) -> ShapeId {
        let inherited = self.get(base);
        let mut all = Vec::with_capacity(inherited.len() + keys.size_hint().1.unwrap_or_default());
        all.extend_from_slice(&inherited.keys);
        all.extend(keys.filter(|key| inherited.position(*key).is_none()));
        if all.len() == inherited.len() {
            return base;
        }
        // A list that equals a known shape has no duplicates, so only a new list needs them removed.
        self.find(&all).unwrap_or_else(|| {
            let mut seen = FxHashSet::with_capacity_and_hasher(all.len(), FxBuildHasher);
            all.retain(|key| seen.insert(*key));
            self.intern(all)
        })
    }

    fn find(&self, keys: &[PropertyKey]) -> Option<ShapeId> {
        self.by_keys.find(FxBuildHasher.hash_one(keys), |&id| *self.get(id).keys == *keys).copied()
    }
}
