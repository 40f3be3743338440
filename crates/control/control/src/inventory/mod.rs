//! Read-only views of a project: lists, statistics, drift, dependency graphs, and code extracted from the state.

mod drift;
mod extract;
mod graph;
mod instance_metrics;
mod lists;
mod lookups;
mod stats;

pub use drift::{DriftReports, ProjectDrift, StackDrift};
pub use extract::{
    ExtractForma, ExtractFormat, ExtractTerraform, ExtractedForma, Extractor, TerraformObject,
};
pub use graph::FormaGraphs;
pub use instance_metrics::{InstanceMetrics, Monitoring};
pub use lists::{InventoryQuery, InventoryResource};
pub use lookups::Lookups;

use formwork_access::authorise;
use formwork_api::StateEntry;
use formwork_background::health::HealthMonitor;
use formwork_commands::state::{ListedRow, entry, find_row};
use formwork_commands::template::{FormationViews, Formations};
use formwork_core_model::{Row, StackId};
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::secrets::attributes::shown_attributes;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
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

    /// The resources of a formation; or the one at an address, with its properties if the caller may plan the
    /// formation.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`; `VALIDATION_FAILED` for an address that does not match exactly one
    /// resource.
    pub fn formation_state<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
        address: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<StateEntry>, ControlError>> {
        Box::pin(async move {
            let formation = self.formation_views.get(principal, id).await?;
            let live = formation.resources.into_iter().flatten().filter(Row::is_live);
            let mut rows: Vec<ListedRow> = live.map(|row| (formation.name.clone(), row)).collect();
            rows.sort_by(|(_, left), (_, right)| left.label.cmp(&right.label));
            let Some(name) = address else { return Ok(rows.iter().map(entry).collect()) };
            let listed @ (_, row) = find_row(name, &rows)?;
            let may_plan = authorise::may(principal, &Formations::planning(&formation.project_id, Some(id)));
            let object = if may_plan { row.current.as_ref() } else { None };
            Ok(vec![StateEntry {
                properties: object.map(|object| object.sent.masked()),
                attributes: object.map(|object| shown_attributes(object, &self.services.catalog)),
                ..entry(listed)
            }])
        })
    }
}
