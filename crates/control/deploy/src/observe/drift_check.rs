//! Finds all the drift of observed rows. Any resource of the project may account for an undeclared change.

use crate::authorise::AuthorisedCaller;
use crate::observe::Observer;
use crate::observe::drift::undeclared::unexplained;
use crate::observe::drift::{ResourceDrift, drift_with};
use formwork_core_model::{Observation, ProjectId, Row, RowId, StackId};
use formwork_engine::Share;
use formwork_planner::OwnObjects;
use formwork_services::error::ControlError;
use formwork_store_core::UseFilter;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

impl Observer {
    /// The drift of each observed row.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn drift_of_rows<'a>(
        &'a self,
        _: &'a AuthorisedCaller,
        project: &'a ProjectId,
        rows: &'a [Row],
        _: &'a [Row],
        observed: &'a BTreeMap<RowId, Observation>,
        _: Share,
    ) -> BoxFuture<'a, Result<BTreeMap<RowId, ResourceDrift>, ControlError>> {
        Box::pin(async move {
            let undeclared = |row: &Row, own: &OwnObjects<'_>| match observed.get(&row.id) {
                Some(Observation::Present { properties, .. }) => {
                    unexplained(&self.services, row, properties, own)
                }
                _ => Vec::new(),
            };
            // The rows of the other stacks are read only if these leave something unexplained.
            let own = OwnObjects::new(rows);
            let has_doubt = rows.iter().any(|row| !undeclared(row, &own).is_empty());
            let others = if has_doubt { self.rows_of_project(project).await? } else { Vec::new() };
            let own = OwnObjects::new(&others);
            let drift_of = |row: &Row| {
                let changes = if has_doubt { undeclared(row, &own) } else { Vec::new() };
                Some((row.id.clone(), drift_with(&self.services, row, observed.get(&row.id)?, changes)?))
            };
            Ok(rows.iter().filter_map(drift_of).collect())
        })
    }

    /// The rows of a project's stacks and formations. A stack with a damaged row accounts for nothing.
    async fn rows_of_project(&self, project: &ProjectId) -> Result<Vec<Row>, ControlError> {
        let reader = &self.services.reader;
        let uses = reader.target_uses(project, UseFilter::Types(reader.used_types().await?)).await?;
        let mut stacks: BTreeSet<&StackId> = uses.iter().map(|used| &used.stack).collect();
        for damaged in uses.iter().filter(|used| used.is_unknown()) {
            stacks.remove(&damaged.stack);
        }
        Ok(reader.rows_of_stacks(&stacks.into_iter().cloned().collect::<Vec<_>>()).await?)
    }
}
