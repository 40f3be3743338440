//! The rules of a store, written once against [`Tables`](crate::backend::Tables). The memory, SQLite and PostgreSQL
//! backends only store and find records.

mod begin;
mod cancel;
mod commit;
mod digest;
mod domain;
mod lease;
mod objects;
mod plans;
mod rows;

pub(crate) use begin::begin;
pub(crate) use cancel::{cancel_request, request_cancel};
pub(crate) use commit::{commit, compact};
pub(crate) use digest::logical_digest;
pub(crate) use domain::domain;
pub(crate) use lease::{blocker, renew, take_over};
pub use objects::domain_tx;
pub(crate) use plans::save_plan;
pub use rows::objects_of;
pub(crate) use rows::observe;

/// Sorts items, and keeps each once.
fn distinct<T: Ord>(mut items: Vec<T>) -> Vec<T> {
    items.sort_unstable();
    items.dedup();
    items
}
