//! Running operations: locks, cancels, parallelism, limited keys and unattended runs.

mod cancel_after_crash;
mod debug_log;
mod effects;
mod locks;
mod parallelism;
pub(crate) mod stopped;
mod unattended;
