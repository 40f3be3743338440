//! Plans, applies and destroys formae. A forma may declare resources across any number of stacks.
//!
//! Each stack has its own record, which is created with its first resource and deleted with its last. Targets
//! belong to the project: they are the rows of one special stack, which every other stack may refer to.
//!
//! # Terms
//!
//! - A *stack* is a set of resources that is applied and locked together.
//! - A *sealed* value is stored encrypted.

use crate::apply::phases::ApplyPlanner;
use crate::planning::generators::{RotationFinder, TextReader};
use crate::planning::left_behind::LeftoverFinder;
use crate::planning::lookups::SavedLookups;
use crate::planning::targets::TargetComparer;
use crate::planning::validate::FormaValidator;
use crate::undo::restore;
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
use std::sync::Arc;

/// Reads the stored side of formae: stacks, rows, policies, outputs and discovered resources.
pub struct FormaStacks {
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) key: InstanceKey,
    /// Finds the current permissions of a policy's author.
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) catalog: Arc<TypeCatalog>,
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
    pub(crate) stacks: Arc<FormaStacks>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) pipeline: Arc<Pipeline>,
    pub(crate) texts: TextReader,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) key: InstanceKey,
    pub(crate) host: Option<Arc<HostAccess>>,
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
    pub(crate) projects: Arc<ProjectRecords>,
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) applies: ApplyPlanner,
    pub(crate) validator: FormaValidator,
    pub(crate) targets: TargetComparer,
    pub(crate) rotations: RotationFinder,
    pub(crate) leftovers: LeftoverFinder,
    pub(crate) saved_lookups: SavedLookups,
    pub(crate) stacks: Arc<FormaStacks>,
    pub(crate) planner: Arc<FormaPlanner>,
    pub restorer: Arc<restore::Restorer>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) pipeline: Arc<Pipeline>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) key: InstanceKey,
    pub(crate) clock: Arc<dyn Clock>,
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
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) formation_names: Arc<FormationNames>,
    pub(crate) stacks: Arc<FormaStacks>,
    pub(crate) planner: Arc<FormaPlanner>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) pipeline: Arc<Pipeline>,
    pub(crate) catalog: Arc<TypeCatalog>,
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
