//! Lays out string literals. Their text is kept as written; multi-line strings are re-indented with the code.

use pkl_parser::TokenKind;
use pkl_parser::ast::{StringId, StringLiteral, StringPartKind};

use super::Builder;
use crate::layout::Piece;

impl<'s> Builder<'s> {
    /// A string; the caller has emitted the gap before it.
    pub(super) fn string(&mut self, string: StringId) {
        let literal = self.ast[string];
        let indentation = self.indentation(&literal);
        let mut interpolations = self.ast[literal.parts].iter().filter_map(|part| match part.kind {
            StringPartKind::Interpolation(expr) => Some(expr),
            StringPartKind::Text(_) => None,
        });
        let mut begins_line = false;
        self.emit_token();
        loop {
            let token = self.token();
            match token.kind {
                TokenKind::StringNewline => {
                    self.push(Piece::HardLine);
                    self.advance();
                    begins_line = true;
                    continue;
                }
                TokenKind::StringText => {
                    // Remove the source's indentation, because the printer adds its own.
                    let text = self.text_of(token);
                    let text =
                        if begins_line { text.strip_prefix(indentation).unwrap_or(text) } else { text };
                    self.push(Piece::Text(text));
                    self.advance();
                }
                TokenKind::InterpolationStart => {
                    self.emit_token();
                    let Some(expr) = interpolations.next() else { return };
                    // An interpolated expression is not broken for being too long.
                    self.push(Piece::WidthOff);
                    self.tight_gap();
                    self.expr(expr);
                    self.tight_gap();
                    self.push(Piece::WidthOn);
                    self.emit_token();
                }
                TokenKind::StringEnd => return self.emit_token(),
                TokenKind::End => return,
                _ => self.emit_token(),
            }
            begins_line = false;
        }
    }

    /// The white space before a multi-line string's closing quotes.
    fn indentation(&self, literal: &StringLiteral) -> &'s str {
        if !literal.delimiter.multiline {
            return "";
        }
        let content = literal.span.text(self.source).trim_end_matches('#').trim_end_matches('"');
        content.rfind(['\n', '\r']).map_or("", |newline| &content[newline + 1..])
    }
}
