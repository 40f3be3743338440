//! The difference between two values of a plan, down to the changed key, element or line.

use super::diff::DIFF_TIMEOUT;
use super::excerpt::{self, Extent};
use super::literal::{
    self, JSON_NOTE, WIDTH, block, fitting, has_long_json, holds_secret, inline, is_multiline, is_secret,
    lookalikes, members,
};
use super::long_line::{self, LONG, Stretch};
use super::partial_text::Marked;
use super::style::Styles;
use super::text::columns;
use formwork_api::PropertyChange;
use formwork_core_model::{canonical, same};
use owo_colors::Style;
use serde_json::{Map, Value};
use similar::{Algorithm, DiffTag, capture_diff_slices_deadline};
use std::collections::HashMap;
use std::ops::Range;
use std::time::Instant;

/// The widest column of names; a longer name pushes its own value to the right.
const NAME_WIDTH: usize = 28;
/// Follows the name of a string of JSON whose content stays the same.
const WHITE_SPACE_NOTE: &str = "(same JSON, only white space differs)";

/// The role of a line in a diff, which determines its colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tone {
    Plain,
    Removed,
    Added,
    Unchanged,
}

impl Tone {
    pub(super) fn style(self, styles: Styles) -> Style {
        match self {
            Self::Plain => Style::new(),
            Self::Removed => styles.error,
            Self::Added => styles.done,
            Self::Unchanged => styles.quiet,
        }
    }
}

/// One line of a difference, with its indentation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    pub(super) tone: Tone,
    pub(crate) text: String,
    /// The number of lines that it stands for: one, unless it is a note about lines that are left out.
    pub(super) count: usize,
    /// Whether it only says how many elements of a list are unchanged.
    pub(super) counts_elements: bool,
    /// The bytes of the old and of the new value, if it has both.
    pub(super) sides: Option<[Range<usize>; 2]>,
}

impl Line {
    pub(super) fn new(tone: Tone, text: String) -> Self {
        Self { tone, text, count: 1, counts_elements: false, sides: None }
    }

    /// The text with its colours.
    pub(super) fn styled(&self, styles: Styles) -> String {
        let text = self.text.as_str();
        let Some([old, new]) = &self.sides else { return self.tone.style(styles).style(text).to_string() };
        let removed = Tone::Removed.style(styles).style(&text[old.clone()]);
        let added = Tone::Added.style(styles).style(&text[new.clone()]);
        format!("{}{removed}{}{added}{}", &text[..old.start], &text[old.end..new.start], &text[new.end..])
    }
}

/// A named value before and after.
#[derive(Clone, Copy)]
pub(super) struct Entry<'a> {
    /// The name as it is shown.
    pub(super) name: &'a str,
    pub(super) before: Option<&'a Value>,
    pub(super) after: Option<&'a Value>,
    /// Whether the order of a list has no meaning.
    pub(super) unordered: bool,
}

/// The space that a value may take.
#[derive(Clone, Copy)]
pub(super) struct Space {
    pub(super) extent: Extent,
    /// The width at which an object or a list is broken into lines.
    pub(super) columns: usize,
}

impl From<Extent> for Space {
    fn from(extent: Extent) -> Self {
        Self { extent, columns: WIDTH }
    }
}

/// The width of the column that holds these names.
pub(crate) fn name_width<'a>(names: impl Iterator<Item = &'a str>) -> usize {
    names.map(columns).filter(|width| *width <= NAME_WIDTH).max().unwrap_or(0)
}

/// The lines of a named value, in full.
pub(crate) fn created(name: &str, value: &Value, indent: usize, width: usize) -> Vec<Line> {
    added(name, value, indent, width, Extent::Whole)
}

/// The lines of a property of a new resource.
pub(super) fn added(
    name: &str,
    value: &Value,
    indent: usize,
    width: usize,
    space: impl Into<Space>,
) -> Vec<Line> {
    let mut lines = DiffWriter::new(space.into());
    lines.push_all(
        Tone::Plain,
        indent,
        "",
        block(&padded(name, width), value, lines.columns.saturating_sub(indent), lines.extent),
    );
    lines.limit(0, excerpt::PROPERTY);
    lines.all
}

/// The lines of a property that changes; the first has its name.
pub(super) fn changed(entry: Entry<'_>, indent: usize, width: usize, space: impl Into<Space>) -> Vec<Line> {
    let mut lines = DiffWriter::new(space.into());
    lines.write_entry(entry, indent, width);
    lines.limit(0, excerpt::PROPERTY);
    lines.all
}

