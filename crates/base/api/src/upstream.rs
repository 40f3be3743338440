//! The values that stacks take from each other, by lookups of outputs and by references. The stack that has such a value
//! is the upstream.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A stack outside a plan that uses values which the plan changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StackUser {
    /// Its name. Absent for those that the caller may not see.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// The forma that it was last applied from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_file: Option<String>,
    /// The stack or formation that has the values.
    pub upstream: String,
    /// `changed`, `removed`, or `unknown` if the new values are known only after the apply.
    pub effect: String,
    /// The names of outputs, and referenced values as `label.property`. Empty if the whole upstream is destroyed.
    pub values: Vec<String>,
}

/// A stack or a formation that another stack is behind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChangedUpstream {
    /// Its name. Absent if the caller may not see it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upstream: Option<String>,
    /// The names of the changed outputs, and the changed referenced values as `label.property`.
    pub values: Vec<String>,
    /// Whether the values only may have changed: the upstream's apply has not succeeded, or they were too large to keep.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub uncertain: bool,
}
