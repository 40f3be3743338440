//! The interface for adding a database.
//!
//! A database implements [`Tables`], [`Backend`] and [`Snapshots`]. It then gets [`Store`](crate::Store) and
//! [`Reader`](crate::Reader), with all their rules, from this crate. Code that only uses a store does not need this
//! module.

mod snapshots;
mod tables;
mod writer;

pub use crate::rules::{domain_tx, objects_of};
pub use snapshots::Snapshots;
pub use tables::{
    DUMPED, IndexTables, Lease, LeaseTables, ObjectTables, OperationTables, RecordTables, Rehearsal, RowHead,
    RowPlacement, RowTables, StoreResult, Tables, is_going,
};
pub use writer::{Backend, Write};
