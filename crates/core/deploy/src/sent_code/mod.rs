//! The code of modules that callers send to a server: a *package* for each project and checksum.
//!
//! A call declares its module's checksum, so a plan's hash pins the code. The core never looks inside a package.
//!
//! **Architecture invariant:** storing a package allows nothing. Each use is [checked](permission) before a plugin is
//! asked about it.

mod packages;
mod permission;
mod prune;
mod uses;

pub use packages::{Upload, delete_all};
pub(crate) use uses::CodeUse;
