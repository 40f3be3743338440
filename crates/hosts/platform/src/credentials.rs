//! The parts of the platform's objects that authorisation reads: policies and tags.

use crate::document::Document;
use formwork_core_model::Json;
use formwork_store_core::{StoredObject, UnreadableRecord};

const POLICY: &str = "policy";

/// The statements in a policy's object; `None` if it is no policy.
///
/// # Errors
/// The policy is damaged.
pub fn policy_document(object: &StoredObject) -> Result<Option<Json>, UnreadableRecord> {
    if object.type_name != POLICY {
        return Ok(None);
    }
    let document = Document::from_object(object)?.properties.get("document").cloned();
    document.map(Some).ok_or_else(|| UnreadableRecord::at(object, "properties.document"))
}

/// The properties of an object, its secrets left out; null if it is not one of the platform's.
pub fn shown_properties(object: &StoredObject) -> Json {
    Document::from_object(object).map_or_default(|document| document.without_secrets())
}
