//! The record of a stack's *stranded* rows. A row is stranded if a request that did not plan it has recorded a new
//! place for its target, so that its object may not be there. Stranded rows are always read, until an apply has planned
//! them.
//!
//! Requests for other stacks write it too, and losing an entry would hide a missing object. So it is apart from the
//! record of reads, and each write checks its version.

use crate::assess::prepared::PreparedPlan;
use crate::locate::places::Places;
use crate::locate::scopes::is_target_named;
use crate::stages::Starter;
use formwork_core_model::{OperationKind, RowId, StackId, is_target_stack};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::to_replace;
use formwork_store_core::{ObjectWrite, Original, Reader, Record};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// The record of one stack or formation. Most have none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct StrandedRows {
    pub(super) rows: BTreeSet<RowId>,
}

impl Record for StrandedRows {
    const TYPE: &'static str = "stranded_rows";
    const REMEDY: &'static str = "apply the stack with `--refresh all`";
}

fn record_id(stack: &StackId) -> String {
    format!("stranded_{stack}")
}

/// The write that deletes a stack's record, with the stack.
pub fn deletion(stack: &StackId) -> ObjectWrite {
    ObjectWrite::Delete { id: record_id(stack) }
}

impl StrandedRows {
    /// Reads a stack's record, with its stored version. A missing or damaged one counts as empty.
    pub(super) async fn of(
        reader: &dyn Reader,
        stack: &StackId,
    ) -> Result<(Self, Option<Original>), ControlError> {
        let (record, original) = to_replace::<Self>(reader.object(&record_id(stack)).await?);
        Ok((record.unwrap_or_default(), original))
    }
}

/// The existing rows that a plan has planned. A destroy reads nothing, and so vouches for none.
fn planned_rows(prepared: &PreparedPlan) -> HashSet<&RowId> {
    if prepared.plan.kind == OperationKind::Delete {
        return HashSet::new();
    }
    prepared.plan.steps.iter().filter_map(|step| step.row.existing()).collect()
}

impl Starter {
    /// The writes that add the rows which a plan strands, and remove those that it has planned.
    pub(crate) async fn stranded_writes(
        &self,
        prepared: &PreparedPlan,
        places: &Places,
    ) -> Result<Vec<ObjectWrite>, ControlError> {
        let plan = &*prepared.plan;
        let mut added = self.rows_left_behind(prepared, places).await?;
        for stack in plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
            added.entry(stack.id.clone()).or_default();
        }
        let mut writes = Vec::new();
        for (stack, rows) in added {
            let (stored, original) = StrandedRows::of(&*self.reader, &stack).await?;
            let mut record = stored.clone();
            if !record.rows.is_empty() && prepared.state_edit.is_none() {
                let planned = planned_rows(prepared);
                record.rows.retain(|row| !planned.contains(row));
            }
            record.rows.extend(rows);
            if record != stored {
                writes.push(record.write(&record_id(&stack), Some(&plan.project), original.as_ref()));
            }
        }
        Ok(writes)
    }

    /// The rows of all stacks at the targets that a plan gives a place, apart from those that it has planned.
    async fn rows_left_behind(
        &self,
        prepared: &PreparedPlan,
        places: &Places,
    ) -> Result<BTreeMap<StackId, Vec<RowId>>, ControlError> {
        let mut left: BTreeMap<StackId, Vec<RowId>> = BTreeMap::new();
        for name in places.found.keys() {
            if !places.is_unconfirmed(name) {
                continue;
            }
            let Some(target) = prepared.rows.iter().find(|row| is_target_named(row, name)) else { continue };
            let planned = planned_rows(prepared);
            for row in self.locator.resources_at(&prepared.plan.project, target).await? {
                if !planned.contains(&row.id) {
                    left.entry(row.stack).or_default().push(row.id);
                }
            }
        }
        Ok(left)
    }
}
