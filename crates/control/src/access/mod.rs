//! Who the caller is and what the caller may do: authentication, users, tokens, permission checks and the audit log.

pub(crate) mod actions;
pub(crate) mod actors;
mod audit_log;
mod authenticate;
pub(crate) mod authorise;
mod jwt;
pub(crate) mod logins;
mod passwords;
mod principal;
pub(crate) mod projects;
pub(crate) mod stacks;
pub(crate) mod tokens;
mod users;
pub(crate) mod write_check;

pub use audit_log::AuditEntry;
pub(crate) use authorise::{demand, may, project_of, refuse, sees};
pub use principal::{Principal, Role};
pub use projects::Project;
pub use tokens::{NewToken, TokenRecord};
pub use users::{Login, NewUser, UserView};
