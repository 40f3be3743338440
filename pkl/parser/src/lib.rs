//! The grammar of the Pkl language: lossless tokens, a syntax tree in arenas, and every error of a file in one run.
//!
//! ```
//! use pkl_parser::{Interner, parse_module};
//!
//! let interner = Interner::new();
//! let parsed = parse_module("name = \"dodo\"\nage = 1 +", &interner);
//! assert_eq!(parsed.root.members.len(), 2);
//! assert_eq!(parsed.diagnostics[0].message, "Unexpected end of file.");
//! ```
//!
//! [`check_module`] finds the errors that the grammar accepts, such as a misplaced modifier. The tree has no ordinary
//! comments; a formatter gets them from [`tokenize`].

pub mod ast;
mod check;
mod diagnostic;
mod dump;
mod interner;
mod lexer;
mod names;
mod parser;
mod span;
mod token;

use ast::Ast;
pub use check::{Origin, check_expression, check_module, import_name};
pub use diagnostic::{Diagnostic, DiagnosticCode, SyntaxDetail};
pub use dump::{dump_expression, dump_module};
pub use interner::{Interner, Symbol};
pub use lexer::tokenize;
pub use names::FixedNames;
pub use parser::{parse_expression, parse_module, parse_type};
pub use span::Span;
pub use token::{Token, TokenKind};

/// How deep brackets and other constructs that nest to the right may nest; deeper is a diagnostic.
pub const MAX_DEPTH: u32 = 500;

/// The longest text that is read, in bytes; a longer one is a diagnostic.
pub const MAX_SOURCE_BYTES: usize = 256 << 20;

/// The result of parsing a text: its nodes, its root, and its syntax errors.
#[derive(Debug, Clone)]
pub struct Parsed<Root> {
    /// The nodes.
    pub ast: Ast,
    /// The outermost node.
    pub root: Root,
    /// All syntax errors in source order. If there are none, the tree holds no error node.
    pub diagnostics: Vec<Diagnostic>,
}
