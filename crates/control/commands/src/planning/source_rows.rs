//! Notices that a row has changed since a declaration was rebuilt from it.
//!
//! Planning loads the rows several times, and the engine compares only the last of them with the store. A declaration
//! from an earlier load would undo the operation that came between.

use formwork_core_model::{Row, RowId, StackId};
use formwork_deploy::shared::outdated::outdated;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// The rows from which a desired state was worked out.
#[derive(Debug, Default)]
pub struct SourceRows {
    revisions: BTreeMap<RowId, u64>,
    /// The stacks of which a new row counts as a change too, since the plan would delete it.
    whole_stacks: BTreeSet<StackId>,
}

impl SourceRows {
    /// Adds rows. One that is known keeps its first revision.
    pub fn add<'r>(&mut self, rows: impl IntoIterator<Item = &'r Row>) {
        for row in rows {
            self.revisions.entry(row.id.clone()).or_insert(row.revision);
        }
    }

    /// Adds all rows of a stack that is reconciled.
    pub(crate) fn add_whole_stack(&mut self, stack: &StackId, rows: &[Row]) {
        self.whole_stacks.insert(stack.clone());
        self.add(rows);
    }

    /// Compares them with the `loaded` rows of the desired stacks.
    ///
    /// # Errors
    /// `PLAN_OUTDATED`.
    pub(super) fn check_unchanged(&self, loaded: &[Row]) -> Result<(), ControlError> {
        let is_source =
            |row: &&Row| self.revisions.contains_key(&row.id) || self.whole_stacks.contains(&row.stack);
        let now: BTreeMap<RowId, u64> =
            loaded.iter().filter(is_source).map(|row| (row.id.clone(), row.revision)).collect();
        if now == self.revisions { Ok(()) } else { Err(outdated("A stack")) }
    }
}
