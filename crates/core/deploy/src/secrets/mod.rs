//! Keeps a value secret across applies, whatever their sources mark, and finds its users.

pub mod clear_credentials;
pub mod former_secrets;
pub mod kept_parts;
pub mod kept_secrecy;
pub mod kept_write_only;
pub mod later_secrets;
pub mod pasted;
pub mod users;
