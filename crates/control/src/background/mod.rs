//! Work that an agent does on a schedule: sync, discovery, target health, reaping and stack policies.

pub(crate) mod discovery;
pub(crate) mod health;
pub(crate) mod policy_schedule;
pub(crate) mod reap;
pub(crate) mod stack_policies;
mod sync;
mod sync_schedule;

pub use discovery::{DiscoveryReport, DiscoveryTimers, FoundResource};
pub use health::{HealthState, TargetHealth};
pub use policy_schedule::PolicyTimers;
pub use reap::ReapReport;
pub use stack_policies::PolicyAction;
pub use sync::{SkipScope, SkippedObjects, Synchronize, Synchronized};
pub use sync_schedule::{Cadence, SyncTimers};
