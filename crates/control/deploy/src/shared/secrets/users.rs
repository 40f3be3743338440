//! Finds the resources that were sent another resource's secret, in any stack.

use formwork_core_model::{Catalog as _, Object, ProjectId, Row, RowId, StackId, target_stack};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// The `sources`, and all rows that were sent their secrets or may have read them back, directly or not. Rows on a reaped target
/// are skipped.
pub async fn with_users(
    services: &Services,
    project: &ProjectId,
    sources: BTreeSet<RowId>,
) -> Result<BTreeMap<RowId, Row>, ControlError> {
    let targets = services.reader.rows(&target_stack(project)).await?;
    let reaped: BTreeSet<&str> =
        targets.iter().filter(|row| row.is_reaped()).map(|row| row.label.as_str()).collect();
    let mut open = Vec::new();
    for id in &sources {
        open.extend(services.reader.row(id).await?);
    }
    let mut neighbours: BTreeMap<StackId, Neighbours> = BTreeMap::new();
    let mut found = BTreeMap::new();
    while let Some(source) = open.pop() {
        let is_on_reaped = source.target().is_some_and(|target| reaped.contains(target.as_str()));
        if found.contains_key(&source.id) || is_on_reaped || source.is_reaped() {
            continue;
        }
        let near = match neighbours.entry(source.stack.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => unknown.insert(Neighbours {
                rows: services.reader.rows(&source.stack).await?,
                inbound: services.reader.inbound(&source.stack).await?,
            }),
        };
        // A target passes no secret on, although all of its resources refer to it.
        if source.current.as_ref().is_some_and(Object::lends_secrets) {
            let uses = |row: &Row| {
                row.takes_secret_of(&source.id) || may_read_secret_of(row, &source.id, &services.catalog)
            };
            open.extend(near.rows.iter().filter(|row| uses(row)).cloned());
            for (referrer, referred) in &near.inbound {
                if *referred == source.id {
                    open.extend(services.reader.row(referrer).await?.filter(uses));
                }
            }
        }
        found.insert(source.id.clone(), source);
    }
    Ok(found)
}

/// Whether a row is a data source that is read after `source`, and has returned a secret.
fn may_read_secret_of(row: &Row, source: &RowId, catalog: &TypeCatalog) -> bool {
    row.references.contains(source)
        && catalog.abilities_of(&row.type_name).data_source
        && row.current.as_ref().is_some_and(|object| object.echo.as_plain().is_none())
}

/// The rows of a stack, and the references to them from other stacks.
struct Neighbours {
    rows: Vec<Row>,
    inbound: Vec<(RowId, RowId)>,
}
