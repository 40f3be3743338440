//! Plans, deploys and shows formations.

mod checks;
mod choice;
mod deploy;
mod destroy;
mod discover;
mod dropped_properties;
mod earlier_parameters;
mod failed_reads;
mod graph;
mod history;
mod kept_properties;
mod masked;
mod older_objects;
mod owner;
mod phases;
mod plan;
mod prepare;
mod project_defaults;
mod purge;
mod returns;
mod revision_secrets;
mod saved;
mod settings;
mod source_lines;
mod targets;
mod validate;
mod view;

pub use deploy::{CreateFormation, Deploy, UpdateFormation};
pub use discover::DiscoveryScope;
pub use graph::{GraphEdgeView, GraphNodeView, GraphView};
pub use history::{RevisionSource, RevisionView, forget_revisions, keep_revision};
pub(crate) use masked::MaskedTemplates;
pub use plan::{ObservePolicy, PlanFormation};
pub(crate) use plan::{PLACEHOLDER_ID, UNNAMED};
pub use purge::{Purge, PurgedFormation};
pub use returns::Lineage;
pub use saved::SavedPlanView;
pub use settings::template_settings;
pub use source_lines::MaskedSource;
pub use validate::{ValidateFormation, Validation};
pub use view::FormationView;

use formwork_access::Authoriser;
use formwork_access::projects::ProjectRecords;
use formwork_core_model::InstanceKey;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::secrets::later_secrets::SecretHistory;
use formwork_engine::Clock;
use formwork_formation::Limits;
use formwork_platform::Platform;
use formwork_services::services::Services;
use formwork_services::services::blocking::BlockingPool;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::{Reader, Store};
use phases::TemplatePlanner;
use std::sync::Arc;

/// Reads the records of formations and their stored templates.
pub struct FormationRecords {
    reader: Arc<dyn Reader>,
    key: InstanceKey,
}

impl FormationRecords {
    pub fn new(services: &Services) -> Self {
        Self { reader: services.reader.clone(), key: services.key.clone() }
    }
}

/// Checks and lowers templates, independently of any formation.
pub struct Templates {
    authoriser: Arc<Authoriser>,
    pipeline: Arc<Pipeline>,
    catalog: Arc<TypeCatalog>,
    limits: Limits,
    blocking: BlockingPool,
}

impl Templates {
    pub fn new(services: &Services, authoriser: &Arc<Authoriser>, pipeline: &Arc<Pipeline>) -> Self {
        Self {
            authoriser: authoriser.clone(),
            pipeline: pipeline.clone(),
            catalog: services.catalog.clone(),
            limits: services.limits,
            blocking: BlockingPool::default(),
        }
    }
}

/// Shows formations with their revisions and operations. Credentials are masked.
pub struct FormationViews {
    authoriser: Arc<Authoriser>,
    formation_records: Arc<FormationRecords>,
    templates: Arc<Templates>,
    reader: Arc<dyn Reader>,
    catalog: Arc<TypeCatalog>,
    key: InstanceKey,
    masked_templates: MaskedTemplates,
    secrets: SecretHistory,
}

impl FormationViews {
    pub fn new(
        services: &Services,
        authoriser: &Arc<Authoriser>,
        formation_records: &Arc<FormationRecords>,
        templates: &Arc<Templates>,
    ) -> Self {
        Self {
            authoriser: authoriser.clone(),
            formation_records: formation_records.clone(),
            templates: templates.clone(),
            reader: services.reader.clone(),
            catalog: services.catalog.clone(),
            key: services.key.clone(),
            masked_templates: MaskedTemplates::default(),
            secrets: SecretHistory::new(services),
        }
    }
}

/// Plans, creates, updates and deletes formations, and applies saved plans.
pub struct Formations {
    projects: Arc<ProjectRecords>,
    authoriser: Arc<Authoriser>,
    formation_records: Arc<FormationRecords>,
    templates: Arc<Templates>,
    planner: TemplatePlanner,
    store: Arc<dyn Store>,
    reader: Arc<dyn Reader>,
    pipeline: Arc<Pipeline>,
    platform: Arc<Platform>,
    catalog: Arc<TypeCatalog>,
    key: InstanceKey,
    clock: Arc<dyn Clock>,
    secrets: SecretHistory,
}

impl Formations {
    pub fn new(
        services: &Services,
        projects: &Arc<ProjectRecords>,
        authoriser: &Arc<Authoriser>,
        formation_records: &Arc<FormationRecords>,
        templates: &Arc<Templates>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            projects: projects.clone(),
            authoriser: authoriser.clone(),
            formation_records: formation_records.clone(),
            templates: templates.clone(),
            planner: TemplatePlanner::new(services, templates, pipeline),
            store: services.store.clone(),
            reader: services.reader.clone(),
            pipeline: pipeline.clone(),
            platform: services.platform.clone(),
            catalog: services.catalog.clone(),
            key: services.key.clone(),
            clock: services.clock.clone(),
            secrets: SecretHistory::new(services),
        }
    }
}
