//! Finds the exact layout of the values in a YAML or JSON template: separators, brackets and aliases. Edits need it,
//! and the spans for diagnostics lack it.

use formwork_absorb::{List, Obstacle, Separator, line_end};
use formwork_core_model::{Children, Segment, SourceNode};
use std::collections::HashMap;
use std::ops::Range;
use std::rc::Rc;

/// A value in the text.
pub(super) struct Layout {
    /// The byte after the colon, dash, comma or bracket before it.
    pub(super) lead: usize,
    /// Its bytes, without anchor and tag.
    pub(super) range: Range<usize>,
    pub(super) shape: Shape,
}

pub(super) enum Shape {
    Scalar,
    Alias,
    /// With the members that are written in it, and the position of each in the list.
    Collection(Rc<List>, HashMap<Segment, (usize, Layout)>),
}

impl Layout {
    /// The layout of a whole document.
    pub(super) fn from_text(text: &str, root: &SourceNode) -> Self {
        Self::after(text, root.span.start as usize, root)
    }

    /// The layout of the value that follows the offset `lead`.
    fn after(text: &str, lead: usize, node: &SourceNode) -> Self {
        let start = content(text, lead);
        let from = node.span.start as usize;
        let end = node.span.end as usize;
        match node.children {
            // The value has no text, as after `key:`.
            Children::None if from >= end || start >= end => {
                Self { lead, range: lead..lead, shape: Shape::Scalar }
            }
            _ if text[start..].starts_with('*') => {
                Self { lead, range: start..end.max(start), shape: Shape::Alias }
            }
            Children::None => Self { lead, range: start..end, shape: Shape::Scalar },
            _ => Self::collection(text, lead, start, node),
        }
    }

    /// The layout of an array or object that begins at `start`, in flow style (with brackets) or in block style.
    fn collection(text: &str, lead: usize, start: usize, node: &SourceNode) -> Self {
        let is_flow = text[start..].starts_with(['{', '[']);
        let open = if is_flow { start + 1 } else { lead };
        let mut items = Vec::new();
        let mut children = HashMap::new();
        let mut end = open;
        for (segment, child) in in_order(node) {
            let key = if matches!(segment, Segment::Key(_)) { child.key } else { None };
            let (begins, lead) = match key {
                // A merge key brought it from further up.
                Some(key) if (key.start as usize) < end => continue,
                Some(key) => (key.start as usize, past(text, key.end as usize, &[':'])),
                None if is_flow => (content(text, past(text, end, &[','])), past(text, end, &[','])),
                None => (content(text, end), past(text, end, &['-'])),
            };
            let layout = Self::after(text, lead, child);
            end = layout.range.end.max(begins);
            children.insert(segment, (items.len(), layout));
            items.push(begins..end);
        }
        let (separator, end) = match node.children {
            _ if is_flow => (Separator::Comma, past(text, past(text, end, &[',']), &['}', ']'])),
            Children::Array(_) => (Separator::Line { empty: "[]" }, end),
            _ => (Separator::Line { empty: "{}" }, end),
        };
        let list = Rc::new(List { file: 0, open, items, separator });
        Self { lead, range: start.min(end)..end, shape: Shape::Collection(list, children) }
    }

    /// The items of a collection. An alias or a scalar has none that could be edited.
    pub(super) fn list(&self) -> Result<&Rc<List>, Obstacle> {
        match &self.shape {
            Shape::Collection(list, _) => Ok(list),
            Shape::Alias => Err(Obstacle::Alias),
            Shape::Scalar => Err(Obstacle::Computed),
        }
    }

    /// A member or an element, and its position among the items.
    pub(super) fn child(&self, segment: &Segment) -> Result<(usize, &Self), Obstacle> {
        let Shape::Collection(_, children) = &self.shape else { return Err(Obstacle::Alias) };
        children.get(segment).map(|(index, child)| (*index, child)).ok_or(Obstacle::Alias)
    }
}

/// The members or elements of a collection, in the order of the text.
fn in_order(node: &SourceNode) -> Vec<(Segment, &SourceNode)> {
    match &node.children {
        Children::None => Vec::new(),
        Children::Array(items) => (0..).map(Segment::Index).zip(items).collect(),
        Children::Object(members) => {
            let mut all: Vec<_> =
                members.iter().map(|(key, member)| (Segment::Key(key.clone()), member)).collect();
            all.sort_by_key(|(_, member)| member.key.map(|key| key.start));
            all
        }
    }
}

/// The next byte that is not of white space, a comment, an anchor or a tag.
fn content(text: &str, mut at: usize) -> usize {
    loop {
        let rest = text[at..].trim_ascii_start();
        at = text.len() - rest.len();
        match rest.bytes().next() {
            Some(b'#') => at = line_end(text, at),
            Some(b'&' | b'!') => at += rest.find([' ', '\t', '\r', '\n']).unwrap_or(rest.len()),
            _ => return at,
        }
    }
}

/// The offset after the next character if that is one of `signs`, or else `at`.
fn past(text: &str, at: usize, signs: &[char]) -> usize {
    let next = content(text, at);
    if text[next..].starts_with(signs) { next + 1 } else { at }
}
