//! The deploy pipeline that formations and formae share.

pub(crate) mod authorise;
pub(crate) mod decisions;
mod details;
mod endpoints;
pub(crate) mod handler_limits;
mod import;
mod observe;
mod provider_checks;
pub(crate) mod relocation;
mod review;
pub(crate) mod scopes;
pub(crate) mod target_replacement;

pub use decisions::check_decisions;
pub use details::{ChangeDetails, PropertyChange};
