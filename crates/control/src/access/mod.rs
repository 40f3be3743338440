//! What a caller may do: permission checks, the audit log, and the use cases for users and tokens.

pub(crate) mod actions;
pub(crate) mod actors;
mod audit_log;
mod authenticate;
pub(crate) mod authorise;
pub(crate) mod projects;
pub(crate) mod stacks;
mod tokens;
mod users;
pub(crate) mod write_check;

pub use audit_log::AuditEntry;
pub use authenticate::PlatformDirectory;
pub(crate) use authorise::{demand, may, project_of, refuse, sees};
pub use projects::Project;
