//! Formae: infrastructure that typed code declares, over as many stacks as it names.
//!
//! A forma's stacks are records of their own, made with their first resource and gone with their last. Its targets
//! belong to the project: they are rows of one stack, which every other may refer to.

mod address;
pub(crate) mod api_versions;
pub(crate) mod apply;
pub(crate) mod cascade;
pub(crate) mod destroy;
pub(crate) mod drift;
pub(crate) mod from_rows;
mod moves;
pub(crate) mod origin;
pub(crate) mod outputs;
mod patch;
pub(crate) mod plan;
mod plan_file;
pub(crate) mod policies;
mod safeguards;
mod secret_settings;
mod selection;
pub(crate) mod settings;
pub(crate) mod stacks;
pub(crate) mod start;
pub(crate) mod state;
pub(crate) mod targets;
mod validate;

/// Stacks, as resource names spell their type.
pub(crate) const SRN_TYPE: &str = "stack";

pub(crate) use apply::APPLY;
pub use apply::{AppliedForma, ApplyForma};
pub(crate) use destroy::DESTROY;
pub use destroy::{DestroyForma, DestroySelector};
pub use drift::StackDrift;
pub use origin::Origin;
use plan::PLAN;
pub use plan::PlannedForma;
pub(crate) use plan::stack_request;
pub use plan_file::ApplyPlanFile;
pub(crate) use stacks::{STACK, emptied};
pub(crate) use targets::target_records;
