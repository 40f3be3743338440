//! Turns a plan and its observations into the changes that users see.

mod changed_parts;
pub mod changes;
pub(crate) mod contents;
pub mod details;

use formwork_services::services::Services;
use std::sync::Arc;

/// Turns a plan and its observations into the changes that users see. It does no I/O.
pub struct Describer {
    pub(crate) services: Arc<Services>,
}
