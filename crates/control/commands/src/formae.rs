//! Plans, applies and destroys formae. A forma may declare resources across any number of stacks.
//!
//! Each stack has its own record, which is created with its first resource and deleted with its last. Targets
//! belong to the project: they are the rows of one special stack, which every other stack may refer to.
//!
//! # Terms
//!
//! - A *stack* is a set of resources that is applied and locked together.
//! - A *sealed* value is stored encrypted.

mod apply;
pub mod destroy;
pub(crate) mod effects;
mod export;
pub(crate) mod generators;
mod local_files;
pub mod lookups;
pub mod objects;
pub mod plan;
mod plan_file;
pub mod restore;
mod rollback;
mod secrets;
pub mod stacks;
pub mod start;
pub mod state;
mod undo;
pub mod upstream;

pub use apply::{AppliedForma, ApplyForma};
pub use destroy::{DestroyForma, DestroySelector};
pub use generators::{GeneratorUser, ListedGenerator};
pub use plan::PlannedForma;
pub use plan_file::ApplyPlanFile;
pub use rollback::RollBack;
pub use secrets::rotate::Rotate;
pub use secrets::secret_outputs::secret_output_names;
pub use stacks::STACK;
pub use stacks::origin::Origin;
pub use stacks::{confirmed, emptied};

use crate::conventions::FormationNames;
use formwork_access::Authoriser;
use formwork_access::projects::ProjectRecords;
use formwork_core_model::InstanceKey;
use formwork_deploy::pipeline::Pipeline;
use formwork_engine::Clock;
use formwork_identity::Authenticator;
use formwork_services::host::host_access::HostAccess;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::Reader;
use generators::{RotationFinder, TextReader};
use lookups::SavedLookups;
use plan::left_behind::LeftoverFinder;
use plan::phases::ApplyPlanner;
use plan::targets::TargetComparer;
use plan::validate::FormaValidator;
use std::sync::Arc;

/// Reads the stored side of formae: stacks, rows, policies, outputs and discovered resources.
pub struct FormaStacks {
    reader: Arc<dyn Reader>,
    clock: Arc<dyn Clock>,
    key: InstanceKey,
    /// Finds the current permissions of a policy's author.
    authenticator: Arc<Authenticator>,
    catalog: Arc<TypeCatalog>,
}

impl FormaStacks {
    pub fn new(services: &Services) -> Self {
        Self {
            reader: services.reader.clone(),
            clock: services.clock.clone(),
            key: services.key.clone(),
            authenticator: services.authenticator.clone(),
            catalog: services.catalog.clone(),
        }
    }
}

/// Loads and plans a desired state with its cascades. Every command on the stacks of formae calls it.
pub struct FormaPlanner {
    stacks: Arc<FormaStacks>,
    reader: Arc<dyn Reader>,
    pipeline: Arc<Pipeline>,
    texts: TextReader,
    catalog: Arc<TypeCatalog>,
    key: InstanceKey,
    host: Option<Arc<HostAccess>>,
}

impl FormaPlanner {
    pub fn new(services: &Services, stacks: &Arc<FormaStacks>, pipeline: &Arc<Pipeline>) -> Self {
        Self {
            stacks: stacks.clone(),
            reader: services.reader.clone(),
            pipeline: pipeline.clone(),
            texts: TextReader::new(services, stacks),
            catalog: services.catalog.clone(),
            key: services.key.clone(),
            host: services.host.clone(),
        }
    }
}

/// Checks, plans, applies and destroys formae.
pub struct Formae {
    projects: Arc<ProjectRecords>,
    authoriser: Arc<Authoriser>,
    applies: ApplyPlanner,
    validator: FormaValidator,
    targets: TargetComparer,
    rotations: RotationFinder,
    leftovers: LeftoverFinder,
    saved_lookups: SavedLookups,
    stacks: Arc<FormaStacks>,
    planner: Arc<FormaPlanner>,
    pub restorer: Arc<restore::Restorer>,
    reader: Arc<dyn Reader>,
    pipeline: Arc<Pipeline>,
    catalog: Arc<TypeCatalog>,
    key: InstanceKey,
    clock: Arc<dyn Clock>,
}

impl Formae {
    pub fn new(
        services: &Services,
        projects: &Arc<ProjectRecords>,
        authoriser: &Arc<Authoriser>,
        stacks: &Arc<FormaStacks>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            projects: projects.clone(),
            authoriser: authoriser.clone(),
            applies: ApplyPlanner::new(services, stacks, planner, pipeline),
            validator: FormaValidator::new(services),
            targets: TargetComparer::new(services),
            rotations: RotationFinder::new(services, planner),
            leftovers: LeftoverFinder::new(services, stacks),
            saved_lookups: SavedLookups::new(services, stacks, planner, pipeline),
            restorer: Arc::new(restore::Restorer::new(services, stacks, planner, pipeline)),
            stacks: stacks.clone(),
            planner: planner.clone(),
            reader: services.reader.clone(),
            pipeline: pipeline.clone(),
            catalog: services.catalog.clone(),
            key: services.key.clone(),
            clock: services.clock.clone(),
        }
    }
}

/// Shows and edits the state of forma stacks, and resolves their outputs.
pub struct State {
    authoriser: Arc<Authoriser>,
    formation_names: Arc<FormationNames>,
    stacks: Arc<FormaStacks>,
    planner: Arc<FormaPlanner>,
    reader: Arc<dyn Reader>,
    pipeline: Arc<Pipeline>,
    catalog: Arc<TypeCatalog>,
}

impl State {
    pub fn new(
        services: &Services,
        authoriser: &Arc<Authoriser>,
        formation_names: &Arc<FormationNames>,
        stacks: &Arc<FormaStacks>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            authoriser: authoriser.clone(),
            formation_names: formation_names.clone(),
            stacks: stacks.clone(),
            planner: planner.clone(),
            reader: services.reader.clone(),
            pipeline: pipeline.clone(),
            catalog: services.catalog.clone(),
        }
    }
}
