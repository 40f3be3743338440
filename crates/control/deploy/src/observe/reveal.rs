//! Reads a resource's secret for a caller who asked to see it.
//!
//! An [`AuthorisedCaller`] is a caller with the effects that it is authorised for.

use crate::authorise::AuthorisedCaller;
use crate::observe::Observer;
use formwork_core_model::{ErrorCode, Json, ProjectId, Ref, Row, Secret};
use formwork_engine::OpenedRow;
use formwork_services::error::ControlError;

impl Observer {
    /// The value of a reference to a secret of `row`. The authorisation must cover it, and have been audited.
    ///
    /// # Errors
    /// `SECRET_UNAVAILABLE`.
    pub async fn reveal(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        row: &Row,
        reference: &Ref,
    ) -> Result<Secret<Json>, ControlError> {
        let found = self.engine.secret(project, &caller.actor, &row.id, reference).await;
        found.map_err(|failure| ControlError::new(ErrorCode::SecretUnavailable, failure.message))
    }

    /// All secrets and private bytes of `row`. The authorisation must cover them, and have been audited.
    ///
    /// # Errors
    /// `SECRET_UNAVAILABLE`.
    pub async fn open_row(&self, _: &AuthorisedCaller, row: &Row) -> Result<OpenedRow, ControlError> {
        self.engine.open_row(row).await.map_err(|failure| {
            let message = format!("Cannot read `{}`: {}.", row.label, failure.message);
            ControlError::new(ErrorCode::SecretUnavailable, message)
        })
    }
}
