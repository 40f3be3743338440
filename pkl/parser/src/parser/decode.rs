//! Decodes the text and the escapes of a string literal into the characters that they stand for.

use crate::Span;
use crate::lexer::code_point;

/// The replacement for half of a surrogate pair, as in the official evaluator's output.
const LONE_SURROGATE: char = '?';

/// A buffer of decoded text, with the source range that it comes from.
#[derive(Debug, Default)]
pub(super) struct Decoded {
    text: String,
    span: Option<Span>,
    /// The first half of a surrogate pair, which waits for the second.
    high_surrogate: Option<u32>,
}

impl Decoded {
    /// Adds characters that stand for themselves.
    pub(super) fn push_text(&mut self, span: Span, text: &str) {
        self.extend_span(span);
        self.text.push_str(text);
    }

    pub(super) fn push_newline(&mut self, span: Span) {
        self.push_text(span, "\n");
    }

    /// Adds an escape of one character. An invalid one, which the lexer has reported, adds nothing.
    pub(super) fn push_escape(&mut self, span: Span, written: &str) {
        self.extend_span(span);
        match written.as_bytes().last() {
            Some(b'n') => self.text.push('\n'),
            Some(b'r') => self.text.push('\r'),
            Some(b't') => self.text.push('\t'),
            Some(b'"') => self.text.push('"'),
            Some(b'\\') => self.text.push('\\'),
            _ => {}
        }
    }

    /// Adds `\u{…}`. Two halves of a surrogate pair make one character, a half by itself is replaced. One
    /// that names nothing, which was reported, adds nothing.
    pub(super) fn push_unicode_escape(&mut self, span: Span, written: &str) {
        let digits = written.split_once('{').and_then(|(_, rest)| rest.strip_suffix('}'));
        let Some(value) = digits.and_then(code_point) else {
            return self.extend_span(span);
        };
        match (self.high_surrogate.take(), value) {
            (Some(high), 0xDC00..=0xDFFF) => {
                self.extend_span(span);
                let pair = 0x1_0000 + ((high - 0xD800) << 10) + (value - 0xDC00);
                self.text.extend(char::from_u32(pair));
            }
            (high, _) => {
                // Put a waiting first half back, so that `extend_span` writes its replacement.
                self.high_surrogate = high;
                self.extend_span(span);
                match value {
                    0xD800..=0xDBFF => self.high_surrogate = Some(value),
                    _ => self.text.push(char::from_u32(value).unwrap_or(LONE_SURROGATE)),
                }
            }
        }
    }

    /// Empties the buffer, and returns its source range and text unless the text is empty.
    pub(super) fn take(&mut self) -> Option<(Span, String)> {
        self.flush_surrogate();
        let span = self.span.take()?;
        let text = std::mem::take(&mut self.text);
        (!text.is_empty()).then_some((span, text))
    }

    /// Extends the source range over the next piece, after replacing an unpaired surrogate before it.
    fn extend_span(&mut self, span: Span) {
        self.flush_surrogate();
        self.span = Some(self.span.map_or(span, |before| before.to(span)));
    }

    /// Writes the replacement character for a first half of a surrogate pair that got no second half.
    fn flush_surrogate(&mut self) {
        if self.high_surrogate.take().is_some() {
            self.text.push(LONE_SURROGATE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unicode(escapes: &[&str]) -> String {
        let mut decoded = Decoded::default();
        for escape in escapes {
            decoded.push_unicode_escape(Span::empty(0), escape);
        }
        decoded.take().map_or_default(|(_, text)| text)
    }

    #[test]
    fn halves_of_a_surrogate_pair_make_one_character() {
        assert_eq!(unicode(&["\\u{D83D}", "\\u{DE00}"]), "😀");
        assert_eq!(unicode(&["\\u{D83D}"]), "?");
        assert_eq!(unicode(&["\\u{DE00}"]), "?");
        assert_eq!(unicode(&["\\u{D83D}", "\\u{41}"]), "?A");
        assert_eq!(unicode(&["\\u{D83D}", "\\u{D83D}", "\\u{DE00}"]), "?😀");
    }
}
