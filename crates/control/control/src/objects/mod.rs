//! Direct reads and writes of projects and of the platform's resources, outside any deploy.

mod approval;
mod files;
mod orchestrations;
mod owners;
mod projects;
mod resources;

pub use owners::Owner;
pub use projects::Projects;
pub(crate) use projects::default_project;

use formwork_access::Authoriser;
use formwork_access::projects::ProjectRecords;
use formwork_deploy::pipeline::Pipeline;
use formwork_platform::Platform;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::{Reader, Store};
use std::sync::Arc;

/// Reads and writes platform resources directly, outside any deploy.
pub struct Resources {
    projects: Arc<ProjectRecords>,
    default_project: formwork_core_model::ProjectId,
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
    reader: Arc<dyn Reader>,
    pipeline: Arc<Pipeline>,
    platform: Arc<Platform>,
    catalog: Arc<TypeCatalog>,
}

impl Resources {
    pub(crate) fn new(
        services: &Services,
        projects: &Arc<ProjectRecords>,
        authoriser: &Arc<Authoriser>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            projects: projects.clone(),
            default_project: services.default_project.clone(),
            authoriser: authoriser.clone(),
            store: services.store.clone(),
            reader: services.reader.clone(),
            pipeline: pipeline.clone(),
            platform: services.platform.clone(),
            catalog: services.catalog.clone(),
        }
    }
}
