//! Sends a request about a forma, prints the answer, and finds the exit code.

use crate::args::{Consumer, FormaOutput};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::machine::print;
use formwork_api::view::decode;
use formwork_api::{ClientError, HttpMethod};
use formwork_model::{SourceFile, SourceMap};
use serde_json::Value;
use std::sync::Arc;

/// Sends a request. What is wrong with it is drawn in its sources.
pub(super) async fn asked(
    session: &Session,
    method: HttpMethod,
    path: &str,
    query: &[(&str, &str)],
    body: Option<&Value>,
    drawn: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    let client = session.client().clone().with_timeout(None);
    answered(client.request(method, path, query, body).await, drawn)
}

/// The body of an answer; a refusal is drawn in the files.
pub(super) fn answered(
    answer: Result<formwork_api::Answer, ClientError>,
    drawn: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    Ok(answer.map_err(|error| refusal(error, drawn))?.body.unwrap_or_default())
}

/// Converts the error of a request, whose locations are in these files.
pub(super) fn refusal(error: ClientError, drawn: &Arc<SourceMap>) -> CommandError {
    match error {
        ClientError::Api(error) => CommandError::Refused { error, map: Arc::clone(drawn) },
        ClientError::Transport(error) => error.into(),
    }
}

/// A query as the source of what is wrong with it.
pub(super) fn in_query(query: &str) -> Arc<SourceMap> {
    Arc::new(SourceMap { files: vec![SourceFile::new("query", query)], ..SourceMap::default() })
}

/// Like [`told`], but a person's output is made from the decoded response. A program gets the response
/// unchanged, with the members that this version does not know.
pub(super) fn told_as<T: serde::de::DeserializeOwned>(
    output: &FormaOutput,
    response: &Value,
    person: impl FnOnce(T) -> std::io::Result<()>,
) -> Result<(), CommandError> {
    match output.output_consumer {
        Consumer::Machine => print(response, output.output_schema),
        Consumer::Human => Ok(person(decode(response)?)?),
    }
}

/// One document on stdout for a program, or whatever a person reads.
pub(super) fn told(
    output: &FormaOutput,
    document: &Value,
    person: impl FnOnce() -> std::io::Result<()>,
) -> Result<(), CommandError> {
    match output.output_consumer {
        Consumer::Machine => print(document, output.output_schema),
        Consumer::Human => Ok(person()?),
    }
}

/// How a command ends whose operation ended so.
pub(super) fn ended(session: &Session, succeeded: bool, failure: Option<&str>) -> Exit {
    match (succeeded, failure) {
        (true, _) => Exit::Done,
        (false, Some("DRIFTED")) => Exit::Drifted,
        (false, Some("CANCELED")) if session.was_interrupted() => Exit::Interrupted,
        (false, _) => Exit::Failed,
    }
}
