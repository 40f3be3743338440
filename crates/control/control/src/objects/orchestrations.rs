//! Validates the graph of an orchestration without creating it.

use super::Resources;
use super::resources::named_project;
use formwork_access::authorise::{self, AccessRequest};
use formwork_commands::template::Validation;
use formwork_core_model::{Json, ProjectId};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_platform::Platform;
use formwork_services::error::ControlError;
use formwork_services::request::input::JsonMap;

/// The required properties that may be omitted when only the graph is validated.
const OPTIONAL: [&str; 1] = ["name"];

impl Resources {
    /// Validates the properties of an orchestration. The project is the body's `project_id`, or the
    /// credential's. Nothing is looked up or stored.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`, `VALIDATION_FAILED`.
    pub fn validate_orchestration(
        principal: &Principal,
        mut body: JsonMap,
    ) -> Result<Validation, ControlError> {
        let project = named_project(&mut body)?;
        Self::check_may_validate(principal, project.as_ref())?;
        let found = Platform::check(&"orchestration".into(), &Json::Object(body), &OPTIONAL);
        Ok(Validation { valid: !found.has_errors(), found })
    }

    /// Requires permission to validate orchestrations in a project.
    pub(crate) fn check_may_validate(
        principal: &Principal,
        project: Option<&ProjectId>,
    ) -> Result<(), ControlError> {
        // Nothing is read from the project, so one who may validate in every project need not name one.
        let project = match authorise::project_of(principal, project) {
            Err(_) if project.is_none() => ProjectId::from("*"),
            named => named?,
        };
        let srn = Srn::any(&project, "orchestration");
        authorise::check_allowed(
            principal,
            &AccessRequest::new("orchestrations:ValidateOrchestration", &project, srn),
        )
    }
}
