//! The interface to stored state: the ledger, journals, events, the audit log, and the objects of in-process types.
//!
//! This crate has the [`Store`] and [`Reader`] traits, the rules that every store follows, and [`MemStore`], which
//! tests and the simulator use. The `contract` feature adds the test suite that every store must pass. The SQLite
//! and PostgreSQL stores are in `formwork-store`. An object with a fixed shape is read and written as a [`Record`].
//!
//! **Architecture invariant:** this crate has no database driver and no rule of planning or execution. It stores
//! what it is given, checks fences, revisions and unique keys, and never interprets a journal entry.
//!
//! # Terms
//!
//! - A *lease* is an operation's lock, which expires unless it is renewed. Its *fence* is a number that rises with each
//!   new holder, so that the writes of an earlier one are rejected.
//! - A *stored object* is a JSON document in the store, such as the record of a stack. It has unique keys, and links to other
//!   objects.
//! - An *in-process type* is a resource type whose objects Formwork keeps in its own store, such as an agent.
//!
//! The terms that many crates share, such as row and slot, are defined in `formwork_core_model`.

mod api;
pub mod backend;
mod clock;
#[cfg(feature = "contract")]
pub mod contract;
mod conversion;
mod deletion_rules;
mod domain;
mod error;
mod history;
mod input_files;
mod instance;
mod locks;
mod mem;
mod reader;
mod record;
mod restored;
mod review;
mod rules;
mod stack_index;
mod target_index;

pub use api::{
    AuditRecord, Begin, Begun, Claim, Finish, LeaseGuard, LeaseHolder, ObservationWrite, OwnedObject,
    RowSlot, SavedPlan, Store, TakenOver, Unit,
};
pub use clock::{Clock, ManualClock, SystemClock};
pub use conversion::{Concealment, Conversion, PastRecord, StoredFacts};
pub use deletion_rules::{DeletionRules, InUse, KeptByHistory, PrunableType};
pub use domain::{DomainJob, DomainTx, Link, NewObject, ObjectChange, ObjectWrite, StoredObject, UniqueKey};
pub use error::{DomainError, DomainFailure, Obstacle, Referrer, StoreError, Unavailable};
pub use history::{FoundEntry, HistoryEntry, HistoryKey};
pub use input_files::{FileVersions, StoredFile};
pub use instance::InstanceRecord;
pub use locks::{Lock, Locks, TargetAccess};
pub use mem::{Durability, Fault, MemOptions, MemStore};
pub use reader::{KeyRange, ListQuery, OpenOperation, Page, Reader};
pub use record::{
    ENCRYPTED_MEMBERS, Original, Record, RecordNames, StoredRecord, UnreadableRecord, encode_over,
};
pub use restored::{RestoreRecord, RestoreStage, is_restored, mark_restored};
pub use review::{OperationEnd, REVIEW_TYPE, ReviewStatus};
pub use stack_index::{STACK_LABEL_KEY, STACK_TYPE, StackFacet, index_links};
pub use target_index::{TargetUse, TypeAtTarget, UseFilter};
