//! The status of a resource in the state.

use serde::{Deserialize, Serialize};

/// The lifecycle status of a resource.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RowStatus {
    /// Not yet provisioned.
    #[default]
    Pending,
    /// Created.
    Created,
    /// Updated or replaced since.
    Updated,
    /// Gone: a tombstone.
    Deleted,
    /// The last step failed.
    Failed,
}
