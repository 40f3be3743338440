//! The record of a stack's rows that need a refresh. A row needs one if a request that did not plan it has recorded a new
//! place for its target, so that its object may not be there. Such rows are always read, until an apply has planned
//! them.
//!
//! Requests for other stacks write it too, and losing an entry would hide a missing object. So it is apart from the
//! record of reads, and each write checks its version.

use formwork_core_model::{RowId, StackId};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::to_replace;
use formwork_store_core::{ObjectWrite, Original, Reader, Record};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The record of one stack or formation. Most have none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct RowsToRefresh {
    pub(crate) rows: BTreeSet<RowId>,
}

impl Record for RowsToRefresh {
    const TYPE: &'static str = "stranded_rows";
    const REMEDY: &'static str = "apply the stack with `--refresh all`";
}

pub(crate) fn record_id(stack: &StackId) -> String {
    format!("stranded_{stack}")
}

/// The write that deletes a stack's record, with the stack.
pub fn deletion(stack: &StackId) -> ObjectWrite {
    ObjectWrite::Delete { id: record_id(stack) }
}

impl RowsToRefresh {
    /// Reads a stack's record, with its stored version. A missing or damaged one counts as empty.
    pub(crate) async fn for_stack(
        reader: &dyn Reader,
        stack: &StackId,
    ) -> Result<(Self, Option<Original>), ControlError> {
        let (record, original) = to_replace::<Self>(reader.object(&record_id(stack)).await?);
        Ok((record.unwrap_or_default(), original))
    }
}
