//! The changes that a restore and pruning make to the records of reviews, which `formwork-control` defines.
//!
//! A *review* is a plan that was submitted for approval.

use crate::sql::SqlTables;
use crate::{ListQuery, StoredObject};
use formwork_core_model::{Json, OperationId};
use formwork_store_core::backend::{ObjectTables as _, OperationTables as _, StoreResult};
use serde_json::json;

const REVIEW: &str = "review";

impl SqlTables<'_> {
    /// Outdates the open reviews of a restored ledger, and returns their number. They may have been rejected or applied
    /// since the backup.
    pub(super) fn outdate_reviews(&mut self) -> StoreResult<usize> {
        let mut count = 0;
        for mut review in self.objects(&ListQuery::of_type(REVIEW))?.items {
            if !matches!(review.doc["status"].as_str(), Some("pending" | "approved")) {
                continue;
            }
            review.doc["status"] = "outdated".into();
            review.doc["reason"] = "The state was restored from a backup. Submit the plan again.".into();
            // A closed review keeps no secrets.
            self.delete_object(&format!("{}_request", review.id))?;
            self.rewrite_review(review)?;
            count += 1;
        }
        Ok(count)
    }

    /// The ids of the reviews whose outcome only their operation has.
    pub(super) fn reviews_without_outcome(&mut self) -> StoreResult<Vec<String>> {
        let reviews = self.objects(&ListQuery::of_type(REVIEW))?.items.into_iter();
        let lacks_outcome = |doc: &Json| doc["operation"].is_string() && doc["pruned_operation"].is_null();
        Ok(reviews.filter(|review| lacks_outcome(&review.doc)).map(|review| review.id).collect())
    }

    /// Copies the end of a review's operation into the review, so that it outlives the operation.
    pub(super) fn keep_review_outcome(&mut self, id: &str) -> StoreResult<()> {
        let Some(mut review) = self.object(id)? else { return Ok(()) };
        let Some(operation) = review.doc["operation"].as_str().map(OperationId::from) else { return Ok(()) };
        // A damaged operation has no outcome to keep, and must not stop the pruning that deletes it.
        let Ok(Some(operation)) = self.operation(&operation) else { return Ok(()) };
        if !operation.status.is_final() {
            return Ok(());
        }
        let code = operation.failure.map(|failure| failure.code);
        review.doc["pruned_operation"] = json!({ "status": operation.status, "code": code });
        self.rewrite_review(review)
    }

    fn rewrite_review(&mut self, mut review: StoredObject) -> StoreResult<()> {
        review.version += 1;
        self.update_object(&review)
    }
}
