//! The logical ids that a formation's resources had before they were renamed.
//!
//! A rename is not rolled back, and an older template cannot name a newer id as its `alias`. Without this memory,
//! deploying the stored template after a failed deploy, or an earlier revision, would delete a renamed resource's
//! object and create another.
//!
//! A *logical id* is a resource's name in the template.

use formwork_core_model::{Action, Desired, Label, Row, RowId, RowRef};
use formwork_engine::Ending;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The most ids that a formation remembers.
const MAX_IDS: usize = 10_000;

/// The row that last had each logical id.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FormerIds(BTreeMap<Label, RowId>);

impl FormerIds {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The row that last had a logical id.
    pub(crate) fn row_of(&self, label: &str) -> Option<&RowId> {
        self.0.get(&Label::from(label))
    }

    /// Adds an operation's renames, and forgets the rows that it deleted or that have their old id again.
    pub fn update(&mut self, ending: &Ending<'_>) {
        for step in &ending.plan.steps {
            if let (Action::Rename { from }, RowRef::Existing(row)) = (&step.action, &step.row)
                && self.0.len() < MAX_IDS
            {
                self.0.insert(from.clone(), row.clone());
            }
        }
        self.0.retain(|label, id| {
            (ending.rows)(&RowRef::Existing(id.clone()))
                .is_none_or(|row| row.is_live() && row.label != *label)
        });
    }

    /// Gives each resource that is declared under a former id the current id of its row as an alias, unless the
    /// template claims that row otherwise. The planner ignores the alias of a resource that has a row of its own.
    pub(crate) fn add_aliases(&self, desired: &mut Desired, rows: &[Row]) {
        if self.is_empty() {
            return;
        }
        let current: BTreeMap<&RowId, &Label> =
            rows.iter().filter(|row| row.is_live()).map(|row| (&row.id, &row.label)).collect();
        for stack in &mut desired.stacks {
            let names = stack
                .resources
                .iter()
                .flat_map(|resource| std::iter::once(&resource.label).chain(&resource.alias));
            let claimed: BTreeSet<Label> = names.cloned().collect();
            for resource in &mut stack.resources {
                // The alias of an older revision may be a former id too.
                let found = (std::iter::once(&resource.label).chain(&resource.alias))
                    .find_map(|label| current.get(self.0.get(label)?).copied());
                let is_free = |label: &&Label| !claimed.contains(*label);
                let has_own =
                    || resource.alias.as_ref().is_some_and(|own| current.values().any(|label| *label == own));
                if let Some(label) = found.filter(is_free)
                    && !has_own()
                {
                    resource.alias = Some(label.clone());
                }
            }
        }
    }
}
