//! A position in a YAML text, and the reading of its tokens. The text ends with a line feed, and has no carriage
//! returns.

use super::YamlError;
use std::borrow::Cow;

/// YAML 1.1 takes these for line breaks too, but never folds them.
const SEPARATORS: [&str; 2] = ["\u{2028}", "\u{2029}"];

#[derive(Clone, Copy)]
pub(super) struct Cursor<'t> {
    text: &'t str,
    /// The offset in bytes. It is inside a character only while a scalar or a comment is passed.
    at: usize,
    line_start: usize,
    pub(super) line: usize,
}

impl<'t> Cursor<'t> {
    pub(super) fn new(text: &'t str, line: usize) -> Self {
        Self { text, at: 0, line_start: 0, line }
    }

    /// A syntax error at the current line.
    pub(super) fn mistake(&self, reason: &'static str) -> YamlError {
        YamlError { line: self.line, reason }
    }

    /// The next byte; zero at the end.
    pub(super) fn peek(&self) -> u8 {
        self.text.as_bytes().get(self.at).copied().unwrap_or_default()
    }

    pub(super) fn advance(&mut self) {
        self.at += 1;
    }

    /// Passes a byte if it is the next one.
    pub(super) fn skip(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == byte;
        self.at += usize::from(is_next);
        is_next
    }

    /// The column in bytes. Wherever it decides anything, only ASCII is to the left.
    pub(super) fn column(&self) -> usize {
        self.at - self.line_start
    }

    /// A copy of the cursor, some bytes further along the line.
    fn ahead(&self, bytes: usize) -> Self {
        Self { at: self.at + bytes, ..*self }
    }

    fn is_at(&self, start: &str) -> bool {
        self.text.as_bytes().get(self.at..).is_some_and(|rest| rest.starts_with(start.as_bytes()))
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.at >= self.text.len()
    }

