//! The inputs for creating an operation, and the records that its start stores.

use crate::Limits;
use formwork_core_model::{
    ActorId, Event, InstanceKey, JournalEntry, OperationId, Plan, PlanHash, Row, RowId, StepId,
};
use std::sync::Arc;

/// The inputs for creating an operation.
#[derive(Clone, Debug)]
pub struct OperationSpec {
    /// Its id.
    pub id: OperationId,
    /// The plan that it executes.
    pub plan: Arc<Plan>,
    /// All rows of the plan's stacks, and the rows of other stacks that its steps refer to. For
    /// [`Operation::replay`](crate::Operation::replay), pass the store's current rows, which include the
    /// journal's effects.
    pub rows: Vec<Row>,
    /// The actor who requested it.
    pub actor: ActorId,
    /// The seed for back-off jitter. Replay takes it from the journal.
    pub seed: u64,
    /// The ids of the plan's new rows: the n-th is `RowRef::New(n)`'s. Replay takes them from the
    /// journal.
    pub minted: Vec<RowId>,
    /// The key for tokens and digests.
    pub key: InstanceKey,
    /// Its limits.
    pub limits: Limits,
}

/// The records that the store's `begin` saves for an operation.
#[derive(Clone, Debug)]
pub struct Opening {
    /// The first entry.
    pub started: JournalEntry,
    /// The rows of resources that do not exist yet.
    pub new_rows: Vec<Row>,
    /// The first events: one per stack.
    pub events: Vec<Event>,
}

/// The reason why a journal cannot be replayed on this plan.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// The journal is empty, or its first entry is not `started`.
    #[error("the journal does not begin with `started`")]
    NotStarted,
    /// An entry has a newer format version.
    #[error("entry {sequence} has version {found}, which is newer than this Formwork supports")]
    Version {
        /// The entry's number.
        sequence: u64,
        /// Its version.
        found: u16,
    },
    /// An entry belongs to another operation.
    #[error("entry {sequence} belongs to `{found}`")]
    OtherOperation {
        /// The entry's number.
        sequence: u64,
        /// Its operation.
        found: OperationId,
    },
    /// An entry is missing.
    #[error("found entry {found} where entry {expected} was expected")]
    Gap {
        /// The expected number.
        expected: u64,
        /// The actual number.
        found: u64,
    },
    /// The journal was started with another plan.
    #[error("the journal was started with plan {found}, not {expected}")]
    OtherPlan {
        /// The hash of the given plan.
        expected: PlanHash,
        /// The hash in the journal.
        found: PlanHash,
    },
    /// An entry is about a step that the plan does not have.
    #[error("entry {sequence} refers to {step}, which is not in the plan")]
    NoSuchStep {
        /// The entry's number.
        sequence: u64,
        /// The step.
        step: StepId,
    },
    /// An entry cannot follow those before it.
    #[error("entry {sequence} does not follow from those before it")]
    OutOfOrder {
        /// The entry's number.
        sequence: u64,
    },
}
