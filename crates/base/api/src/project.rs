//! The wire type of a project, which in the API means a tenant: a partition of the server.

use crate::Time;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Whether the content of generations and traces is stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum TraceContentMode {
    /// It is stored.
    #[default]
    Full,
    /// It is discarded.
    None,
}

/// A project.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Project {
    /// Public id (`proj_…`).
    pub id: String,
    /// The name, unique.
    pub name: String,
    /// The guardrails on all calls of its agents.
    #[serde(default)]
    #[schema(required)]
    pub guardrail_ids: Vec<String>,
    /// The maximum number of concurrent runs; null for no limit.
    #[schema(required)]
    pub max_concurrent_runs: Option<u64>,
    /// The model route of agents and chats that name neither a provider nor a route.
    #[schema(required)]
    pub default_model_route_id: Option<String>,
    /// Whether reads are in the audit too.
    #[serde(default)]
    #[schema(required)]
    pub audit_reads_enabled: bool,
    /// After how many days the content of generations and traces is purged; null is never.
    #[schema(required)]
    pub trace_content_retention_days: Option<u64>,
    /// Whether the content of generations and traces is stored.
    #[serde(default)]
    #[schema(required)]
    pub trace_content_mode: TraceContentMode,
    /// When it was created.
    pub created_at: Time,
    /// When it last changed.
    pub updated_at: Time,
}
