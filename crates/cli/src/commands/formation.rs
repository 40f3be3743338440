//! The commands that validate, plan and read formations, and deploy nothing.

use super::basics::print_validation;
use super::request::{Body, required_template, template};
use super::template_values::formation_parameters;
use crate::args::{FormationEvents, FormationId, PlanFormation, ValidateFormation};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{error, json, plan};
use formwork_api::view::{Plan, decode};
use formwork_api::{Client, HttpMethod};
use formwork_core_model::Severity;
use serde_json::Value;

/// Validates a template. An invalid one prints a normal result rather than an error, but sets the exit code.
pub(crate) async fn validate(session: &Session, arguments: &ValidateFormation) -> Result<Exit, CommandError> {
    let source = required_template(&arguments.template)?;
    let parameters = formation_parameters(&arguments.parameters, Some(&source))?;
    let body =
        Body::default().with("template", Some(source.text.as_str())).with("parameters", parameters).build();
    let answer = session.client().request(HttpMethod::Post, "/formations/validate", &[], Some(&body)).await;
    let answer = answer.map_err(|error| CommandError::from(error).in_source(Some(source.clone())))?;
    print_validation(&answer.body.unwrap_or_default(), Some(&source))
}

/// `plan-formation`: prints the plan as JSON on stdout, and in readable form on stderr.
pub(crate) async fn plan(session: &Session, arguments: &PlanFormation) -> Result<Exit, CommandError> {
    let source = template(&arguments.template)?;
    // Without a stored template to fall back on, fail with the usual error for a missing one.
    if source.is_none() && arguments.formation_id.is_none() {
        required_template(&arguments.template)?;
    }
    let body = Body::default()
        .with("project_id", arguments.project_id.as_deref())
        .with("formation_id", arguments.formation_id.as_deref())
        .with("template", source.as_ref().map(|source| source.text.as_str()))
        .with("parameters", formation_parameters(&arguments.parameters, source.as_ref())?)
        .with("revision", arguments.revision)
        .with("observe", arguments.no_refresh.then_some("off"))
        .with("on_failure", arguments.on_failure.get())
        .with("save", arguments.save.then_some(true))
        .build();
    let client = session.client().clone().with_timeout(None);
    let forced = arguments.force.join(",");
    let flags = [take_over_query(arguments.take_over), force_query(&forced).as_slice()].concat();
    let query = session.in_environment(&flags);
    let answer = client.request(HttpMethod::Post, "/formations/plan", &query, Some(&body)).await;
    let mut planned =
        answer.map_err(|error| CommandError::from(error).in_source(source.clone()))?.body.unwrap_or_default();
    if session.keeps_nothing() {
        // A plan hash is valid only for its instance. This one is temporary, so its hash could never be applied.
        planned["plan_hash"] = Value::Null;
    }
    json::print(&planned)?;
    let mut planned: Plan = decode(&planned)?;
    crate::ui::declared_values::fill_in(&mut planned);
    error::print_details(&planned.warnings, Severity::Warning, source.as_ref());
    let options = plan::Options { source: source.as_ref(), all_properties: arguments.all_properties };
    let changed = plan::print_of_resources(&planned, options);
    // Fail if live objects could not be read.
    super::unread::reject_blind_plan(&planned.warnings)?;
    // Refusals are the errors that a deploy would end with. They set the exit code, except under the compatible program
    // name `soat`, whose scripts rely on the result of a plan being only in its output.
    if let Some(exit) = super::refusals::report(&planned.refusals, &std::sync::Arc::default())
        && !crate::args::called_as_soat()
    {
        return Ok(exit);
    }
    Ok(if arguments.detailed_exitcode && changed { Exit::Changes } else { Exit::Done })
}

pub(crate) async fn events(session: &Session, arguments: &FormationEvents) -> Result<Exit, CommandError> {
    let path = format!("{}/events", path(&arguments.formation));
    super::basics::list(session, &path, &arguments.page).await
}

/// The API path of a formation.
pub(crate) fn path(formation: &FormationId) -> String {
    format!("/formations/{}", Client::segment(formation.get()))
}

/// The query of `--take-over`.
pub(super) fn take_over_query(take_over: bool) -> &'static [(&'static str, &'static str)] {
    if take_over { &[("take_over", "true")] } else { &[] }
}

/// The query of `--force`, for logical ids that are separated by commas.
pub(super) fn force_query(ids: &str) -> Option<(&str, &str)> {
    (!ids.is_empty()).then_some(("force", ids))
}
