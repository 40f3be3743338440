//! Makes long lines readable: finds the parts in which two differ, and breaks JSON into lines. The strings are
//! [`Marked`]: they may have markers for secret or unknown parts, and a marker counts as one character.

use super::partial_text::{FENCE, Marked};
use std::collections::HashMap;

/// The number of bytes from which a line is long.
pub(super) const LONG: usize = 200;
/// The number of equal characters shown on each side of a difference.
const CONTEXT: usize = 30;
/// The number of equal characters that ends a difference.
const ANCHOR: usize = 16;
/// The number of characters in which the end of a difference is looked for. Without one, it lasts to the common ending.
const MAX_SEARCH: usize = 50_000;
/// The depth beyond which JSON is not indented further.
const MAX_INDENT_DEPTH: usize = 20;

/// A part of two compared lines.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Stretch<'t> {
    /// So many equal characters.
    Same(usize),
    /// The old and the new text of a difference, with the characters around it.
    Different(&'t str, &'t str),
}

/// A string with the offset of each character, and of its end.
struct Characters<'t> {
    text: &'t str,
    offsets: Vec<usize>,
}

impl<'t> Characters<'t> {
    fn from_text(text: &'t str) -> Self {
        let mut is_in_marker = false;
        let starts = text.char_indices().filter_map(|(at, letter)| {
            let begins = !is_in_marker;
            is_in_marker ^= letter == FENCE;
            begins.then_some(at)
        });
        Self { text, offsets: starts.chain([text.len()]).collect() }
    }

    fn count(&self) -> usize {
        self.offsets.len() - 1
    }

    fn part(&self, from: usize, to: usize) -> &'t str {
        &self.text[self.offsets[from]..self.offsets[to]]
    }

    fn at(&self, index: usize) -> &'t str {
        self.part(index, index + 1)
    }
}

/// Splits two lines into their differences and the equal parts between them.
pub(super) fn stretches<'t>(old: &'t str, new: &'t str) -> Vec<Stretch<'t>> {
    let old = Characters::from_text(old);
    let new = Characters::from_text(new);
    let mut stretches = Vec::new();
    let mut shown = 0;
    for [from, to] in differences(&old, &new) {
        // Equal characters are as many in both lines, so the old one decides.
        let [lead, trail] = [from.0 - shown, old.count() - to.0].map(|equal| equal.min(CONTEXT));
        if from.0 - lead > shown {
            stretches.push(Stretch::Same(from.0 - lead - shown));
        }
        shown = to.0 + trail;
        stretches
            .push(Stretch::Different(old.part(from.0 - lead, shown), new.part(from.1 - lead, to.1 + trail)));
    }
    if old.count() > shown {
        stretches.push(Stretch::Same(old.count() - shown));
    }
    stretches
}

/// Where each difference begins and ends, in the old and the new line. Those that are close to each other are one.
fn differences(old: &Characters<'_>, new: &Characters<'_>) -> Vec<[(usize, usize); 2]> {
    let equal_from = |(from, to): (usize, usize), end: (usize, usize)| {
        (from..end.0).zip(to..end.1).take_while(|(left, right)| old.at(*left) == new.at(*right)).count()
    };
    // Each pair is a position in the old and in the new line. Skip the common start and ending, then alternate between
    // a difference and the equal run after it.
    let start = equal_from((0, 0), (old.count(), new.count()));
    let backwards = (start..old.count()).rev().zip((start..new.count()).rev());
    let ending = backwards.take_while(|(left, right)| old.at(*left) == new.at(*right)).count();
    let end = (old.count() - ending, new.count() - ending);
    let mut found: Vec<[(usize, usize); 2]> = Vec::new();
    let mut at = (start, start);
    while at != end {
        let next = next_anchor(old, new, at, end).unwrap_or(end);
        match found.last_mut() {
            Some([_, last]) if at.0 - last.0 <= 3 * CONTEXT => *last = next,
            _ => found.push([at, next]),
        }
        let equal = equal_from(next, end);
        at = (next.0 + equal, next.1 + equal);
    }
    found
}

/// The nearest positions after `at` from which both lines have `ANCHOR` equal characters again.
fn next_anchor(
    old: &Characters<'_>,
    new: &Characters<'_>,
    at: (usize, usize),
    end: (usize, usize),
) -> Option<(usize, usize)> {
    let mut in_old = HashMap::new();
    let mut in_new = HashMap::new();
    for distance in 0..MAX_SEARCH.min((end.0 - at.0).max(end.1 - at.1)) {
        let left = at.0 + distance;
        let right = at.1 + distance;
        if left + ANCHOR <= end.0 {
            let anchor = old.part(left, left + ANCHOR);
            if let Some(right) = in_new.get(anchor) {
                return Some((left, *right));
            }
            in_old.entry(anchor).or_insert(left);
        }
        if right + ANCHOR <= end.1 {
            let anchor = new.part(right, right + ANCHOR);
            if let Some(left) = in_old.get(anchor) {
                return Some((*left, right));
            }
            in_new.entry(anchor).or_insert(right);
        }
    }
    None
}

/// A JSON object or list that is on one line, with a line for each member and element; `None` for any other text. Only
/// line breaks and indentation are added, so different texts stay different.
pub(super) fn json_lines(text: &str) -> Option<String> {
    if !text.starts_with(['{', '[']) || text.strip_suffix('\n').unwrap_or(text).contains('\n') {
        return None;
    }
    // Check that it is JSON, with a digit in place of each marker.
    let filled: String =
        Marked::pieces(text).map(|(is_marker, piece)| if is_marker { "0" } else { piece }).collect();
    serde_json::from_str::<serde::de::IgnoredAny>(&filled).ok()?;
    let mut lines = String::with_capacity(text.len() * 2);
    let mut depth = 0;
    let mut previous = ' ';
    let mut is_in_marker = false;
    let mut is_in_string = false;
    let mut is_escaped = false;
    for letter in text.chars() {
        let is_syntax = !is_in_marker && !is_in_string;
        let closes = is_syntax && matches!(letter, '}' | ']');
        let follows_opening = is_syntax && matches!(previous, '{' | '[');
        depth -= usize::from(closes);
        // Break after an opening bracket or a comma, and before a closing bracket. `{}` and `[]` stay on one line.
        if closes != follows_opening || is_syntax && previous == ',' {
            lines.push('\n');
            lines.push_str(&"  ".repeat(depth.min(MAX_INDENT_DEPTH)));
        }
        lines.push(letter);
        depth += usize::from(is_syntax && matches!(letter, '{' | '['));
        is_in_marker ^= letter == FENCE;
        is_in_string ^= letter == '"' && !is_in_marker && !is_escaped;
        is_escaped = letter == '\\' && !is_in_marker && !is_escaped;
        previous = letter;
    }
    Some(lines)
}
