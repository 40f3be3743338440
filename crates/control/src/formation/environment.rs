//! Keeps the environments of a project from deploying over each other's formations.

use super::Formations;
use super::record::FormationDoc;
use crate::{ControlError, EnvironmentName};

impl Formations {
    /// The same use cases, for requests that are made for an environment.
    #[must_use]
    pub fn in_environment(&self, environment: Option<EnvironmentName>) -> Self {
        Self { environment, ..self.clone() }
    }

    /// The environment that a formation has after this request. A request without one changes nothing about it.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if the formation belongs to another environment, and is not taken over.
    pub(super) fn claim(
        &self,
        doc: &FormationDoc,
        take_over: bool,
    ) -> Result<Option<EnvironmentName>, ControlError> {
        match (&self.environment, &doc.environment) {
            (Some(own), Some(other)) if own != other && !take_over => Err(ControlError::validation(format!(
                "The formation '{}' belongs to the environment `{other}`, not to `{own}`. Give each environment's \
                 formation its own name, or pass `--take-over` to move this one.",
                doc.name
            ))),
            (own, other) => Ok(own.clone().or_else(|| other.clone())),
        }
    }

    /// # Errors
    /// `VALIDATION_FAILED` if the request is for an environment, and the saved plan was not made for it.
    pub(super) fn demand_planned_here(&self, planned: Option<&EnvironmentName>) -> Result<(), ControlError> {
        let Some(own) = self.environment.as_ref().filter(|own| Some(*own) != planned) else { return Ok(()) };
        let made = planned
            .map_or_else(|| "without an environment".to_owned(), |it| format!("for the environment `{it}`"));
        Err(ControlError::validation(format!("The plan was made {made}. Save a new one for `{own}`.")))
    }
}
