//! Finds the resources that were sent another resource's secret, in any stack.

use formwork_core_model::{Catalog as _, Object, ProjectId, Row, RowId};
use formwork_services::error::ControlError;
use formwork_services::services::{Services, loaded};
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, BTreeSet};

/// The `sources`, and all rows that were sent their secrets or may have read them back, directly or not. Rows on a reaped target
/// are skipped.
pub async fn with_users(
    services: &Services,
    project: &ProjectId,
    sources: BTreeSet<RowId>,
) -> Result<BTreeMap<RowId, Row>, ControlError> {
    loaded::sharing(async {
        let targets = services.targets(project).await?;
        let reaped: BTreeSet<&str> =
            targets.rows.iter().filter(|row| row.is_reaped()).map(|row| row.label.as_str()).collect();
        let mut open = Vec::new();
        for id in &sources {
            open.extend(services.row(id).await?);
        }
        let mut found = BTreeMap::new();
        while let Some(source) = open.pop() {
            let is_on_reaped = source.target().is_some_and(|target| reaped.contains(target.as_str()));
            if found.contains_key(&source.id) || is_on_reaped || source.is_reaped() {
                continue;
            }
            // A target passes no secret on, although all of its resources refer to it.
            if source.current.as_ref().is_some_and(Object::lends_secrets) {
                let uses = |row: &Row| {
                    row.takes_secret_of(&source.id) || may_read_secret_of(row, &source.id, &services.catalog)
                };
                open.extend(services.referrers(&source).await?.into_iter().filter(uses));
            }
            found.insert(source.id.clone(), source);
        }
        Ok(found)
    })
    .await
}

/// Whether a row is a data source that is read after `source`, and has returned a secret.
fn may_read_secret_of(row: &Row, source: &RowId, catalog: &TypeCatalog) -> bool {
    row.references.contains(source)
        && catalog.abilities_of(&row.type_name).data_source
        && row.current.as_ref().is_some_and(|object| object.echo.as_plain().is_none())
}
