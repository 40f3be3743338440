//! The values that a provider plans beyond a declaration, for a step that has no patch, such as a create. They are kept
//! beside the plan, so they have no effect on its hash.

use formwork_core_model::{Json, Path, RowRef};
use serde::{Deserialize, Serialize};

/// A known value of a planned object, such as a default. It is never a secret, or part of a property that has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderValue {
    /// The row of the resource.
    pub row: RowRef,
    /// Its place among the object's properties.
    pub path: Path,
    /// The value. A collection can have declared parts too.
    pub value: Json,
}

impl ProviderValue {
    /// The values of one row, among values that are in the order of their rows.
    pub fn of_row<'a>(values: &'a [Self], row: &RowRef) -> &'a [Self] {
        let start = values.partition_point(|value| value.row < *row);
        let end = values.partition_point(|value| value.row <= *row);
        &values[start..end]
    }
}
