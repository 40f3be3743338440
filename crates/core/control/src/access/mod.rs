//! Access control: permission checks, the audit log, and the use cases for users and tokens.

pub(crate) mod actions;
pub(crate) mod actors;
mod audit_callers;
mod audit_events;
mod audit_log;
mod authenticate;
pub(crate) mod authorise;
pub(crate) mod host;
pub(crate) mod host_config;
mod logins;
mod membership;
pub(crate) mod notifier;
pub(crate) mod operations;
pub(crate) mod projects;
mod service_accounts;
pub mod sign_on;
pub(crate) mod stacks;
mod tokens;
mod user_changes;
mod users;
pub(crate) mod write_check;

pub use audit_callers::AuditCaller;
pub use audit_events::{AuditEvent, AuditEvents, AuditFilter, AuditKind};
pub use audit_log::{AuditEntry, AuditLog};
pub use authenticate::{Authentication, PlatformDirectory};
pub(crate) use authorise::{check_allowed, may, project_of, refuse, sees};
pub use logins::{Identity, Logins};
pub(crate) use membership::is_member;
pub use projects::Project;
pub(crate) use projects::ProjectRecords;
pub use tokens::Tokens;
pub use user_changes::UserChange;
pub use users::Users;

use crate::services::Services;
use formwork_engine::Clock;
use formwork_store_core::Store;
use std::sync::Arc;

/// Checks permissions and writes the decisions to the audit log. Use cases call it before any effect.
pub(crate) struct Authoriser {
    projects: Arc<ProjectRecords>,
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
}

impl Authoriser {
    pub(crate) fn new(services: &Services, projects: &Arc<ProjectRecords>) -> Self {
        Self { projects: projects.clone(), store: services.store.clone(), clock: services.clock.clone() }
    }
}
