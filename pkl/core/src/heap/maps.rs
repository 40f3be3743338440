//! Sets and maps. Each is a view of the first so many entries of a buffer, and adding to the newest view grows the
//! buffer in place. Any other change of a large one is an edit beside the buffer (`edits.rs`). The entries of an
//! edited map are laid out in order only when somebody goes through them.

use hashbrown::HashTable;
use smallvec::SmallVec;
use std::cell::{Cell, OnceCell};

use super::Heap;
use super::arena::Arena;
use super::collections::narrow;
use super::edits::{Edit, Trie, Tries};
use crate::value::{MapId, SetId, Value};

/// One set or map: a prefix of a buffer, and optionally a patch of edits on top of it.
#[derive(Clone, Copy)]
struct View {
    buffer: u32,
    /// How many entries of the buffer it shows.
    len: u32,
    patch: Option<u32>,
}

/// How a map differs from what it shows of its buffer.
struct Patch {
    edits: Trie,
    /// How many entries the map has.
    len: u32,
    /// The position of the next new key.
    next: u32,
    /// The entries with the edits applied, built on the first iteration.
    ordered: OnceCell<Box<MapBuffer>>,
}

/// Keys and values in order of insertion, found by hash.
#[derive(Default, Clone)]
pub(crate) struct MapBuffer {
    pub(crate) keys: Vec<Value>,
    /// As many as keys; empty for a set.
    pub(crate) values: Vec<Value>,
    hashes: Vec<u64>,
    /// Empty unless there are more than [`SCANNED`] keys.
    index: HashTable<u32>,
}

/// Keys that have one hash, and their positions.
pub(crate) type Candidates = SmallVec<(usize, Value), 1>;

/// Up to this many keys, a linear scan of the hashes is cheaper than building an index.
const SCANNED: usize = 32;

impl MapBuffer {
    /// A buffer for so many keys and values.
    pub(crate) fn with_room(count: usize) -> Self {
        Self {
            keys: Vec::with_capacity(count),
            values: Vec::with_capacity(count),
            hashes: Vec::with_capacity(count),
            index: HashTable::with_capacity(if count > SCANNED { count } else { 0 }),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    /// The positions of keys with this hash.
    #[inline]
    pub(crate) fn candidates(&self, hash: u64) -> Candidates {
        let mut found = Candidates::new();
        let mut consider = |position: usize| {
            if self.hashes[position] == hash {
                found.push((position, self.keys[position]));
            }
        };
        if self.len() > SCANNED {
            self.index.iter_hash(hash).for_each(|&position| consider(position as usize));
        } else if self.hashes.contains(&hash) {
            (0..self.len()).for_each(consider);
        }
        found
    }

    /// Adds a key that is known to be absent.
    #[inline]
    pub(crate) fn push(&mut self, hash: u64, key: Value, value: Option<Value>) {
        self.keys.push(key);
        self.values.extend(value);
        self.hashes.push(hash);
        if self.len() > SCANNED {
            self.complete_index();
        }
    }

    /// Adds the keys that the hash index lacks.
    fn complete_index(&mut self) {
        let hashes = &self.hashes;
        for (position, &hash) in hashes.iter().enumerate().skip(self.index.len()) {
            self.index.insert_unique(hash, narrow(position), |&position| hashes[position as usize]);
        }
    }

    fn bytes(&self) -> usize {
        (self.keys.capacity() + self.values.capacity()) * size_of::<Value>()
            + (self.hashes.capacity() + self.index.capacity()) * size_of::<u64>()
            + size_of::<Self>()
    }

    /// Copies the first `len` entries.
    fn prefix(&self, len: usize) -> Self {
        if len == self.len() {
            return self.clone();
        }
        let mut copy = Self::default();
        for position in 0..len {
            copy.push(self.hashes[position], self.keys[position], self.values.get(position).copied());
        }
        copy
    }
}

/// All sets and maps of one evaluation.
#[derive(Default)]
pub(super) struct Maps {
    /// Those of sets and of maps alike: the keys of a map are a set with the same view.
    views: Arena<View>,
    buffers: Arena<MapBuffer>,
    patches: Arena<Patch>,
    tries: Tries,
    /// The bytes taken by the ordered entries of edited maps.
    pub(super) ordered_bytes: Cell<usize>,
}

/// The sizes of the set and map tables at one moment, to which `release` rolls back.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    pub(super) views: usize,
    buffers: usize,
    patches: usize,
    branches: usize,
    links: usize,
}

impl Maps {
    #[inline]
    pub(super) fn mark(&self) -> Mark {
        Mark {
            views: self.views.len(),
            buffers: self.buffers.len(),
            patches: self.patches.len(),
            branches: self.tries.branches.len(),
            links: self.tries.links.len(),
        }
    }

