//! Keeps the environments of a project from deploying over each other's formations.

use super::record::FormationDoc;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_services::error::ControlError;
use formwork_services::request::environment::EnvironmentName;

/// The environment that a formation has after a request. A request without one changes nothing about it.
///
/// # Errors
/// `VALIDATION_FAILED` if the formation belongs to another environment, and is not taken over.
pub(super) fn claim(
    doc: &FormationDoc,
    options: &RequestOptions,
) -> Result<Option<EnvironmentName>, ControlError> {
    match (&options.environment, &doc.environment) {
        (Some(own), Some(other)) if own != other && !options.take_over => {
            Err(ControlError::validation(format!(
                "The formation '{}' belongs to the environment `{other}`, not to `{own}`. Give each environment's \
             formation its own name, or pass `--take-over` to move this one.",
                doc.name
            )))
        }
        (own, other) => Ok(own.clone().or_else(|| other.clone())),
    }
}

/// Checks a request's environment against that of a saved plan.
///
/// # Errors
/// `VALIDATION_FAILED` if the request is for an environment, and the saved plan was not made for it.
pub(super) fn check_planned_for(
    planned: Option<&EnvironmentName>,
    options: &RequestOptions,
) -> Result<(), ControlError> {
    let Some(own) = options.environment.as_ref().filter(|own| Some(*own) != planned) else { return Ok(()) };
    let made = planned
        .map_or_else(|| "without an environment".to_owned(), |name| format!("for the environment `{name}`"));
    Err(ControlError::validation(format!("The plan was made {made}. Save a new one for `{own}`.")))
}
