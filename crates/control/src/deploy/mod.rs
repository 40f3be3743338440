//! The deploy pipeline. A front end lowers its language to a `Desired` and then uses these steps:
//!
//! | step | file |
//! |---|---|
//! | let providers validate the declarations | `provider_checks.rs` |
//! | detect moves and replaced targets | `relocation.rs`, `target_replacement.rs` |
//! | read the live state and the imports | `observe.rs`, `import.rs` |
//! | plan, with the opinions of providers | `consult.rs` |
//! | complete the planner's output, check the approved hash | `prepared.rs` |
//! | find resources that would be lost with their container | `containment.rs` |
//! | find targets that now lead somewhere else | `redirection.rs` |
//! | list the changes, with drift and plugin reviews | `changes.rs`, `drift.rs`, `review.rs` |
//! | authorise every step | `authorise.rs` |
//! | start the operation | `start.rs` |
//!
//! **Architecture invariant:** nothing here knows a front end or can reach [`Control`](crate::Control). Where stacks
//! differ by front end, the pipeline asks [`StackConventions`].

mod authorise;
mod changes;
mod consult;
mod containment;
mod conventions;
mod decisions;
mod details;
mod drift;
mod endpoints;
mod handler_limits;
pub(crate) mod import;
pub(crate) mod import_calls;
mod observe;
mod prepared;
mod provider_checks;
pub(crate) mod redirection;
pub(crate) mod relocation;
mod review;
pub(crate) mod scopes;
mod start;
pub(crate) mod target_replacement;

pub use authorise::DeniedAction;
pub(crate) use authorise::PermittedPlan;
pub use changes::{PlanChange, PlanDiff};
pub(crate) use consult::Consultation;
pub(crate) use conventions::StackConventions;
pub use decisions::{Decisions, check_decisions};
pub use details::{ChangeDetails, PropertyChange};
pub use drift::{DriftChange, DriftFound, ResourceDrift};
pub(crate) use prepared::PreparedPlan;
pub(crate) use start::{StartOperation, outdated, retry_if_outdated};

use crate::TypeCatalog;
use formwork_engine::{Clock, Engine, Registry};
use formwork_model::InstanceKey;
use formwork_platform::Platform;
use formwork_store_core::{Reader, Store};
use handler_limits::HandlerLimits;
use std::sync::Arc;

/// Runs the steps of a deploy that all front ends share.
pub(crate) struct Deployer {
    /// Only for audit records and the scopes of targets. Everything else is written by the engine.
    store: Arc<dyn Store>,
    reader: Arc<dyn Reader>,
    engine: Arc<Engine>,
    registry: Arc<Registry>,
    platform: Arc<Platform>,
    catalog: Arc<TypeCatalog>,
    key: InstanceKey,
    clock: Arc<dyn Clock>,
    conventions: &'static dyn StackConventions,
    handler_limits: Arc<HandlerLimits>,
}

/// The services that a [`Deployer`] is built from.
pub(crate) struct DeployerParts {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) platform: Arc<Platform>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) key: InstanceKey,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) conventions: &'static dyn StackConventions,
}

impl Deployer {
    pub(crate) fn new(parts: DeployerParts) -> Self {
        let DeployerParts { store, engine, registry, platform, catalog, key, clock, conventions } = parts;
        let (reader, handler_limits) = (store.reader(), Arc::default());
        Self { store, reader, engine, registry, platform, catalog, key, clock, conventions, handler_limits }
    }
}
