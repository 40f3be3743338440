//! The commands that are generated from the routes of the AI agent runtime. Each sends one request.

use super::basics::borrowed;
use crate::args::RoutedCall;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{json, text};
use formwork_api::{ApiError, ErrorDetail, Events, TransportError};
use serde_json::{Value, json};

/// Sends the request and prints the response. A streamed one is printed as a line of JSON for each frame.
pub(crate) async fn run(session: &Session, call: RoutedCall) -> Result<Exit, CommandError> {
    let body = call.body.map_err(CommandError::Argument)?;
    let query = borrowed(&call.query);
    if let Some(body) = body.as_ref().filter(|body| body["stream"] == true) {
        let mut events = session.client().post_for_events(&call.path, &query, body).await?;
        while let Some(frame) = next_frame(&mut events).await? {
            json::print_text(&format!("{}\n", text::json(frame.to_string())))?;
        }
        return Ok(Exit::Done);
    }
    let mut client = session.client().clone();
    if call.is_patient {
        client = client.with_timeout(None);
    }
    let answer = client.request(call.method, &call.path, &query, body.as_ref()).await?;
    json::print(&answer.body.unwrap_or_else(|| json!({ "success": true })))?;
    Ok(Exit::Done)
}

/// The next frame of a model's streamed answer; `None` after the last.
///
/// # Errors
/// The frame reports a failure, or the stream was cut.
pub(super) async fn next_frame(events: &mut Events) -> Result<Option<Value>, CommandError> {
    let data = events.next().await?.ok_or(TransportError::Stream)?;
    if data == "[DONE]" {
        return Ok(None);
    }
    let frame: Value = serde_json::from_str(&data).map_err(|_| TransportError::Stream)?;
    let Some(message) = frame["error"].as_str() else { return Ok(Some(frame)) };
    let code = frame["code"].as_str().unwrap_or("GENERATION_FAILED").to_owned();
    let body = ErrorDetail { code, message: message.to_owned(), meta: None };
    Err(CommandError::Api { error: Box::new(ApiError { status: 502, body }), source_text: None })
}
