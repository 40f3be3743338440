//! Who the caller is and what the caller may do: authentication, users, tokens, permission checks and the audit log.

pub(crate) mod actions;
mod audit_log;
mod authenticate;
pub(crate) mod authorise;
mod jwt;
pub(crate) mod logins;
mod passwords;
mod principal;
pub(crate) mod tokens;
mod users;
pub(crate) mod write_check;

pub use audit_log::AuditEntry;
pub use principal::{Principal, Role};
pub use tokens::{NewToken, TokenRecord};
pub use users::{Login, NewUser, UserView};
