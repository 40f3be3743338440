//! The report of a *restore*: the operation that undoes the changes of an apply that has failed with
//! `on_failure=restore`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Further members of an operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OperationDetails {
    /// Of an apply that has failed with `on_failure=restore`: its restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<RestoreReport>,
}

/// The account of a failed apply's restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RestoreReport {
    /// `pending` or `running`; then `restored`, `incomplete` or `skipped`.
    pub status: String,
    /// The restore's own operation, if it needs one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation_id: Option<String>,
    /// Why it was skipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The resources that the apply has changed, once the restore has ended.
    #[serde(default)]
    pub resources: Vec<RestoredResource>,
}

/// The fate of one resource in a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RestoredResource {
    /// The name of its stack.
    pub stack: String,
    /// Its type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// Its label.
    pub label: String,
    /// `restored`, `deleted` or `released`; or else `recreated`, `kept`, `not_restored` or `not_checked`.
    pub outcome: String,
    /// Why it is not as it was, or an effect of the apply that lasts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The properties that the apply has changed, and that no read shows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_checked: Vec<String>,
    /// Whether the apply had an effect that no restore undoes, such as that of a migration.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lasting_effect: bool,
    /// Whether it is `kept` only because it has gained data, or for the sake of an object that has. The restore is still complete.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_data: bool,
}

impl RestoredResource {
    /// Whether it is as it was before the apply, or stays only for its data.
    pub fn is_restored(&self) -> bool {
        matches!(self.outcome.as_str(), "restored" | "deleted" | "released")
            || self.outcome == "kept" && self.keeps_data
    }
}