    /// Frees the maps made since `mark`. Entries appended to an older buffer stay there, beyond the end of every view.
    pub(super) fn release(&mut self, mark: Mark) {
        (mark.patches..self.patches.len()).for_each(|patch| self.forget_order(patch));
        self.views.truncate(mark.views);
        self.buffers.truncate(mark.buffers);
        self.patches.truncate(mark.patches);
        self.tries.branches.truncate(mark.branches);
        self.tries.links.truncate(mark.links);
    }

    /// Drops a patch's cached ordered entries.
    fn forget_order(&mut self, patch: usize) {
        if let Some(ordered) = self.patches.get_mut(patch).ordered.take() {
            *self.ordered_bytes.get_mut() -= ordered.bytes();
        }
    }

    /// A buffer that begins with the entries of a view, and how many they are.
    #[inline]
    fn entries(&self, view: usize) -> (&MapBuffer, usize) {
        let view = *self.views.get(view);
        match view.patch {
            None => (self.buffers.get(view.buffer as usize), view.len as usize),
            Some(patch) => {
                let patch = self.patches.get(patch as usize);
                (patch.ordered.get_or_init(|| self.ordered(view, patch.edits)), patch.len as usize)
            }
        }
    }

    /// Merges a view's entries with its edits into a new buffer, in order of insertion.
    #[cold]
    fn ordered(&self, view: View, edits: Trie) -> Box<MapBuffer> {
        let buffer = self.buffers.get(view.buffer as usize);
        let mut edits = self.tries.all(edits);
        edits.sort_unstable_by_key(|edit| edit.position);
        let mut edits = edits.into_iter().peekable();
        let mut ordered = MapBuffer::default();
        // Nothing is looked up in it, so it needs no index.
        let mut keep = |edit: Edit| {
            if let Some(value) = edit.value {
                ordered.keys.push(edit.key);
                ordered.values.push(value);
                ordered.hashes.push(edit.hash);
            }
        };
        for position in 0..view.len {
            let at = position as usize;
            keep(edits.next_if(|edit| edit.position == position).unwrap_or_else(|| Edit {
                hash: buffer.hashes[at],
                key: buffer.keys[at],
                value: Some(buffer.values.get(at).copied().unwrap_or(Value::NULL)),
                position,
            }));
        }
        // The remaining edits add new keys.
        edits.for_each(keep);
        self.ordered_bytes.set(self.ordered_bytes.get() + ordered.bytes());
        Box::new(ordered)
    }

    fn len(&self, view: usize) -> usize {
        let view = self.views.get(view);
        view.patch.map_or(view.len, |patch| self.patches.get(patch as usize).len) as usize
    }

    /// The view's edits of keys with this hash.
    fn edits(&self, view: View, hash: u64) -> impl Iterator<Item = Edit> {
        self.tries.find(view.patch.map_or(Trie::EMPTY, |patch| self.patches.get(patch as usize).edits), hash)
    }

    /// The view's keys with this hash, and their positions. The caller compares the keys for equality.
    fn candidates(&self, view: usize, hash: u64) -> Candidates {
        let view = *self.views.get(view);
        let mut found = self.buffers.get(view.buffer as usize).candidates(hash);
        found.retain(|(position, _)| *position < view.len as usize);
        if view.patch.is_some() {
            // An edit replaces the buffer's entry at its position, or removes it.
            for edit in self.edits(view, hash) {
                found.retain(|(position, _)| *position != edit.position as usize);
                found.extend(edit.value.map(|_| (edit.position as usize, edit.key)));
            }
        }
        found
    }
}

impl Heap<'_> {
    /// The items of a set in order.
    pub(crate) fn set(&self, id: SetId) -> &[Value] {
        let (buffer, len) = self.maps.entries(id.index());
        &buffer.keys[..len]
    }

    /// The keys of a map in order.
    pub(crate) fn map_keys(&self, id: MapId) -> &[Value] {
        self.set(Self::key_set(id))
    }

    /// The values of a map in the order of its keys.
    pub(crate) fn map_values(&self, id: MapId) -> &[Value] {
        let (buffer, len) = self.maps.entries(id.index());
        &buffer.values[..len]
    }

    /// The keys of a map as a set.
    pub(crate) fn key_set(id: MapId) -> SetId {
        SetId::at(id.index())
    }

    pub(crate) fn set_len(&self, id: SetId) -> usize {
        self.maps.len(id.index())
    }

    pub(crate) fn map_len(&self, id: MapId) -> usize {
        self.maps.len(id.index())
    }

    pub(crate) fn add_set_buffer(&mut self, buffer: MapBuffer) -> SetId {
        SetId::at(self.push_buffer(buffer))
    }

    pub(crate) fn add_map_buffer(&mut self, buffer: MapBuffer) -> MapId {
        MapId::at(self.push_buffer(buffer))
    }

    fn push_buffer(&mut self, buffer: MapBuffer) -> usize {
        self.bytes += buffer.bytes();
        let len = narrow(buffer.len());
        self.maps.buffers.push(buffer);
        self.push_view(View { buffer: narrow(self.maps.buffers.len() - 1), len, patch: None })
    }

