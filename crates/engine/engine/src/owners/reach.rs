//! Limits what a search does with the stacks outside its plan: which of them it connects to, and which it names.
//!
//! The search is the one for other resources that manage an object which a plan creates or deletes.

use super::OwnerSearch;
use formwork_core_model::{OperationId, Row, StackId};
use formwork_store_core::StoreError;
use std::collections::BTreeSet;
use tokio::sync::OnceCell;

/// The name shown for a resource outside an operation's stacks. Anyone who may see those stacks may read the operation's
/// events, so these must not name other stacks' resources.
pub(crate) const OUTSIDER: &str = "a resource of another stack";

/// The stacks outside a plan whose targets a search may connect to. Of the others it uses only the stored records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reach {
    /// All stacks of the plan's project.
    Project,
    /// Only these.
    Stacks(BTreeSet<StackId>),
}

impl Reach {
    /// Whether it includes a stack of the project.
    pub fn includes(&self, stack: &StackId) -> bool {
        match self {
            Self::Project => true,
            Self::Stacks(stacks) => stacks.contains(stack),
        }
    }
}

/// The recipient of a search's results.
pub(crate) enum Asker {
    /// The caller of a plan.
    Plan(Reach),
    /// An operation, which stores them in its events. Its reach is read when it is first needed.
    Run(OperationId, OnceCell<Reach>),
}

impl Asker {
    pub(crate) fn run(operation: OperationId) -> Self {
        Self::Run(operation, OnceCell::new())
    }
}

impl OwnerSearch {
    /// Whether the search may connect to the target of a row of its project.
    pub(super) async fn reaches(&self, row: &Row) -> Result<bool, StoreError> {
        if self.is_planned(row) {
            return Ok(true);
        }
        let reach = match &self.asker {
            Asker::Plan(reach) => reach,
            Asker::Run(operation, reach) => {
                reach.get_or_try_init(|| self.shared.hooks.reach(operation)).await?
            }
        };
        Ok(reach.includes(&row.stack))
    }

    /// Whether the results may name a row, or repeat what its provider says about it.
    pub(super) fn may_name(&self, row: &Row) -> bool {
        matches!(self.asker, Asker::Plan(_)) || self.is_planned(row)
    }

    /// Whether a row is in one of the plan's stacks.
    pub(super) fn is_planned(&self, row: &Row) -> bool {
        self.plan.stacks.iter().any(|stack| stack.id == row.stack)
    }
}
