//! Builds a layout, which is a list of [`Piece`]s, from a module's syntax tree and tokens.
//!
//! The builder walks the tree and the tokens together. Each token is emitted once, in order, so none can be lost. The
//! tree only decides the separators. [`Builder::gap`] emits a gap's comments together with the separator.
//!
//! # Terms
//!
//! - A *token gap* is the white space and comments between two tokens of the source.

mod block;
mod chain;
mod exprs;
mod imports;
mod map;
mod members;
mod module;
mod object;
mod string;
mod types;

use pkl_parser::ast::{Ast, ExprId, Module};
use pkl_parser::{Diagnostic, DiagnosticCode, Parsed, Span, Token, TokenKind};

use crate::layout::Piece;

/// How deep the builder follows a tree. The parser bounds what nests to the right; this bounds chains of
/// changing operators, too.
const MAX_DEPTH: u32 = 1500;

/// The layout of a module without syntax errors.
pub(crate) fn build<'s>(
    source: &'s str,
    parsed: &'s Parsed<Module>,
    tokens: &'s [Token],
) -> Result<Vec<Piece<'s>>, Box<Diagnostic>> {
    let ast = &parsed.ast;
    let mut builder = Builder { source, ast, tokens, at: 0, pieces: Vec::new(), depth: 0, failure: None };
    builder.module(&parsed.root);
    match builder.failure {
        Some(failure) => Err(failure),
        None => Ok(builder.pieces),
    }
}

/// A cursor over the source's tokens, with the pieces that have been emitted so far.
struct Builder<'s> {
    source: &'s str,
    ast: &'s Ast,
    tokens: &'s [Token],
    /// The position of the next token.
    at: usize,
    pieces: Vec<Piece<'s>>,
    depth: u32,
    /// Set when the tree nests too deeply. The pieces are then discarded.
    failure: Option<Box<Diagnostic>>,
}

impl<'s> Builder<'s> {
    // Inspecting tokens.

    /// The token at the cursor, which may be white space or a comment.
    fn token(&self) -> Token {
        // The last token, the end, is never passed.
        self.tokens[self.at.min(self.tokens.len() - 1)]
    }

