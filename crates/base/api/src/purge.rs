//! The response to a purge, which removes credentials from the stored outputs of formations.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The result of a purge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SecretOutputPurge {
    /// Whether it was a dry run.
    pub dry_run: bool,
    /// The formations whose records hold outputs that are credentials, oldest first.
    pub formations: Vec<PurgedFormation>,
}

/// A formation whose record holds outputs that are credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PurgedFormation {
    /// The formation.
    pub formation_id: String,
    /// Its name.
    pub name: String,
    /// The outputs' names.
    pub outputs: Vec<String>,
    /// Whether they were removed.
    pub purged: bool,
    /// Whether an operation runs on the formation: it is left to the next purge.
    pub busy: bool,
}