fn padded(name: &str, width: usize) -> String {
    super::text::padded(name, width) + "  "
}

/// Whether two strings are the same JSON, apart from the white space between its tokens.
fn differs_only_in_white_space(old: &Value, new: &Value) -> bool {
    let (Some(old), Some(new)) = (old.as_str(), new.as_str()) else { return false };
    let [was, is] = [old, new].map(|text| text.bytes().filter(|byte| !byte.is_ascii_whitespace()));
    // White space inside a JSON string is content, so the values must be equal too.
    let parsed = |text: &str| serde_json::from_str::<Value>(text).ok();
    was.eq(is) && parsed(old).is_some_and(|value| Some(value) == parsed(new))
}

/// A string of JSON with its keys sorted; `None` if parsing it would lose anything, such as a repeated key.
fn with_sorted_keys(value: &Value) -> Option<Value> {
    let mut document: Value = serde_json::from_str(value.as_str()?).ok()?;
    if *value != document.to_string().as_str() {
        return None;
    }
    document.sort_all_objects();
    Some(document.to_string().into())
}

/// Splits two lists into runs of equal and of differing items. Each run is whether it is equal, and its ranges in the
/// old and the new list.
fn runs<T: std::hash::Hash + Ord>(old: &[T], new: &[T]) -> Vec<(bool, Range<usize>, Range<usize>)> {
    let found = capture_diff_slices_deadline(Algorithm::Myers, old, new, Some(Instant::now() + DIFF_TIMEOUT));
    // Only the lengths are used: after compaction, the library's index of the untouched side can be off.
    let mut runs = Vec::<(bool, Range<usize>, Range<usize>)>::new();
    let mut from = 0;
    let mut to = 0;
    for operation in found {
        let (tag, removed, added) = operation.as_tag_tuple();
        let is_equal = tag == DiffTag::Equal;
        let old = from..from + removed.len();
        let new = to..to + added.len();
        from = old.end;
        to = new.end;
        match runs.last_mut() {
            Some((was_equal, last_old, last_new)) if *was_equal == is_equal => {
                last_old.end = old.end;
                last_new.end = new.end;
            }
            _ => runs.push((is_equal, old, new)),
        }
    }
    runs
}

/// Collects the lines of a difference. Each method writes one kind of value.
struct DiffWriter {
    all: Vec<Line>,
    extent: Extent,
    columns: usize,
}

impl DiffWriter {
    fn new(space: Space) -> Self {
        Self { all: Vec::new(), extent: space.extent, columns: space.columns }
    }

    /// Adds one indented line. In an excerpt, a long line loses its middle.
    fn push(&mut self, tone: Tone, indent: usize, text: &str) {
        let line = Line::new(tone, format!("{:indent$}{text}", "").trim_end_matches(' ').to_owned());
        self.all.push(if self.extent == Extent::Excerpt { excerpt::shortened(line) } else { line });
    }

    /// In an excerpt, replaces the lines from the index `first` on that do not fit with a note.
    fn limit(&mut self, first: usize, room: excerpt::SizeLimit) {
        if self.extent == Extent::Excerpt {
            excerpt::limit(&mut self.all, first, room);
        }
    }

    /// Whether two values are compared part by part.
    fn is_nested(&self, old: &Value, new: &Value) -> bool {
        let (Some(was), Some(is)) = (Marked::from_value(old), Marked::from_value(new)) else {
            return members(old).is_some() && members(new).is_some() || old.is_array() && new.is_array();
        };
        let is_long = || was.len().min(is.len()) > LONG || Self::as_json(old, new).is_some();
        !holds_secret(new)
            && (is_multiline(old) || is_multiline(new) || self.extent == Extent::Excerpt && is_long())
    }

    /// Two strings of JSON with line breaks, if either is too long without.
    fn as_json(old: &Value, new: &Value) -> Option<[String; 2]> {
        let lines = |value: &Value| long_line::json_lines(&Marked::from_value(value)?);
        if !has_long_json(old) && !has_long_json(new) {
            return None;
        }
        match [old, new].map(with_sorted_keys) {
            // A service may return the keys in another order. That is shown only if nothing else differs.
            [Some(old), Some(new)] if old != new => Some([lines(&old)?, lines(&new)?]),
            _ => Some([lines(old)?, lines(new)?]),
        }
    }

