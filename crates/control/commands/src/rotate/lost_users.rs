//! Finds the users of a generator whose replacement has stopped between its delete and its create.
//! The state no longer has their declarations, so no rotation reaches them.

use crate::formae::Formae;
use crate::planning::generators::untracked::untracked_rows;
use crate::records::stacks::visible_name;
use formwork_core_model::{Diagnostic, ErrorCode, Path, ProjectId, Row};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_services::error::ControlError;

impl Formae {
    /// The rows of any stack that refer to a generator and have no object.
    pub(super) async fn lost_users(
        &self,
        project: &ProjectId,
        generator: &Row,
    ) -> Result<Vec<Row>, ControlError> {
        // The index of references between stacks answers only with live rows.
        let untracked = untracked_rows(&self.services, project).await?;
        let is_lost = |row: &&Row| row.current.is_none() && row.references.contains(&generator.id);
        Ok(untracked.iter().map(|(_, row)| row).filter(is_lost).cloned().collect())
    }

    /// A warning for each of them. A refusal could last for ever, since such a row stays if its resource leaves the source.
    pub(crate) async fn lost_user_warnings(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        generator: &Row,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let mut warnings = Vec::new();
        for user in self.lost_users(project, generator).await? {
            let name = visible_name(&self.services, caller, &user).await?;
            let name = name.as_deref().unwrap_or("A resource that you may not see");
            let message =
                format!("{name} has no object, so it does not get the new value of `{}`", generator.label);
            let warning = Diagnostic::warning(ErrorCode::SecretUnavailableDiagnostic, Path::root(), message);
            warnings.push(warning.hint("to create it again, apply the forma that declares it"));
        }
        Ok(warnings)
    }
}
