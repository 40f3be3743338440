//! Region-based memory management: frees everything that was allocated since a region began.
//!
//! That is safe if nothing older refers into the region. An older value can only do so after a write, so the heap
//! records each write to an object (`note_write`) and each value that the virtual machine stores in a table (`pin`).

use rustc_hash::FxHashMap;

use super::{Heap, collections, maps, strings};
use crate::value::{ListId, ObjectId, Value};

/// The state of a heap when a region began.
pub(crate) struct Region {
    /// The enclosing region's value of `Heap::written`.
    written: usize,
    bytes: usize,
    strings: strings::Mark,
    lists: collections::Mark,
    maps: maps::Mark,
    byte_strings: usize,
    durations: usize,
    data_sizes: usize,
    pairs: usize,
    int_seqs: usize,
    nulls: usize,
    objects: usize,
    slots: usize,
    items: usize,
    envs: usize,
    functions: usize,
}

/// A string is copied out of a region if so many times its length is freed, which keeps appending linear.
const WORTH_COPYING: usize = 4;

impl Region {
    /// Whether the value was allocated in this region.
    fn holds(&self, value: Value) -> bool {
        match value {
            Value::Null(None)
            | Value::False
            | Value::True
            | Value::Int(_)
            | Value::Float(_)
            | Value::Regex(_)
            | Value::Class(_)
            | Value::TypeAlias(_) => false,
            Value::Null(Some(id)) => id.index() >= self.nulls,
            Value::String(id) => id.index() >= self.strings.texts,
            Value::Bytes(id) => id.index() >= self.byte_strings,
            Value::Duration(id) => id.index() >= self.durations,
            Value::DataSize(id) => id.index() >= self.data_sizes,
            Value::Pair(id) => id.index() >= self.pairs,
            Value::IntSeq(id) => id.index() >= self.int_seqs,
            Value::List(id) => id.index() >= self.lists.lists,
            Value::Set(id) => id.index() >= self.maps.views,
            Value::Map(id) => id.index() >= self.maps.views,
            Value::Object(id) => id.index() >= self.objects,
            Value::Function(id) => id.index() >= self.functions,
        }
    }
}

impl Heap<'_> {
    /// Notes that an object, its slots or its items may now refer to something newer than itself.
    #[inline(always)]
    pub(crate) fn note_write(&mut self, object: ObjectId) {
        self.written = self.written.min(object.index());
    }

    /// Stops all open regions from freeing anything, because a table outside the heap refers into them.
    #[inline]
    pub(crate) fn pin(&mut self) {
        self.written = 0;
    }

    /// Begins a region. Regions nest, and each is ended.
    #[inline]
    pub(crate) fn begin_region(&mut self) -> Region {
        Region {
            written: std::mem::replace(&mut self.written, usize::MAX),
            bytes: self.bytes,
            strings: self.strings.mark(),
            lists: self.collections.mark(),
            maps: self.maps.mark(),
            byte_strings: self.byte_strings.len(),
            durations: self.durations.len(),
            data_sizes: self.data_sizes.len(),
            pairs: self.pairs.len(),
            int_seqs: self.int_seqs.len(),
            nulls: self.nulls.len(),
            objects: self.objects.len(),
            slots: self.slots.len(),
            items: self.items.len(),
            envs: self.envs.len(),
            functions: self.functions.len(),
        }
    }

    /// Ends a region, and frees it if nothing needs its contents. Returns the value to use in place of `result` if the
    /// region was freed, and `None` otherwise.
    #[inline]
    pub(crate) fn end_region(&mut self, region: &Region, result: Option<Value>) -> Option<Value> {
        // A write to an object from before the region may have stored a reference into it.
        let escaped = self.written < region.objects;
        self.written = self.written.min(region.written);
        let made = self.bytes - region.bytes;
        if escaped || made == 0 {
            return None;
        }
        match result? {
            older if !region.holds(older) => {
                self.release(region);
                Some(older)
            }
            // A string that is small compared with the garbage is copied out.
            Value::String(id) if self.text(id).len() * WORTH_COPYING + 64 < made => {
                let text = self.text(id).to_owned();
                self.release(region);
                Some(self.string(text))
            }
            _ => None,
        }
    }

    /// The bytes that were taken since a region began.
    #[inline]
    pub(crate) fn made_in(&self, region: &Region) -> usize {
        self.bytes - region.bytes
    }

    /// Frees all of the innermost region but a copy of one list, and leaves the region open. `None` if something older
    /// refers into the region, or if the list has new items that are not strings.
    #[cold]
    pub(crate) fn keep_only(&mut self, region: &Region, list: ListId) -> Option<ListId> {
        if self.written < region.objects {
            return None;
        }
        let mut items = self.list(list).to_vec();
        let mut texts = Vec::new();
        // A string that is in the list many times is copied once.
        let mut copies = FxHashMap::default();
        for item in items.iter().filter(|item| region.holds(**item)) {
            let Value::String(id) = *item else { return None };
            copies.entry(id.index()).or_insert_with(|| {
                texts.push(id);
                texts.len() - 1
            });
        }
        // Long strings can share a buffer, which their copies would not.
        if texts.iter().map(|id| self.text(*id).len()).sum::<usize>() > self.made_in(region) {
            return None;
        }
        // Move the strings out of the heap, free the region, and allocate them again.
        let texts: Vec<String> = texts.into_iter().map(|id| self.text(id).to_owned()).collect();
        self.release(region);
        self.written = usize::MAX;
        let texts: Vec<Value> = texts.into_iter().map(|text| self.string(text)).collect();
        for item in &mut items {
            if let Value::String(id) = *item
                && let Some(&copy) = copies.get(&id.index())
            {
                *item = texts[copy];
            }
        }
        Some(self.add_list(items))
    }

    /// Truncates every arena to its size at the start of the region.
    fn release(&mut self, region: &Region) {
        self.bytes = region.bytes;
        self.strings.release(region.strings);
        self.collections.release(region.lists);
        self.maps.release(region.maps);
        self.byte_strings.truncate(region.byte_strings);
        self.durations.truncate(region.durations);
        self.data_sizes.truncate(region.data_sizes);
        self.pairs.truncate(region.pairs);
        self.int_seqs.truncate(region.int_seqs);
        self.nulls.truncate(region.nulls);
        self.objects.truncate(region.objects);
        self.slots.truncate(region.slots);
        self.items.truncate(region.items);
        self.functions.truncate(region.functions);
        if region.envs < self.envs.len() {
            self.env_values.truncate(self.envs.get(region.envs).values);
            self.envs.truncate(region.envs);
        }
    }
}
