//! Reaping: abandons the resources of a target that has been unreachable for too long.
//!
//! It is an operation of one step, which marks the target. The rows on the target stay and are skipped, so
//! declaring the target again loses nothing, and no late write can restore an abandoned resource.

use crate::health::{HealthMonitor, HealthState};
use crate::stack_policies::redeclare;
use formwork_access::actors::{REAPER, system_principal};
use formwork_access::projects::project_ids;
use formwork_access::stacks::{DESTROY, stack_request};
use formwork_access::{Authoriser, authorise};
use formwork_commands::planning::FormaPlanner;
use formwork_commands::records::from_rows::rebuild_declarations;
use formwork_core_model::{
    Desired, Expr, Json, Matching, Mode, OperationId, Ownership, ProjectId, REAPED, ResourceDesired, Row,
    StackDesired, StackKey, TARGET_STACK, target_stack,
};
use formwork_deploy::authorise::{AuthorisedCaller, Effects, Purpose};
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::prepare::consent::RequestScope;
use formwork_engine::{Reachability, Share};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of a project's targets reaped in one operation.
const MAX_TARGETS: usize = 50;
/// The maximum number of objects, one per type, read to test whether a target is reachable again.
const MAX_PROBES: usize = 16;

/// The result of reaping the targets of one project.
#[derive(Debug)]
pub struct ReapReport {
    /// The project.
    pub project: ProjectId,
    /// The labels of the reaped targets.
    pub targets: Vec<String>,
    /// The operation that marks them.
    pub operation: OperationId,
}

/// Reaps targets that have been unreachable for too long.
pub struct Reaper {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    health: Arc<HealthMonitor>,
    planner: Arc<FormaPlanner>,
    pipeline: Arc<Pipeline>,
}

impl Reaper {
    pub fn new(
        services: &Arc<Services>,
        authoriser: &Arc<Authoriser>,
        health: &Arc<HealthMonitor>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            health: health.clone(),
            planner: planner.clone(),
            pipeline: pipeline.clone(),
        }
    }

    /// Runs [`reap`](Self::reap) on every project. A failure in one is logged and does not stop the others.
    ///
    /// # Errors
    /// The projects can't be listed.
    pub fn reap_everywhere(&self) -> BoxFuture<'_, Result<Vec<ReapReport>, ControlError>> {
        Box::pin(async move {
            let mut all = Vec::new();
            for project in project_ids(&self.services).await? {
                match self.reap(&system_principal(REAPER, &project), Some(&project)).await {
                    Ok(reaping) => all.extend(reaping),
                    Err(error) => {
                        tracing::warn!(%project, error = &error as &dyn std::error::Error, "reaping failed");
                    }
                }
            }
            Ok(all)
        })
    }

    /// Probes a project's unreachable targets once more, and reaps those that have exceeded their limit and have no
    /// running operation. Returns `None` if there are none.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`; `OPERATION_IN_PROGRESS` or `PLAN_OUTDATED` if targets are changed
    /// concurrently.
    pub fn reap<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<Option<ReapReport>, ControlError>> {
        Box::pin(async move {
            let project = self.authoriser.project_to_write(principal, project, DESTROY).await?;
            authorise::check_allowed(principal, &stack_request(DESTROY, &project, "*"))?;
            let caller = &self
                .pipeline
                .authoriser
                .authorise(principal, &project, Purpose::Destroy, Effects::default())
                .await?;
            // Skip the targets that the caller may not use.
            let closed = caller.closed_targets(Purpose::Destroy).await?;
            let mut targets = self.services.reader.rows(&target_stack(&project)).await?;
            targets.retain(|row| !closed.contains(row.label.as_str()));
            let mut due = Vec::new();
            for target in targets.iter().filter(|row| row.current.is_some()) {
                if due.len() < MAX_TARGETS && self.is_to_be_reaped(caller, &project, target).await? {
                    due.push(target.clone());
                }
            }
            if due.is_empty() {
                return Ok(None);
            }
            let targets: Vec<String> = due.iter().map(|row| row.label.to_string()).collect();
            let named =
                RequestScope { targets: targets.iter().cloned().collect(), ..RequestScope::default() };
            let declarations = rebuild_declarations(&self.services, &project, &due).await?;
            let desired = marked_as_reaped(&project, declarations);
            let operation = redeclare(&self.planner, &self.pipeline, caller, desired, &due, named).await?;
            Ok(operation.map(|operation| ReapReport { project, targets, operation }))
        })
    }

    /// Probes an unreachable target again. Returns whether it has exceeded its limit and none of its stacks is locked.
    async fn is_to_be_reaped(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        target: &Row,
    ) -> Result<bool, ControlError> {
        // A target with a damaged health record is not known to be unreachable. Failing would block all reaping.
        if self.health.is_damaged(target).await? {
            return Ok(false);
        }
        if !matches!(
            self.health.of_target(target).await?.state,
            HealthState::Unreachable | HealthState::ReapPending
        ) {
            return Ok(false);
        }
        let rows = self.pipeline.locator.rows_at(project, target).await?;
        let readable =
            rows.iter().filter(|row| row.current.is_some() && self.pipeline.locator.can_be_read(row));
        // Probe several types, so that one failing service does not count as an outage of the target.
        let by_type: BTreeMap<_, _> = readable.map(|row| (&row.type_name, row)).collect();
        let probes: Vec<Row> = by_type.into_values().take(MAX_PROBES).cloned().collect();
        let seen = self
            .pipeline
            .observer
            .observe_with(caller, project, probes, std::slice::from_ref(target), Share::Spare)
            .await?;
        let reachability = seen.values().map(Reachability::from).max();
        self.health.sample(project, target, reachability.unwrap_or_default()).await?;
        // Rejected probes, or a target that points at another location, do not show that the resources are unreachable.
        if reachability == Some(Reachability::Unknown) {
            return Ok(false);
        }
        let stacks: BTreeSet<_> = rows.iter().map(|row| &row.stack).collect();
        for stack in stacks {
            if self.services.reader.lease(stack).await?.is_some() {
                return Ok(false);
            }
        }
        Ok(self.health.of_target(target).await?.state == HealthState::ReapPending)
    }
}

/// The desired state that marks these targets as reaped and leaves them otherwise unchanged.
fn marked_as_reaped(project: &ProjectId, targets: Vec<ResourceDesired>) -> Desired {
    let marked = targets.into_iter().map(|mut target| {
        let mark = (Arc::from(REAPED), Expr::Plain(Json::Bool(true)));
        target.properties =
            Expr::object(target.properties.members().into_iter().flatten().chain([mark]).collect());
        target
    });
    let key = StackKey::new(project.clone(), TARGET_STACK);
    let stack = StackDesired {
        mode: Mode::Patch,
        resources: marked.collect(),
        ..StackDesired::nothing(target_stack(project), key, Ownership::DeclaredOnly, Matching::TypeLabel)
    };
    Desired { project: project.clone(), stacks: vec![stack], source_map: Arc::default() }
}
