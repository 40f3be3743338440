//! The syntax tree's nodes for string literals, which are sequences of decoded texts and interpolations.

use std::ops::Range;

use super::{ExprId, Id, List};
use crate::Span;

/// The id of a string literal in its [`Ast`](super::Ast).
pub type StringId = Id<StringLiteral>;

/// A string literal.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct StringLiteral {
    /// Its whole span, delimiters included.
    pub span: Span,
    /// The form of its quotes.
    pub delimiter: StringDelimiter,
    /// The contents in order. Never two texts side by side, never an empty text.
    pub parts: List<StringPart>,
}

/// The form of a string literal's quotes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct StringDelimiter {
    /// The number of `#` before the opening and after the closing quotes, and in each escape.
    pub pounds: u32,
    /// Whether the quotes are `"""`.
    pub multiline: bool,
}

/// A part of a string literal.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct StringPart {
    /// The part as written: text with its escapes, or an interpolation with `\(` and `)`.
    pub span: Span,
    /// Its kind and contents.
    pub kind: StringPartKind,
}

/// The kinds of parts.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub enum StringPartKind {
    /// Text with escapes decoded, line ends as `\n` and the indentation of a multi-line literal taken
    /// off: see [`Ast::text`](super::Ast::text).
    Text(Text),
    /// `\(expr)`
    Interpolation(ExprId),
}

/// A byte range in the decoded text that an [`Ast`](super::Ast) stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct Text {
    start: u32,
    len: u32,
}

impl Text {
    pub(super) fn new(start: usize, len: usize) -> Self {
        let number = |n: usize| u32::try_from(n).expect("decoded text is no longer than a bounded source");
        Self { start: number(start), len: number(len) }
    }

    pub(super) fn range(self) -> Range<usize> {
        self.start as usize..self.start as usize + self.len as usize
    }
}
