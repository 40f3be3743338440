//! Syntax errors as data: a code, a message, a span and a hint.

use std::fmt;

use crate::Span;

/// One syntax error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnostic {
    /// The kind of error.
    pub code: DiagnosticCode,
    /// The description of the error, in one paragraph.
    pub message: String,
    /// The source range that the error points at.
    pub span: Span,
    /// Advice on how to fix it.
    pub hint: Option<String>,
    /// The facts of the message as data, for the errors that callers tell apart.
    pub detail: Option<SyntaxDetail>,
}

/// The facts of a syntax error that its code does not give.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SyntaxDetail {
    /// A token that cannot stand at its place.
    UnexpectedToken {
        /// The token that belongs there, if exactly one does.
        expected: Option<Box<str>>,
    },
    /// A property's name with neither a type nor a value after it.
    IncompleteProperty,
    /// A second definition of a member.
    DuplicateMember {
        /// Its name or key.
        name: Box<str>,
    },
}

impl Diagnostic {
    /// A diagnostic from its text: the first paragraph is the message, the others are the hint.
    pub(crate) fn new(code: DiagnosticCode, span: Span, text: &str) -> Self {
        let (message, hint) = match text.split_once("\n\n") {
            Some((message, hint)) => (message, Some(hint.to_owned())),
            None => (text, None),
        };
        Self { code, message: message.to_owned(), span, hint, detail: None }
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match &self.hint {
            Some(hint) => write!(f, "\n\n{hint}"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for Diagnostic {}

/// The kinds of syntax errors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[non_exhaustive]
pub enum DiagnosticCode {
    /// Something else was expected here.
    UnexpectedToken,
    /// The text ends too early.
    UnexpectedEnd,
    /// A character that cannot begin a token.
    InvalidCharacter,
    /// A malformed number.
    InvalidNumber,
    /// An integer that doesn't fit 64 bits.
    IntTooLarge,
    /// An escape that doesn't exist.
    InvalidEscape,
    /// `\u{…}` that names no character.
    InvalidUnicodeEscape,
    /// A string without its end.
    UnterminatedString,
    /// A block comment without its end.
    UnterminatedComment,
    /// A back-quoted name without its end.
    UnterminatedName,
    /// A line of a multi-line string that is indented less than its closing quotes.
    InvalidIndentation,
    /// Content on the line of a multi-line string's opening or closing quotes.
    InvalidMultilineString,
    /// A string that must be constant but has an interpolation.
    InterpolationNotAllowed,
    /// Two members on one line without `;`.
    MissingSeparator,
    /// A type with a body, `name: T { … }`.
    TypeWithBody,
    /// `*` before a type that is not a member of a union.
    DefaultOutsideUnion,
    /// More than one `*` in a union.
    TwoDefaults,
    /// A modifier that is not allowed here.
    InvalidModifier,
    /// A class that extends a type which is not a class.
    InvalidSupertype,
    /// A property without value or a method without body that needs it.
    MissingValue,
    /// A name or key that is defined already.
    DuplicateDefinition,
    /// Something that is well formed but is not allowed here.
    NotAllowedHere,
    /// A doc comment that belongs to nothing.
    DanglingDocComment,
    /// Nested too deeply.
    TooDeep,
    /// A text that is too long.
    SourceTooLarge,
}