    /// The line break that is next, if one is.
    fn line_break(&self) -> Option<&'static str> {
        match self.peek() {
            b'\n' => Some("\n"),
            0xe2 => SEPARATORS.into_iter().find(|separator| self.is_at(separator)),
            _ => None,
        }
    }

    fn is_at_break(&self) -> bool {
        self.is_at_end() || self.line_break().is_some()
    }

    fn is_at_blank(&self) -> bool {
        matches!(self.peek(), b' ' | b'\t')
    }

    fn is_at_space(&self) -> bool {
        self.is_at_blank() || self.is_at_break()
    }

    /// Whether only a comment is left of the line.
    pub(super) fn is_at_line_end(&self) -> bool {
        self.is_at_break() || self.peek() == b'#'
    }

    /// Whether a byte is next, with white space after it.
    pub(super) fn is_at_indicator(&self, byte: u8) -> bool {
        self.peek() == byte && self.ahead(1).is_at_space()
    }

    /// Whether a document marker, `---` or `...`, is next at the start of a line.
    fn is_at_marker(&self, marker: &str) -> bool {
        self.column() == 0 && self.is_at(marker) && self.ahead(marker.len()).is_at_space()
    }

    /// Whether the document ends here.
    pub(super) fn is_at_boundary(&self) -> bool {
        self.is_at_end() || self.is_at_marker("---") || self.is_at_marker("...")
    }

    pub(super) fn is_first_on_line(&self) -> bool {
        self.text.as_bytes()[self.line_start..self.at].iter().all(|byte| matches!(byte, b' ' | b'\t'))
    }

    /// Passes `---` or `...` if it is next.
    pub(super) fn skip_marker(&mut self, marker: &str) -> bool {
        let is_next = self.is_at_marker(marker);
        if is_next {
            self.at += marker.len();
        }
        is_next
    }

    pub(super) fn skip_blanks(&mut self) {
        while self.is_at_blank() {
            self.advance();
        }
    }

    /// Passes a line break if one is next, and returns it.
    fn skip_break(&mut self) -> Option<&'static str> {
        let line_break = self.line_break()?;
        self.at += line_break.len();
        self.line_start = self.at;
        self.line += usize::from(line_break == "\n");
        Some(line_break)
    }

    /// Passes the text before the next line break, and returns it.
    fn rest_of_line(&mut self) -> &'t str {
        let start = self.at;
        while !self.is_at_break() {
            self.advance();
        }
        &self.text[start..self.at]
    }

    /// Passes white space and comments.
    pub(super) fn skip_space(&mut self) {
        loop {
            self.skip_blanks();
            if self.peek() == b'#' {
                self.rest_of_line();
            }
            if self.skip_break().is_none() {
                return;
            }
        }
    }

    /// [`Self::skip_space`] outside brackets, where the next token's column counts.
    pub(super) fn skip_to_token(&mut self) -> Result<(), YamlError> {
        self.skip_space();
        if self.is_first_on_line() && self.text.as_bytes()[self.line_start..self.at].contains(&b'\t') {
            return Err(self.mistake("a line is indented with a tab: use spaces"));
        }
        Ok(())
    }

    /// Reads the name after `&` or `*`.
    pub(super) fn anchor_name(&mut self) -> Result<&'t str, YamlError> {
        self.advance();
        let start = self.at;
        while self.peek().is_ascii_alphanumeric() || matches!(self.peek(), b'_' | b'-') {
            self.advance();
        }
        if self.at == start || !(self.is_at_space() || b"?:,]}".contains(&self.peek())) {
            return Err(self
                .mistake("an anchor's name is invalid: put a value that begins with `&` or `*` in quotes"));
        }
        Ok(&self.text[start..self.at])
    }

    /// Reads a tag, with its `!`.
    pub(super) fn tag(&mut self) -> &'t str {
        let start = self.at;
        while !self.is_at_space() {
            self.advance();
        }
        &self.text[start..self.at]
    }

    /// Passes the white space inside a scalar, and returns the text that it stands for.
    fn folded_space(&mut self) -> Cow<'t, str> {
        let start = self.at;
        self.skip_blanks();
        let Some(first) = self.skip_break() else { return self.text[start..self.at].into() };
        let further = self.empty_lines();
        // A single line feed folds into a space. Of several, the first is dropped.
        match first {
            "\n" if further.is_empty() => " ".into(),
            "\n" => further.into(),
            separator => format!("{separator}{further}").into(),
        }
    }

    /// Passes white space, and returns its line breaks.
    fn empty_lines(&mut self) -> String {
        let mut breaks = String::new();
        loop {
            self.skip_blanks();
            let Some(line_break) = self.skip_break() else { return breaks };
            breaks.push_str(line_break);
        }
    }

    /// Whether a scalar without quotes can begin here.
    pub(super) fn begins_plain_scalar(&self, is_in_brackets: bool) -> bool {
        match self.peek() {
            b'?' | b':' if is_in_brackets => false,
            b'-' | b'?' | b':' => !self.ahead(1).is_at_space(),
            byte => !self.is_at_space() && !b",[]{}#&*!|>'\"%@`".contains(&byte),
        }
    }

    /// Reads a scalar without quotes. It continues on the lines that begin at `least_column` or further right, and on
    /// any line inside brackets, where that is `None`.
    pub(super) fn plain_scalar(&mut self, least_column: Option<usize>) -> Cow<'t, str> {
        let ends_word = |cursor: &Self| {
            cursor.is_at_space()
                || cursor.is_at_indicator(b':')
                || least_column.is_none() && b",[]{}".contains(&cursor.peek())
        };
        let mut earlier_lines = String::new();
        let mut start = self.at;
        loop {
            while !ends_word(self) {
                self.advance();
            }
            // Look past the white space with a copy of the cursor, which is adopted only if the scalar continues.
            let mut next = *self;
            let space = next.folded_space();
            let is_new_line = next.line_start != self.line_start;
            let is_outside = is_new_line && next.column() < least_column.unwrap_or(0);
            if is_outside || ends_word(&next) || next.peek() == b'#' || next.is_at_boundary() {
                let last_line = &self.text[start..self.at];
                return if earlier_lines.is_empty() {
                    last_line.into()
                } else {
                    (earlier_lines + last_line).into()
                };
            }
            if is_new_line {
                earlier_lines.push_str(&self.text[start..self.at]);
                earlier_lines.push_str(&space);
                start = next.at;
            }
            *self = next;
        }
    }

    /// Reads a scalar in single or double quotes.
    pub(super) fn quoted_scalar(&mut self) -> Result<String, YamlError> {
        let unclosed = self.mistake("a quote is not closed");
        let quote = self.peek();
        let is_escape = |cursor: &Self| quote == b'"' && cursor.peek() == b'\\';
        let mut text = String::new();
        self.advance();
        while !self.is_at_boundary() {
            let start = self.at;
            while !self.is_at_space() && self.peek() != quote && !is_escape(self) {
                self.advance();
            }
            text.push_str(&self.text[start..self.at]);
            if self.skip(quote) {
                // Between single quotes, `''` stands for one quote.
                if quote == b'"' || !self.skip(quote) {
                    return Ok(text);
                }
                text.push('\'');
            } else if is_escape(self) {
                self.advance();
                if self.skip_break().is_some() {
                    text.push_str(&self.empty_lines());
                } else {
                    let letter = self.escaped();
                    text.push(
                        letter.ok_or_else(|| self.mistake("a `\\` begins no known escape: write `\\\\`"))?,
                    );
                }
            } else {
                text.push_str(&self.folded_space());
            }
        }
        Err(unclosed)
    }

    /// Reads the part of an escape after its backslash.
    fn escaped(&mut self) -> Option<char> {
        let code = self.peek();
        self.advance();
        let digits = match code {
            b'x' => 2,
            b'u' => 4,
            b'U' => 8,
            _ => {
                // The first string has the escape codes, and the second their characters, in the same order.
                let position = "0abtnvfreN_LP\t \"'/\\".find(char::from(code))?;
                return "\0\x07\x08\t\n\x0b\x0c\r\x1b\u{85}\u{a0}\u{2028}\u{2029}\t \"'/\\"
                    .chars()
                    .nth(position);
            }
        };
        let number = self.text.get(self.at..self.at + digits)?;
        self.at += digits;
        char::from_u32(u32::from_str_radix(number, 16).ok().filter(|_| !number.starts_with('+'))?)
    }

    /// Reads a scalar that begins with `|` or `>`, in a collection whose values begin at `least_column` or further
    /// right.
    pub(super) fn block_scalar(&mut self, least_column: usize) -> Result<String, YamlError> {
        let folds = self.peek() == b'>';
        self.advance();
        // The header may have a chomping indicator and an indentation digit, in either order.
        let mut chomping = None;
        let mut stated_column = None;
        loop {
            match self.peek() {
                sign @ (b'+' | b'-') if chomping.is_none() => chomping = Some(sign),
                digit @ b'1'..=b'9' if stated_column.is_none() => {
                    stated_column = Some(least_column.saturating_sub(1) + usize::from(digit - b'0'));
                }
                _ => break,
            }
            self.advance();
        }
        self.skip_blanks();
        if !self.is_at_line_end() {
            return Err(self.mistake("the text after `|` or `>` must begin on the next line"));
        }
        self.rest_of_line();
        self.skip_break();

        let mut empty_lines = String::new();
        // Unless the header states the indentation, the first lines set it.
        let widest = self.skip_indentation(stated_column.unwrap_or(usize::MAX), &mut empty_lines);
        let column = stated_column.unwrap_or(widest.max(least_column).max(1));
        let mut text = String::new();
        let mut last_break = "";
        let mut was_indented = false;
        while self.column() == column && !self.is_at_end() {
            let is_indented = self.is_at_blank();
            // `>` folds a line feed only between two lines that have no extra indentation.
            if !folds || last_break != "\n" || is_indented || was_indented {
                text.push_str(last_break);
            } else if empty_lines.is_empty() {
                text.push(' ');
            }
            text.push_str(&empty_lines);
            empty_lines.clear();
            text.push_str(self.rest_of_line());
            was_indented = is_indented;
            last_break = self.skip_break().unwrap_or_default();
            self.skip_indentation(column, &mut empty_lines);
        }
        if self.peek() == b'\t' {
            return Err(self.mistake("a line is indented with a tab: use spaces"));
        }
        // `-` strips the final line break, and `+` also keeps the empty lines after it.
        if chomping != Some(b'-') {
            text.push_str(last_break);
        }
        if chomping == Some(b'+') {
            text.push_str(&empty_lines);
        }
        Ok(text)
    }

    /// Passes spaces up to a column, and the lines that have nothing else. Returns the highest column that it reached.
    fn skip_indentation(&mut self, column: usize, empty_lines: &mut String) -> usize {
        let mut widest = 0;
        loop {
            while self.column() < column && self.peek() == b' ' {
                self.advance();
            }
            widest = widest.max(self.column());
            let Some(line_break) = self.skip_break() else { return widest };
            empty_lines.push_str(line_break);
        }
    }
}
