//! Counts of the stacks, resources and targets of a project.

use super::Inventory;
use crate::access::stacks::stack_request;
use crate::query::Query;
use crate::{ControlError, InventoryQuery, Principal, access};
use formwork_core_model::{ProjectId, TypeName};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;

/// The counts for one project.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Stacks of formae that have resources.
    pub stacks: u64,
    /// Their resources, by type.
    pub managed: BTreeMap<TypeName, u64>,
    /// Unmanaged resources, by type.
    pub unmanaged: BTreeMap<TypeName, u64>,
    /// Resources at reaped targets, which count nowhere else.
    pub reaped: u64,
    /// Targets, by the name of their health state.
    pub targets: BTreeMap<&'static str, u64>,
}

impl Inventory {
    /// Counts a project's stacks, resources and targets. Requires permission to list all its stacks.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`.
    pub fn stats<'a>(
        &'a self,
        p: &'a Principal,
        project_id: Option<ProjectId>,
    ) -> BoxFuture<'a, Result<Stats, ControlError>> {
        Box::pin(async move {
            let project = access::project_of(p, project_id.as_ref())?;
            access::demand(p, &stack_request("stacks:ListStacks", &project, "*"))?;
            let mut stats = Stats::default();
            let all = Query::default();
            for target in self.targets(p, &InventoryQuery { project_id, query: None }).await? {
                *stats.targets.entry(target.health.state.name()).or_default() += 1;
            }
            let reaped = self.stacks.reaped(&project).await?;
            for stack in self.stacks.visible_stacks(p, &project, &all, "stack").await? {
                let mut rows = self.reader.rows(&stack.id).await?;
                stats.reaped += rows.iter().filter(|row| reaped.hides(row)).count() as u64;
                rows.retain(|row| row.is_live() && !reaped.hides(row));
                stats.stacks += u64::from(!rows.is_empty());
                for row in rows {
                    *stats.managed.entry(row.type_name).or_default() += 1;
                }
            }
            for found in self.unmanaged(p, &project, &all).await? {
                *stats.unmanaged.entry(found.type_name).or_default() += 1;
            }
            Ok(stats)
        })
    }
}
