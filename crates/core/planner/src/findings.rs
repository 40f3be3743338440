//! The coded facts that plugins have reported about the resources of a plan.

use formwork_core_model::{FindingCode, RowRef, Step};
use std::collections::{BTreeMap, BTreeSet};

/// The findings in the answers that a plan relies on. Their warnings may be merged or left out, but these are complete.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PluginFindings(BTreeMap<FindingCode, BTreeSet<RowRef>>);

impl PluginFindings {
    pub(crate) fn add(&mut self, code: FindingCode, row: RowRef) {
        self.0.entry(code).or_default().insert(row);
    }

    /// Whether the resource of a step has a finding with this code.
    pub fn has(&self, step: &Step, code: FindingCode) -> bool {
        self.0.get(&code).is_some_and(|rows| rows.contains(&step.row))
    }
}
