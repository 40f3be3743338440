//! The error for an invalid regular expression.

use std::fmt;

/// An invalid pattern. Displays as Java's `PatternSyntaxException` does: the description, the
/// pattern, and a caret under the place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// The description of the error.
    pub description: String,
    /// The approximate position, in code points; `None` if there is none.
    pub index: Option<usize>,
    /// The pattern.
    pub pattern: String,
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.description)?;
        if let Some(index) = self.index {
            write!(f, " near index {index}")?;
        }
        write!(f, "\n{}", self.pattern)?;
        if let Some(index) = self.index
            && index < self.pattern.chars().count()
        {
            // The padding is built by hand, because `write!` limits the width that it accepts.
            write!(f, "\n{}^", " ".repeat(index))?;
        }
        Ok(())
    }
}

impl std::error::Error for SyntaxError {}
