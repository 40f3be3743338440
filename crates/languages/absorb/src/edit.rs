//! Text edits that keep the existing layout: line ends, indentation and separators.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::rc::Rc;

const BLANKS: [char; 2] = [' ', '\t'];

/// One edit of a file. Lines of new text end in `\n`, whatever those of the file end in.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Edit {
    /// Puts a text in the place of some bytes.
    Replace {
        /// The file's number.
        file: u16,
        /// The bytes.
        range: Range<usize>,
        /// The text.
        text: String,
    },
    /// Adds an item before the one at an index, or after the last. It is indented as the others are.
    Add(Rc<List>, usize, String),
    /// Removes the item at an index, with its separator, and with its line if nothing else is on it.
    Remove(Rc<List>, usize),
}

/// The members or elements of a collection as they are written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct List {
    /// The file's number.
    pub file: u16,
    /// The offset after its opening bracket, or after the colon or dash before a block.
    pub open: usize,
    /// Its items, in the order of the text.
    pub items: Vec<Range<usize>>,
    /// The separator between them.
    pub separator: Separator,
}

/// Leaves out the items, since each of them may have an edit that shares the list.
impl Hash for List {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.file, self.open).hash(state);
    }
}

/// The separator between the items of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Separator {
    /// A comma.
    Comma,
    /// A line end or a semicolon.
    Semicolon,
    /// A line end. Such a list can't be empty.
    Line {
        /// The text that replaces the list when its last item is removed.
        empty: &'static str,
    },
}

impl List {
    /// Whether items have lines of their own, so that a new one may have several.
    pub fn is_multiline(&self, text: &str) -> bool {
        match (self.separator, self.items.last()) {
            (Separator::Line { .. }, _) => true,
            (_, Some(last)) => {
                let rest = text[last.end..line_end(text, last.end)].trim_start_matches([' ', '\t', ',', ';']);
                (rest.is_empty() || rest.starts_with('#') || rest.starts_with("//"))
                    && self.items.iter().all(|item| begins_line(text, item.start))
            }
            (Separator::Semicolon, None) => matches!(&text[self.open..line_end(text, self.open)], "" | "}"),
            (Separator::Comma, None) => false,
        }
    }
}

impl Edit {
    /// The same edit of the file with another number.
    #[must_use]
    pub fn in_file(mut self, number: u16) -> Self {
        match &mut self {
            Self::Replace { file, .. } => *file = number,
            Self::Add(list, ..) | Self::Remove(list, _) => Rc::make_mut(list).file = number,
        }
        self
    }

    pub(crate) fn file(&self) -> u16 {
        match self {
            Self::Replace { file, .. } => *file,
            Self::Add(list, ..) | Self::Remove(list, _) => list.file,
        }
    }
}

fn line_start(text: &str, at: usize) -> usize {
    text[..at].rfind('\n').map_or(0, |before| before + 1)
}

/// Where the line of a byte ends, before its line break.
pub fn line_end(text: &str, at: usize) -> usize {
    text[at..].find(['\r', '\n']).map_or(text.len(), |length| at + length)
}

/// The indentation of the line that contains a byte.
pub fn indentation(text: &str, at: usize) -> &str {
    let start = line_start(text, at);
    &text[start..after_blanks(text, start)]
}

/// The offset after the spaces and tabs that start at `at`.
fn after_blanks(text: &str, at: usize) -> usize {
    text.len() - text[at..].trim_start_matches(BLANKS).len()
}

/// The offset before the spaces and tabs that end at `at`.
fn before_blanks(text: &str, at: usize) -> usize {
    text[..at].trim_end_matches(BLANKS).len()
}

/// Whether only indentation precedes `at` on its line.
fn begins_line(text: &str, at: usize) -> bool {
    text[..before_blanks(text, at)].chars().next_back().is_none_or(|before| before == '\n')
}

/// The byte after the separator that follows an item on its line.
fn after_separator(text: &str, end: usize) -> Option<usize> {
    let next = after_blanks(text, end);
    text[next..].starts_with([',', ';']).then_some(next + 1)
}

/// An operation on a range of bytes.
enum Splice<'e> {
    Put(String),
    /// Adds lines after the item that ends here, and after a comment on its line.
    Append(&'e List, String),
    Remove(&'e List, usize),
}

/// The edits of one list.
#[derive(Default)]
struct ListChanges<'e> {
    added: BTreeMap<usize, Vec<&'e str>>,
    removed: BTreeSet<usize>,
}

