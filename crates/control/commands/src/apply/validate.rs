//! Checks a forma without planning it.

use crate::formae::Formae;
use crate::planning::api_versions::check_api_versions;
use crate::planning::common::lower_forma;
use crate::planning::validate::{check_no_repetition, check_valid};
use formwork_access::authorise;
use formwork_core_model::{ErrorCode, Mode, ProjectId, target_stack};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::terraform::validation::{RootValidation, validate_roots};
use formwork_forma_model::Forma;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::host::is_limited;
use futures_util::future::BoxFuture;
use std::sync::Arc;

impl Formae {
    /// Checks a forma against the schemas and rules of its types, without planning it. Terraform providers are started
    /// only `with_providers`, for their own validation.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn check<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        forma: &'a Arc<Forma>,
        with_providers: bool,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let caller = self.planner.authorise(principal, &project, Purpose::Plan, forma).await?;
            check_no_repetition(forma)?;
            let targets = self.services.reader.rows(&target_stack(&project)).await?;
            let desired = lower_forma(forma, &project, Mode::Reconcile, &self.services.catalog);
            caller.authorise_declared(&desired, &targets).await?;
            check_api_versions(&self.services, forma, &targets).await?;
            check_valid(&self.services, forma, &desired, &targets)?;
            if !with_providers {
                return Ok(());
            }
            let found = self.pipeline.provider_planner.ask_providers(&caller, &desired).await?;
            if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
        })
    }

    /// Runs `tofu validate` on the Terraform roots of a forma, and checks nothing else. A [limited](is_limited) caller may not
    /// start their providers.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn validate_roots<'a>(
        &'a self,
        principal: &'a Principal,
        project: &'a ProjectId,
        forma: &'a Forma,
    ) -> BoxFuture<'a, Result<RootValidation, ControlError>> {
        Box::pin(async move {
            if is_limited(principal) {
                let message = "Only an admin can validate a root on a server. Run `formwork validate`, which does that locally.";
                return Err(ControlError::new(ErrorCode::Forbidden, message));
            }
            self.planner.pin_versions(project, forma)?;
            let desired = lower_forma(forma, project, Mode::Reconcile, &self.services.catalog);
            let result = validate_roots(&self.services, &desired).await;
            if result.found.has_errors() {
                Err(ControlError::invalid_template(&result.found))
            } else {
                Ok(result)
            }
        })
    }
}
