//! The wire types of `GET /generators`.

use crate::Time;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A generator of secrets, without its value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct FormaGenerator {
    /// Its stack.
    pub stack: String,
    /// Its label.
    pub label: String,
    /// Its type.
    #[serde(rename = "Type")]
    pub type_name: String,
    /// The number of values that it has drawn.
    pub generation: u64,
    /// The time at which it drew its present value.
    pub last_rotation: Option<Time>,
    /// The time at which the next rotation is due; null without a schedule.
    pub next_rotation: Option<Time>,
    /// The resources and targets that use it.
    pub users: Vec<GeneratorUser>,
    /// The number of further users, which the caller may not list.
    pub hidden_users: u64,
    /// The reasons why it cannot rotate now; null if the caller may not plan that.
    pub obstacles: Option<Vec<String>>,
}

/// A resource or a target that has a generator's value.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct GeneratorUser {
    /// Its stack; `$targets` for a target.
    pub stack: String,
    /// Its label.
    pub label: String,
    /// Its type.
    #[serde(rename = "Type")]
    pub type_name: String,
    /// Whether the last rotation has not reached it.
    pub has_older_value: bool,
}
