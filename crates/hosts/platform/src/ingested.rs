//! Documents whose text comes from an uploaded file, for the agent runtime, which extracts the text.

use crate::registry;
use crate::types::document::ingested;
use formwork_core_model::{ActorId, InstanceKey, Json};
use formwork_store_core::{DomainError, DomainTx, StoredObject};

pub use crate::types::document::ingested::{Ingestion, Status};

/// Checks some properties of a document.
pub fn check(properties: &Json) -> Result<(), DomainError> {
    ingested::check(registry::catalog(), properties)
}

/// Creates a document without text over a file that has none yet, and moves the file to the document's path.
pub fn create(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    source: &StoredObject,
    properties: Json,
    state: &Ingestion,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    ingested::create(tx, registry::catalog(), key, source, properties, state, actor)
}

/// Gives a document its text, in which a form feed ends a page, and cuts it by `changes`, which are its other
/// new properties. A refusal has written nothing.
pub fn finish(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    document: &StoredObject,
    text: String,
    changes: &Json,
    state: &Ingestion,
) -> Result<StoredObject, DomainError> {
    ingested::finish(tx, registry::catalog(), key, document, text, changes, state)
}

impl Ingestion {
    /// Makes this the state of a document.
    pub fn save(
        &self,
        tx: &mut dyn DomainTx,
        key: &InstanceKey,
        document: &StoredObject,
    ) -> Result<StoredObject, DomainError> {
        self.store(tx, registry::catalog(), key, document)
    }
}
