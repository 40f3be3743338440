//! Keeps projects, and the environments of one, from deploying over each other's formations.

use crate::records::formations::FormationDoc;
use crate::records::stacks::StackDoc;
use crate::records::stacks::origin::Origin;
use formwork_core_model::{Mode, Plan};
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::shared::steps::deletes_for_good;
use formwork_services::error::ControlError;
use formwork_services::request::environment::EnvironmentName;

/// The record of a formation, with the project and the environment that it has after a request. A request that names neither
/// changes nothing about them.
///
/// # Errors
/// `VALIDATION_FAILED` if the formation belongs to another project or environment, and is not taken over.
pub(crate) fn claim(doc: &FormationDoc, options: &RequestOptions) -> Result<FormationDoc, ControlError> {
    let origin = Origin::from_options(options);
    let mut stack = as_stack(doc);
    origin.check(Mode::Reconcile, std::slice::from_ref(&stack), None)?;
    if origin.is_known() {
        origin.record(&mut stack);
    }
    match (&options.environment, &doc.environment) {
        (Some(own), Some(other)) if own != other && !options.take_over => {
            Err(ControlError::validation(format!(
                "The formation '{}' belongs to the environment `{other}`, not to `{own}`. Give each environment's \
             formation its own name, or pass `--take-over` to move this one.",
                doc.name
            )))
        }
        (own, other) => Ok(FormationDoc {
            source_project: stack.source_project,
            environment: own.clone().or_else(|| other.clone()),
            ..doc.clone()
        }),
    }
}

/// [`Origin::check_deletes`] for the plan of a formation.
pub(crate) fn check_deletes(
    doc: &FormationDoc,
    options: &RequestOptions,
    plan: &Plan,
) -> Result<(), ControlError> {
    let deletes = plan.steps.iter().any(|step| step.may_replace() || deletes_for_good(plan, step));
    if deletes { Origin::from_options(options).check_deletes(&[as_stack(doc)], None) } else { Ok(()) }
}

/// A formation as the checks of ownership see it. Its template does not name it, so it has no file.
fn as_stack(doc: &FormationDoc) -> StackDoc {
    let mut stack = StackDoc::default();
    stack.label.clone_from(&doc.name);
    stack.source_project.clone_from(&doc.source_project);
    stack
}

/// Checks a request's environment against that of a saved plan.
///
/// # Errors
/// `VALIDATION_FAILED` if the request is for an environment, and the saved plan was not made for it.
pub(crate) fn check_planned_for(
    planned: Option<&EnvironmentName>,
    options: &RequestOptions,
) -> Result<(), ControlError> {
    let Some(own) = options.environment.as_ref().filter(|own| Some(*own) != planned) else { return Ok(()) };
    let made = planned
        .map_or_else(|| "without an environment".to_owned(), |name| format!("for the environment `{name}`"));
    Err(ControlError::validation(format!("The plan was made {made}. Save a new one for `{own}`.")))
}
