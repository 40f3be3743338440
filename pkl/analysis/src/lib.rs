//! Completion, hover, definitions and the outline of Pkl source, from syntax alone.
//!
//! ```text
//! text ─► Module (tree, parent links) ─► Resolver ─► complete, describe, definition
//!                                            │ imports, when first needed
//!                                         Sources
//! ```
//!
//! The resolver answers one question: which class does this body or expression have? It is not a type checker. Where it
//! cannot tell, the answer is "unknown", and nothing is reported.
//!
//! **Architecture invariant:** nothing is evaluated or indexed in advance, and nothing here reads a file.
//!
//! # Terms
//!
//! - A *chain* is a declaration followed by the declarations that it overrides, the most specific first.

mod complete;
mod describe;
mod module;
mod outline;
mod resolve;
mod sources;
mod text;
mod tree;

pub use complete::{Completion, Item, ItemKind, TAB_STOP, complete, finish};
pub use describe::{Annotation, Definition, Description, definition, describe};
pub use module::Module;
pub use outline::{Symbol, SymbolKind, outline};
pub use pkl_parser::Span;
pub use sources::{Cache, Sources};
pub use text::{Position, Text};