    /// Adds lines, each prefixed with `sign`.
    fn push_all(&mut self, tone: Tone, indent: usize, sign: &str, lines: impl IntoIterator<Item = String>) {
        for line in lines {
            self.push(tone, indent, &format!("{sign}{line}"));
        }
    }

    /// Adds a note such as `(3 unchanged lines)`, unless `count` is 0. `noun` is empty, or begins with a space.
    fn write_unchanged(&mut self, indent: usize, count: usize, noun: &str) {
        if count > 0 {
            let plural = if count == 1 || noun.is_empty() { "" } else { "s" };
            self.push(Tone::Unchanged, indent + 2, &format!("({count} unchanged{noun}{plural})"));
            if let Some(line) = self.all.last_mut() {
                line.counts_elements = noun.is_empty();
            }
        }
    }

    /// Adds the removed lines, then the added ones, and a note if they differ only in characters that look alike.
    fn write_swap(&mut self, indent: usize, old: Vec<String>, new: Vec<String>) {
        let note = lookalikes(&old.join("\n"), &new.join("\n"));
        let room = if old.is_empty() || new.is_empty() { excerpt::VALUE } else { excerpt::SIDE };
        for (tone, sign, lines) in [(Tone::Removed, "- ", old), (Tone::Added, "+ ", new)] {
            let first = self.all.len();
            self.push_all(tone, indent, sign, lines);
            self.limit(first, room);
        }
        self.push_all(Tone::Unchanged, indent, "  ", note);
    }

    /// Writes the difference of a named value: part by part if it is nested, as `old → new` if that fits on one line,
    /// and otherwise as removed and added lines.
    fn write_entry(
        &mut self,
        Entry { name, before, after, unordered }: Entry<'_>,
        indent: usize,
        width: usize,
    ) {
        let lead = padded(name, width);
        let secret = serde_json::json!({ PropertyChange::SECRET: null });
        // The old value may have the same secret in it, not yet marked as one.
        let before = before.map(|old| if after.is_some_and(holds_secret) { &secret } else { old });
        let is_respaced = before.zip(after).is_some_and(|(old, new)| differs_only_in_white_space(old, new));
        let heading = if is_respaced { format!("{lead}{WHITE_SPACE_NOTE}") } else { name.to_owned() };
        match (before, after) {
            (_, Some(new)) if is_secret(new) => {
                return self.push(Tone::Plain, indent, &format!("{lead}(secret)"));
            }
            (Some(old), Some(new)) if same(old, new) => {
                return self.push(Tone::Plain, indent, &format!("{lead}(unchanged, sent again)"));
            }
            (Some(old), Some(new)) if self.is_nested(old, new) => {
                self.push(Tone::Plain, indent, &heading);
                return self.write_nested(old, new, unordered, indent + 2);
            }
            _ => {}
        }
        let room = self.columns.saturating_sub(indent + columns(&lead));
        let side = |value: Option<&Value>| {
            value.map_or(Some("(not set)".to_owned()), |present| fitting(present, room))
        };
        if let (Some(old), Some(new)) = (side(before), side(after))
            && !is_respaced
            && columns(&old) + columns(&new) + 3 <= room
        {
            return self.write_arrow(indent, &lead, &old, &new);
        }
        self.push(Tone::Plain, indent, &heading);
        let room = self.columns.saturating_sub(indent + 4);
        let [old, new] = [before, after]
            .map(|value| value.map_or_default(|present| block("", present, room, self.extent)));
        self.write_swap(indent + 2, old, new);
    }

    /// Writes two values that fit on one line, as `old → new`.
    fn write_arrow(&mut self, indent: usize, lead: &str, old: &str, new: &str) {
        let mut text = format!("{:indent$}{lead}{old} → {new}", "");
        let start = indent + lead.len();
        let sides = [start..start + old.len(), text.len() - new.len()..text.len()];
        if let Some(note) = lookalikes(old, new) {
            text = format!("{text}   {note}");
        }
        self.all.push(Line { sides: Some(sides), ..Line::new(Tone::Plain, text) });
    }

    /// Writes the difference of two objects, lists or strings, part by part.
    fn write_nested(&mut self, old: &Value, new: &Value, unordered: bool, indent: usize) {
        match (old, new) {
            (Value::Object(was), Value::Object(is)) if members(new).is_some() => {
                self.write_object(was, is, indent);
            }
            (Value::Array(old), Value::Array(new)) if unordered => self.write_set(old, new, indent),
            (Value::Array(old), Value::Array(new)) => self.write_list(old, new, indent),
            _ => self.write_strings(old, new, indent),
        }
    }

