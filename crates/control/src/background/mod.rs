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

pub use discovery::{Discovery, DiscoveryReport, DiscoveryTimers, FoundResource};
pub(crate) use health::HealthMonitor;
pub use health::{HealthState, TargetHealth};
pub use job_leases::JobLeases;
pub use policy_schedule::PolicyTimers;
pub use reap::{ReapReport, Reaper};
pub(crate) use stack_policies::Redeclarer;
pub use stack_policies::{PolicyAction, StackPolicies};
pub(crate) use sync::WatchedStacks;
pub use sync::{SkipScope, SkippedObjects, Syncer, Synchronize, Synchronized};
pub use sync_schedule::{Cadence, SyncTimers};
pub(crate) use target_records::target_records;