/// Applies edits to a text; `None` if they overlap or lie outside it.
pub(crate) fn edited(original: &str, edits: &[&Edit]) -> Option<String> {
    let mut splices = splices(original, edits)?;
    // Apply them from the end, so that the remaining offsets stay valid. Of lists that end together, the outer one
    // comes first.
    splices.sort_by_key(|(range, _)| Reverse((range.start, range.end)));
    let is_crlf = original[line_end(original, 0)..].starts_with("\r\n");
    let lines = |new: String| if is_crlf { new.replace('\n', "\r\n") } else { new };
    let mut text = original.to_owned();
    let mut untouched = original.len();
    for (range, splice) in splices {
        if range.end > untouched || text.get(range.clone()).is_none() {
            return None;
        }
        untouched = range.start;
        match splice {
            Splice::Put(new) => text.replace_range(range, &lines(new)),
            Splice::Append(list, new) => append(&mut text, list, range.end, lines(new)),
            Splice::Remove(list, index) => remove(&mut text, list, index),
        }
    }
    Some(text)
}

/// Converts edits to operations on byte ranges, combining the edits of each list. `None` if an index is out of range.
fn splices<'e>(text: &str, edits: &[&'e Edit]) -> Option<Vec<(Range<usize>, Splice<'e>)>> {
    let mut lists: BTreeMap<usize, (&List, ListChanges<'_>)> = BTreeMap::new();
    let mut replaced = Vec::new();
    for edit in edits {
        match edit {
            Edit::Replace { range, text, .. } => replaced.push((range.clone(), Splice::Put(text.clone()))),
            Edit::Add(list, index, _) | Edit::Remove(list, index) => {
                let (_, changes) = lists.entry(list.open).or_insert_with(|| (list, ListChanges::default()));
                match edit {
                    Edit::Add(.., item) => changes.added.entry(*index).or_default().push(item),
                    _ => _ = changes.removed.insert(*index),
                }
            }
        }
    }
    let mut all = Vec::new();
    for (list, ListChanges { added, mut removed }) in lists.into_values() {
        for (index, items) in added.iter().rev() {
            // Insert before the next item that is not removed.
            let index = (*index..=list.items.len()).find(|index| !removed.contains(index))?;
            all.push(addition(text, list, index, items));
        }
        // A list of lines cannot be empty, so its `empty` text takes the place of the removed items.
        if let Separator::Line { empty } = list.separator
            && added.is_empty()
            && removed.len() == list.items.len()
        {
            let first = list.items.first()?;
            if begins_line(text, first.start) {
                all.push((list.open..list.open, Splice::Put(format!(" {empty}"))));
            } else {
                removed.remove(&0);
                all.push((first.clone(), Splice::Put(empty.to_owned())));
            }
        }
        for index in removed {
            all.push((list.items.get(index)?.clone(), Splice::Remove(list, index)));
        }
    }
    all.extend(replaced);
    Some(all)
}

/// The splice that inserts `items` at `index`, with the list's separator and indentation.
fn addition<'e>(text: &str, list: &'e List, index: usize, items: &[&str]) -> (Range<usize>, Splice<'e>) {
    let Some(first) = list.items.first() else {
        return (list.open..list.open, Splice::Put(first_items(text, list, items)));
    };
    let is_multiline = list.is_multiline(text);
    let between = match (list.separator, is_multiline) {
        (Separator::Comma, true) => ",\n",
        (Separator::Comma, false) => ", ",
        (_, true) => "\n",
        (_, false) => "; ",
    };
    let margin = text[line_start(text, first.start)..first.start].replace(|letter| letter != '\t', " ");
    let indented = |new: String| new.replace('\n', &format!("\n{margin}"));
    let new = items.join(between);
    match index.checked_sub(1).map(|before| list.items[before].end) {
        None => (first.start..first.start, Splice::Put(indented(new + between))),
        Some(end) if is_multiline => (end..end, Splice::Append(list, indented(format!("\n{new}")))),
        Some(end) => (end..end, Splice::Put(format!("{between}{new}"))),
    }
}

/// The text that adds `items` to an empty list.
fn first_items(text: &str, list: &List, items: &[&str]) -> String {
    if list.separator == Separator::Comma {
        return items.join(", ");
    }
    let (inside, end) = if list.is_multiline(text) {
        let line = format!("\n{}", indentation(text, list.open));
        (format!("\n{}", items.join("\n")).replace('\n', &format!("{line}  ")), line)
    } else {
        (format!(" {}", items.join("; ")), " ".to_owned())
    };
    if text[list.open..].starts_with('}') { inside + &end } else { inside }
}

