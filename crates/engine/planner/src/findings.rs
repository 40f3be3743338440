//! The coded facts that plugins have reported about the resources of a plan.

use formwork_core_model::group::CodeChange;
use formwork_core_model::{FindingCode, RowRef, Step};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The findings in the answers that a plan relies on. Their warnings may be merged or left out, but these are complete.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PluginFindings {
    rows: BTreeMap<FindingCode, BTreeSet<RowRef>>,
    code_changes: BTreeMap<RowRef, Arc<CodeChange>>,
}

impl PluginFindings {
    pub(crate) fn add(&mut self, code: FindingCode, row: RowRef) {
        self.rows.entry(code).or_default().insert(row);
    }

    pub(crate) fn add_code_change(&mut self, row: RowRef, change: Arc<CodeChange>) {
        self.code_changes.insert(row, change);
    }

    /// The applied and the declared code of a step's root module, if its plugin knows both.
    pub fn code_change(&self, step: &Step) -> Option<&CodeChange> {
        self.code_changes.get(&step.row).map(Arc::as_ref)
    }

    /// Whether the resource of a step has a finding with this code.
    pub fn has(&self, step: &Step, code: FindingCode) -> bool {
        self.rows.get(&code).is_some_and(|rows| rows.contains(&step.row))
    }
}
