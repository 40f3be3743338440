//! Helpers for commands that send one request and print the JSON response, and such commands for projects, tokens and
//! operations.

use super::answer::given_query;
use super::request::{Body, json_flag, list_flag};
use crate::args::{CancelOperation, CreateProject, CreateToken, Page, UpdateProject};
use crate::error::{CommandError, SourceText};
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{error, json};
use formwork_api::view::decode;
use formwork_api::{Client, HttpMethod, Validation};
use formwork_core_model::Severity;
use formwork_diagnostics::clean;
use serde_json::{Value, json};

/// The query parameters for pagination.
pub(crate) fn page_query(page: &Page) -> Vec<(String, String)> {
    let limit = page.limit.map(|limit| ("limit".to_owned(), limit.to_string()));
    let offset = page.offset.map(|offset| ("offset".to_owned(), offset.to_string()));
    limit.into_iter().chain(offset).collect()
}

/// Borrows a query for a request.
pub(crate) fn borrowed(query: &[(String, String)]) -> Vec<(&str, &str)> {
    query.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
}

/// Sends a request and prints the response.
pub(crate) async fn show(
    session: &Session,
    method: HttpMethod,
    path: &str,
    query: &[(&str, &str)],
    body: Option<&Value>,
) -> Result<Exit, CommandError> {
    let answer = session.client().request(method, path, query, body).await?;
    if let Some(warning) = &answer.warning {
        crate::ui::say(format_args!("warning: {}", clean(warning)));
    }
    json::print(&answer.body.unwrap_or_else(|| json!({ "success": true })))?;
    Ok(Exit::Done)
}

/// Prints a validation result. Errors and warnings quote `source`, if it is given.
pub(crate) fn print_validation(
    validation: &Value,
    source: Option<&SourceText>,
) -> Result<Exit, CommandError> {
    json::print(validation)?;
    let Validation { valid, errors, warnings, left_out } = decode(validation)?;
    error::print_details(&warnings, Severity::Warning, source);
    error::print_details(&errors, Severity::Error, source);
    if let Some(count) = left_out {
        crate::ui::say(format_args!("and {count} more"));
    }
    Ok(if valid { Exit::Done } else { Exit::Invalid })
}

/// Prints the response to `GET path`.
pub(crate) async fn show_at(session: &Session, path: &str) -> Result<Exit, CommandError> {
    show(session, HttpMethod::Get, path, &[], None).await
}

/// Prints one page of the collection at `path`.
pub(crate) async fn list(session: &Session, path: &str, page: &Page) -> Result<Exit, CommandError> {
    list_where(session, path, page, &[]).await
}

/// Prints one page of a list, narrowed by those of the filters that have a value.
pub(crate) async fn list_where(
    session: &Session,
    path: &str,
    page: &Page,
    filters: &[(&str, Option<&str>)],
) -> Result<Exit, CommandError> {
    let paging = page_query(page);
    let query = [borrowed(&paging), given_query(filters)].concat();
    show(session, HttpMethod::Get, path, &query, None).await
}

/// Prints the item `id` of the collection at `path`.
pub(crate) async fn get(session: &Session, path: &str, id: &str) -> Result<Exit, CommandError> {
    show(session, HttpMethod::Get, &format!("{path}/{}", Client::segment(id)), &[], None).await
}

/// Deletes the item `id` of the collection at `path`, and prints the response.
pub(crate) async fn delete(session: &Session, path: &str, id: &str) -> Result<Exit, CommandError> {
    show(session, HttpMethod::Delete, &format!("{path}/{}", Client::segment(id)), &[], None).await
}

pub(crate) async fn create_project(
    session: &Session,
    arguments: &CreateProject,
) -> Result<Exit, CommandError> {
    let body = json!({ "name": arguments.name });
    show(session, HttpMethod::Post, "/projects", &[], Some(&body)).await
}

pub(crate) async fn update_project(
    session: &Session,
    arguments: &UpdateProject,
) -> Result<Exit, CommandError> {
    let text = |text: &String| if text == "null" { Value::Null } else { Value::from(text.as_str()) };
    let parsed =
        |flag: &str, given: &Option<String>| given.as_ref().map(|text| json_flag(flag, text)).transpose();
    let body = Body::default()
        .with("name", arguments.name.as_deref())
        .with(
            "guardrail_ids",
            arguments.guardrail_ids.as_ref().map(|ids| list_flag("--guardrail-ids", ids)).transpose()?,
        )
        .with("max_concurrent_runs", parsed("--max-concurrent-runs", &arguments.max_concurrent_runs)?)
        .with("default_model_route_id", arguments.default_model_route_id.as_ref().map(text))
        .with("audit_reads_enabled", parsed("--audit-reads-enabled", &arguments.audit_reads_enabled)?)
        .with(
            "trace_content_retention_days",
            parsed("--trace-content-retention-days", &arguments.trace_content_retention_days)?,
        )
        .with("trace_content_mode", arguments.trace_content_mode.as_ref().map(text))
        .build();
    let path = format!("/projects/{}", Client::segment(arguments.project.get()));
    show(session, HttpMethod::Patch, &path, &[], Some(&body)).await
}

pub(crate) async fn create_token(session: &Session, arguments: &CreateToken) -> Result<Exit, CommandError> {
    let mut account = arguments.service_account_id.clone();
    if let Some(account) = &mut account {
        super::names::USERS.resolve(session, account).await?;
    }
    let body = Body::default()
        .with("name", Some(arguments.name.as_str()))
        .with("project_id", arguments.project_id.as_deref())
        .with("expires_in", arguments.expires_in.as_deref())
        .with("service_account_id", account.as_deref())
        .build();
    show(session, HttpMethod::Post, "/tokens", &[], Some(&body)).await
}

pub(crate) async fn cancel_operation(
    session: &Session,
    arguments: &CancelOperation,
) -> Result<Exit, CommandError> {
    let path = format!("/operations/{}/cancel", Client::segment(arguments.operation.get()));
    let exit =
        show(session, HttpMethod::Post, &path, &[], Some(&json!({ "force": arguments.force }))).await?;
    // If the operation's process has died, this one must end the operation.
    session.settle(&[arguments.operation.get().to_owned()]).await?;
    Ok(exit)
}
