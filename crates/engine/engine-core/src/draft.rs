//! A batch under construction.

use crate::{Act, Batch};
use formwork_core_model::{Event, JournalEntry, Row, RowId};
use indexmap::{IndexMap, IndexSet};

/// A batch under construction. It lists changed rows by id, and copies each one once at the end.
#[derive(Debug, Default)]
pub(crate) struct Draft {
    pub(crate) entries: Vec<JournalEntry>,
    pub(crate) events: Vec<Event>,
    pub(crate) then: Vec<Act>,
    pub(crate) touched: IndexSet<RowId>,
}

impl Draft {
    /// Completes the batch with a copy of each changed row from `rows`.
    pub(crate) fn into_batch(self, rows: &IndexMap<RowId, Row>) -> Batch {
        let touched = self.touched.iter().filter_map(|id| rows.get(id).cloned());
        Batch::new(self.entries, touched.collect(), self.events, self.then)
    }
}
