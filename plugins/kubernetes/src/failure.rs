//! Why a call failed, and what an error response of the API server means.

use formwork_core_model::{Json, OperationErrorCode as Code};
use formwork_plugin::{Operation, ProgressResult};
use formwork_secret::Redactor;
use std::time::Duration;

/// The longest message that is shown, in characters. The server can quote a whole pod template.
const MAX_MESSAGE_CHARS: usize = 800;

/// The attempts of a call that waits for the server. They take between 90 seconds and three minutes.
const PATIENT_ATTEMPTS: u32 = 16;

/// The attempts of a write whose webhook does not answer. They last four to eight minutes, since its pod may have to be
/// scheduled and to pull its image.
const WEBHOOK_ATTEMPTS: u32 = 32;

/// How the server begins a status 500 that is about the request, not about itself.
const MALFORMED: [&str; 3] =
    ["failed to create typed patch object", "failed to convert new object", "failed to create manager for"];

/// A failed call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    pub(crate) cause: Cause,
    pub(crate) message: String,
    /// The field that the server blames, in its own notation.
    pub(crate) field: Option<String>,
    /// The pause that the server asks for.
    pub(crate) retry_after: Option<Duration>,
    /// Whether it is likely to pass within minutes, so that its call is worth more attempts.
    pub(crate) is_patient: bool,
}

/// The kind of a failure. Only [`Cause::Unknown`] may have had an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The target's configuration, or a file that it names, cannot be used.
    Target,
    /// There are no credentials, or they are rejected.
    Credentials,
    /// The server cannot be reached, or cannot take the request now.
    Unavailable,
    /// An admission or conversion webhook does not answer.
    NoWebhook,
    /// The server asks for fewer requests.
    Throttled,
    /// The object does not fit its kind's schema.
    Malformed,
    /// The request is invalid.
    Invalid,
    /// Authorisation or admission denies the request.
    Denied,
    /// The object does not exist.
    Missing,
    /// The object's namespace does not exist, or is being deleted.
    NoNamespace,
    /// The server does not have the kind.
    NoKind,
    /// The object is not in the state that the request assumes.
    Conflict,
    /// Another object has the name.
    Exists,
    /// An object that is being deleted has the name.
    Terminating,
    /// A write got no answer, or the server failed while making it.
    Unknown,
}

impl Failure {
    pub(crate) fn new(cause: Cause, message: impl Into<String>) -> Self {
        Self { cause, message: message.into(), field: None, retry_after: None, is_patient: false }
    }

    /// An invalid declaration, at a field.
    pub(crate) fn invalid(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self { field: Some(field.into()), ..Self::new(Cause::Invalid, message) }
    }

    /// Interprets a response whose status is not a success.
    pub(crate) fn of_response(status: u16, body: &[u8]) -> Self {
        let parsed: Json = serde_json::from_slice(body).unwrap_or_default();
        let message = if parsed["kind"] == "Status" { parsed["message"].as_str() } else { None };
        // The body is not a Kubernetes `Status`. Such a 404 is about the path, not about an object.
        let Some(message) = message else {
            let text = String::from_utf8_lossy(body);
            let message = format!("the server responded with status {status}: {}", text.trim());
            return Self::new(if status == 404 { Cause::NoKind } else { cause_of(status, "") }, message);
        };
        let details = &parsed["details"];
        let first = &details["causes"][0];
        let cause = match status {
            // A missing object would be named in the details.
            404 if details["name"].is_null() => Cause::NoKind,
            404 if details["kind"] == "namespaces" => Cause::NoNamespace,
            403 if first["reason"] == "NamespaceTerminating" => Cause::NoNamespace,
            _ => cause_of(status, message),
        };
        let field = match cause {
            Cause::NoNamespace => Some("metadata.namespace"),
            Cause::Malformed => malformed_field(message),
            _ => first["field"].as_str(),
        };
        Self { field: field.map(str::to_owned), ..Self::new(cause, message) }
    }

    /// The protocol's code.
    pub(crate) fn code(&self) -> Code {
        match self.cause {
            Cause::Target | Cause::Malformed | Cause::Invalid => Code::InvalidRequest,
            Cause::Credentials | Cause::Denied => Code::AccessDenied,
            Cause::Unavailable | Cause::NoWebhook => Code::ServiceUnavailable,
            Cause::Throttled => Code::Throttling,
            Cause::Missing => Code::NotFound,
            // Another step of the same operation may be creating what is missing.
            Cause::NoNamespace | Cause::NoKind | Cause::Conflict | Cause::Terminating => Code::NotStabilized,
            Cause::Exists => Code::AlreadyExists,
            Cause::Unknown => Code::InternalFailure,
        }
    }

