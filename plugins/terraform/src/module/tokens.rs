//! Splits a configuration file into tokens, which is enough to edit it in place. Syntax errors are left to `tofu` or
//! `terraform`.

use formwork_hcl::{Step, Within};
use std::ops::Range;

/// The class of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// A name or a number.
    Word,
    /// The start of a bracket, a string, a heredoc or an interpolation.
    Open,
    /// The end of one of those.
    Close,
    LineEnd,
    Other,
}

/// One token. Comments, spaces and the literal parts of strings have none.
pub(super) struct Token {
    pub(super) kind: TokenKind,
    /// Its bytes in the text.
    pub(super) span: Range<usize>,
    /// The index of the token that closes it, or else its own.
    pub(super) last: usize,
}

/// The tokens of a text in the native syntax.
pub(super) fn scan(text: &str) -> Vec<Token> {
    let code = text.trim_start_matches('\u{feff}');
    let mut tokens = Vec::new();
    // The indices of the tokens that are not closed yet.
    let mut open = Vec::new();
    for piece in formwork_hcl::tokens(code) {
        let start = text.len() - code.len() + piece.offset;
        let end = start + piece.text.len();
        match (piece.step, piece.within) {
            (Step::Open(_), _) => {
                open.push(tokens.len());
                push(&mut tokens, TokenKind::Open, start..end);
            }
            (Step::Close, within) => {
                if let Some(first) = open.pop() {
                    tokens[first].last = tokens.len();
                }
                // The end of a heredoc has the line ends around its word, and the second one ends a statement.
                let start = start + usize::from(matches!(within, Within::Heredoc(_)));
                if text[start..end].ends_with('\n') {
                    push(&mut tokens, TokenKind::Close, start..end - 1);
                    push(&mut tokens, TokenKind::LineEnd, end - 1..end);
                } else {
                    push(&mut tokens, TokenKind::Close, start..end);
                }
            }
            (Step::Gap, _) if piece.text == "\n" => push(&mut tokens, TokenKind::LineEnd, start..end),
            (Step::Gap, _) | (_, Within::Quotes | Within::Heredoc(_)) => {}
            (Step::Number | Step::Other, _) => {
                for (at, byte) in (start..).zip(piece.text.bytes()) {
                    add_byte(&mut tokens, at, byte);
                }
            }
        }
    }
    tokens
}

fn push(tokens: &mut Vec<Token>, kind: TokenKind, span: Range<usize>) {
    let last = tokens.len();
    tokens.push(Token { kind, span, last });
}

/// Adds a byte of code to the word that it continues, or else as a new token unless it is a space.
fn add_byte(tokens: &mut Vec<Token>, at: usize, byte: u8) {
    if is_in_word(byte) {
        match tokens.last_mut() {
            Some(word) if word.kind == TokenKind::Word && word.span.end == at => word.span.end += 1,
            _ => push(tokens, TokenKind::Word, at..at + 1),
        }
    } else if !matches!(byte, b' ' | b'\t' | b'\r') {
        push(tokens, TokenKind::Other, at..at + 1);
    }
}

/// The indices of a token and of those that follow it in the same brackets, without the nested ones.
pub(super) fn siblings(tokens: &[Token], mut index: usize) -> Vec<usize> {
    let mut found = Vec::new();
    while let Some(token) = tokens.get(index).filter(|token| token.kind != TokenKind::Close) {
        found.push(index);
        index = token.last + 1;
    }
    found
}

/// The lines of the body that starts at a token, each as the indices of its outermost tokens.
pub(super) fn statements(tokens: &[Token], first: usize) -> Vec<Vec<usize>> {
    siblings(tokens, first)
        .split(|at| tokens[*at].kind == TokenKind::LineEnd)
        .map(<[usize]>::to_vec)
        .collect()
}

fn is_in_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-') || !byte.is_ascii()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heredoc_ends_at_its_word_whatever_space_surrounds_that() {
        let text = "a = <<E\nx\n\u{a0}E\nb-1 = 2.5";
        let written: Vec<&str> = scan(text).into_iter().map(|token| &text[token.span]).collect();
        assert_eq!(written, ["a", "=", "<<E", "\u{a0}E", "\n", "b-1", "=", "2", ".", "5"]);
    }
}
