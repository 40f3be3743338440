//! The commands that are generated from the routes of the AI agent runtime. Each sends one request.

use super::basics::borrowed;
use crate::args::{RoutedCall, called_as_soat};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{json, say, text};
use formwork_api::{ApiError, ErrorDetail, Events, TransportError};
use serde_json::{Value, json};

/// Sends the request and prints the response. A streamed one is printed as a line of JSON for each frame. If the work
/// that it waited for has failed, the response is still printed, and the reason goes to stderr.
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
    let response = answer.body.unwrap_or_else(|| json!({ "success": true }));
    json::print(&response)?;
    // SOAT's scripts expect 0, and test the status themselves.
    if call.reports_work
        && !called_as_soat()
        && let Some(reason) = failure(&response)
    {
        say(format_args!("{}", text::lines(&reason)));
        return Ok(Exit::Failed);
    }
    Ok(Exit::Done)
}

/// The message for a run, a firing or an ingestion that has ended without success; `None` for any other.
fn failure(work: &Value) -> Option<String> {
    // A run is `cancelled`, and an eval run `canceled`.
    let status =
        work["status"].as_str().filter(|status| matches!(*status, "failed" | "cancelled" | "canceled"))?;
    // A document has its message beside the error's code.
    Some(match work["error"]["message"].as_str().or(work["error_message"].as_str()) {
        Some(message) => format!("The status is `{status}`: {message}"),
        None => format!("The status is `{status}`"),
    })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_fails_only_if_it_has_ended_without_success() {
        for (work, expected) in [
            (json!({ "status": "failed", "error": { "message": "no" } }), Some("The status is `failed`: no")),
            (
                json!({ "status": "failed", "error": "X", "error_message": "no" }),
                Some("The status is `failed`: no"),
            ),
            (json!({ "status": "cancelled", "error": null }), Some("The status is `cancelled`")),
            (json!({ "status": "awaiting_input" }), None),
            (json!({ "status": "completed", "passed": false }), None),
        ] {
            assert_eq!(failure(&work).as_deref(), expected, "{work}");
        }
    }
}
