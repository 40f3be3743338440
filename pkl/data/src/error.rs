//! The errors of rendering a value.

use crate::tree::Tree;

/// A value that a format can't hold, and where it was found.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{message}")]
pub struct RenderError {
    /// The kind of error.
    pub code: RenderErrorCode,
    /// The first paragraph, with the lines that belong to it (`Value: …`).
    pub message: String,
    /// A paragraph of advice.
    pub hint: Option<&'static str>,
    /// The way from the rendered value to the offending one.
    pub path: Vec<PathStep>,
}

/// The kinds of [`RenderError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RenderErrorCode {
    /// The format has nothing for values of this class.
    UnsupportedValue,
    /// The format has no documents of this class.
    UnsupportedDocument,
    /// A key that the format can't hold.
    UnsupportedKey,
    /// An object with both elements and properties or entries.
    MixedMembers,
    /// A name that the format doesn't allow.
    InvalidName,
    /// Deeper than [`MAX_DEPTH`](crate::tree::MAX_DEPTH).
    TooDeep,
    /// Longer than the host allows.
    TooLong,
}

/// One step from a value to one of its members.
#[derive(Clone, Debug, PartialEq)]
pub enum PathStep {
    /// A property.
    Property(std::sync::Arc<str>),
    /// An entry of a `Map`, `Mapping` or `Dynamic`.
    Entry(Tree),
    /// An element, counted from zero.
    Element(usize),
}
