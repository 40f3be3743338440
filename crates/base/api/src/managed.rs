//! The headers and warnings with which a resource's own routes say that a formation manages it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The header that names the formation: on every answer about a single resource that one owns.
pub const MANAGED_BY: &str = "x-formwork-managed-by";

/// The header with a warning, such as that a request has changed a resource without going through its formation.
pub const WARNING: &str = "x-formwork-warning";

/// The resource of a formation that an object belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ManagedBy {
    /// The formation.
    pub formation_id: String,
    /// The resource's logical id there.
    pub logical_id: String,
}

impl ManagedBy {
    /// The warning for a caller who has changed the object directly, through its own route.
    pub fn changed(&self) -> String {
        format!(
            "This resource is managed by formation {}: the next deploy may undo the change.",
            self.formation_id
        )
    }

    /// The warning for a caller who has deleted the object directly.
    pub fn deleted(&self) -> String {
        format!("This resource was managed by formation {}: the next deploy recreates it.", self.formation_id)
    }
}
