//! Positions in a text. Spans count bytes, the evaluator counts characters, and editors count UTF-16 units.

use pkl_parser::Span;
use std::sync::Arc;

/// A position as editors count it: both from 0, and the column in UTF-16 units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The line.
    pub line: u32,
    /// The column.
    pub column: u32,
}

/// A text with the starts of its lines. A position outside it stands for the nearest one inside.
#[derive(Clone)]
pub struct Text {
    text: Arc<str>,
    starts: Vec<u32>,
}

/// Converts an offset or a count to `u32`, saturating.
pub(crate) fn saturating_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

impl Text {
    /// Indexes a text. As in editors, a line ends with `\n`, `\r\n` or `\r`.
    pub fn new(text: impl Into<Arc<str>>) -> Self {
        let text = text.into();
        let bytes = text.as_bytes();
        let ends_line =
            |at: &usize| bytes[*at] == b'\n' || bytes[*at] == b'\r' && bytes.get(at + 1) != Some(&b'\n');
        let starts = std::iter::once(0)
            .chain((0..bytes.len()).filter(ends_line).map(|at| saturating_u32(at + 1)))
            .collect();
        Self { text, starts }
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The text, shared.
    pub fn shared(&self) -> Arc<str> {
        Arc::clone(&self.text)
    }

    /// The span of the whole text.
    pub fn span(&self) -> Span {
        Span::new(0, saturating_u32(self.text.len()))
    }

    /// The line end that it uses.
    pub fn line_end(&self) -> &'static str {
        if self.text.contains("\r\n") { "\r\n" } else { "\n" }
    }

    /// The text of a line, without its end.
    pub fn line(&self, line: u32) -> &str {
        let start = |line: usize| self.starts.get(line).map_or(self.text.len(), |at| *at as usize);
        self.text[start(line as usize)..start(line as usize + 1)].trim_end_matches(['\r', '\n'])
    }

    /// Converts a byte offset to an editor's position.
    pub fn position(&self, offset: u32) -> Position {
        let line = self.starts.partition_point(|start| *start <= offset) - 1;
        let within = (offset - self.starts[line]) as usize;
        let before = self.line(saturating_u32(line)).char_indices().take_while(|(at, _)| *at < within);
        Position {
            line: saturating_u32(line),
            column: saturating_u32(before.map(|(_, letter)| letter.len_utf16()).sum()),
        }
    }

    /// Converts an editor's position to a byte offset.
    pub fn offset(&self, position: Position) -> u32 {
        let Some(start) = self.starts.get(position.line as usize) else { return self.span().end };
        let line = self.line(position.line);
        let mut units = 0;
        let is_past = |(_, letter): &(usize, char)| {
            units += letter.len_utf16();
            units > position.column as usize
        };
        start + saturating_u32(line.char_indices().find(is_past).map_or(line.len(), |(at, _)| at))
    }

    /// Converts a line and column of the evaluator to a byte offset. The evaluator counts lines and characters from 1,
    /// ends lines only at `\n`, and does not count a byte order mark.
    pub fn offset_of_place(&self, line: u32, column: u32) -> u32 {
        let text = self.text.trim_start_matches('\u{feff}');
        let mut lines = text.split_inclusive('\n');
        let before: usize = lines.by_ref().take(line.saturating_sub(1) as usize).map(str::len).sum();
        let own = lines.next().unwrap_or_default().trim_end_matches(['\r', '\n']);
        let within =
            own.char_indices().nth(column.saturating_sub(1) as usize).map_or(own.len(), |(at, _)| at);
        saturating_u32(self.text.len() - text.len() + before + within)
    }

    /// The smallest replacement that turns it into `after`. It splits no character and no line end.
    pub fn difference<'a>(&self, after: &'a str) -> (Span, &'a str) {
        let before = self.as_str();
        let is_boundary = |text: &str, at: usize| {
            text.is_char_boundary(at) && !(text[..at].ends_with('\r') && text[at..].starts_with('\n'))
        };
        // Find the common prefix, and shorten it to a boundary in both texts.
        let mut start = before.bytes().zip(after.bytes()).take_while(|(left, right)| left == right).count();
        while !is_boundary(before, start) || !is_boundary(after, start) {
            start -= 1;
        }
        // Likewise the common suffix of the rest.
        let ends = before[start..].bytes().rev().zip(after[start..].bytes().rev());
        let mut kept = ends.take_while(|(left, right)| left == right).count();
        while !is_boundary(before, before.len() - kept) || !is_boundary(after, after.len() - kept) {
            kept -= 1;
        }
        (
            Span::new(saturating_u32(start), saturating_u32(before.len() - kept)),
            &after[start..after.len() - kept],
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_three_ways_of_counting_agree() {
        let text = Text::new("\u{feff}a\r\n\"é😀\" + b\rc");
        let offset = saturating_u32(text.as_str().find('b').expect("it is there"));
        assert_eq!(text.position(offset), Position { line: 1, column: 8 });
        assert_eq!(text.offset(Position { line: 1, column: 8 }), offset);
        assert_eq!(text.offset_of_place(2, 8), offset);
        assert_eq!(text.offset_of_place(1, 1), 3);
        assert_eq!(text.position(offset + 2), Position { line: 2, column: 0 });
    }

    #[test]
    fn a_position_outside_the_text_or_inside_a_character_is_moved() {
        let text = Text::new("😀\r\nb");
        assert_eq!(text.offset(Position { line: 0, column: 1 }), 0);
        assert_eq!(text.offset(Position { line: 0, column: 99 }), 4);
        assert_eq!(text.offset(Position { line: u32::MAX, column: 0 }), 7);
        assert_eq!(text.position(99), Position { line: 1, column: 1 });
    }

    #[test]
    fn a_difference_splits_no_character_and_no_line_end() {
        assert_eq!(Text::new("a é b").difference("a è b"), (Span::new(2, 4), "è"));
        assert_eq!(Text::new("a\r\nb").difference("a\nb"), (Span::new(1, 3), "\n"));
        assert_eq!(Text::new("aa").difference("aaa"), (Span::new(2, 2), "a"));
    }
}
