//! Splits a configuration file into tokens, which is enough to edit it in place. Syntax errors are left to `tofu` or
//! `terraform`.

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

/// The syntax between an opening token and its end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Inside<'t> {
    Code,
    Quotes,
    /// A heredoc with this marker.
    Heredoc(&'t [u8]),
}

struct Scanner<'t> {
    text: &'t [u8],
    at: usize,
    tokens: Vec<Token>,
    /// The indices of the tokens that are not closed yet.
    open: Vec<(usize, Inside<'t>)>,
}

/// The tokens of a text in the native syntax.
pub(super) fn scan(text: &str) -> Vec<Token> {
    let at = text.len() - text.trim_start_matches('\u{feff}').len();
    let mut scanner = Scanner { text: text.as_bytes(), at, tokens: Vec::new(), open: Vec::new() };
    while scanner.at < text.len() {
        match scanner.open.last().map_or(Inside::Code, |(_, inside)| *inside) {
            Inside::Code => scanner.read_code(),
            inside => scanner.read_template(inside),
        }
    }
    scanner.tokens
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

/// The first line, without its end.
fn line_of(text: &[u8]) -> &[u8] {
    &text[..text.iter().position(|byte| *byte == b'\n').unwrap_or(text.len())]
}

impl<'t> Scanner<'t> {
    /// Consumes one token, comment or space outside strings.
    fn read_code(&mut self) {
        let text = self.text;
        let rest = &text[self.at..];
        match rest {
            [b'#', ..] | [b'/', b'/', ..] => self.at += line_of(rest).len(),
            [b'/', b'*', comment @ ..] => {
                self.at += comment.windows(2).position(|pair| pair == b"*/").unwrap_or(comment.len()) + 4;
            }
            [b'<', b'<', after @ ..] => {
                let marker = line_of(after.strip_prefix(b"-").unwrap_or(after)).trim_ascii();
                self.begin(line_of(rest).len(), Inside::Heredoc(marker));
            }
            [b'"', ..] => self.begin(1, Inside::Quotes),
            [b'(' | b'[' | b'{', ..] => self.begin(1, Inside::Code),
            [b')' | b']' | b'}', ..] => self.end(1),
            [b'\n', ..] => self.push(TokenKind::LineEnd, 1),
            [b' ' | b'\t' | b'\r', ..] => self.at += 1,
            _ => match rest.iter().take_while(|byte| is_in_word(**byte)).count() {
                0 => self.push(TokenKind::Other, 1),
                length => self.push(TokenKind::Word, length),
            },
        }
    }

    /// Advances in a string or heredoc, up to its end or into an interpolation.
    fn read_template(&mut self, inside: Inside<'t>) {
        let text = self.text;
        let rest = &text[self.at..];
        if text[..self.at].ends_with(b"\n") && inside == Inside::Heredoc(line_of(rest).trim_ascii()) {
            self.end(line_of(rest).len());
            return;
        }
        match rest {
            [b'\\', ..] if inside == Inside::Quotes => self.at += 2,
            [b'"', ..] if inside == Inside::Quotes => self.end(1),
            [b'$', b'$', b'{', ..] | [b'%', b'%', b'{', ..] => self.at += 3,
            [b'$' | b'%', b'{', ..] => self.begin(2, Inside::Code),
            _ => self.at += 1,
        }
    }

    /// Consumes `length` bytes as a token.
    fn push(&mut self, kind: TokenKind, length: usize) {
        self.tokens.push(Token { kind, span: self.at..self.at + length, last: self.tokens.len() });
        self.at += length;
    }

    /// Consumes an opening token, after which the text has the syntax `inside`.
    fn begin(&mut self, length: usize, inside: Inside<'t>) {
        self.open.push((self.tokens.len(), inside));
        self.push(TokenKind::Open, length);
    }

    /// Consumes a closing token, and links the innermost open token to it.
    fn end(&mut self, length: usize) {
        if let Some((first, _)) = self.open.pop() {
            self.tokens[first].last = self.tokens.len();
        }
        self.push(TokenKind::Close, length);
    }
}
