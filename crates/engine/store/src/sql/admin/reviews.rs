//! The changes that a restore and pruning make to the records of reviews, which `formwork-deploy` defines.
//!
//! A review is a plan that was submitted for approval.

use crate::sql::SqlTables;
use crate::{ListQuery, StoredObject};
use formwork_core_model::OperationId;
use formwork_store_core::backend::{ObjectTables as _, OperationTables as _, StoreResult};
use formwork_store_core::{OperationEnd, REVIEW_TYPE, ReviewStatus};
use serde::Deserialize;
use serde_json::json;

/// The members of a review that lead to its outcome.
#[derive(Deserialize)]
struct Outcome {
    operation: Option<OperationId>,
    pruned_operation: Option<OperationEnd>,
}

impl Outcome {
    /// Whether it would be lost with its operation.
    fn needs_operation(&self) -> bool {
        self.operation.is_some() && self.pruned_operation.is_none()
    }
}

impl SqlTables<'_> {
    /// Outdates the open reviews of a restored ledger, and returns their number. They may have been rejected or applied
    /// since the backup.
    pub(super) fn outdate_reviews(&mut self) -> StoreResult<usize> {
        let mut count = 0;
        for mut review in self.objects(&ListQuery::of_type(REVIEW_TYPE))?.items {
            if !ReviewStatus::read(&review).is_ok_and(ReviewStatus::is_open) {
                continue;
            }
            review.doc["status"] = json!(ReviewStatus::Outdated);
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
        let reviews = self.objects(&ListQuery::of_type(REVIEW_TYPE))?.items.into_iter();
        let lacks_outcome =
            |review: &StoredObject| review.decode::<Outcome>().is_ok_and(|outcome| outcome.needs_operation());
        Ok(reviews.filter(lacks_outcome).map(|review| review.id).collect())
    }

    /// Copies the end of a review's operation into the review, so that it outlives the operation.
    pub(super) fn keep_review_outcome(&mut self, id: &str) -> StoreResult<()> {
        let Some(mut review) = self.object(id)? else { return Ok(()) };
        let Ok(Outcome { operation: Some(operation), .. }) = review.decode::<Outcome>() else {
            return Ok(());
        };
        // A damaged operation has no outcome to keep, and must not stop the pruning that deletes it.
        let Ok(Some(operation)) = self.operation(&operation) else { return Ok(()) };
        if !operation.status.is_final() {
            return Ok(());
        }
        review.doc["pruned_operation"] = json!(OperationEnd::from(operation));
        self.rewrite_review(review)
    }

    fn rewrite_review(&mut self, mut review: StoredObject) -> StoreResult<()> {
        review.version += 1;
        self.update_object(&review)
    }
}
