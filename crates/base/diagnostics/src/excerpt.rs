//! The part of a source line that a diagnostic shows.

use crate::terminal::push_visible;
use formwork_core_model::SourceRange;

/// The maximum number of characters shown from one line.
const WINDOW: usize = 120;
/// The number of characters shown before the marked location when a line is truncated.
const LEAD: usize = 40;

/// A source line, truncated if it is long, and the columns to underline.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Excerpt {
    pub(crate) text: String,
    /// The number of columns before the underline.
    pub(crate) before: usize,
    /// The width of the underline; at least one.
    pub(crate) marked: usize,
}

impl Excerpt {
    /// Cuts the excerpt for a source location out of its first line. A location of several lines is underlined to the
    /// end of that line.
    pub(crate) fn from_line(line: &str, place: &SourceRange) -> Self {
        let length = line.chars().count();
        let start = (place.column.max(1) as usize - 1).min(length);
        let end = if place.end_line > place.line {
            line.trim_end().chars().count()
        } else {
            place.end_column.max(1) as usize - 1
        };
        // A long line is cut to a window that begins shortly before the location.
        let first = if length <= WINDOW { 0 } else { start.saturating_sub(LEAD).min(length - WINDOW) };
        let last = (first + WINDOW).min(length);
        let mut text = String::new();
        let mut before = 0;
        let mut marked = 0;
        if first > 0 {
            text.push('…');
            before += 1;
        }
        for (offset, character) in line.chars().skip(first).take(last - first).enumerate() {
            let width = push_visible(&mut text, character);
            let at = first + offset;
            if at < start {
                before += width;
            } else if at < end {
                marked += width;
            }
        }
        if last < length {
            text.push('…');
        }
        Self { text, before, marked: marked.max(1) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(column: u32, end_column: u32) -> SourceRange {
        SourceRange { file: "t".into(), line: 1, column, end_line: 1, end_column }
    }

    #[test]
    fn a_short_line_is_shown_whole() {
        let excerpt = Excerpt::from_line("a: bcd", &place(4, 7));
        assert_eq!(excerpt, Excerpt { text: "a: bcd".to_owned(), before: 3, marked: 3 });
    }

    #[test]
    fn a_long_line_is_cut_around_the_place() {
        let line = format!("{}HERE{}", "a".repeat(5000), "b".repeat(5000));
        let excerpt = Excerpt::from_line(&line, &place(5001, 5005));
        assert_eq!(excerpt.text.chars().count(), WINDOW + 2);
        let marked: String = excerpt.text.chars().skip(excerpt.before).take(excerpt.marked).collect();
        assert_eq!(marked, "HERE");
    }

    #[test]
    fn tabs_controls_and_wide_characters_keep_the_mark_under_its_text() {
        let excerpt = Excerpt::from_line("\t漢\u{1b}x", &place(4, 5));
        assert_eq!(excerpt, Excerpt { text: "    漢\u{241b}x".to_owned(), before: 7, marked: 1 });
    }

    #[test]
    fn a_place_past_the_end_has_one_mark() {
        assert_eq!(
            Excerpt::from_line("ab", &place(9, 9)),
            Excerpt { text: "ab".to_owned(), before: 2, marked: 1 }
        );
    }
}
