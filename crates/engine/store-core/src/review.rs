//! The parts of a review's record that restores, pruning and webhooks read. `formwork-deploy` defines the rest.
//!
//! A review is a plan that was submitted for approval.

use crate::{StoredObject, UnreadableRecord};
use formwork_core_model::{OperationRecord, OperationStatus};
use serde::{Deserialize, Serialize};

/// The object type of reviews.
pub const REVIEW_TYPE: &str = "review";

/// The state of a review.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReviewStatus {
    /// It waits for a decision.
    Pending,
    /// It may be applied.
    Approved,
    /// It will not be applied.
    Rejected,
    /// Its operation has begun.
    Applied,
    /// Its plan no longer fits the state.
    Outdated,
}

impl ReviewStatus {
    /// Decodes only the status of a stored review.
    pub fn read(review: &StoredObject) -> Result<Self, UnreadableRecord> {
        #[derive(Deserialize)]
        struct Document {
            status: ReviewStatus,
        }

        Ok(review.decode::<Document>()?.status)
    }

    /// Its name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Approved => "approved",
            Self::Rejected => "rejected",
            Self::Applied => "applied",
            Self::Outdated => "outdated",
        }
    }

    /// Whether the review can still be approved or applied.
    pub fn is_open(self) -> bool {
        matches!(self, Self::Pending | Self::Approved)
    }
}

/// The state of an operation, with the code of its failure.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OperationEnd {
    /// Its status.
    pub status: OperationStatus,
    /// The code of its failure, if it has failed.
    pub code: Option<String>,
}

impl From<OperationRecord> for OperationEnd {
    fn from(record: OperationRecord) -> Self {
        Self { status: record.reported_status(), code: record.failure.map(|failure| failure.code) }
    }
}
