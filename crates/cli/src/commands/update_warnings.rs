//! The warnings of `update-formation`. The response to a deploy has none, so the update is planned first, without reads.

use super::formation::{path, take_over_query};
use super::parameter_warnings::declared_parameters;
use super::request::Body;
use crate::args::UpdateFormation;
use crate::error::SourceText;
use crate::session::Session;
use crate::ui::error;
use formwork_api::HttpMethod;
use formwork_api::view::{Plan, decode};
use formwork_core_model::{DiagnosticCode, Severity};
use serde_json::{Map, Value};

/// For a return to a revision, warns of the secrets and properties that keep their current values. Otherwise warns of the
/// defaults that replace earlier values. The update itself reports any error.
pub(super) async fn print(
    session: &Session,
    arguments: &UpdateFormation,
    template: Option<&SourceText>,
    update: &Value,
) {
    let codes: &[DiagnosticCode] = if arguments.revision.is_some() {
        &[DiagnosticCode::SecretUnavailable, DiagnosticCode::MissingProperty]
    } else if may_reset_parameter(session, arguments, template, &update["parameters"]).await {
        &[DiagnosticCode::MissingParameter, DiagnosticCode::InvalidValue]
    } else {
        return;
    };
    let body = Body::default()
        .with("formation_id", Some(arguments.formation.get()))
        .with("template", update.get("template").cloned())
        .with("parameters", update.get("parameters").cloned())
        .with("revision", arguments.revision)
        .with("observe", Some("off"))
        .build();
    let query = session.in_environment(take_over_query(arguments.take_over));
    let answer = session.client().request(HttpMethod::Post, "/formations/plan", &query, Some(&body)).await;
    let Ok(answer) = answer else { return };
    let Ok(mut planned) = decode::<Plan>(&answer.body.unwrap_or_default()) else { return };
    planned
        .warnings
        .retain(|warning| codes.iter().any(|code| warning.code.as_deref() == Some(code.as_str())));
    error::print_details(&planned.warnings, Severity::Warning, template);
}

/// Whether a parameter gets a default that is not its present value. Most updates have none, and so are not planned twice.
async fn may_reset_parameter(
    session: &Session,
    arguments: &UpdateFormation,
    template: Option<&SourceText>,
    passed: &Value,
) -> bool {
    let defaulted = |mut declared: Map<String, Value>| {
        declared.retain(|name, parameter| passed.get(name).is_none() && parameter.get("default").is_some());
        declared
    };
    let sent = template.map(declared_parameters).map(defaulted);
    if sent.as_ref().is_some_and(Map::is_empty) {
        return false;
    }
    let answer = session.client().request(HttpMethod::Get, &path(&arguments.formation), &[], None).await;
    let Some(formation) = answer.ok().and_then(|answer| answer.body) else { return false };
    let stored = || defaulted(formation["template"]["parameters"].as_object().cloned().unwrap_or_default());
    sent.unwrap_or_else(stored)
        .iter()
        .any(|(name, parameter)| parameter["default"] != formation["resolved_parameters"][name])
}
