//! Lets one step at a time run on each row. The state is volatile, like the schedule.

use formwork_core_model::{RowId, StepId};
use rustc_hash::FxHashMap;

/// The rows that steps are running on. A row has only one intent at a time.
#[derive(Debug, Default)]
pub(crate) struct RowLocks {
    /// The running step of each row.
    busy: FxHashMap<RowId, StepId>,
    /// The steps that wait for each busy row.
    queued: FxHashMap<RowId, Vec<StepId>>,
}

impl RowLocks {
    pub(crate) fn is_locked(&self, row: &RowId) -> bool {
        self.busy.contains_key(row)
    }

    pub(crate) fn lock(&mut self, row: RowId, step: StepId) {
        self.busy.insert(row, step);
    }

    /// Lets a step wait for a row. [`unlock`](Self::unlock) returns it when the wait is over.
    pub(crate) fn wait_for(&mut self, row: RowId, step: StepId) {
        self.queued.entry(row).or_default().push(step);
    }

    /// Frees a row if this step has locked it, and returns the steps that no longer wait.
    pub(crate) fn unlock(&mut self, row: &RowId, step: StepId) -> Vec<StepId> {
        if self.busy.get(row) != Some(&step) {
            return Vec::new();
        }
        self.busy.remove(row);
        self.queued.remove(row).unwrap_or_default()
    }
}
