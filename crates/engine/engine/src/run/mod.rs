//! Runs one operation: the loop that drives it, its lease, its work in progress, and its cancellation and recovery.
//!
//! # Terms
//!
//! - A *unit* is the content of one commit.

pub(crate) mod cancel;
pub(crate) mod closed_scopes;
pub(crate) mod decisions;
pub(crate) mod driver;
pub(crate) mod handle;
pub(crate) mod hooks;
pub(crate) mod interrupted;
pub(crate) mod lease;
mod outage;
pub(crate) mod owner_name;
pub(crate) mod recovery;
pub(crate) mod supervisor;
pub(crate) mod type_limits;
mod work;
