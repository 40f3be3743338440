//! The outcome of an applied review. It is read from the operation, so the two cannot disagree.

use crate::Reviews;
use formwork_core_model::{ErrorCode, OperationStatus};
use formwork_deploy::approval::{ReviewDoc, ReviewRecord};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::{OperationEnd, ReviewStatus};

/// The outcome of a review's operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReviewOutcome {
    /// It has not ended.
    Running,
    /// It has made every change.
    Succeeded,
    /// It has failed, perhaps after some of its changes.
    Failed,
    /// Someone has stopped it.
    Cancelled,
}

impl ReviewOutcome {
    /// Its name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }

    /// Derives the outcome from an operation's status and error code.
    fn from_end(end: &OperationEnd) -> Self {
        match end.status {
            OperationStatus::Succeeded => Self::Succeeded,
            status if !status.is_final() => Self::Running,
            _ if end.code.as_deref() == Some(ErrorCode::Canceled.as_str()) => Self::Cancelled,
            _ => Self::Failed,
        }
    }
}

impl Reviews {
    /// The outcome of a review; `None` if it is not applied, or if the end of its operation is not recorded.
    pub(crate) async fn outcome(&self, doc: &ReviewDoc) -> Result<Option<ReviewOutcome>, ControlError> {
        let Some(id) = &doc.operation else {
            // A requirement is lifted in one transaction, without an operation.
            return Ok((doc.status == ReviewStatus::Applied).then_some(ReviewOutcome::Succeeded));
        };
        let end = self.services.reader.operation(id).await?.map(OperationEnd::from);
        Ok(end.as_ref().or(doc.pruned_operation.as_ref()).map(ReviewOutcome::from_end))
    }

    /// Fails unless a review may be applied. The error for an applied one says if its changes were not all made.
    pub(crate) async fn check_applicable(
        &self,
        principal: &Principal,
        record: &ReviewRecord,
    ) -> Result<(), ControlError> {
        let Err(mut error) = record.check_approved() else { return Ok(()) };
        if let Some(lacking) = crate::teams::describe_lacking(principal, record) {
            error.message = format!("{} {lacking}", error.message);
        }
        let Some(outcome) = self.outcome(&record.doc).await? else { return Err(error) };
        if let Some(meta) = &mut error.meta {
            meta["outcome"] = outcome.as_str().into();
        }
        error.message.push_str(match outcome {
            ReviewOutcome::Running => " That apply is still running.",
            ReviewOutcome::Succeeded => "",
            ReviewOutcome::Failed => " That apply failed: submit a new plan.",
            ReviewOutcome::Cancelled => " That apply was canceled: submit a new plan.",
        });
        Err(error)
    }
}
