//! Records the rows that [need a refresh](crate::consult::refresh::needs_refresh) after a plan, and those that it has planned again.

use super::Starter;
use crate::consult::refresh::needs_refresh::{RowsToRefresh, record_id};
use crate::locate::places::Places;
use crate::prepare::PreparedPlan;
use crate::shared::targets::is_target_named;
use formwork_core_model::{OperationKind, RowId, StackId, is_target_stack};
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectWrite, Record};
use std::collections::{BTreeMap, HashSet};

impl Starter {
    /// The writes that add the rows which a plan strands, and remove those that it has planned.
    pub(super) async fn needs_refresh_writes(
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
            let (stored, original) = RowsToRefresh::for_stack(&*self.services.reader, &stack).await?;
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

/// The existing rows that a plan has planned. A destroy reads nothing, and so vouches for none.
fn planned_rows(prepared: &PreparedPlan) -> HashSet<&RowId> {
    if prepared.plan.kind == OperationKind::Delete {
        return HashSet::new();
    }
    prepared.plan.steps.iter().filter_map(|step| step.row.existing()).collect()
}
