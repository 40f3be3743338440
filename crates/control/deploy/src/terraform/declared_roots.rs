//! Gives the root modules of a destroy or a drift check the code and the variables that their source has now. Such a command
//! asks no question that would carry them.

use crate::authorise::AuthorisedCaller;
use crate::consult::ProviderPlanner;
use crate::import::module_imports::resolved_among;
use crate::sent_code::CodeUse;
use formwork_core_model::group::{CallView, is_root};
use formwork_core_model::{Desired, ResourceDesired, Row};
use formwork_engine::{DeclaredRoot, Requester};
use formwork_services::error::ControlError;

/// Makes this request read and destroy the roots among `rows` as `desired` declares them. Their references to `known`
/// rows get the stored values.
///
/// # Errors
/// `FORBIDDEN` if the caller may not run that code.
pub async fn declare_roots(
    planner: &ProviderPlanner,
    caller: &AuthorisedCaller,
    desired: &Desired,
    rows: &[&Row],
    known: &[&Row],
) -> Result<(), ControlError> {
    let mut roots = Vec::new();
    for stack in &desired.stacks {
        for resource in
            stack.resources.iter().filter(|resource| is_root(&resource.type_name, &resource.properties))
        {
            let row = rows.iter().find(|row| row.stack == stack.id && is_root_of(row, resource));
            roots.extend(row.and_then(|row| Some((*row, row.target()?, resource))));
        }
    }
    if roots.is_empty() {
        return Ok(());
    }
    let types = roots.iter().map(|(row, target, _)| (&row.type_name, *target)).collect();
    planner.host.check_host_for_modules(caller, &desired.project, types).await?;
    let uses: Vec<CodeUse<'_>> = roots
        .iter()
        .map(|(row, target, resource)| CodeUse::of_root(&row.stack, target.as_str(), &resource.properties))
        .collect();
    planner.sent_code.check(Some(&**caller), &desired.project, &uses).await?;
    for (row, _, resource) in roots {
        let siblings = known.iter().copied().filter(|other| other.stack == row.stack);
        let root = DeclaredRoot::unplanned(resolved_among(&resource.properties, siblings));
        Requester::current().declare_root(&row.id, root);
    }
    Ok(())
}

/// Whether a row is the root that a resource declares. Code for another workspace or target would look in another place.
pub fn is_root_of(row: &Row, resource: &ResourceDesired) -> bool {
    let Some(object) = &row.current else { return false };
    let workspace = CallView::new(&resource.properties).workspace();
    is_root(&resource.type_name, &resource.properties)
        && row.type_name == resource.type_name
        && (row.label == resource.label || resource.alias.as_ref() == Some(&row.label))
        && resource.target.as_ref() == Some(&object.target.name)
        && workspace.is_some()
        && CallView::new(&object.sent).sent_workspace().as_deref() == workspace
}
