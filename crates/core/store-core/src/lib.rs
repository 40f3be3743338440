//! The interface to stored state: the ledger, journals, events, the audit log, and the objects of in-process types.
//!
//! This crate has the [`Store`] and [`Reader`] traits, the rules that every store follows, and [`MemStore`], which
//! tests and the simulator use. The `contract` feature adds the test suite that every store must pass. The SQLite
//! and PostgreSQL stores are in `formwork-store`. An object with a fixed shape is read and written as a [`Record`].
//!
//! **Architecture invariant:** this crate has no database driver and no rule of planning or execution. It stores
//! what it is given, checks fences, revisions and unique keys, and never interprets a journal entry.

mod api;
pub mod backend;
mod clock;
#[cfg(feature = "contract")]
pub mod contract;
mod deletion_rules;
mod domain;
mod error;
mod history;
mod instance;
mod locks;
mod mem;
mod reader;
mod record;
mod restored;
mod rules;

pub use api::{
    AuditRecord, Begin, Begun, Claim, Finish, LeaseGuard, LeaseHolder, ObservationWrite, OwnedObject,
    RowSlot, SavedPlan, Store, TakenOver, Unit,
};
pub use clock::{Clock, ManualClock, SystemClock};
pub use deletion_rules::{DeletionRules, InUse, KeptByHistory, PrunableType};
pub use domain::{DomainJob, DomainTx, Link, NewObject, ObjectChange, ObjectWrite, StoredObject, UniqueKey};
pub use error::{DomainError, DomainFailure, Referrer, StoreError, Unavailable};
pub use history::{FoundEntry, HistoryEntry, HistoryKey};
pub use instance::InstanceRecord;
pub use locks::{Lock, Locks, TargetAccess};
pub use mem::{Durability, Fault, MemOptions, MemStore};
pub use reader::{ListQuery, OpenOperation, Page, Reader};
pub use record::{Original, Record, StoredRecord, UnreadableRecord, encode_over};
pub use restored::{RestoreRecord, RestoreStage, is_restored, mark_restored};
