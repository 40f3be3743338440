//! The stores in SQLite, PostgreSQL and a bucket.
//!
//! All get their rules from `formwork-store-core`, which this crate re-exports, and pass its contract suite. Code
//! that only uses a [`Store`] depends on that crate instead, and so does not build the database drivers.
//!
//! # Terms
//!
//! - A *format* is a version of the store's schema.

mod bucket;
mod generation;
mod postgres;
mod sql;
mod sqlite;

pub use bucket::{Bucket, BucketOptions, BucketStore, Download};
pub use formwork_store_core::*;
pub use generation::Incomplete;
pub use postgres::{Postgres, PostgresStore};
pub use sql::{SqlStore, admin};
pub use sqlite::{Sqlite, SqliteOptions, SqliteStore};
