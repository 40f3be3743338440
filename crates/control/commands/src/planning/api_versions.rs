//! Checks that the types and properties of a forma exist in the API version of their target.

use formwork_core_model::{Expr, Row, TargetName};
use formwork_forma_model::Forma;
use formwork_forma_model::versions::check;
use formwork_services::error::ControlError;
use formwork_services::services::{Services, blocking};
use std::sync::Arc;

/// Rejects types and properties that their target's API version does not have.
///
/// # Errors
/// Every such use, with its source location; or a target whose API version has no schema.
pub(crate) async fn check_api_versions(
    services: &Services,
    forma: &Arc<Forma>,
    targets: &[Row],
) -> Result<(), ControlError> {
    let Some(schemas) = services.schemas.clone() else { return Ok(()) };
    let forma = Arc::clone(forma);
    let existing = targets.iter().filter_map(of_row).collect();
    let checked = blocking::spawn(move || check(&forma, existing, &*schemas)).await?;
    let found = checked.map_err(ControlError::validation)?;
    if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
}

/// The name, namespace and masked configuration of a target's row.
pub fn of_row(row: &Row) -> Option<(TargetName, (String, Expr))> {
    let target = row.as_target();
    let namespace = target.namespace()?.to_owned();
    let config = Expr::Plain(target.config()?.masked());
    Some((row.label.as_str().into(), (namespace, config)))
}
