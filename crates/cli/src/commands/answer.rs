//! Helpers that send a request, print the response and choose the exit code.

use crate::args::{Consumer, FormaOutput};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::machine::print;
use formwork_api::view::decode;
use formwork_api::{Client, ClientError, HttpMethod, Page};
use formwork_core_model::{SourceFile, SourceMap};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::sync::Arc;

/// Sends a request without a timeout. Errors are shown with excerpts from `sources`.
pub(super) async fn send_request(
    session: &Session,
    method: HttpMethod,
    path: &str,
    query: &[(&str, &str)],
    body: Option<&Value>,
    sources: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    let client = session.client().clone().with_timeout(None);
    response_body(client.request(method, path, query, body).await, sources)
}

/// Sends a GET request like [`send_request`], with no source to quote.
pub(super) async fn get(
    session: &Session,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Value, CommandError> {
    send_request(session, HttpMethod::Get, path, query, None, &Arc::default()).await
}

/// Like [`get`], but decodes the response.
pub(super) async fn get_as<T: DeserializeOwned>(
    session: &Session,
    path: &str,
    query: &[(&str, &str)],
) -> Result<T, CommandError> {
    Ok(decode(&get(session, path, query).await?)?)
}

/// Sends a POST request like [`send_request`], with no source to quote.
pub(super) async fn post(session: &Session, path: &str, body: &Value) -> Result<Value, CommandError> {
    send_request(session, HttpMethod::Post, path, &[], Some(body), &Arc::default()).await
}

/// Sends a GET request with the client's own timeout. Unlike [`get`], it leaves a refusal as the client's error.
pub(super) async fn read_json(
    client: &Client,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Value, ClientError> {
    Ok(client.request(HttpMethod::Get, path, query, None).await?.body.unwrap_or_default())
}

/// Like [`read_json`], but decodes the response.
pub(super) async fn read_as<T: DeserializeOwned>(
    client: &Client,
    path: &str,
    query: &[(&str, &str)],
) -> Result<T, CommandError> {
    Ok(decode(&read_json(client, path, query).await?)?)
}

/// Reads all pages of a list, each like [`read_json`].
pub(super) async fn read_all<T: DeserializeOwned>(
    client: &Client,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Vec<T>, ClientError> {
    let limit = Page::<T>::MAX_LIMIT.to_string();
    let mut all = Vec::new();
    loop {
        let offset = all.len().to_string();
        let query = [query, &[("limit", limit.as_str()), ("offset", offset.as_str())]].concat();
        let page: Page<T> =
            decode(&read_json(client, path, &query).await?).map_err(ClientError::Transport)?;
        let is_empty = page.data.is_empty();
        all.extend(page.data);
        if is_empty || all.len() as u64 >= page.total {
            return Ok(all);
        }
    }
}

/// Whether the caller may not make a request.
pub(super) fn is_forbidden(error: &ClientError) -> bool {
    error.api().is_some_and(|refusal| refusal.status == 403)
}

/// The query that names the tenant, if there is one.
pub(super) fn project_query(project_id: Option<&str>) -> Vec<(&'static str, &str)> {
    Vec::from_iter(project_id.map(|id| ("project_id", id)))
}

/// Returns the body of a response. Errors are shown with excerpts from `sources`.
pub(super) fn response_body(
    answer: Result<formwork_api::Answer, ClientError>,
    sources: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    Ok(answer.map_err(|error| request_error(error, sources))?.body.unwrap_or_default())
}

/// Converts a request's error, whose source locations refer to the files in `sources`.
pub(super) fn request_error(error: ClientError, sources: &Arc<SourceMap>) -> CommandError {
    match error {
        ClientError::Api(error) => CommandError::Refused { error, map: Arc::clone(sources) },
        ClientError::Transport(error) => error.into(),
    }
}

/// Wraps a query as a source file, so that errors can point into it.
pub(super) fn query_source(query: &str) -> Arc<SourceMap> {
    Arc::new(SourceMap { files: vec![SourceFile::new("query", query)], ..SourceMap::default() })
}

/// Like [`print_output`], but decodes the response for human output. Machine output is the unchanged response,
/// including members that this version does not know.
pub(super) fn print_decoded<T: DeserializeOwned>(
    output: &FormaOutput,
    response: &Value,
    print_human: impl FnOnce(T) -> std::io::Result<()>,
) -> Result<(), CommandError> {
    match output.output_consumer {
        Consumer::Machine => print(response, output.output_schema),
        Consumer::Human => Ok(print_human(decode(response)?)?),
    }
}

/// Prints `document` for machine output, or calls `print_human` for human output.
pub(super) fn print_output(
    output: &FormaOutput,
    document: &Value,
    print_human: impl FnOnce() -> std::io::Result<()>,
) -> Result<(), CommandError> {
    match output.output_consumer {
        Consumer::Machine => print(document, output.output_schema),
        Consumer::Human => Ok(print_human()?),
    }
}

/// The exit code for a command that has ended.
pub(super) fn exit_code(session: &Session, command: &formwork_api::CommandStatus) -> Exit {
    match (command.state.as_str(), command.error.as_ref().map(|error| error.code.as_str())) {
        ("Success", _) => Exit::Done,
        (_, Some("DRIFTED")) => Exit::Drifted,
        ("Canceled", _) if session.was_interrupted() => Exit::Interrupted,
        _ => Exit::Failed,
    }
}

/// The query with those of the parameters that have a value.
pub(super) fn given_query<'a>(parameters: &[(&'a str, Option<&'a str>)]) -> Vec<(&'a str, &'a str)> {
    parameters.iter().filter_map(|&(name, value)| Some((name, value?))).collect()
}

/// The elements of the array under `key`, if there is one.
pub(super) fn items<'v>(value: &'v mut Value, key: &str) -> impl Iterator<Item = &'v mut Value> + use<'v> {
    value.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten()
}