    fn text_of(&self, token: Token) -> &'s str {
        token.span.text(self.source)
    }

    /// The next token that is neither white space nor comment.
    fn peek(&self) -> TokenKind {
        self.tokens[self.next_significant()].kind
    }

    /// The position of the next token that is neither white space nor comment.
    fn next_significant(&self) -> usize {
        let rest = &self.tokens[self.at..];
        self.at + rest.iter().position(|token| !token.kind.is_trivia()).unwrap_or_default()
    }

    /// Whether comments come before the next token that means something.
    fn comments_follow(&self) -> bool {
        self.tokens[self.at..self.next_significant()].iter().any(|token| is_comment(token.kind))
    }

    /// The kinds of the comments, white space and commas from a byte offset up to the next other token.
    fn trivia_from(&self, offset: u32) -> impl Iterator<Item = TokenKind> {
        let first = self.tokens.partition_point(|token| token.span.start < offset);
        self.tokens[first..]
            .iter()
            .map(|token| token.kind)
            .take_while(|kind| kind.is_trivia() || *kind == TokenKind::Comma)
    }

    /// Whether a line comment stands between an expression and the token before it.
    fn line_comment_before(&self, expr: ExprId) -> bool {
        let first = self.tokens.partition_point(|token| token.span.start < self.ast[expr].span.start);
        let mut before = self.tokens[..first].iter().rev().take_while(|token| token.kind.is_trivia());
        before.any(|token| token.kind == TokenKind::LineComment)
    }

    /// Whether there is a line end between two places, not in a comment or string.
    fn newline_between(&self, start: u32, end: u32) -> bool {
        let first = self.tokens.partition_point(|token| token.span.start < start);
        let between = self.tokens[first..].iter().take_while(|token| token.span.start < end);
        between.into_iter().any(|token| token.kind == TokenKind::Newline)
    }

    /// Whether a span was written on several lines, not counting line ends in comments and strings.
    fn is_multiline(&self, span: Span) -> bool {
        self.newline_between(span.start, span.end)
    }

    // Emitting pieces.

    fn push(&mut self, piece: Piece<'s>) {
        self.pieces.push(piece);
    }

    /// Opens a group: pieces that are printed on one line if they fit, and otherwise broken at each
    /// optional line break.
    fn open_group(&mut self) {
        self.push(Piece::Open);
    }

    fn close_group(&mut self) {
        self.push(Piece::Close);
    }

    fn indent(&mut self) {
        self.push(Piece::Indent);
    }

    fn dedent(&mut self) {
        self.push(Piece::Dedent);
    }

    /// Builds something that goes on an indented line of its own if the group is broken.
    fn on_next_line(&mut self, build: impl FnOnce(&mut Self)) {
        self.indent();
        self.gap(Piece::Line);
        build(self);
        self.dedent();
    }

    /// Emits the next token. The gap before it must already have been emitted.
    fn emit_token(&mut self) {
        debug_assert!(!self.token().kind.is_trivia(), "a gap is put out before a token");
        let token = self.token();
        self.push(Piece::Text(self.text_of(token)));
        self.advance();
    }

    /// Moves past one token without emitting it, but never past the end.
    fn advance(&mut self) {
        self.at += usize::from(self.token().kind != TokenKind::End);
    }

    /// Emits a separator, then the next token.
    fn token_after(&mut self, separator: Piece<'s>) {
        self.gap(separator);
        self.emit_token();
    }

    /// Emits the next token with no space before it.
    fn adjacent_token(&mut self) {
        self.tight_gap();
        self.emit_token();
    }

    /// Emits the gap before the next token without a separator: only its comments.
    fn tight_gap(&mut self) {
        self.gap(Piece::Nothing);
    }

    /// Skips a token of this kind if it comes next; the comments before it stay.
    fn skip(&mut self, kind: TokenKind) {
        if self.peek() != kind {
            return;
        }
        let end = self.next_significant();
        for token in &self.tokens[self.at..end] {
            if is_comment(token.kind) {
                self.push(Piece::Space);
                self.comment(*token);
            }
        }
        self.at = end;
        self.advance();
    }

    /// Emits the separator between the last token and the next, with the comments between them. Comments on the last
    /// token's line come before the separator, and those on their own lines after it.
    fn gap(&mut self, separator: Piece<'s>) {
        let end = self.next_significant();
        let mut gap = Gap::default();
        while self.at < end {
            let token = self.token();
            self.at += 1;
            if token.kind == TokenKind::Newline {
                gap.after_blank_line = gap.on_new_line;
                gap.on_new_line = true;
            } else if is_comment(token.kind) {
                self.comment_in_gap(token, separator, &mut gap);
            }
        }
        // A comment on its own line has already been given the separator.
        if gap.separated {
            self.push(if gap.on_new_line { Piece::LineBeforeText } else { Piece::Space });
        } else {
            self.separate(separator, gap.after_block_comment);
        }
    }

    /// Emits one comment of a gap. The first comment on a line of its own takes the gap's separator before it.
    fn comment_in_gap(&mut self, token: Token, separator: Piece<'s>, gap: &mut Gap) {
        if gap.on_new_line {
            self.push(match (gap.after_blank_line, separator) {
                (true, Piece::Line | Piece::HardLine) => Piece::BlankLine,
                _ if gap.separated => Piece::LineBeforeText,
                _ => own_line(separator),
            });
            gap.separated = true;
            self.own_line_comment(token);
        } else {
            self.space_before_comment();
            self.comment(token);
        }
        gap.on_new_line = false;
        gap.after_blank_line = false;
        gap.after_block_comment = token.kind == TokenKind::BlockComment;
    }

    /// Emits the separator before the next token. After a block comment that is at least a space, unless a closing
    /// bracket or a comma follows.
    fn separate(&mut self, separator: Piece<'s>, after_block_comment: bool) {
        use TokenKind as K;
        let closes = matches!(
            self.token().kind,
            K::RightParen | K::RightBracket | K::Greater | K::Comma | K::InterpolationEnd
        );
        if after_block_comment && !closes {
            match separator {
                Piece::Nothing => return self.push(Piece::Space),
                Piece::SoftLine => self.push(Piece::IfFlat(" ")),
                _ => {}
            }
        }
        self.push(separator);
    }

    /// Emits a space before a comment that follows a token, but none between an opening bracket and a block comment.
    fn space_before_comment(&mut self) {
        let after_bracket =
            matches!(self.pieces.last(), Some(Piece::Text(text)) if text.ends_with(['(', '[', '<']));
        let is_block = self.tokens[self.at - 1].kind == TokenKind::BlockComment;
        if !(after_bracket && is_block) {
            self.push(Piece::Space);
        }
    }

    /// Emits a comment. After any but a block comment, the next text begins a new line.
    fn comment(&mut self, token: Token) {
        let text = self.text_of(token);
        self.push(Piece::Text(text));
        if token.kind != TokenKind::BlockComment {
            self.push(Piece::LineBeforeText);
        }
    }

    /// Emits the line comments that follow on lines of their own. The official formatter treats such comments after
    /// `!!` as part of that expression.
    fn comments_below(&mut self) {
        let mut newlines = 0;
        for index in self.at..self.next_significant() {
            let token = self.tokens[index];
            match token.kind {
                TokenKind::Newline => newlines += 1,
                TokenKind::LineComment if newlines > 0 => {
                    self.push(if newlines > 1 { Piece::BlankLine } else { Piece::HardLine });
                    self.comment(token);
                    self.at = index + 1;
                    newlines = 0;
                }
                kind if is_comment(kind) => return,
                _ => {}
            }
        }
    }

    /// Emits a comment that begins a line, and breaks the enclosing groups so that it still does in the output.
    fn own_line_comment(&mut self, token: Token) {
        self.comment(token);
        self.push(Piece::Break);
    }

    // Nesting.

    /// Runs `build` one level deeper, or records a failure at `span` if that would exceed [`MAX_DEPTH`].
    fn nested(&mut self, span: Span, build: impl FnOnce(&mut Self)) {
        if self.failure.is_some() {
            return;
        }
        if self.depth == MAX_DEPTH {
            self.failure = Some(Box::new(Diagnostic {
                code: DiagnosticCode::TooDeep,
                message: format!("Nested too deeply to be formatted: more than {MAX_DEPTH} levels."),
                span,
                hint: None,
                detail: None,
            }));
            return;
        }
        self.depth += 1;
        build(self);
        self.depth -= 1;
    }
}

/// The state of emitting one gap.
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
#[derive(Debug, Default)]
struct Gap {
    /// Whether the separator has been emitted.
    separated: bool,
    /// Whether a line ended since the last token or comment.
    on_new_line: bool,
    after_blank_line: bool,
    after_block_comment: bool,
}

/// How a separator looks before a comment on its own line.
fn own_line(separator: Piece<'_>) -> Piece<'_> {
    match separator {
        Piece::Nothing | Piece::Space => Piece::HardLine,
        other => other,
    }
}

fn is_comment(kind: TokenKind) -> bool {
    matches!(kind, TokenKind::LineComment | TokenKind::BlockComment | TokenKind::Shebang)
}
