//! The marks that a restore leaves: on the store, and on each operation that was running when the backup was taken.
//!
//! Such an operation may have gone on after the backup, so the restored copy must not continue it. The mark is the
//! failure of its record, which a running operation otherwise lacks, and so lasts until the operation is closed.

use crate::Record;
use formwork_core_model::{ErrorCode, Failure, OperationRecord, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::json;

const MARK: &str = "restored";

/// The document of the one object that records a store's latest restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreRecord {
    /// When the backup was taken.
    pub taken_at: Timestamp,
    /// When it was restored.
    pub restored_at: Timestamp,
    /// The state of the work that the backup held.
    pub stage: RestoreStage,
}

/// The state of the work that a restored backup held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RestoreStage {
    /// Whoever opens the store must pause it first.
    Unpaused,
    /// Some of it may be paused.
    Paused,
    /// None of it is paused any more.
    Settled,
}

impl RestoreRecord {
    /// The id of the object, which is also its type.
    pub const ID: &str = "restore";
}

impl Record for RestoreRecord {
    const TYPE: &'static str = Self::ID;
}

/// Marks the record of an unfinished operation as restored from a backup.
pub fn mark_restored(record: &mut OperationRecord) {
    let failure = Failure::new(ErrorCode::Canceled, "The operation was restored from a backup.");
    record.failure = Some(failure.meta(json!({ MARK: true })));
}

/// Whether an unfinished operation was restored from a backup.
pub fn is_restored(record: &OperationRecord) -> bool {
    let meta = record.failure.as_ref().and_then(|failure| failure.meta.as_ref());
    meta.is_some_and(|meta| meta[MARK] == true)
}
