//! Converts the reviews of releases 0.2.0 and 0.3.0.

use formwork_core_model::Json;
use formwork_deploy::approval::ReviewRecord;
use formwork_store_core::backend::{StoreResult, Tables};
use formwork_store_core::{ReviewStatus, StoredObject};
use serde_json::json;

const OUTDATED: &str =
    "An earlier release of Formwork did not record all that its approval must cover. Submit the plan again.";

/// The document of a review in its present shape. An open review that cannot be checked fully is outdated.
pub(super) fn converted(tables: &mut dyn Tables, review: &StoredObject) -> StoreResult<Json> {
    let mut doc = review.doc.clone();
    let Ok(status) = ReviewStatus::read(review) else { return Ok(doc) };
    // Release 0.2.0 stored its one approval only as the decision.
    let has_approvals = doc["approvals"].as_array().is_some_and(|approvals| !approvals.is_empty());
    if !has_approvals && status != ReviewStatus::Rejected && !doc["decision"].is_null() {
        doc["approvals"] = json!([doc["decision"]]);
    }
    if doc["parts"].is_null() {
        doc["parts"] = json!({});
    }
    let request_id = ReviewRecord::request_id(&review.id);
    let is_incomplete = |request: StoredObject| {
        request.doc.get("object_marks").is_none() || request.doc.get("coverage").is_none()
    };
    if status.is_open() && tables.object(&request_id)?.is_some_and(is_incomplete) {
        doc["status"] = json!(ReviewStatus::Outdated);
        doc["reason"] = json!(OUTDATED);
        // A closed review keeps no secrets.
        tables.delete_object(&request_id)?;
    }
    Ok(doc)
}