/// Inserts `new` at the end of the line of the item that ends at `end`, keeping the list's style of trailing comma.
fn append(text: &mut String, list: &List, end: usize, mut new: String) {
    let has_commas = list.separator == Separator::Comma;
    let has_separator = after_separator(text, end).is_some();
    if has_commas && has_separator {
        new.push(',');
    }
    text.insert_str(line_end(text, end), &new);
    if has_commas && !has_separator {
        text.insert(end, ',');
    }
}

/// Removes the item at `index` with its separator, and with its line if nothing else is on it.
fn remove(text: &mut String, list: &List, index: usize) {
    let Range { start, end } = list.items[index];
    let separator = after_separator(text, end);
    let next = after_blanks(text, separator.unwrap_or(end));
    let ends_line = next == line_end(text, next);
    let before = before_blanks(text, start);
    let range = match (begins_line(text, start), list.separator) {
        (true, _) if ends_line => before..text[next..].find('\n').map_or(text.len(), |at| next + at + 1),
        (true, _) => start..next,
        // The item follows a YAML dash on the same line, so the next item moves up to that dash.
        (false, Separator::Line { .. }) => start..text.len() - text[end..].trim_start().len(),
        _ if ends_line || before == list.open && text[next..].starts_with(['}', ']']) => before..next,
        _ if separator.is_some() => start..next,
        _ => before..end,
    };
    text.replace_range(range, "");
    // If the item had no trailing separator, the previous item loses its own.
    if let (None, Some(previous)) = (separator, index.checked_sub(1))
        && let Some(after) = after_separator(text, list.items[previous].end)
    {
        text.remove(after - 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Edits the list whose items are the capitals of a text, which its first character opens.
    fn made(text: &str, separator: Separator, removed: &[usize], added: &[(usize, &str)]) -> String {
        let items = text.match_indices(char::is_uppercase).map(|(at, _)| at..at + 1).collect();
        let list = Rc::new(List { file: 0, open: 1, items, separator });
        let removed = removed.iter().map(|index| Edit::Remove(list.clone(), *index));
        let added = added.iter().map(|(index, new)| Edit::Add(list.clone(), *index, (*new).to_owned()));
        let edits: Vec<Edit> = removed.chain(added).collect();
        edited(text, &edits.iter().collect::<Vec<_>>()).unwrap()
    }

    #[test]
    fn any_items_go_and_come_in_each_layout() {
        let block = Separator::Line { empty: "[]" };
        for (open, between, close, separator, empty) in [
            ("[", ", ", "]", Separator::Comma, "[]"),
            ("[\r\n\t", ",\r\n\t", "\r\n]", Separator::Comma, "[\r\n]"),
            ("[\n  ", ",\n  ", ",\n]", Separator::Comma, "[\n]"),
            ("{ ", "; ", " }", Separator::Semicolon, "{}"),
            ("{\n  ", "\n  ", "\n}", Separator::Semicolon, "{\n}"),
            (":\n  ", "\n  ", "\nz", block, ": []\nz"),
            ("- ", "\n  ", "\n- z", block, "- []\n- z"),
        ] {
            let written = |items: &[&str]| match items {
                [] => empty.to_owned(),
                _ => format!("{open}{}{close}", items.join(between)),
            };
            for choice in 0..128 {
                let mut removed = Vec::new();
                let mut added = Vec::new();
                let mut expected = Vec::new();
                for (bit, item) in ["p", "A", "q", "B", "r", "C", "s"].into_iter().enumerate() {
                    let is_there = choice >> bit & 1 == 1;
                    expected.extend(is_there.then_some(item));
                    added.extend((is_there && bit % 2 == 0).then_some((bit / 2, item)));
                    removed.extend((!is_there && bit % 2 == 1).then_some(bit / 2));
                }
                assert_eq!(made(&written(&["A", "B", "C"]), separator, &removed, &added), written(&expected));
            }
        }
    }

    #[test]
    fn comments_stay_on_their_lines() {
        let text = "{\n  A // a\n  // b\n  B // c\n}";
        assert_eq!(made(text, Separator::Semicolon, &[1], &[]), "{\n  A // a\n  // b\n  // c\n}");
        assert_eq!(
            made(text, Separator::Semicolon, &[], &[(1, "x")]),
            "{\n  A // a\n  x\n  // b\n  B // c\n}"
        );
    }

    #[test]
    fn edits_that_overlap_or_split_a_character_are_refused() {
        let put = |range| Edit::Replace { file: 0, range, text: String::new() };
        assert_eq!(edited("abc", &[&put(0..2), &put(1..3)]), None);
        assert_eq!(edited("é", &[&put(0..1)]), None);
        assert_eq!(edited("a", &[&put(0..2)]), None);
    }
}
