//! Reaping: abandons the resources of a target that has been unreachable for too long.
//!
//! It is an operation of one step, which marks the target. The rows on the target stay and are skipped, so
//! declaring the target again loses nothing, and no late write can restore an abandoned resource.

use super::health::HealthState;
use crate::access::actors::{REAPER, system_principal};
use crate::access::stacks::{DESTROY, stack_request};
use crate::forma::cascade::RequestScope;
use crate::{Control, ControlError, Principal, access};
use formwork_engine::{Reachability, Share};
use formwork_model::{
    Desired, Expr, Json, Matching, Mode, OperationId, Ownership, ProjectId, REAPED, ResourceDesired, Row,
    StackDesired, StackKey, TARGET_STACK, target_stack,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most targets of a project that are reaped at once.
const MOST: usize = 50;
/// Of how many types an object is read to see whether a target is back.
const PROBES: usize = 16;

/// The result of reaping the targets of one project.
#[derive(Debug)]
pub struct ReapReport {
    /// In which project.
    pub project: ProjectId,
    /// With which targets.
    pub targets: Vec<String>,
    /// The operation that marks them.
    pub operation: OperationId,
}

impl Control {
    /// Does what [`reap`](Self::reap) does in all projects. A fault of one is logged, and the others go on.
    ///
    /// # Errors
    /// The projects can't be listed.
    pub async fn reap_everywhere(&self) -> Result<Vec<ReapReport>, ControlError> {
        let mut all = Vec::new();
        for project in self.project_ids().await? {
            match self.reap(&system_principal(REAPER, &project), Some(&project)).await {
                Ok(reaping) => all.extend(reaping),
                Err(error) => {
                    tracing::warn!(%project, error = &error as &dyn std::error::Error, "reaping failed");
                }
            }
        }
        Ok(all)
    }

    /// Tries a project's unreachable targets once more, and reaps those that have been so for as long as they may be
    /// and where no operation is at work. `None`: there are none.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`; `OPERATION_IN_PROGRESS` or `PLAN_OUTDATED` if somebody changes targets.
    pub async fn reap(
        &self,
        p: &Principal,
        project: Option<&ProjectId>,
    ) -> Result<Option<ReapReport>, ControlError> {
        let project = self.project_to_write(p, project, DESTROY).await?;
        access::demand(p, &stack_request(DESTROY, &project, "*"))?;
        let targets = self.reader.rows(&target_stack(&project)).await?;
        let mut due = Vec::new();
        for target in targets.iter().filter(|row| row.current.is_some()) {
            if due.len() < MOST && self.is_to_be_reaped(p, &project, target).await? {
                due.push(target.clone());
            }
        }
        if due.is_empty() {
            return Ok(None);
        }
        let targets: Vec<String> = due.iter().map(|row| row.label.to_string()).collect();
        let permits = self.permit_stacks(p, DESTROY, &project, &BTreeSet::new()).await?;
        let named = RequestScope { stacks: BTreeSet::new(), targets: targets.iter().cloned().collect() };
        let operation = self
            .redeclare(p, permits, marked(&project, self.all_following(&project, &due).await?), &due, &named)
            .await?;
        Ok(operation.map(|operation| ReapReport { project, targets, operation }))
    }

    async fn is_to_be_reaped(
        &self,
        p: &Principal,
        project: &ProjectId,
        target: &Row,
    ) -> Result<bool, ControlError> {
        if !matches!(self.health(target).await?.state, HealthState::Unreachable | HealthState::ReapPending) {
            return Ok(false);
        }
        let rows = self.deployer.rows_at(project, target).await?;
        let readable = rows.iter().filter(|row| row.current.is_some() && self.deployer.can_be_read(row));
        let by_type: BTreeMap<_, _> = readable.map(|row| (&row.type_name, row)).collect();
        let probes: Vec<Row> = by_type.into_values().take(PROBES).cloned().collect();
        let seen = self
            .deployer
            .observe_with(p, project, probes, std::slice::from_ref(target), Share::Spare)
            .await?;
        self.sample(project, target, seen.values().map(Reachability::from).max().unwrap_or_default()).await?;
        let stacks: BTreeSet<_> = rows.iter().map(|row| &row.stack).collect();
        for stack in stacks {
            if self.reader.lease(stack).await?.is_some() {
                return Ok(false);
            }
        }
        Ok(self.health(target).await?.state == HealthState::ReapPending)
    }
}

/// Targets as they are, and reaped.
fn marked(project: &ProjectId, targets: Vec<ResourceDesired>) -> Desired {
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