    fn push_view(&mut self, view: View) -> usize {
        self.bytes += size_of::<View>();
        self.maps.views.push(view);
        self.maps.views.len() - 1
    }

    /// The keys of a set with this hash.
    pub(crate) fn set_candidates(&self, id: SetId, hash: u64) -> Candidates {
        self.maps.candidates(id.index(), hash)
    }

    /// The keys of a map with this hash. Their positions are no indices of [`Heap::map_keys`].
    pub(crate) fn map_candidates(&self, id: MapId, hash: u64) -> Candidates {
        self.maps.candidates(id.index(), hash)
    }

    /// The value at a position that `map_candidates` returned for `hash`.
    pub(crate) fn map_value(&self, id: MapId, hash: u64, position: usize) -> Value {
        let view = *self.maps.views.get(id.index());
        let edit = self.maps.edits(view, hash).find(|edit| edit.position as usize == position);
        let unedited = || self.maps.buffers.get(view.buffer as usize).values[position];
        edit.and_then(|edit| edit.value).unwrap_or_else(unedited)
    }

    /// A set with one more item, known to be absent.
    pub(crate) fn grow_set(&mut self, id: SetId, hash: u64, item: Value) -> SetId {
        SetId::at(self.grow(id.index(), hash, item, None))
    }

    /// A map with one more entry whose key is known to be absent.
    pub(crate) fn grow_map(&mut self, id: MapId, hash: u64, key: Value, value: Value) -> MapId {
        MapId::at(self.grow(id.index(), hash, key, Some(value)))
    }

    /// Adds an absent key to a set (`value` is `None`) or a map, and returns the new view's index.
    fn grow(&mut self, view: usize, hash: u64, key: Value, value: Option<Value>) -> usize {
        let view = *self.maps.views.get(view);
        let buffer = self.maps.buffers.get_mut(view.buffer as usize);
        let len = view.len as usize;
        let values = if value.is_some() { len } else { 0 };
        // The view shows its whole buffer, so the buffer can grow in place.
        if view.patch.is_none() && buffer.len() == len && buffer.values.len() == values {
            let before = buffer.bytes();
            buffer.push(hash, key, value);
            self.bytes += buffer.bytes() - before;
            return self.push_view(View { len: view.len + 1, ..view });
        }
        // A small one is copied. A large one gets an edit.
        if view.patch.is_none() && len <= SCANNED {
            let mut copy = buffer.prefix(len);
            copy.values.truncate(values);
            copy.push(hash, key, value);
            return self.push_buffer(copy);
        }
        let position = view.patch.map_or(view.len, |patch| self.maps.patches.get(patch as usize).next);
        self.edit(view, Edit { hash, key, value: Some(value.unwrap_or(Value::NULL)), position })
    }

    /// A map in which a candidate has another value, or is removed.
    pub(crate) fn change_map(
        &mut self,
        id: MapId,
        hash: u64,
        position: usize,
        key: Value,
        value: Option<Value>,
    ) -> MapId {
        let view = *self.maps.views.get(id.index());
        if view.patch.is_some() || view.len as usize > SCANNED {
            return MapId::at(self.edit(view, Edit { hash, key, value, position: narrow(position) }));
        }
        let mut copy = self.copy_map(id);
        if let Some(value) = value {
            copy.values[position] = value;
        } else {
            copy.keys.remove(position);
            copy.values.remove(position);
            copy.hashes.remove(position);
        }
        self.add_map_buffer(copy)
    }

    /// Makes a view with one more edit than `view`, and returns its index.
    fn edit(&mut self, view: View, edit: Edit) -> usize {
        let maps = &mut self.maps;
        let (edits, len, next) = match view.patch {
            Some(patch) => {
                // A loop that goes through each version before it makes the next would keep them all.
                maps.forget_order(patch as usize);
                let patch = maps.patches.get(patch as usize);
                (patch.edits, patch.len, patch.next)
            }
            None => (Trie::EMPTY, view.len, view.len),
        };
        let mut chain: SmallVec<Edit, 1> =
            maps.edits(view, edit.hash).filter(|other| other.position != edit.position).collect();
        // A key that the buffer never had leaves no trace.
        if edit.value.is_some() || edit.position < view.len {
            chain.push(edit);
        }
        let before = maps.tries.bytes();
        let edits = maps.tries.with(edits, edit.hash, &chain);
        self.bytes += maps.tries.bytes() - before + size_of::<Patch>();
        let added = u32::from(edit.position == next);
        let len = len + added - u32::from(edit.value.is_none());
        maps.patches.push(Patch { edits, len, next: next + added, ordered: OnceCell::new() });
        let patch = Some(narrow(maps.patches.len() - 1));
        self.push_view(View { patch, ..view })
    }

    /// A copy of a map to be changed.
    pub(crate) fn copy_map(&self, id: MapId) -> MapBuffer {
        let (buffer, len) = self.maps.entries(id.index());
        let mut copy = buffer.prefix(len);
        if len > SCANNED {
            copy.complete_index();
        }
        copy
    }
}
