//! The operations of releases that wrote no history entries. Their plans are read instead.

use super::History;
use formwork_core_model::{OperationRecord, ProjectId, Row, RowRef, Step};
use formwork_services::error::ControlError;
use formwork_store_core::HistoryKey;

/// The number of operations that one query reads.
const BATCH: usize = 100;

/// An operation that set out to change a row.
pub(super) struct UnindexedChange {
    pub(super) number: u64,
    pub(super) record: OperationRecord,
    /// Its steps for the row.
    pub(super) steps: Vec<Step>,
}

impl History {
    /// Up to `most` such operations on any of the rows, newest first.
    pub(super) async fn unindexed_changes(
        &self,
        project: &ProjectId,
        rows: &[Row],
        mut before: Option<u64>,
        most: usize,
    ) -> Result<Vec<UnindexedChange>, ControlError> {
        let is_step_of = |step: &Step, row: &Row| match &step.row {
            RowRef::Existing(id) => *id == row.id,
            RowRef::New(_) => {
                (&step.stack, &step.type_name, &step.label) == (&row.stack, &row.type_name, &row.label)
            }
        };
        let key = HistoryKey::of_unindexed(project);
        let mut found = Vec::new();
        loop {
            let batch = self.services.reader.history(&key, before, BATCH).await?;
            let Some(last) = batch.last() else { return Ok(found) };
            before = Some(last.number);
            for entry in batch {
                let shares_stack =
                    |record: &OperationRecord| rows.iter().any(|row| record.stacks.contains(&row.stack));
                let Some(record) = entry.operation.ok().filter(shares_stack) else { continue };
                let Some(plan) = self.services.reader.plan(&record.id).await? else { continue };
                let own = plan
                    .steps
                    .iter()
                    .filter(|step| step.changes_state() && rows.iter().any(|row| is_step_of(step, row)));
                let steps: Vec<Step> = own.cloned().collect();
                if !steps.is_empty() {
                    found.push(UnindexedChange { number: entry.number, record, steps });
                }
                if found.len() == most {
                    return Ok(found);
                }
            }
        }
    }
}
