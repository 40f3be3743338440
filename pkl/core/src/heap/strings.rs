//! Strings. Short ones lie side by side in pages, for allocating each costs more than its bytes. A string that
//! is grown at its end shares one buffer with what it grew from, so that appending in a loop costs what is
//! appended.

use std::sync::Arc;

use super::Heap;
use super::arena::Arena;
use crate::value::{StringId, Value};

#[derive(Clone, Copy, Debug)]
enum Text {
    /// One of those that are kept as they were made.
    Whole(u32),
    /// A part of a page.
    Short { page: u32, start: u16, len: u16 },
    /// The first `len` bytes of a buffer.
    Prefix { buffer: u32, len: u32 },
}

/// All strings of one evaluation.
#[derive(Default)]
pub(super) struct Strings {
    texts: Arena<Text>,
    whole: Vec<Arc<str>>,
    buffers: Vec<String>,
    /// The short strings; the last page has room left.
    pages: Vec<String>,
}

/// The sizes of the string tables at one moment, to which `release` rolls back.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    pub(super) texts: usize,
    whole: usize,
    buffers: usize,
    pages: usize,
    filled: usize,
}

/// Longer strings are kept as they were made.
const SHORT: usize = 128;
const PAGE: usize = 8 << 10;

impl Strings {
    #[inline]
    pub(super) fn mark(&self) -> Mark {
        Mark {
            texts: self.texts.len(),
            whole: self.whole.len(),
            buffers: self.buffers.len(),
            pages: self.pages.len(),
            filled: self.pages.last().map_or(0, String::len),
        }
    }

    /// Frees the strings made since `mark`. Text appended to an older buffer stays there, beyond every string's end.
    pub(super) fn release(&mut self, mark: Mark) {
        self.texts.truncate(mark.texts);
        self.whole.truncate(mark.whole);
        self.buffers.truncate(mark.buffers);
        self.pages.truncate(mark.pages);
        if let Some(page) = self.pages.last_mut() {
            page.truncate(mark.filled);
        }
    }

    /// Copies a short text to the last page, or to a new one if it does not fit.
    #[inline(always)]
    fn add_short(&mut self, text: &str) -> Text {
        match self.pages.last() {
            Some(page) if page.len() + text.len() <= PAGE => {}
            _ => self.pages.push(String::with_capacity(PAGE)),
        }
        let number = self.pages.len() - 1;
        let page = &mut self.pages[number];
        let start = page.len();
        page.push_str(text);
        let narrow = |n: usize| u16::try_from(n).expect("a page is shorter than u16 has numbers");
        let page = u32::try_from(number).expect("the memory limit is reached first");
        Text::Short { page, start: narrow(start), len: narrow(text.len()) }
    }
}

/// Shorter results are copied: a buffer would cost more than it saves.
const SHARE_FROM: usize = 64;

impl Heap<'_> {
    /// The text of a string.
    #[inline]
    pub(crate) fn text(&self, id: StringId) -> &str {
        match self.strings.texts.get(id.index()) {
            Text::Whole(at) => &self.strings.whole[*at as usize],
            Text::Short { page, start, len } => {
                &self.strings.pages[*page as usize]
                    [usize::from(*start)..usize::from(*start) + usize::from(*len)]
            }
            Text::Prefix { buffer, len } => &self.strings.buffers[*buffer as usize][..*len as usize],
        }
    }

    /// The text as a shared string.
    pub(crate) fn shared_text(&self, id: StringId) -> Arc<str> {
        match self.strings.texts.get(id.index()) {
            Text::Whole(at) => Arc::clone(&self.strings.whole[*at as usize]),
            Text::Short { .. } | Text::Prefix { .. } => self.text(id).into(),
        }
    }

    pub(crate) fn add_string(&mut self, text: impl AsRef<str> + Into<Arc<str>>) -> StringId {
        let len = text.as_ref().len();
        self.bytes += len;
        if len <= SHORT { self.add_short_string(text.as_ref()) } else { self.add_shared_string(text.into()) }
    }

    fn add_short_string(&mut self, text: &str) -> StringId {
        self.bytes += size_of::<Text>();
        let text = self.strings.add_short(text);
        self.strings.texts.push(text);
        StringId::at(self.strings.texts.len() - 1)
    }

    /// A text that is shared already, as a name or a literal is: it is never copied, in or out.
    pub(crate) fn add_shared_string(&mut self, text: Arc<str>) -> StringId {
        self.bytes += size_of::<Text>() + size_of::<Arc<str>>();
        let at = u32::try_from(self.strings.whole.len()).expect("the memory limit is reached first");
        self.strings.whole.push(text);
        self.strings.texts.push(Text::Whole(at));
        StringId::at(self.strings.texts.len() - 1)
    }

    pub(crate) fn string(&mut self, text: impl AsRef<str> + Into<Arc<str>>) -> Value {
        Value::String(self.add_string(text))
    }

    /// `left + right`.
    pub(crate) fn concat(&mut self, left: StringId, right: StringId) -> StringId {
        let left_len = self.text(left).len();
        let right_len = self.text(right).len();
        if right_len == 0 {
            return left;
        }
        if left_len + right_len < SHARE_FROM {
            let text: String = [self.text(left), self.text(right)].concat();
            return self.add_string(text);
        }
        let right_text = self.shared_text(right);
        // Append in place if `left` is the whole of its buffer. Otherwise start a buffer with room to grow.
        let buffer = match *self.strings.texts.get(left.index()) {
            Text::Prefix { buffer, len } if self.strings.buffers[buffer as usize].len() == len as usize => {
                buffer
            }
            _ => {
                let mut text = String::with_capacity((left_len + right_len) * 2);
                text.push_str(self.text(left));
                self.bytes += left_len;
                self.strings.buffers.push(text);
                u32::try_from(self.strings.buffers.len() - 1).expect("the memory limit is reached first")
            }
        };
        self.strings.buffers[buffer as usize].push_str(&right_text);
        self.bytes += right_len + size_of::<Text>();
        let len = u32::try_from(left_len + right_len).expect("the memory limit is below 4 GiB of one string");
        self.strings.texts.push(Text::Prefix { buffer, len });
        StringId::at(self.strings.texts.len() - 1)
    }
}