    /// The result for a write that had no effect and deserves more retries than usual; `None` for any other failure.
    pub(crate) fn patient_result(&self, operation: Operation) -> Option<ProgressResult> {
        let waits = self.is_patient
            || self.retry_after.is_some()
            || matches!(self.cause, Cause::Throttled | Cause::NoWebhook);
        let attempts = if self.cause == Cause::NoWebhook { WEBHOOK_ATTEMPTS } else { PATIENT_ATTEMPTS };
        let had_no_effect = self.code().may_pass() && self.cause != Cause::Unknown;
        // A failed poll says nothing about the write that it asks about.
        (waits && had_no_effect && operation != Operation::CheckStatus).then(|| {
            let result = ProgressResult::failure(operation, self.code(), self.message.as_str());
            let result = result.without_effect().with_max_attempts(attempts);
            self.retry_after.into_iter().fold(result, ProgressResult::with_retry_after)
        })
    }

    /// The failure as it may be shown. Secrets are redacted first: shortening could cut one in two.
    pub(crate) fn shown(self, secrets: &Redactor) -> Self {
        Self { message: shortened(&secrets.redact(&self.message)), ..self }
    }
}

/// Classifies an error response by its HTTP status and the server's message.
fn cause_of(status: u16, message: &str) -> Cause {
    match status {
        401 => Cause::Credentials,
        // The controller has not counted the objects of a new quota yet.
        403 if message.contains("status unknown for quota") => Cause::Unavailable,
        403 => Cause::Denied,
        404 => Cause::Missing,
        409 => Cause::Conflict,
        429 => Cause::Throttled,
        503 => Cause::Unavailable,
        // The server may wrap this in any other message.
        500 if message.contains("conversion webhook for") && message.contains("failed: Post ") => {
            Cause::NoWebhook
        }
        500 if MALFORMED.iter().any(|start| message.starts_with(start)) => Cause::Malformed,
        500 if message.contains("failed calling webhook") => Cause::NoWebhook,
        500 if message.contains("request is too large") || message.contains("larger than max") => {
            Cause::Invalid
        }
        500.. => Cause::Unknown,
        _ => Cause::Invalid,
    }
}

/// The field in `failed to create typed patch object (…): .spec.size: expected numeric`.
fn malformed_field(message: &str) -> Option<&str> {
    let (_, rest) = message.split_once(" .")?;
    Some(rest.split_once(": ")?.0)
}

/// One line of bounded length. The server's reason is at the end, so the middle is cut.
fn shortened(message: &str) -> String {
    let line = message.split_whitespace().collect::<Vec<_>>().join(" ");
    let length = line.chars().count();
    if length <= MAX_MESSAGE_CHARS {
        return line;
    }
    let kept = MAX_MESSAGE_CHARS / 4;
    let start: String = line.chars().take(kept).collect();
    let end: String = line.chars().skip(length - kept).collect();
    format!("{start} … {end}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn status(code: u16, message: &str, details: &Json) -> Failure {
        let body = json!({"kind": "Status", "message": message, "details": details});
        Failure::of_response(code, body.to_string().as_bytes())
    }

    #[test]
    fn a_malformed_object_is_an_invalid_request_although_its_status_is_500() {
        let message = "failed to create typed patch object (x/x; apps/v1, Kind=Deployment): \
                       .spec.containers[name=\"a\"].imag: field not declared in schema";
        let failure = status(500, message, &Json::Null);
        assert_eq!(failure.code(), Code::InvalidRequest);
        assert_eq!(failure.field.as_deref(), Some("spec.containers[name=\"a\"].imag"));
        assert_eq!(status(500, "etcdserver: request timed out", &Json::Null).cause, Cause::Unknown);
    }

    #[test]
    fn a_conversion_webhook_is_waited_for_unless_it_has_answered() {
        let cause = |reason: &str| {
            let message = format!("conversion webhook for a.io/v2, Kind=Box failed: {reason}");
            status(500, &message, &Json::Null).cause
        };
        assert_eq!(cause("Post \"https://a.b.svc:443/convert\": no endpoints available"), Cause::NoWebhook);
        assert_eq!(cause("the size is unknown"), Cause::Unknown);
    }

    #[test]
    fn a_404_says_what_is_missing() {
        let cause = |details| status(404, "not found", &details).cause;
        assert_eq!(cause(json!({"name": "a", "kind": "configmaps"})), Cause::Missing);
        assert_eq!(cause(json!({"name": "a", "kind": "namespaces"})), Cause::NoNamespace);
        assert_eq!(cause(json!({})), Cause::NoKind);
        assert_eq!(Failure::of_response(404, b"404 page not found").cause, Cause::NoKind);
    }

    #[test]
    fn a_long_message_loses_its_secrets_and_then_its_middle() {
        let mut secrets = Redactor::new();
        secrets.add_json(&json!("correct horse"));
        let message = format!("{} correct horse {}: field is immutable", "a".repeat(190), "b".repeat(900));
        let shown = Failure::new(Cause::Invalid, message).shown(&secrets).message;
        assert!(shown.ends_with("field is immutable") && shown.len() < 500, "{shown}");
        assert!(!shown.contains("correct"), "{shown}");
    }
}
