//! Work that an agent does on a schedule: sync, discovery, target health, reaping, stack policies and rotations.

mod discovery;
mod health;
mod job_leases;
mod nested_roots;
mod new_drift;
mod policy_schedule;
mod reap;
mod restored;
mod rotations;
mod stack_policies;
mod sync;
mod sync_report;
mod sync_schedule;
mod target_records;
mod watched_stacks;

pub use discovery::{Discovery, DiscoveryReport, DiscoveryTimers, FoundResource};
pub(crate) use health::HealthMonitor;
pub use health::{HealthState, TargetHealth};
pub use job_leases::JobLeases;
pub use policy_schedule::PolicyTimers;
pub use reap::{ReapReport, Reaper};
pub use restored::{PausedWork, RestoreDecision, RestoredWork, pause_restored};
pub use rotations::{RotationSchedules, RotationTimers};
pub(crate) use stack_policies::Redeclarer;
pub use stack_policies::{PolicyAction, StackPolicies};
pub use sync::{Syncer, Synchronize};
pub use sync_report::{SkipScope, SkippedObjects, Synchronized};
pub use sync_schedule::{Cadence, SyncTimers};
pub(crate) use target_records::target_records;
pub(crate) use watched_stacks::{StackRef, WatchedStacks};
