//! Turns a plan and its observations into the changes that users see.

mod changed_parts;
pub mod changes;
pub(crate) mod contents;
pub mod details;

use crate::observe::drift::DriftFinder;
use formwork_services::services::conventions::StackConventions;
use formwork_core_model::InstanceKey;
use formwork_services::types::catalog::TypeCatalog;
use std::sync::Arc;

/// Turns a plan and its observations into the changes that users see. It does no I/O.
pub struct Describer {
    pub(crate) drift: Arc<DriftFinder>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) conventions: &'static dyn StackConventions,
    pub(crate) key: InstanceKey,
}
