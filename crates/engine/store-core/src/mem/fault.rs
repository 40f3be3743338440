//! Faults that tests can inject into the in-memory store.

use crate::{StoreError, Unavailable};

/// A fault, for one write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Fault {
    /// Nothing is stored, and the call fails.
    FailBefore,
    /// The write is durable, but the call fails, so the caller does not know its outcome.
    FailAfter,
    /// As [`FailBefore`](Self::FailBefore), because the database is [`Unavailable`].
    UnavailableBefore,
    /// As [`FailAfter`](Self::FailAfter), because the database is [`Unavailable`].
    UnavailableAfter,
    /// The process dies in the middle of the write. A transaction is atomic, so nothing of it is
    /// there afterwards; until [`MemStore::crash`](crate::MemStore::crash) every call fails.
    Torn,
    /// Another process takes over the leases of the write's stacks just before it.
    LeaseLost,
}

/// The error of a call that an injected fault made fail.
#[derive(Debug, thiserror::Error)]
pub(super) enum Injected {
    #[error("a fault was asked for")]
    Asked,
    #[error("the process that had this store is gone")]
    Gone,
}

impl Injected {
    /// An injected error that says that the database is temporarily unavailable.
    pub(super) fn outage(doing: &'static str) -> StoreError {
        StoreError::Fault { doing, source: Box::new(Unavailable(Box::new(Self::Asked))) }
    }

    pub(super) fn error(self, doing: &'static str) -> StoreError {
        StoreError::Fault { doing, source: Box::new(self) }
    }
}
