//! Finds formations by name, for the commands of formae.

use super::{FormationStatus, live_formations};
use formwork_access::authorise;
use formwork_core_model::{Json, ProjectId};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;

/// The stored outputs of a formation whose last deploy has succeeded. They are not for the caller to see.
pub(crate) async fn active_outputs(
    services: &Services,
    project: &ProjectId,
    name: &str,
) -> Result<Option<Json>, ControlError> {
    let mut formations = live_formations(&*services.reader, project).await?.into_iter();
    let found = formations.find(|record| record.doc.name == name);
    let active = found.filter(|record| record.doc.status == FormationStatus::Active);
    Ok(active.map(|record| record.doc.outputs.unwrap_or_else(|| serde_json::json!({}))))
}

/// The name of a formation that the caller may read and whose name or id passes a test.
pub(crate) async fn formation_named(
    services: &Services,
    principal: &Principal,
    project: &ProjectId,
    is_named: &(dyn Fn(&str) -> bool + Sync),
) -> Result<Option<String>, ControlError> {
    for record in live_formations(&*services.reader, project).await? {
        if (is_named(&record.doc.name) || is_named(record.id.as_str()))
            && authorise::may(principal, &record.access_request("formations:GetFormation"))
        {
            return Ok(Some(record.doc.name));
        }
    }
    Ok(None)
}
