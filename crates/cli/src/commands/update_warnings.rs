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
use formwork_core_model::{ErrorCode, Severity};
use serde_json::{Map, Value};

/// For a return to a revision, warns of the secrets and properties that keep their current values. Otherwise warns of the
/// defaults that replace earlier values, and of each `sub` that keeps its text. The update itself reports any error.
pub(super) async fn print(
    session: &Session,
    arguments: &UpdateFormation,
    template: Option<&SourceText>,
    update: &Value,
) {
    let codes: &[ErrorCode] = if arguments.revision.is_some() {
        &[ErrorCode::SecretUnavailableDiagnostic, ErrorCode::MissingProperty]
    } else if let Some(codes) = parameter_codes(session, arguments, template, &update["parameters"]).await {
        codes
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

/// The codes of the warnings that omitted parameters may cause: one gets a default that is not its present value, or makes a
/// `sub` keep its text. Most updates have none, and so are not planned twice.
async fn parameter_codes(
    session: &Session,
    arguments: &UpdateFormation,
    template: Option<&SourceText>,
    passed: &Value,
) -> Option<&'static [ErrorCode]> {
    let omitted = |mut declared: Map<String, Value>, text: &str| {
        declared.retain(|name, parameter| {
            let keeps_text =
                parameter["use_previous_value"] == true && text.contains(&format!("${{{name}}}"));
            passed.get(name).is_none() && (keeps_text || parameter.get("default").is_some())
        });
        declared
    };
    let sent = template.map(|template| omitted(declared_parameters(template), &template.text));
    if sent.as_ref().is_some_and(Map::is_empty) {
        return None;
    }
    let answer = session.client().request(HttpMethod::Get, &path(&arguments.formation), &[], None).await;
    let formation = answer.ok()?.body?;
    let parameters = sent.unwrap_or_else(|| {
        let stored = &formation["template"];
        omitted(stored["parameters"].as_object().cloned().unwrap_or_default(), &stored.to_string())
    });
    let resets = parameters.iter().any(|(name, parameter)| {
        parameter.get("default").is_some_and(|default| *default != formation["resolved_parameters"][name])
    });
    if resets {
        Some(&[ErrorCode::MissingParameter, ErrorCode::InvalidValue])
    } else if parameters.values().any(|parameter| parameter.get("default").is_none()) {
        Some(&[ErrorCode::MissingParameter])
    } else {
        None
    }
}
