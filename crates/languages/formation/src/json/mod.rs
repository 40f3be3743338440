//! A JSON reader that records the span of each value, and recovers from errors where it can.

mod scalar;
mod write;

pub(crate) use write::write;

use crate::Limits;
use crate::builder::{Builder, Built, Closed, LimitExceeded, Problem, to_span};
use crate::report::Report;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Span};

/// An unrecoverable syntax error, which has been reported.
pub(crate) struct Stop;

/// Reads one JSON value. Whether the text was right is in the report.
pub(crate) fn read(text: &str, limits: &Limits, report: &mut Report<'_>) -> Option<Built> {
    let mut reader = Reader { text, bytes: text.as_bytes(), at: 0, builder: Builder::new(*limits), report };
    let built = reader.document().ok()?;
    reader.skip_space();
    if reader.at < reader.bytes.len() {
        reader.syntax(reader.here(), "Unexpected text after the end of the template");
    }
    Some(built)
}

struct Reader<'t, 'r, 's> {
    text: &'t str,
    bytes: &'t [u8],
    at: usize,
    builder: Builder,
    report: &'r mut Report<'s>,
}

impl Reader<'_, '_, '_> {
    /// Reads the top-level value, without recursion: the builder holds the open arrays and objects.
    fn document(&mut self) -> Result<Built, Stop> {
        loop {
            self.skip_space();
            let mut complete = self.begin_value()?;
            while let Some(built) = complete {
                if self.builder.is_root() {
                    return Ok(built);
                }
                self.builder.attach(built);
                complete = self.after_member()?;
            }
        }
    }

    /// Reads a scalar, or the start of an array or object. Returns the value if it is complete; otherwise its first
    /// member comes next.
    fn begin_value(&mut self) -> Result<Option<Built>, Stop> {
        let Some(byte) = self.peek() else { return Err(self.unclosed()) };
        match byte {
            b'{' | b'[' => self.begin_collection(byte == b'{'),
            _ => {
                let counted = self.builder.count(1);
                self.check_limit(counted)?;
                self.scalar(byte).map(Some)
            }
        }
    }

    fn begin_collection(&mut self, is_object: bool) -> Result<Option<Built>, Stop> {
        let opened = self.builder.open(self.here(), is_object);
        self.check_limit(opened)?;
        self.at += 1;
        self.skip_space();
        if self.peek() == Some(closer(is_object)) {
            return self.close().map(Some);
        }
        self.next_member(is_object)
    }

    /// Closes the innermost array or object at its closing bracket, which comes next.
    fn close(&mut self) -> Result<Built, Stop> {
        let end = self.here();
        self.at += 1;
        let Closed { built, problems } = self.builder.close(Some(end)).ok_or(Stop)?;
        for problem in problems {
            if let Problem::Duplicate { key, first, second } = problem {
                self.report.duplicate_key(&self.builder.path(), &key, first, second);
            }
        }
        Ok(built)
    }

    /// Reads the comma or closing bracket after a member. It recovers from a missing or a trailing comma.
    /// Returns the array or object if it has ended; otherwise another member comes next.
    fn after_member(&mut self) -> Result<Option<Built>, Stop> {
        self.skip_space();
        let in_object = self.builder.in_object() == Some(true);
        let closer = closer(in_object);
        match self.peek() {
            None => Err(self.unclosed()),
            Some(byte) if byte == closer => self.close().map(Some),
            Some(b',') => {
                let comma = self.here();
                self.at += 1;
                self.skip_space();
                if self.peek() == Some(closer) {
                    self.syntax(comma, "JSON does not allow a trailing comma");
                    return self.close().map(Some);
                }
                self.next_member(in_object)
            }
            Some(byte) if (in_object && byte == b'"') || (!in_object && starts_value(byte)) => {
                self.syntax(self.here(), "A `,` is missing before this");
                self.next_member(in_object)
            }
            Some(_) => {
                let wanted = if in_object { "expected `,` or `}`" } else { "expected `,` or `]`" };
                Err(self.fatal(&format!("{wanted}, found {}", self.found_here())))
            }
        }
    }

    /// Prepares for the next value, which in an object means reading its key.
    fn next_member(&mut self, in_object: bool) -> Result<Option<Built>, Stop> {
        if in_object {
            self.key()?;
        }
        Ok(None)
    }

    /// Reads a key and its colon.
    fn key(&mut self) -> Result<(), Stop> {
        let start = self.at;
        let key = match self.peek() {
            None => return Err(self.unclosed()),
            Some(b'"') => self.string()?,
            Some(b'\'') => self.single_quoted()?,
            Some(byte) if is_word(byte) => {
                let word = self.word();
                self.push_syntax(
                    self.span(start),
                    "A key must be in double quotes",
                    Some(format!("write \"{word}\"")),
                );
                word.into()
            }
            Some(_) => return Err(self.fatal(&format!("expected a key, found {}", self.found_here()))),
        };
        let span = self.span(start);
        self.skip_space();
        match self.peek() {
            None => return Err(self.unclosed()),
            Some(b':') => self.at += 1,
            Some(byte) if starts_value(byte) => self.syntax(span, "A `:` is missing after this key"),
            Some(_) => return Err(self.fatal(&format!("expected `:`, found {}", self.found_here()))),
        }
        self.builder.key(&key, span, false);
        Ok(())
    }

    /// Skips white space, and comments with a complaint.
    fn skip_space(&mut self) {
        loop {
            while matches!(self.peek(), Some(b' ' | b'\t' | b'\n' | b'\r')) {
                self.at += 1;
            }
            if self.peek() != Some(b'/') {
                return;
            }
            let start = self.at;
            let rest = &self.text[start..];
            let length = if rest.starts_with("//") {
                rest.find('\n').unwrap_or(rest.len())
            } else if rest.starts_with("/*") {
                rest.find("*/").map_or(rest.len(), |end| end + 2)
            } else {
                return;
            };
            self.at += length;
            self.syntax(to_span(start, start + 2), "JSON does not allow comments");
        }
    }

    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    /// The letters, digits and the like that come next.
    fn word(&mut self) -> String {
        let start = self.at;
        while self.peek().is_some_and(|byte| is_word(byte) || matches!(byte, b'-' | b'.' | b'+')) {
            self.at += 1;
        }
        self.text[start..self.at].to_owned()
    }

    /// The span of the next character.
    fn here(&self) -> Span {
        let width = self.text[self.at..].chars().next().map_or(0, char::len_utf8);
        to_span(self.at, self.at + width)
    }

    /// The span from `start` to the current position.
    fn span(&self, start: usize) -> Span {
        to_span(start, self.at)
    }

    /// The next character, as a message names it.
    fn found_here(&self) -> String {
        match self.text[self.at..].chars().next() {
            None => "the end of the text".to_owned(),
            Some(character) => format!("`{character}`"),
        }
    }

    /// Reports a syntax error without a hint.
    fn syntax(&mut self, span: Span, message: &str) {
        self.push_syntax(span, message, None);
    }

    fn push_syntax(&mut self, span: Span, message: &str, hint: Option<String>) {
        let mut diagnostic = Diagnostic::error(ErrorCode::SyntaxError, Path::root(), message);
        diagnostic.hint = hint;
        self.report.push(span, diagnostic);
    }

    /// Reports an unrecoverable error at the next character.
    fn fatal(&mut self, message: &str) -> Stop {
        let message = format!("This is not JSON: {message}");
        let here = self.here();
        let hint = self.text.get(..here.end as usize).and_then(formwork_rules::pasted_text_hint);
        self.push_syntax(here, &message, hint);
        Stop
    }

    /// Reports that the text ends too early.
    fn unclosed(&mut self) -> Stop {
        let message = match self.builder.in_object() {
            None => "The text is empty",
            Some(true) => "The text ends before its `{` is closed",
            Some(false) => "The text ends before its `[` is closed",
        };
        let opened = if self.builder.is_root() { None } else { self.report.place(self.builder.open_span()) };
        let diagnostic = Diagnostic::error(ErrorCode::SyntaxError, Path::root(), message);
        self.report.push(self.here(), diagnostic.related("opened here", opened));
        Stop
    }

    /// Reports an exceeded size limit, and stops.
    fn check_limit(&mut self, outcome: Result<(), LimitExceeded>) -> Result<(), Stop> {
        outcome.map_err(|over| {
            let span = self.here();
            self.report.push(span, Diagnostic::error(ErrorCode::InputTooLarge, Path::root(), over.message()));
            Stop
        })
    }
}

fn closer(is_object: bool) -> u8 {
    if is_object { b'}' } else { b']' }
}

/// Whether a value, right or wrong, can begin with this byte.
fn starts_value(byte: u8) -> bool {
    is_word(byte) || matches!(byte, b'"' | b'\'' | b'{' | b'[' | b'-')
}

fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'$'
}
