//! The integration tests of this crate, linked as one program.

mod cancel;
mod common;
mod concurrency;
mod discover;
mod faults;
mod operations;
mod sigkill;
mod slow_recovery;
mod targets;
