//! Reads a resource's secret for a caller who asked to see it.

use crate::ControlError;
use crate::deploy::{Clearance, Observer};
use formwork_core_model::{Json, ProjectId, Ref, Row, Secret, WireCode};

impl Observer {
    /// The value of a reference to a secret of `row`. The clearance must cover it, and have been audited.
    ///
    /// # Errors
    /// `SECRET_UNAVAILABLE`.
    pub(crate) async fn reveal(
        &self,
        p: &Clearance,
        project: &ProjectId,
        row: &Row,
        reference: &Ref,
    ) -> Result<Secret<Json>, ControlError> {
        let found = self.engine.secret(project, &p.actor, &row.id, reference).await;
        found.map_err(|failure| ControlError::new(WireCode::SecretUnavailable, failure.message))
    }
}
