//! The part of a plan that reports the resources whose live state was not read, because `--refresh` limited the reads.

use crate::Time;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The resources that a plan has not read. It takes their stored state for the live one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct PlanRefresh {
    /// `changed` or `none`.
    pub mode: String,
    /// The number of resources that were not read.
    pub unread: usize,
    /// The earliest of the times at which an apply or a sync last read each of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_read_at: Option<Time>,
    /// The latest of those times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest_read_at: Option<Time>,
    /// The number of those for which no such time is recorded.
    #[serde(default)]
    pub last_read_unknown: usize,
    /// Those in which the last sync found drift.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub known_drift: Vec<KnownDrift>,
}

/// The drift that the last sync found in a resource.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct KnownDrift {
    /// The name of its stack or formation.
    pub stack: String,
    /// The resource's label.
    pub logical_id: String,
    /// The resource's type.
    pub resource_type: String,
    /// `changed` or `gone`.
    pub status: String,
    /// The declared properties that were changed, as JSON Pointers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<String>,
    /// When a sync first saw the drift.
    pub first_seen_at: Time,
}
