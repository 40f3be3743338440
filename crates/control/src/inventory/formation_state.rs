//! The resources of a formation, as entries of the state.

use crate::forma::state::{Listed, entry, find_row};
use crate::{Control, ControlError, Principal, StateEntry, access};
use formwork_model::{Row, StackId};

impl Control {
    /// The resources of a formation; or the one at an address, with its properties if the caller may plan the
    /// formation.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`; `VALIDATION_FAILED` for an address that does not mean exactly one resource.
    pub async fn formation_state(
        &self,
        p: &Principal,
        id: &StackId,
        address: Option<&str>,
    ) -> Result<Vec<StateEntry>, ControlError> {
        let formation = self.get_formation(p, id).await?;
        let live = formation.resources.into_iter().flatten().filter(Row::is_live);
        let mut rows: Vec<Listed> = live.map(|row| (formation.name.clone(), row)).collect();
        rows.sort_by(|(_, left), (_, right)| left.label.cmp(&right.label));
        let Some(name) = address else { return Ok(rows.iter().map(entry).collect()) };
        let listed @ (_, row) = find_row(name, &rows)?;
        let may_plan = access::may(p, &Self::planning(&formation.project_id, Some(id)));
        let object = row.current.as_ref().filter(|_| may_plan);
        Ok(vec![StateEntry {
            properties: object.map(|object| object.sent.masked()),
            attributes: object.map(|object| object.echo.masked()),
            ..entry(listed)
        }])
    }
}
