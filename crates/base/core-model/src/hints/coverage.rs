//! Objects that apply to all objects of another type which exist when they are written.

use crate::{Path, TextAt, TypeName};

/// The objects that another one covers, as a grant on all tables of a schema covers those tables. A covering object
/// must be written again to reach an object that came later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoverageHint {
    /// The property of the covering object that selects this hint.
    pub selector: String,
    /// The value that it must have.
    pub selector_value: String,
    /// The type of the covered objects.
    pub covered_type: TypeName,
    /// The properties that have the same value in both.
    pub shared: Vec<String>,
    /// The properties of a covered object whose update can give the covering one more to cover.
    pub extended_by: Vec<String>,
}

impl CoverageHint {
    /// Whether an object may cover another one at its target. A value that is not known yet may be any.
    pub fn may_cover(&self, covering: TextAt<'_>, other_type: &TypeName, other: TextAt<'_>) -> bool {
        let may_be_shared = |name: &String| {
            let path = Path::of([name]);
            covering(&path).zip(other(&path)).is_none_or(|(own, other)| own == other)
        };
        *other_type == self.covered_type
            && covering(&Path::of([&self.selector])).is_none_or(|value| value == self.selector_value)
            && self.shared.iter().all(may_be_shared)
    }
}
