//! The rules for an operation that was running when a backup was taken. The original may have continued, so no call
//! is repeated.
//!
//! The steps run in their usual order, but each call counts as sent and unanswered, and a read decides its outcome. So
//! the ledger learns of every step that the original finished after the backup. Nothing is retried or rolled back.

use formwork_core_model::{ErrorCode, Failure, IntentKind};

/// Whether an intent of a step, and not of its undo, deletes an object.
pub(crate) fn deletes(kind: IntentKind) -> bool {
    matches!(kind, IntentKind::Delete | IntentKind::Cleanup)
}

/// The failure of a restored operation that the original had not finished.
pub(crate) fn not_continued() -> Failure {
    Failure::new(
        ErrorCode::Canceled,
        "The operation was running when the backup was taken, and was not continued. Apply again to finish it.",
    )
}
