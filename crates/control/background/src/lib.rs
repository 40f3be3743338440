//! Work that an agent does on a schedule: sync, discovery, target health, reaping, stack policies and rotations.
//! `instance.rs` has the work at its start and its end, such as recovery.
//!
//! The terms that all use cases share are defined in [`formwork_services`].

#![allow(missing_docs, reason = "most public items only serve the other crates of the use cases")]

mod activity;
pub mod discovery;
pub mod discovery_coverage;
mod discovery_inline;
pub mod health;
pub mod instance;
pub mod job_leases;
mod new_drift;
pub mod policy_schedule;
pub mod reap;
pub mod restored;
pub mod rotations;
pub mod stack_policies;
pub mod sync;
pub mod sync_report;
pub mod sync_schedule;
pub mod target_records;
pub mod watched_stacks;
