//! Finds the other stacks that a requirement restricts. It judges their stored objects as the guard would judge a
//! change of each, and connects to no target.

use super::places::{LocatedTarget, covered_changes, guarded_changes};
use super::touched::TouchedObjects;
use crate::approval::{Requirements, Sharers};
use crate::assess::Assessor;
use formwork_core_model::ProjectId;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

impl Assessor {
    /// The names of the other stacks and formations with an object whose change needs the approval of `guardian`. That
    /// costs two reads for each stack.
    pub async fn restricted_by(
        &self,
        project: &ProjectId,
        guardian: &str,
    ) -> Result<BTreeSet<String>, ControlError> {
        let required = Requirements::load(&*self.services.reader, project).await?;
        let mut inventory = self.approvals.place_inventory(project, &required).await?;
        inventory.places.retain(|guarded| guarded.guardian == guardian);
        let shared = self.approvals.shared_targets(project, &inventory, &required, Sharers::First).await?;
        let mut restricted = BTreeSet::new();
        for (stack, name) in &self.services.conventions.stack_names(&*self.services.reader, project).await? {
            if name == guardian {
                continue;
            }
            let rows = self.services.reader.rows(stack).await?;
            let touched = TouchedObjects::of_rows(&self.locator, &rows);
            let mut located_targets = Vec::new();
            for (target, objects) in &touched.0 {
                let stored =
                    self.approvals.stack_target(target.label.as_str(), &rows, &inventory.targets).await?;
                let Some(stored) = stored else { continue };
                located_targets.push(LocatedTarget::new(self, target, objects, stored.into()));
            }
            let changes = guarded_changes(self, &inventory, &located_targets);
            if !covered_changes(self, project, changes, &shared).await?.is_empty() {
                restricted.insert(name.clone());
            }
        }
        Ok(restricted)
    }
}
