//! Work that an agent does on a schedule: sync, discovery, target health, reaping and stack policies.

mod discovery;
mod health;
mod job_leases;
mod policy_schedule;
mod reap;
mod stack_policies;
mod sync;
mod sync_schedule;
mod target_records;

pub use discovery::{DiscoveryReport, DiscoveryTimers, FoundResource};
pub use health::{HealthState, TargetHealth};
pub use policy_schedule::PolicyTimers;
pub use reap::ReapReport;
pub use stack_policies::PolicyAction;
pub use sync::{SkipScope, SkippedObjects, Synchronize, Synchronized};
pub use sync_schedule::{Cadence, SyncTimers};
pub(crate) use target_records::target_records;
