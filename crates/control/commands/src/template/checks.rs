//! The checks of a formation's plan that need its record or its project.

use super::Formations;
use super::deploy::name_conflict;
use crate::records::formations::{FormationRecord, TYPE};
use async_trait::async_trait;
use formwork_core_model::ErrorCode;
use formwork_deploy::assess::assessment::{Assessment, RefusalKind};
use formwork_deploy::assess::{FrontEndChecks, GuardContext};
use formwork_services::error::ControlError;
use formwork_store_core::UniqueKey;

/// The checks of a create or an update.
pub(super) struct DeployChecks<'a> {
    pub(super) formations: &'a Formations,
    /// The name of a new formation, once it is chosen.
    pub(super) new_name: Option<&'a str>,
}

#[async_trait]
impl FrontEndChecks for DeployChecks<'_> {
    /// Refuses a new name that is taken, and a resource that needs a default model route which the project lacks.
    async fn check_blockers(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        let project = &context.plan.project;
        if let Some(name) = self.new_name {
            let key = UniqueKey { key: "name".to_owned(), value: name.to_owned() };
            if self.formations.services.reader.find_object(Some(project), TYPE, &key).await?.is_some() {
                assessment.refuse(RefusalKind::Rejected, name_conflict(name));
            }
        }
        let without_model = self.formations.missing_model_warnings(project, context.plan).await?;
        if let Some(first) = without_model.first() {
            assessment.refuse(RefusalKind::Foreseen, ControlError::validation(&first.message));
        }
        for warning in without_model {
            assessment.warn_before_start(warning);
        }
        Ok(())
    }
}

/// The checks of a deletion.
pub(super) struct DeleteChecks<'a> {
    pub(super) formations: &'a Formations,
    pub(super) record: &'a FormationRecord,
}

#[async_trait]
impl FrontEndChecks for DeleteChecks<'_> {
    /// Refuses the deletion if the platform knows that one of the objects cannot be deleted.
    async fn check_blockers(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        match self.formations.preflight(context.caller, self.record, context.prepared).await {
            Err(blocked) if blocked.code == ErrorCode::FormationDeleteFailed => {
                assessment.refuse(RefusalKind::Blocked, blocked);
                Ok(())
            }
            other => other,
        }
    }
}
