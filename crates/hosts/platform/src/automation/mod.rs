//! The events that writes cause, and the queue of the work that follows from them. The types build on it, and
//! `work` offers it to other crates.

pub mod approvals;
pub(crate) mod audit_cursor;
pub(crate) mod events;
pub(crate) mod firings;
pub(crate) mod lifecycle;
pub(crate) mod names;
pub mod queue;
pub mod runs;
pub(crate) mod schedule;
pub(crate) mod subscriber;
