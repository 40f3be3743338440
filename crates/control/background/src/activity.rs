//! Tells a long-running job whether rows may have changed since it read them. Only operations change rows.

use formwork_core_model::{OperationId, ProjectId, StackId};
use formwork_store_core::{Reader, StoreError};
use std::collections::BTreeSet;

/// The most operations whose stacks are named singly.
const MAX_OPERATIONS: usize = 50;

/// The operations of a project at one moment. Two are equal if none has begun or ended between them.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Activity {
    /// The number of the latest one; 0 if there is none.
    pub(crate) latest: u64,
    /// Those that are not finished.
    pub(crate) open: BTreeSet<OperationId>,
}

impl Activity {
    pub(crate) async fn new(reader: &dyn Reader, project: &ProjectId) -> Result<Self, StoreError> {
        let latest =
            reader.latest_operations(project, None, 1).await?.first().map_or(0, |(number, _)| *number);
        let mut open = reader.open_operations().await?;
        // One that cannot be read may be of any project.
        open.retain(|operation| !matches!(&operation.record, Ok(record) if record.project != *project));
        Ok(Self { latest, open: open.into_iter().map(|operation| operation.id).collect() })
    }

    /// The stacks of the operations that were open at this moment or began after it; `None` if they are not known.
    pub(crate) async fn stacks_since(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<Option<Vec<StackId>>, StoreError> {
        let mut latest = reader.latest_operations(project, None, MAX_OPERATIONS).await?;
        latest.retain(|(number, _)| *number > self.latest);
        if latest.len() == MAX_OPERATIONS {
            return Ok(None);
        }
        let mut records: Vec<_> = latest.into_iter().map(|(_, record)| record.ok()).collect();
        for id in &self.open {
            records.push(reader.operation(id).await.ok().flatten());
        }
        let records: Option<Vec<_>> = records.into_iter().collect();
        Ok(records.map(|records| records.into_iter().flat_map(|record| record.stacks).collect()))
    }
}
