//! Sends one request to a model provider and decodes its response: a JSON body, server-sent events, or AWS's event
//! stream.

use super::protocols::{Decoder, Draft, error_message};
use crate::egress::{self, Arriving, HttpResponse, Outbound};
use crate::{Code, Error, Result, Runtime};
use aws_smithy_eventstream::frame::{DecodedFrame, MessageFrameDecoder};
use aws_smithy_eventstream::smithy::parse_response_headers;
use bytes::BytesMut;
use formwork_http::header::CONTENT_TYPE;
use formwork_http::{Event, EventParser};
use formwork_model::Json;
use formwork_secret::Redactor;
use serde_json::json;

const AWS_EVENTS: &[u8] = b"application/vnd.amazon.eventstream";

/// An answer that is being read.
pub(super) struct Exchange<'a> {
    pub(super) decoder: Box<dyn Decoder>,
    /// Gets each piece of the answer's text as it arrives.
    pub(super) tell: &'a (dyn Fn(&str) + Send + Sync),
    pub(super) secrets: &'a Redactor,
}

impl Exchange<'_> {
    /// Sends the request, and decodes the response according to its content type.
    pub(super) async fn run(mut self, runtime: &Runtime, request: Outbound) -> Result<Draft> {
        let arriving = runtime.egress.open(request).await?;
        if !arriving.status.is_success() {
            let HttpResponse { status, headers, body } = arriving.whole().await?;
            let error = self.refusal(status.as_u16(), &body);
            let wait = headers.get("retry-after").and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
            return Err(wait
                .into_iter()
                .fold(error, |error, seconds| error.with("retry_after_seconds", seconds)));
        }
        if arriving.is_event_stream() {
            self.read_events(arriving).await?;
        } else if arriving
            .headers
            .get(CONTENT_TYPE)
            .is_some_and(|kind| kind.as_bytes().starts_with(AWS_EVENTS))
        {
            self.read_frames(arriving).await?;
        } else {
            let body = self.json(&arriving.whole().await?.body)?;
            self.decoder.whole(&body).map_err(|problem| self.malformed_error(&problem))?;
        }
        self.decoder.finish().ok_or_else(|| self.malformed_error("its answer ended too early"))
    }

    /// Feeds server-sent events to the decoder, until `[DONE]` or the end of the body.
    async fn read_events(&mut self, mut arriving: Arriving) -> Result<()> {
        let mut events = EventParser::default();
        while let Some(piece) = arriving.next().await? {
            for Event { data, .. } in events.feed(&piece) {
                if data == "[DONE]" {
                    return Ok(());
                }
                let event = self.json(data.as_bytes())?;
                self.take(&event)?;
            }
        }
        Ok(())
    }

    /// Feeds AWS's binary event stream to the decoder, each event as `{type: payload}`.
    async fn read_frames(&mut self, mut arriving: Arriving) -> Result<()> {
        let mut frames = MessageFrameDecoder::new();
        let mut buffer = BytesMut::new();
        while let Some(piece) = arriving.next().await? {
            buffer.extend_from_slice(&piece);
            loop {
                let frame = frames
                    .decode_frame(&mut buffer)
                    .map_err(|error| self.malformed_error(&error.to_string()))?;
                let DecodedFrame::Complete(message) = frame else { break };
                let headers = parse_response_headers(&message)
                    .map_err(|error| self.malformed_error(&error.to_string()))?;
                let name = headers.smithy_type.as_str();
                // An exception frame is reported like the corresponding HTTP error.
                if headers.message_type.as_str() != "event" {
                    let status = match name {
                        "throttlingException" => 429,
                        "validationException" => 400,
                        _ => 500,
                    };
                    return Err(self.refusal(status, message.payload()));
                }
                let payload = self.json(message.payload())?;
                self.take(&json!({ name: payload }))?;
            }
        }
        Ok(())
    }

    fn json(&self, bytes: &[u8]) -> Result<Json> {
        serde_json::from_slice(bytes).map_err(|_| self.malformed_error("its answer is not JSON"))
    }

    /// Decodes one event, and passes on the text that it adds.
    fn take(&mut self, event: &Json) -> Result<()> {
        let text = self.decoder.event(event).map_err(|problem| self.malformed_error(&problem))?;
        (self.tell)(&text);
        Ok(())
    }

    /// Redacts and truncates a provider's text for an error message. Redaction comes first, so that no secret is cut in
    /// two and missed.
    fn shortened(&self, text: &str) -> String {
        egress::excerpt(&self.secrets.redact(text), 1000).to_owned()
    }

    /// The transient error for a response that is malformed or broke off.
    fn malformed_error(&self, problem: &str) -> Error {
        Error::new(Code::AiProviderError, self.shortened(problem)).transient(true)
    }

    /// The error for an HTTP error status, with the provider's own message.
    fn refusal(&self, status: u16, body: &[u8]) -> Error {
        let text = String::from_utf8_lossy(body);
        let body = egress::json_or_text(&text);
        // Google wraps the error of a stream in a list, and AWS has only a `message`.
        let said =
            error_message(body.get(0).unwrap_or(&body)).or_else(|| body.get("message").map(super::as_text));
        let said = self.shortened(said.as_deref().unwrap_or(&text).trim());
        Error::new(Code::AiProviderError, format!("HTTP {status}: {said}"))
            .with("provider_status_code", status)
            .transient(matches!(status, 408 | 429 | 500..))
    }
}
