//! The reasons why the plan of a rotation cannot run, in a form that can be compared and shown.

use formwork_core_model::ErrorCode;
use formwork_deploy::assess::AssessedPlan;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

/// One reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Obstacle {
    pub(crate) message: String,
    /// The flag of `rotate` that overcomes it.
    pub(crate) flag: Option<&'static str>,
}

impl Obstacle {
    pub(crate) fn new(message: String) -> Self {
        Self { message, flag: None }
    }

    /// The obstacles of a preview. The approvals of the `exempt` stacks do not count.
    ///
    /// # Errors
    /// That of the preview, if it says nothing about the plan.
    pub(crate) fn all(
        preview: Result<AssessedPlan<'_>, ControlError>,
        exempt: &BTreeSet<String>,
    ) -> Result<Vec<Self>, ControlError> {
        let assessed = match preview {
            Ok(assessed) => assessed,
            Err(error) if is_passing(&error) => return Err(error),
            Err(error) => return Ok(Self::of_error(error)),
        };
        let mut obstacles = Vec::new();
        for denied in assessed.unauthorized() {
            obstacles.push(Self::new(format!(
                "You lack the permission `{}` for `{}`",
                denied.action, denied.logical_id
            )));
        }
        for stack in assessed.guarded_stacks().difference(exempt) {
            obstacles.push(Self {
                message: format!("The stack `{stack}` requires approval"),
                flag: Some("--submit"),
            });
        }
        obstacles.extend(assessed.into_obstacles().into_iter().flat_map(Self::of_error));
        Ok(obstacles)
    }

    pub(super) fn of_error(error: ControlError) -> Vec<Self> {
        if error.diagnostics.is_empty() {
            return vec![Self::new(error.message)];
        }
        let mut obstacles = Vec::new();
        for diagnostic in error.diagnostics {
            let is_elsewhere = diagnostic.precise_code == Some(ErrorCode::StackAppliedElsewhere);
            obstacles.push(Self { message: diagnostic.message, flag: is_elsewhere.then_some("--take-over") });
        }
        obstacles
    }
}

/// Whether an error is about the server or the moment.
fn is_passing(error: &ControlError) -> bool {
    matches!(error.code, ErrorCode::InternalError | ErrorCode::PlanOutdated | ErrorCode::RateLimited)
        || error.precise_code == Some(ErrorCode::StateUnavailable)
}
