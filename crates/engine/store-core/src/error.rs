//! The errors of a store.

use crate::UnreadableRecord;
use formwork_core_model::{Label, NativeId, OperationId, RowId, StackId};

/// A failure of the store.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The guard's leases are no longer held: another process took over, or they ran out.
    #[error("the lease of operation `{operation}` is no longer held")]
    LeaseLost {
        /// The operation.
        operation: OperationId,
    },
    /// The store can't be reached or written; whether the write is durable is not known.
    #[error("the store failed while {doing}")]
    Fault {
        /// The action that failed.
        doing: &'static str,
        /// Why.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A record can't be read: it is of a newer version, or damaged. The rest is not affected.
    #[error("the record `{record}` can't be read: {reason}")]
    Unreadable {
        /// Which record.
        record: String,
        /// Why.
        reason: String,
    },
    /// The store was written by a newer version of this program.
    #[error("the store has format {found}, but this Formwork supports only formats up to {known}")]
    Newer {
        /// The store's format.
        found: u32,
        /// The newest this program knows.
        known: u32,
    },
    /// The store was written before the first release.
    #[error("the store has format {found}, which no release of Formwork wrote")]
    Unreleased {
        /// The store's format.
        found: u32,
    },
    /// The store has an older format, or its migration is not finished.
    #[error("the store is not migrated to the format of this Formwork")]
    Unmigrated,
    /// A unit does not continue its operation's journal.
    #[error("operation `{operation}` is at journal entry {expected}, the unit begins with {found}")]
    OutOfSequence {
        /// The operation.
        operation: OperationId,
        /// The entry that is due.
        expected: u64,
        /// The unit's first.
        found: u64,
    },
    /// A row that is about to be deleted is referred to from other stacks.
    #[error("`{row}` is still referred to by {}", listed(by))]
    Referenced {
        /// The row.
        row: RowId,
        /// Rows that refer to it, by stack and label; of very many, the first.
        by: Vec<Referrer>,
    },
    /// An object that is being imported already belongs to another row.
    #[error("another resource manages the object `{native_id}`")]
    Owned {
        /// The row that was to have it.
        row: RowId,
        /// The object.
        native_id: NativeId,
    },
    /// An object that belongs to a unit could not be written.
    #[error(transparent)]
    Object(#[from] DomainError),
}

impl StoreError {
    /// Whether the database can't be reached just now, so that the same request may succeed later.
    pub fn is_unavailable(&self) -> bool {
        Unavailable::caused(self)
    }
}

/// Marks the cause of a [`StoreError::Fault`] as passing: the database is restarting, unreachable or blocked.
#[derive(Debug, thiserror::Error)]
#[error("the database is unavailable")]
pub struct Unavailable(#[source] pub Box<dyn std::error::Error + Send + Sync>);

impl Unavailable {
    /// Whether this is among the causes of an error.
    pub fn caused(error: &(dyn std::error::Error + 'static)) -> bool {
        std::iter::successors(Some(error), |&error| error.source()).any(<dyn std::error::Error>::is::<Self>)
    }
}

/// The cause of a [`StoreError::Fault`] in words that any caller may see, and that need no other cause beside them.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Obstacle {
    /// What failed, and the remedy if there is one.
    pub message: String,
    /// Whether the process's credentials for the store were refused.
    pub is_denied: bool,
}

impl Obstacle {
    /// A writer has given up waiting for another one.
    pub fn locked() -> Self {
        let message = "another process holds the lock of the database";
        Self { message: message.to_owned(), is_denied: false }
    }

    /// The one among the causes of an error, if there is one.
    pub fn behind<'e>(error: &'e (dyn std::error::Error + 'static)) -> Option<&'e Self> {
        std::iter::successors(Some(error), |&error| error.source()).find_map(|error| error.downcast_ref())
    }
}

/// A row of another stack that refers to a row.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Referrer {
    /// Its stack.
    pub stack: StackId,
    /// Its label.
    pub label: Label,
    /// The row.
    pub row: RowId,
}

fn listed(by: &[Referrer]) -> String {
    let listed: Vec<_> =
        by.iter().map(|from| format!("`{}` of stack `{}`", from.label, from.stack)).collect();
    listed.join(", ")
}

/// The error of a job over objects. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum DomainError {
    /// There is no such object.
    #[error("`{id}` does not exist")]
    NotFound {
        /// Its id.
        id: String,
    },
    /// The object changed since it was read.
    #[error("`{id}` is at version {found}, expected {expected}")]
    VersionConflict {
        /// Its id.
        id: String,
        /// The version that was expected.
        expected: u64,
        /// The version it has.
        found: u64,
    },
    /// A unique key is taken.
    #[error("`{key}` `{value}` is taken by `{by}`")]
    KeyTaken {
        /// The key.
        key: String,
        /// The value.
        value: String,
        /// The id of the object that has it.
        by: String,
    },
    /// The job itself rejected the request.
    #[error("{message}")]
    Refused {
        /// The wire code (`AGENT_NOT_FOUND`).
        code: String,
        /// The message for the user.
        message: String,
        /// Facts.
        meta: Option<formwork_core_model::Json>,
    },
    /// A record cannot be decoded.
    #[error(transparent)]
    Unreadable(#[from] UnreadableRecord),
    /// The store failed.
    #[error("the store failed in a transaction on objects")]
    Fault(#[source] Box<dyn std::error::Error + Send + Sync>),
}

/// The error of [`Store::domain`](crate::Store::domain).
#[derive(Debug, thiserror::Error)]
pub enum DomainFailure {
    /// The job failed; nothing was changed.
    #[error(transparent)]
    Job(#[from] DomainError),
    /// The fence is stale; nothing was changed.
    #[error("the fence of stack `{stack}` is no longer the newest")]
    Fenced {
        /// The stack.
        stack: StackId,
    },
    /// Whether the job's changes are durable is not known. With a token the call can be repeated.
    #[error(transparent)]
    Store(#[from] StoreError),
}
