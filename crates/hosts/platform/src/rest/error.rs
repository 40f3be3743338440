//! Why a REST call was refused.

use crate::failure::JobFailure;
use crate::findings::Refusal;
use formwork_core_model::{ErrorCode, Json};
use formwork_store_core::{DomainError, StoreError, UnreadableRecord};

/// Why a REST call was refused. The HTTP status belongs to the server, which has one table for all
/// wire codes.
#[derive(Debug, thiserror::Error)]
pub enum PlatformError {
    /// The call was refused; nothing was changed.
    #[error("{message}")]
    Wire {
        /// The kind of refusal.
        code: ErrorCode,
        /// A message for people.
        message: String,
        /// Facts (`unknownFields`, `missingFields`, `details`, …).
        meta: Option<Json>,
    },
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl From<Refusal> for PlatformError {
    fn from(refusal: Refusal) -> Self {
        Self::Wire { code: refusal.code, message: refusal.message, meta: refusal.meta }
    }
}

impl From<JobFailure> for PlatformError {
    fn from(failed: JobFailure) -> Self {
        match failed {
            JobFailure::Refused(refusal) | JobFailure::NotFound(refusal) => refusal.into(),
            JobFailure::Store(error) => Self::Store(error),
            JobFailure::Fenced => {
                Refusal::new(ErrorCode::OperationInProgress, "Another operation holds the stack").into()
            }
        }
    }
}

impl From<DomainError> for PlatformError {
    fn from(error: DomainError) -> Self {
        JobFailure::from_failure(error.into(), None).into()
    }
}

impl From<UnreadableRecord> for PlatformError {
    fn from(error: UnreadableRecord) -> Self {
        Self::Store(error.into())
    }
}
