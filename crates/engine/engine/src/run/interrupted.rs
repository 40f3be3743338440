//! The operations whose process is gone, and the ways to resume them.

use formwork_core_model::{OwnerId, StepId};
use std::collections::BTreeSet;

/// The other processes on the store whose life this one can observe, because they share its data directory.
pub trait Neighbours: std::fmt::Debug + Send + Sync {
    /// Whether the process with this id still runs; `None` if it is not a neighbour.
    fn is_running(&self, owner: &OwnerId) -> Option<bool>;
}

/// How much of an interrupted operation's plan is carried out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resumption {
    /// All of it, and its rollback if one is due.
    Whole,
    /// None of it: the calls that were in flight are settled, and the other steps are left to the next plan.
    Settle {
        /// The steps whose objects its rollback may delete.
        confirmed_undos: BTreeSet<StepId>,
    },
}

impl Resumption {
    /// Settles the calls, and deletes nothing.
    pub const SETTLE: Self = Self::Settle { confirmed_undos: BTreeSet::new() };
}
