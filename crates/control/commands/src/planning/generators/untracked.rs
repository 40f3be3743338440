//! Finds the rows that may have a generated value although the search for its users does not reach them.

use crate::records::stacks::all_stacks;
use formwork_core_model::{Catalog as _, ProjectId, ResourceKind, Row};
use formwork_planner::PatchMark;
use formwork_services::error::ControlError;
use formwork_services::services::{Services, loaded};
use std::sync::Arc;

/// A project's data sources, groups, patched rows and rows without an object, each with the label of its stack. They are
/// loaded once for all generators.
pub(crate) async fn untracked_rows(
    services: &Services,
    project: &ProjectId,
) -> Result<Arc<Vec<(String, Row)>>, ControlError> {
    let is_untracked = |row: &Row| {
        row.current.is_none()
            || matches!(
                services.catalog.kind_of(&row.type_name),
                ResourceKind::DataSource | ResourceKind::Group
            )
            || PatchMark::from_metadata(row.declared_metadata()).is_some()
    };
    let load = async {
        let mut found = Vec::new();
        for stack in all_stacks(&*services.reader, project).await? {
            // A damaged row of another stack must not stop a rotation.
            let rows = services.rows(&stack.id).await.unwrap_or_default();
            found.extend(rows.into_iter().filter(is_untracked).map(|row| (stack.doc.label.clone(), row)));
        }
        Ok(found)
    };
    loaded::once(project.as_str(), load).await
}
