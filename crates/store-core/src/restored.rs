//! The mark on an operation that was running when a backup was taken.
//!
//! Such an operation may have gone on after the backup, so the restored copy must not continue it. The mark is the
//! failure of its record, which a running operation otherwise lacks, and so lasts until the operation is closed.

use formwork_model::{Failure, OperationRecord, WireCode};
use serde_json::json;

const MARK: &str = "restored";

/// Marks the record of an unfinished operation as restored from a backup.
pub fn mark_restored(record: &mut OperationRecord) {
    let failure = Failure::new(WireCode::Canceled, "The operation was restored from a backup.");
    record.failure = Some(failure.meta(json!({ MARK: true })));
}

/// Whether an unfinished operation was restored from a backup.
pub fn is_restored(record: &OperationRecord) -> bool {
    let meta = record.failure.as_ref().and_then(|failure| failure.meta.as_ref());
    meta.is_some_and(|meta| meta[MARK] == true)
}
