//! Finds all the drift of observed rows. Any resource of the project may account for an undeclared change.

use crate::observe::Observer;
use crate::observe::drift::undeclared::unexplained;
use crate::observe::drift::{ResourceDrift, drift_with};
use formwork_core_model::{Object, Observation, ProjectId, Row, RowId, StackId};
use formwork_planner::{OwnObjects, UndeclaredChange, may_be_shared};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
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
        project: &'a ProjectId,
        rows: &'a [Row],
        observed: &'a BTreeMap<RowId, Observation>,
    ) -> BoxFuture<'a, Result<BTreeMap<RowId, ResourceDrift>, ControlError>> {
        Box::pin(async move {
            let mut undeclared = undeclared_by_row(&self.services, project, rows, observed).await?;
            let drift_of = |row: &Row| {
                let changes = undeclared.remove(&row.id).unwrap_or_default();
                Some((row.id.clone(), drift_with(&self.services, row, observed.get(&row.id)?, changes)?))
            };
            Ok(rows.iter().filter_map(drift_of).collect())
        })
    }
}

/// The drift of the undeclared values of each observed row that has some.
///
/// # Errors
/// If the store cannot be read.
pub async fn undeclared_by_row(
    services: &Services,
    project: &ProjectId,
    rows: &[Row],
    observed: &BTreeMap<RowId, Observation>,
) -> Result<BTreeMap<RowId, Vec<UndeclaredChange>>, ControlError> {
    let find = |others: &[Row]| {
        let own = OwnObjects::new(others);
        let mut found = BTreeMap::new();
        for row in rows {
            let Some(Observation::Present { properties, .. }) = observed.get(&row.id) else { continue };
            let changes = unexplained(services, row, properties, &own);
            if !changes.is_empty() {
                found.insert(row.id.clone(), changes);
            }
        }
        found
    };
    // The rows of the other stacks are read only if these leave something unexplained that another resource could manage.
    let found = find(rows);
    let is_shared = |object: &Object| {
        services.catalog.is_group(&object.type_name) || may_be_shared(services.catalog.hints(), object)
    };
    if !rows.iter().any(|row| found.contains_key(&row.id) && row.current.as_ref().is_some_and(is_shared)) {
        return Ok(found);
    }
    Ok(find(&rows_of_project(services, project).await?))
}

/// The rows of a project's stacks and formations. A stack with a damaged row accounts for nothing.
async fn rows_of_project(services: &Services, project: &ProjectId) -> Result<Vec<Row>, ControlError> {
    let reader = &services.reader;
    let uses = reader.target_uses(project, UseFilter::Types(reader.used_types().await?)).await?;
    let mut stacks: BTreeSet<&StackId> = uses.iter().map(|used| &used.stack).collect();
    for damaged in uses.iter().filter(|used| used.is_unknown()) {
        stacks.remove(&damaged.stack);
    }
    Ok(reader.rows_of_stacks(&stacks.into_iter().cloned().collect::<Vec<_>>()).await?)
}
