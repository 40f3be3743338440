//! Documents whose text comes from an uploaded file, for the agent runtime, which extracts the text.

use crate::registry;
use crate::types::document::ingested;
use formwork_core_model::Json;
use formwork_store_core::DomainError;

pub use crate::types::document::ingested::{Ingestion, Status, create, finish};

/// Checks some properties of a document.
pub fn check(properties: &Json) -> Result<(), DomainError> {
    ingested::check(registry::catalog(), properties)
}
