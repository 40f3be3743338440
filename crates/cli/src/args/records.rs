//! Arguments that name or list operations, projects and tokens.

use super::FormationId;
use super::object_ids::{OperationId, ProjectId};
use clap::Args;

/// Which page of a list.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct Page {
    /// Show at most this many, up to 100
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<u32>,
    /// Skip this many
    #[arg(long, value_name = "N")]
    pub(crate) offset: Option<u32>,
}

#[derive(Debug, Args)]
pub(crate) struct FormationEvents {
    #[command(flatten)]
    pub(crate) formation: FormationId,
    #[command(flatten)]
    pub(crate) page: Page,
}

#[derive(Debug, Args)]
pub(crate) struct CancelOperation {
    #[command(flatten)]
    pub(crate) operation: OperationId,
    /// Stop now and skip the rollback; lists the steps that may still be running
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, Args)]
pub(crate) struct CreateProject {
    /// The tenant's name, which must be unique
    #[arg(long)]
    pub(crate) name: String,
}

#[derive(Debug, Args)]
pub(crate) struct CreateToken {
    /// What the token is for
    #[arg(long)]
    pub(crate) name: String,
    /// Restrict the token to this tenant
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// How long the token lasts, such as `12h` or `90d`; by default it never expires
    #[arg(long, value_name = "DURATION")]
    pub(crate) expires_in: Option<String>,
    /// The service account that the token belongs to, in place of you
    #[arg(long, value_name = "ID")]
    pub(crate) service_account_id: Option<String>,
}

/// The changes to a tenant; `null` restores the default.
#[derive(Debug, Args)]
pub(crate) struct UpdateProject {
    #[command(flatten)]
    pub(crate) project: ProjectId,
    /// The new name, which must be unique
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// The guardrails for all calls of the tenant's agents, as an array of ids
    #[arg(long, value_name = "JSON")]
    pub(crate) guardrail_ids: Option<String>,
    /// The maximum number of concurrent runs
    #[arg(long, value_name = "N")]
    pub(crate) max_concurrent_runs: Option<String>,
    /// The model route of agents and chats that name neither a provider nor a route
    #[arg(long, value_name = "ID")]
    pub(crate) default_model_route_id: Option<String>,
    /// Whether the audit log also records reads
    #[arg(long, value_name = "BOOL")]
    pub(crate) audit_reads_enabled: Option<String>,
    /// Purge the content of generations and traces after this many days
    #[arg(long, value_name = "N")]
    pub(crate) trace_content_retention_days: Option<String>,
    /// Whether the content of generations and traces is stored: `full` or `none`
    #[arg(long, value_name = "MODE")]
    pub(crate) trace_content_mode: Option<String>,
}