    /// Writes the difference of two long strings: by line if they are JSON or have several lines, else by character.
    fn write_strings(&mut self, old: &Value, new: &Value, indent: usize) {
        let first = self.all.len();
        let [was, is] = [old, new].map(|value| Marked::from_value(value).unwrap_or_default());
        let json = if self.extent == Extent::Excerpt { Self::as_json(old, new) } else { None };
        match json {
            Some([was, is]) => {
                self.push(Tone::Unchanged, indent + 2, JSON_NOTE);
                self.write_text(&was, &is, indent);
            }
            None if is_multiline(old) || is_multiline(new) => self.write_text(&was, &is, indent),
            None => self.write_characters(&was, &is, indent),
        }
        self.limit(first, excerpt::VALUE);
    }

    /// The differences between two long texts, each with the characters around it.
    fn write_characters(&mut self, old: &str, new: &str, indent: usize) {
        let stretches = long_line::stretches(old, new);
        let last = stretches.len().saturating_sub(1);
        for (at, stretch) in stretches.into_iter().enumerate() {
            match stretch {
                Stretch::Same(count) => self.write_unchanged(indent, count, " character"),
                Stretch::Different(old, new) => {
                    let [head, tail] = [at > 0, at < last].map(|is_cut| if is_cut { "…" } else { "" });
                    let [old, new] =
                        [old, new].map(|text| vec![format!("{head}{}{tail}", literal::quoted(text))]);
                    self.write_swap(indent, old, new);
                }
            }
        }
    }

    /// Lines that take the place of others. Long ones are compared by character.
    fn write_changed_lines(&mut self, removed: &[&str], added: &[&str], indent: usize) {
        let has_long = |lines: &[&str]| lines.iter().any(|line| line.len() > LONG);
        if self.extent == Extent::Whole || !has_long(removed) || !has_long(added) {
            let [old, new] =
                [removed, added].map(|lines| lines.iter().map(|line| shown_line(line)).collect());
            self.write_swap(indent, old, new);
        } else if removed.len() == added.len() && removed.len() > 1 {
            for (old, new) in removed.chunks(1).zip(added.chunks(1)) {
                self.write_changed_lines(old, new, indent);
            }
        } else {
            self.write_characters(&removed.concat(), &added.concat(), indent);
        }
    }

    /// Writes the members that differ, then those that are removed or added, and the number of unchanged ones.
    fn write_object(&mut self, old: &Map<String, Value>, new: &Map<String, Value>, indent: usize) {
        let room = self.columns.saturating_sub(indent + 2);
        let extent = self.extent;
        let only = |own: &Map<String, Value>, other: &Map<String, Value>| -> Vec<String> {
            let alone = own.iter().filter(|(key, _)| !other.contains_key(*key));
            alone
                .flat_map(|(key, value)| block(&format!("{} = ", literal::key(key)), value, room, extent))
                .collect()
        };
        let shared = || new.iter().filter_map(|(key, after)| Some((key, old.get(key)?, after)));
        let changed: Vec<_> = shared()
            .filter(|(_, before, after)| !same(before, after))
            .map(|(key, before, after)| (literal::key(key), before, after))
            .collect();
        let width = name_width(changed.iter().map(|(name, ..)| name.as_str()));
        for (name, before, after) in &changed {
            self.write_entry(
                Entry { name, before: Some(before), after: Some(after), unordered: false },
                indent + 2,
                width,
            );
        }
        self.write_swap(indent, only(old, new), only(new, old));
        self.write_unchanged(indent, shared().count() - changed.len(), "");
    }

    /// Writes the difference of two lists whose order matters.
    fn write_list(&mut self, old: &[Value], new: &[Value], indent: usize) {
        let [old_keys, new_keys] = [old, new].map(|items| items.iter().map(canonical).collect::<Vec<_>>());
        for (is_equal, removed, added) in runs(&old_keys, &new_keys) {
            if is_equal {
                self.write_unchanged(indent, removed.len(), "");
            } else {
                let added: Vec<_> = added.map(|at| (at, &new[at])).collect();
                self.write_elements(&old[removed].iter().collect::<Vec<_>>(), &added, indent);
            }
        }
    }

