//! The stored side of stacks and formations: their records, outputs and policies, and the declarations that rows give.
//! Nothing here plans.

pub mod address;
pub(crate) mod effects;
mod formation_outputs;
pub mod formations;
pub mod from_rows;
pub(crate) mod lookups;
pub(crate) mod misspelt_stacks;
pub mod reaped;
pub mod selection;
pub mod stacks;
pub mod unmanaged;
pub mod upstream;

use formwork_core_model::InstanceKey;
use formwork_engine::Clock;
use formwork_identity::Authenticator;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::Reader;
use std::sync::Arc;

/// Reads the stored side of formae: stacks, rows, policies, outputs and discovered resources.
pub struct FormaStacks {
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) key: InstanceKey,
    /// Finds the current permissions of a policy's author.
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) catalog: Arc<TypeCatalog>,
}

impl FormaStacks {
    pub fn new(services: &Services) -> Self {
        Self {
            reader: services.reader.clone(),
            clock: services.clock.clone(),
            key: services.key.clone(),
            authenticator: services.authenticator.clone(),
            catalog: services.catalog.clone(),
        }
    }
}
