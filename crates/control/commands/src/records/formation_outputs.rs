//! Reads a formation's outputs for the stacks that have looked them up.

use super::formations::{FormationDoc, FormationStatus};
use formwork_core_model::{Json, ProjectId};
use formwork_services::error::ControlError;
use formwork_store_core::{Reader, Record as _, UniqueKey};

/// The stored outputs of a formation, which are null if it does not exist. `None` until its last deploy has succeeded.
pub(crate) async fn settled_outputs(
    reader: &dyn Reader,
    project: &ProjectId,
    name: &str,
) -> Result<Option<Json>, ControlError> {
    let key = UniqueKey { key: "name".to_owned(), value: name.to_owned() };
    let Some(record) = FormationDoc::find(reader, Some(project), &key).await? else {
        return Ok(Some(Json::Null));
    };
    Ok((record.doc.status == FormationStatus::Active).then(|| record.doc.outputs.unwrap_or_default()))
}
