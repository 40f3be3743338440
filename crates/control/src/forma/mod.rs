//! Formae: infrastructure that typed code declares, over as many stacks as it names.
//!
//! A forma's stacks are records of their own, made with their first resource and gone with their last. Its targets
//! belong to the project: they are rows of one stack, which every other may refer to.

mod acting;
mod address;
mod apply;
mod begin;
mod cadence;
mod declared;
mod destroy;
mod drift;
mod due;
mod extract;
mod found;
mod graph;
mod health;
mod inventory;
mod judged;
mod moves;
mod origin;
pub(crate) mod outputs;
mod patch;
mod policies;
mod reach;
mod ready;
mod reap;
mod safeguards;
mod sealed;
mod secret_settings;
mod selection;
pub(crate) mod settings;
mod speaks;
mod stacks;
pub(crate) mod state;
mod stats;
mod sync;
mod targets;

/// Stacks, as resource names spell their type.
pub(crate) const SRN_TYPE: &str = "stack";

pub use acting::PolicyAction;
pub(crate) use acting::source;
pub(crate) use apply::APPLY;
pub use apply::{AppliedForma, ApplyForma};
pub use cadence::{Cadence, SyncTimers};
pub(crate) use destroy::DESTROY;
pub use destroy::{DestroyForma, Doomed};
pub use drift::StackDrift;
pub use due::PolicyTimers;
pub use extract::{ExtractForma, ExtractFormat, ExtractedForma};
pub(crate) use found::found_id;
pub use found::{DiscoveryTimers, FoundAll, FoundResource};
pub use graph::{FormaEdge, FormaEdgeKind, FormaGraph, FormaNode};
pub use health::{HealthState, TargetHealth};
pub use inventory::{InventoryPolicy, InventoryQuery, InventoryResource, InventoryStack, InventoryTarget};
pub use origin::Origin;
use ready::PLAN;
pub use ready::PlannedForma;
pub(crate) use ready::stack_question;
pub use reap::Reaping;
pub use sealed::ApplyPlanFile;
pub(crate) use stacks::{STACK, emptied};
pub use stats::Stats;
pub use sync::{Place, Synchronize, Synchronized, Unseen};
pub(crate) use targets::target_records;
