//! The state of the whole instance, for its metrics.

use formwork_access::actors::system_principal;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::projects::project_ids;
use formwork_background::watched_stacks::readable_watched_stacks;
use formwork_commands::records::reaped::reaped_targets;
use formwork_core_model::Row;
use formwork_engine::WaitsFor;
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::services::tally::{Census, DriftChecks};
use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A census reads every row. Its result is cached for this many times as long as it took, so that frequent scrapes of
/// a large state cost a fixed share of the time.
const CENSUS_REUSE: u32 = 50;
const MAX_CENSUS_AGE: Duration = Duration::from_secs(300);

/// The state of the instance at one moment. It names no project, stack or resource.
#[derive(Clone, Debug, Default)]
pub struct InstanceMetrics {
    /// Operations that run in this process.
    pub running: usize,
    /// The reason why each of their active steps is waiting.
    pub waiting: Vec<WaitsFor>,
    /// Unfinished operations in the store, of any process.
    pub unfinished: usize,
    /// Those that no process holds a current lease for.
    pub unattended: usize,
    /// The age of the oldest of the unfinished ones.
    pub oldest: Duration,
    /// The counts of resources in the state.
    pub census: Census,
    /// The results of this process's syncs.
    pub checks: DriftChecks,
}

/// Collects the figures for the metrics endpoint.
pub struct Monitoring {
    services: Arc<Services>,
}

impl Monitoring {
    pub(crate) fn new(services: &Arc<Services>) -> Self {
        Self { services: services.clone() }
    }

    /// The state of the instance. It covers all projects, so the permission is checked in the operator's own
    /// project, the default one.
    ///
    /// # Errors
    /// `FORBIDDEN`; store failures.
    pub fn instance_metrics<'a>(
        &'a self,
        principal: &'a Principal,
    ) -> BoxFuture<'a, Result<InstanceMetrics, ControlError>> {
        Box::pin(async move {
            let project = &self.services.default_project;
            authorise::check_allowed(
                principal,
                &AccessRequest::new("metrics:GetMetrics", project, Srn::any(project, "metrics")),
            )?;
            let census = self.census().await?;
            let open = self.services.reader.open_operations().await?;
            let running = self.services.runs.running();
            let now = self.services.clock.now();
            let ages = open
                .iter()
                .filter_map(|operation| Some(now.since(operation.record.as_ref().ok()?.started_at)));
            let holders = open.iter().map(|operation| operation.holder.as_ref());
            Ok(InstanceMetrics {
                running: running.len(),
                waiting: running
                    .iter()
                    .flat_map(|handle| handle.waiting().into_iter().map(|step| step.on))
                    .collect(),
                unfinished: open.len(),
                unattended: holders
                    .filter(|holder| holder.is_none_or(|lease| lease.expires_at <= now))
                    .count(),
                oldest: Duration::from_millis(ages.max().unwrap_or_default()),
                census,
                checks: self.services.tally.checks(),
            })
        })
    }

    /// Counts the managed and the drifted resources of all projects, or returns the cached counts.
    async fn census(&self) -> Result<Census, ControlError> {
        let mut last = self.services.tally.census.lock().await;
        let began = Instant::now();
        if let Some((census, _)) = last.filter(|(_, until)| began < *until) {
            return Ok(census);
        }
        let mut census = Census::default();
        for project in project_ids(&self.services).await? {
            let principal = system_principal("agent:metrics", &project);
            let reaped = reaped_targets(&self.services, &project).await?;
            let counts = |row: &&Row| !row.is_target() && !reaped.hides(row);
            for stack in readable_watched_stacks(&self.services, &principal, &project).await? {
                let rows = self.services.reader.rows(&stack.id).await?;
                for object in rows.iter().filter(counts).filter_map(|row| row.current.as_ref()) {
                    census.managed += 1;
                    census.drifted += usize::from(object.drifted_since.is_some());
                }
            }
        }
        *last = Some((census, Instant::now() + (began.elapsed() * CENSUS_REUSE).min(MAX_CENSUS_AGE)));
        Ok(census)
    }
}
