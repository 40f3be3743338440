//! Finds the other stacks that a requirement restricts. It judges their stored objects as the guard would judge a
//! change of each, and connects to no target.

use super::destinations::Destination;
use super::places::{LocatedTarget, covered_changes, guarded_changes};
use super::touched::TouchedObjects;
use crate::approval::{Requirements, Sharers};
use crate::assess::Assessor;
use crate::shared::roots::Roots;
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
            let mut touched = TouchedObjects::default();
            for row in &rows {
                if !self.locator.is_data_source(row) {
                    touched.add_row(&self.locator, row, false);
                }
            }
            let mut located_targets = Vec::new();
            for (target, objects) in &touched.0 {
                let stored =
                    self.approvals.stack_target(target.label.as_str(), &rows, &inventory.targets).await?;
                let Some(stored) = stored else { continue };
                let roots = Roots::from_place(&stored.place, self.services.catalog.hints());
                let destination = Destination {
                    is_of_project: stored.label.is_some(),
                    place: stored.place,
                    is_new: false,
                    is_unverified: false,
                };
                located_targets.push(LocatedTarget {
                    target,
                    objects,
                    destination,
                    has_open_root: roots.has_unknown,
                    roots,
                });
            }
            let changes = guarded_changes(self, &inventory, &located_targets);
            if !covered_changes(self, project, changes, &shared).await?.is_empty() {
                restricted.insert(name.clone());
            }
        }
        Ok(restricted)
    }
}
