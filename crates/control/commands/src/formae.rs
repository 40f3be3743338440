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
use crate::planning::lookups::SavedLookups;
use crate::undo::restore;
use formwork_access::Authoriser;
use formwork_deploy::pipeline::Pipeline;
use formwork_services::services::Services;
use formwork_store_core::Store;
use std::sync::Arc;

/// Checks, plans, applies and destroys formae.
pub struct Formae {
    pub(crate) services: Arc<Services>,
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) applies: ApplyPlanner,
    pub(crate) rotations: RotationFinder,
    pub(crate) saved_lookups: SavedLookups,
    pub(crate) planner: Arc<FormaPlanner>,
    pub restorer: Arc<restore::Restorer>,
    pub(crate) pipeline: Arc<Pipeline>,
}

impl Formae {
    pub fn new(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        authoriser: &Arc<Authoriser>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            applies: ApplyPlanner::new(services, planner, pipeline),
            rotations: RotationFinder::new(services, planner),
            saved_lookups: SavedLookups::new(services, planner, pipeline),
            restorer: Arc::new(restore::Restorer::new(services, store, planner, pipeline)),
            planner: planner.clone(),
            pipeline: pipeline.clone(),
        }
    }
}

/// Shows and edits the state of forma stacks, and resolves their outputs.
pub struct State {
    pub(crate) services: Arc<Services>,
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) planner: Arc<FormaPlanner>,
    pub(crate) pipeline: Arc<Pipeline>,
}

impl State {
    pub fn new(
        services: &Arc<Services>,
        authoriser: &Arc<Authoriser>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            planner: planner.clone(),
            pipeline: pipeline.clone(),
        }
    }
}
