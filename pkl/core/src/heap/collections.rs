//! Lists. Each is a view of the first so many items of a buffer; growing one at its end
//! grows the buffer in place, so that adding in a loop costs what is added.

use smallvec::SmallVec;

use super::Heap;
use super::arena::Arena;
use crate::value::{ListId, Value};

#[derive(Clone, Copy)]
struct ListView {
    buffer: u32,
    start: u32,
    len: u32,
}

/// All lists of one evaluation.
#[derive(Default)]
pub(super) struct Collections {
    lists: Arena<ListView>,
    list_buffers: Vec<Vec<Value>>,
    /// The buffer in which short lists lie side by side.
    page: Option<u32>,
}

/// The sizes of the list tables at one moment, to which `release` rolls back.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    pub(super) lists: usize,
    buffers: usize,
    page: Option<u32>,
}

impl Collections {
    #[inline]
    pub(super) fn mark(&self) -> Mark {
        Mark { lists: self.lists.len(), buffers: self.list_buffers.len(), page: self.page }
    }

    /// Frees the lists made since `mark`. Items appended to an older buffer stay there, beyond the end of every view.
    pub(super) fn release(&mut self, mark: Mark) {
        self.lists.truncate(mark.lists);
        self.list_buffers.truncate(mark.buffers);
        self.page = mark.page;
    }
}

/// Items that are to be a list, and mostly are few.
pub(crate) type Few = SmallVec<Value, 4>;

/// How many items of short lists share a buffer.
const PAGE: usize = 256;

/// Converts an index or length to `u32`.
pub(super) fn narrow(number: usize) -> u32 {
    u32::try_from(number).expect("the memory limit is reached before u32 numbers run out")
}

impl Heap<'_> {
    #[inline(always)]
    pub(crate) fn list(&self, id: ListId) -> &[Value] {
        let view = *self.collections.lists.get(id.index());
        &self.collections.list_buffers[view.buffer as usize][view.start as usize..][..view.len as usize]
    }

    pub(crate) fn add_list(&mut self, items: Vec<Value>) -> ListId {
        self.bytes += items.capacity() * size_of::<Value>() + size_of::<ListView>() + size_of::<Vec<Value>>();
        let len = narrow(items.len());
        self.collections.list_buffers.push(items);
        let buffer = narrow(self.collections.list_buffers.len() - 1);
        self.push_list_view(ListView { buffer, start: 0, len })
    }

    /// As [`Heap::add_list`], without an allocation for a short one.
    #[inline(always)]
    pub(crate) fn add_few(&mut self, items: Few) -> ListId {
        if items.spilled() {
            return self.add_list(items.into_vec());
        }
        self.add_short_list(&items)
    }

    /// Appends the items to the buffer that short lists share, starting a new one when it is full.
    fn add_short_list(&mut self, items: &[Value]) -> ListId {
        self.bytes += size_of_val(items) + size_of::<ListView>();
        let Collections { list_buffers, page, .. } = &mut self.collections;
        let has_room = |page: &u32| list_buffers[*page as usize].len() + items.len() <= PAGE;
        let buffer = page.filter(has_room).unwrap_or_else(|| {
            list_buffers.push(Vec::with_capacity(PAGE));
            *page.insert(narrow(list_buffers.len() - 1))
        });
        let page = &mut list_buffers[buffer as usize];
        let start = narrow(page.len());
        for &item in items {
            page.push(item);
        }
        self.push_list_view(ListView { buffer, start, len: narrow(items.len()) })
    }

    fn push_list_view(&mut self, view: ListView) -> ListId {
        self.collections.lists.push(view);
        ListId::at(self.collections.lists.len() - 1)
    }

    /// A part of a list, sharing its items.
    pub(crate) fn slice_list(&mut self, id: ListId, start: usize, len: usize) -> ListId {
        let view = *self.collections.lists.get(id.index());
        debug_assert!(start + len <= view.len as usize);
        self.bytes += size_of::<ListView>();
        self.push_list_view(ListView { start: view.start + narrow(start), len: narrow(len), ..view })
    }

    /// A list with more items at its end.
    pub(crate) fn extend_list(&mut self, id: ListId, items: &[Value]) -> ListId {
        let view = *self.collections.lists.get(id.index());
        let buffer = &mut self.collections.list_buffers[view.buffer as usize];
        self.bytes += size_of_val(items) + size_of::<ListView>();
        // A list that ends where its buffer ends can grow in place: other views do not see the new items.
        if buffer.len() == (view.start + view.len) as usize {
            buffer.extend_from_slice(items);
            return self.push_list_view(ListView { len: view.len + narrow(items.len()), ..view });
        }
        let mut copy = Vec::with_capacity((view.len as usize + items.len()) * 2);
        copy.extend_from_slice(self.list(id));
        copy.extend_from_slice(items);
        self.add_list(copy)
    }
}