    /// Writes the difference of two lists whose order has no meaning.
    fn write_set(&mut self, old: &[Value], new: &[Value], indent: usize) {
        let removed = unmatched(old, new);
        let added = unmatched(new, old);
        // Only the order differs, so that is shown.
        if removed.is_empty() && added.is_empty() {
            return self.write_list(old, new, indent);
        }
        self.write_elements(&removed.into_iter().map(|(_, item)| item).collect::<Vec<_>>(), &added, indent);
        self.write_unchanged(indent, new.len() - added.len(), "");
    }

    /// Elements that take the place of others. Large ones that correspond to each other are compared part by part.
    fn write_elements(&mut self, mut removed: &[&Value], mut added: &[(usize, &Value)], indent: usize) {
        let room = self.columns.saturating_sub(indent + 2);
        let extent = self.extent;
        // Pair the leading elements for as long as they are long strings, or too large for one line.
        while let ([old, other_old @ ..], [(at, new), other_new @ ..]) = (removed, added)
            && self.is_nested(old, new)
            && !same(old, new)
            && (fitting(old, room).is_none()
                || fitting(new, room).is_none()
                || members(new).is_none() && !new.is_array())
        {
            self.push(
                Tone::Plain,
                indent + 2,
                &format!("[{at}]  {}", identity(old, new).unwrap_or_default()),
            );
            self.write_nested(old, new, false, indent + 4);
            removed = other_old;
            added = other_new;
        }
        // A value that has become a secret must not be shown beside it.
        let hides = added.iter().any(|(_, new)| holds_secret(new));
        let old = removed.iter().flat_map(|old| match old {
            Value::String(_) if hides => vec!["(secret)".to_owned()],
            _ => block("", old, room, extent),
        });
        self.write_swap(
            indent,
            old.collect(),
            added.iter().flat_map(|(_, new)| block("", new, room, extent)).collect(),
        );
    }

    /// A line diff, with one line of context around each change.
    fn write_text(&mut self, old: &str, new: &str, indent: usize) {
        let [old, new] = [old, new].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
        let shown = |line: &&str| shown_line(line);
        let runs = runs(&old, &new);
        let last = runs.len().saturating_sub(1);
        for (at, (is_equal, removed, added)) in runs.into_iter().enumerate() {
            let removed = &old[removed];
            let added = &new[added];
            if is_equal {
                let head = usize::from(at > 0);
                let tail = usize::from(at < last);
                // A single hidden line would take as much space as the note that replaces it.
                let head = if removed.len() <= head + tail + 1 { removed.len() } else { head };
                let tail = (removed.len() - tail).max(head);
                self.push_all(Tone::Unchanged, indent, "  ", removed[..head].iter().map(shown));
                self.write_unchanged(indent, tail - head, " line");
                self.push_all(Tone::Unchanged, indent, "  ", removed[tail..].iter().map(shown));
                continue;
            }
            self.write_changed_lines(removed, added, indent);
        }
        let [had, has] = [old, new].map(|lines| lines.last().is_some_and(|line| line.ends_with('\n')));
        if had != has {
            let note = if has { "\\ now ends with a newline" } else { "\\ no longer ends with a newline" };
            self.push(Tone::Plain, indent, note);
        }
    }
}

fn shown_line(line: &str) -> String {
    literal::line(line.strip_suffix('\n').unwrap_or(line))
}

/// The items of one list that have no equal in the other, with their indexes.
fn unmatched<'v>(own: &'v [Value], other: &[Value]) -> Vec<(usize, &'v Value)> {
    let mut available: HashMap<String, usize> = HashMap::new();
    for item in other {
        *available.entry(canonical(item)).or_default() += 1;
    }
    let is_unmatched = |(_, item): &(usize, &Value)| match available.get_mut(&canonical(item)) {
        Some(count) if *count > 0 => {
            *count -= 1;
            false
        }
        _ => true,
    };
    own.iter().enumerate().filter(is_unmatched).collect()
}

/// The unchanged member by which a person recognises an element.
fn identity(old: &Value, new: &Value) -> Option<String> {
    let is_name = |key: &str| ["name", "key", "id", "sid"].iter().any(|name| key.eq_ignore_ascii_case(name));
    let (key, value) =
        members(new)?.iter().find(|(key, value)| is_name(key) && old.get(*key) == Some(*value))?;
    value.is_string().then(|| format!("{key} = {}", inline(value)))
}

#[cfg(test)]
#[path = "value_diff_tests.rs"]
mod tests;
