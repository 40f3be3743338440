//! Counts of the stacks, resources and targets of a project.

use super::Inventory;
use crate::inventory::InventoryQuery;
use formwork_access::authorise;
use formwork_access::stacks::stack_request;
use formwork_api::Stats;
use formwork_commands::records::formations::live_formations;
use formwork_commands::records::reaped::reaped_targets;
use formwork_commands::records::stacks::visible_stacks;
use formwork_core_model::{ProjectId, Row, StackId};
use formwork_engine::versions::VersionChoice;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;

/// Numbers of stacks and formations, by a provider's plugin and then by its version.
type ProviderUses = BTreeMap<String, BTreeMap<String, u64>>;

impl Inventory {
    /// Counts a project's stacks, resources and targets. Requires permission to list all its stacks.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`.
    pub fn stats<'a>(
        &'a self,
        principal: &'a Principal,
        project_id: Option<ProjectId>,
    ) -> BoxFuture<'a, Result<Stats, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project_id.as_ref())?;
            authorise::check_allowed(principal, &stack_request("stacks:ListStacks", &project, "*"))?;
            let mut stats = Stats::default();
            let all = Query::default();
            for target in self.targets(principal, &InventoryQuery { project_id, query: None }).await? {
                *stats.targets.entry(target.health).or_default() += 1;
            }
            let reaped = reaped_targets(&self.services, &project).await?;
            for stack in visible_stacks(&self.services, principal, &project, &all, "stack").await? {
                let mut rows = self.services.reader.rows(&stack.id).await?;
                stats.reaped_resources += rows.iter().filter(|row| reaped.hides(row)).count() as u64;
                rows.retain(|row| row.is_live() && !reaped.hides(row));
                stats.stacks += u64::from(!rows.is_empty());
                for row in rows {
                    *stats.managed_resources.entry(row.type_name.to_string()).or_default() += 1;
                }
            }
            for found in self.unmanaged(principal, &project, &all).await? {
                *stats.unmanaged_resources.entry(found.type_name.to_string()).or_default() += 1;
            }
            Ok(stats)
        })
    }

    /// Counts the stacks and formations of a project that use each version of a provider. Requires permission to list all
    /// its stacks.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`.
    pub fn provider_uses<'a>(
        &'a self,
        principal: &'a Principal,
        project_id: Option<ProjectId>,
    ) -> BoxFuture<'a, Result<ProviderUses, ControlError>> {
        // The caller's own lock file says nothing about the stacks.
        Box::pin(VersionChoice::default().scope(async move {
            let project = authorise::project_of(principal, project_id.as_ref())?;
            authorise::check_allowed(principal, &stack_request("stacks:ListStacks", &project, "*"))?;
            let mut rows = self.pipeline.locator.rows_of(&project).await?;
            for formation in live_formations(&*self.services.reader, &project).await? {
                rows.extend(self.services.reader.rows(&formation.id).await?);
            }
            let mut stacks: BTreeMap<StackId, Vec<Row>> = BTreeMap::new();
            for row in rows.into_iter().filter(Row::is_live) {
                stacks.entry(row.stack.clone()).or_default().push(row);
            }
            let mut uses = ProviderUses::new();
            for (stack, rows) in &stacks {
                for (plugin, version) in self.pipeline.versions.used_by(stack, rows).await? {
                    *uses.entry(plugin).or_default().entry(version).or_default() += 1;
                }
            }
            Ok::<_, ControlError>(uses)
        }))
    }
}
