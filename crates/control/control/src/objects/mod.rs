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
use formwork_deploy::pipeline::Pipeline;
use formwork_platform::Platform;
use formwork_services::services::Services;
use formwork_store_core::Store;
use std::sync::Arc;

/// Reads and writes platform resources directly, outside any deploy.
pub struct Resources {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
    pipeline: Arc<Pipeline>,
    platform: Arc<Platform>,
}

impl Resources {
    pub(crate) fn new(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        platform: &Arc<Platform>,
        authoriser: &Arc<Authoriser>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            store: store.clone(),
            pipeline: pipeline.clone(),
            platform: platform.clone(),
        }
    }
}
