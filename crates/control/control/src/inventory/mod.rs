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
use formwork_commands::records::FormaStacks;
use formwork_commands::template::FormationViews;
use formwork_deploy::pipeline::Pipeline;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::Reader;
use std::sync::Arc;

/// Lists and counts the stacks, resources, targets and policies of a project.
pub struct Inventory {
    formation_views: Arc<FormationViews>,
    stacks: Arc<FormaStacks>,
    health: Arc<HealthMonitor>,
    reader: Arc<dyn Reader>,
    pipeline: Arc<Pipeline>,
    catalog: Arc<TypeCatalog>,
}

impl Inventory {
    pub(crate) fn new(
        services: &Services,
        formation_views: &Arc<FormationViews>,
        stacks: &Arc<FormaStacks>,
        health: &Arc<HealthMonitor>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            formation_views: formation_views.clone(),
            stacks: stacks.clone(),
            health: health.clone(),
            reader: services.reader.clone(),
            pipeline: pipeline.clone(),
            catalog: services.catalog.clone(),
        }
    }
}
