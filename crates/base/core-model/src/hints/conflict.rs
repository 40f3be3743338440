//! Types whose objects get in one another's way.

use crate::{Path, TextAt, TypeName};

/// Types whose objects cannot exist independently if some of their properties are equal, as a file and a link at one
/// path cannot. The delete of one must precede the write of another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConflictHint {
    /// The types.
    pub types: Vec<TypeName>,
    /// The properties that have the same value in both.
    pub shared: Vec<String>,
}

impl ConflictHint {
    /// The values that an object has in common with those in its way; `None` if one is not set or not known.
    pub fn values(&self, properties: TextAt<'_>) -> Option<Vec<String>> {
        self.shared.iter().map(|name| properties(&Path::of([name]))).collect()
    }
}
