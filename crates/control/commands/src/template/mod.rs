//! Plans, deploys and shows formations.

mod checks;
mod choice;
mod deploy;
mod destroy;
mod discover;
mod dropped_properties;
mod earlier_parameters;
mod graph;
mod history;
mod kept_properties;
mod masked;
mod masked_parameters;
mod owner;
mod phases;
mod plan;
mod prepare;
mod project_defaults;
mod purge;
mod saved;
mod settings;
mod source_lines;
mod targets;
mod validate;
pub mod view;

pub use crate::undo::revision::Lineage;
pub use deploy::{CreateFormation, Deploy, UpdateFormation};
pub use discover::UnmanagedIds;
pub use history::{RevisionSource, RevisionView, forget_revisions, keep_revision};
pub(crate) use masked::MaskedTemplates;
pub use plan::{ObservePolicy, PlanFormation};
pub(crate) use plan::{PLACEHOLDER_ID, UNNAMED};
pub use saved::SavedPlanView;
pub use settings::template_settings;
pub use source_lines::MaskedSource;
pub use validate::{ValidateFormation, Validation};
pub use view::FormationView;

use crate::planning::FormaPlanner;
use formwork_access::Authoriser;
use formwork_deploy::pipeline::Pipeline;
use formwork_platform::Platform;
use formwork_services::services::Services;
use formwork_services::services::blocking::BlockingPool;
use formwork_store_core::Store;
use std::sync::Arc;

/// Checks and lowers templates, independently of any formation.
pub struct Templates {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    pipeline: Arc<Pipeline>,
    blocking: BlockingPool,
}

impl Templates {
    pub fn new(services: &Arc<Services>, authoriser: &Arc<Authoriser>, pipeline: &Arc<Pipeline>) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            pipeline: pipeline.clone(),
            blocking: BlockingPool::default(),
        }
    }
}

/// Shows formations with their revisions and operations. Credentials are masked.
pub struct FormationViews {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    templates: Arc<Templates>,
    masked_templates: MaskedTemplates,
}

impl FormationViews {
    pub fn new(services: &Arc<Services>, authoriser: &Arc<Authoriser>, templates: &Arc<Templates>) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            templates: templates.clone(),
            masked_templates: MaskedTemplates::default(),
        }
    }
}

/// Plans, creates, updates and deletes formations, and applies saved plans.
pub struct Formations {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    templates: Arc<Templates>,
    planner: FormaPlanner,
    store: Arc<dyn Store>,
    pipeline: Arc<Pipeline>,
    platform: Arc<Platform>,
}

impl Formations {
    pub fn new(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        platform: &Arc<Platform>,
        authoriser: &Arc<Authoriser>,
        templates: &Arc<Templates>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            templates: templates.clone(),
            planner: FormaPlanner::new(services, pipeline),
            store: store.clone(),
            pipeline: pipeline.clone(),
            platform: platform.clone(),
        }
    }
}
