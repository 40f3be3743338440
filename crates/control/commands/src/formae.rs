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
use crate::planning::FormaPlanner;
use crate::planning::generators::RotationFinder;
use crate::planning::left_behind::LeftoverFinder;
use crate::planning::lookups::SavedLookups;
use crate::planning::targets::TargetComparer;
use crate::planning::validate::FormaValidator;
use crate::records::FormaStacks;
use crate::records::formations::names::FormationNames;
use crate::undo::restore;
use formwork_access::Authoriser;
use formwork_access::projects::ProjectRecords;
use formwork_core_model::InstanceKey;
use formwork_deploy::pipeline::Pipeline;
use formwork_engine::Clock;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::Reader;
use std::sync::Arc;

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
