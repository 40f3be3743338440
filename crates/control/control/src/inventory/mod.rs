//! Read-only views of a project: lists, statistics, drift, dependency graphs, and code extracted from the state.

mod drift;
mod extract;
mod formation_state;
mod graph;
mod lists;
mod lookups;
mod stats;
mod vitals;

pub use drift::{DriftReports, FormationDrift, ProjectDrift, StackDrift};
pub use extract::{
    ExtractForma, ExtractFormat, ExtractTerraform, ExtractedForma, Extractor, TerraformObject,
};
pub use graph::{FormaEdge, FormaEdgeKind, FormaGraph, FormaGraphs, FormaNode};
pub use lists::{InventoryPolicy, InventoryQuery, InventoryResource, InventoryStack, InventoryTarget};
pub use lookups::Lookups;
pub use stats::Stats;
pub use vitals::{Monitoring, Vitals};

use formwork_background::health::HealthMonitor;
use formwork_commands::template::FormationViews;
use formwork_deploy::pipeline::Pipeline;
use formwork_services::services::Services;
use std::sync::Arc;

/// Lists and counts the stacks, resources, targets and policies of a project.
pub struct Inventory {
    services: Arc<Services>,
    formation_views: Arc<FormationViews>,
    health: Arc<HealthMonitor>,
    pipeline: Arc<Pipeline>,
}

impl Inventory {
    pub(crate) fn new(
        services: &Arc<Services>,
        formation_views: &Arc<FormationViews>,
        health: &Arc<HealthMonitor>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            formation_views: formation_views.clone(),
            health: health.clone(),
            pipeline: pipeline.clone(),
        }
    }
}
