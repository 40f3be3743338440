//! The error type of all routes, and its conversion to an HTTP response with the standard error body.

use crate::request_context;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use formwork_api::{Detail, ErrorBody, ErrorDetail};
use formwork_control::ControlError;
use formwork_core_model::{ErrorCode, Failure, Json};
use serde_json::json;

/// A request that is answered with an error.
#[derive(Debug)]
pub(crate) struct ApiFailure {
    status: StatusCode,
    /// Boxed, since results with it are passed around a lot.
    body: Box<ErrorDetail>,
    /// The audit entry that is still to be written.
    refusal: Option<formwork_control::Refusal>,
}

impl ApiFailure {
    /// Its structured details, if it has any.
    pub(crate) fn meta_mut(&mut self) -> Option<&mut Json> {
        self.body.meta.as_mut()
    }

    /// An error with the status of its code.
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { status: status_of(code), body: Box::new(ErrorDetail::new(code, message, None)), refusal: None }
    }

    /// A `REQUEST_REJECTED` error with a specific HTTP status, such as 405 or 413.
    pub(crate) fn rejected(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, ..Self::new(ErrorCode::RequestRejected, message) }
    }

    /// A request that does not have the required shape.
    pub(crate) fn validation(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::ValidationFailed, message)
    }

    /// The error for fields that a route does not accept.
    pub(crate) fn unknown_fields(fields: &[&str]) -> Self {
        Self::validation(format!("Unknown field(s): {}", fields.join(", ")))
            .meta(json!({ "unknownFields": fields }))
    }

    /// The error for unknown or missing fields, if there are any. The message names unknown fields first, because a
    /// missing field may just be misspelt.
    pub(crate) fn of_fields(unknown: &[&str], missing: &[&str]) -> Option<Self> {
        match (unknown, missing) {
            ([], []) => None,
            ([], missing) => {
                let refused = Self::validation(format!("Missing required field(s): {}", missing.join(", ")));
                Some(refused.meta(json!({ "missingFields": missing })))
            }
            (unknown, []) => Some(Self::unknown_fields(unknown)),
            (unknown, missing) => {
                let facts = json!({ "unknownFields": unknown, "missingFields": missing });
                Some(Self::unknown_fields(unknown).meta(facts))
            }
        }
    }

    /// An internal error. Its message is logged, and not sent to the client.
    pub(crate) fn internal(message: &str) -> Self {
        Self::new(ErrorCode::InternalError, message)
    }

    /// The error for a request beyond the limit on concurrent requests.
    pub(crate) fn busy() -> Self {
        Self::new(ErrorCode::RequestTimeout, "The server is busy. Try again later.")
    }

    /// Whether it says that a credential is not valid.
    pub(crate) fn is_unauthorized(&self) -> bool {
        self.status == StatusCode::UNAUTHORIZED
    }

    #[must_use]
    pub(crate) fn meta(mut self, meta: Json) -> Self {
        self.body.meta = Some(meta);
        self
    }
}

impl From<ControlError> for ApiFailure {
    fn from(error: ControlError) -> Self {
        // The chain of causes is logged here, because the response does not carry it.
        if error.code == ErrorCode::InternalError {
            tracing::error!(error = &error as &dyn std::error::Error, "a use case failed");
        } else if std::error::Error::source(&error).is_some() {
            tracing::warn!(error = &error as &dyn std::error::Error, "a request cannot be served now");
        }
        let details =
            (!error.diagnostics.is_empty()).then(|| error.diagnostics.iter().map(detail).collect::<Vec<_>>());
        let mut meta = with_details(error.meta, details);
        if !error.other_refusals.is_empty() {
            let others: Vec<_> = error.other_refusals.into_iter().map(listed_refusal).collect();
            meta.get_or_insert_default()["other_refusals"] = json!(others);
        }
        let code = error.precise_code.unwrap_or(error.code);
        let body = Box::new(ErrorDetail::new(code, error.message, meta));
        Self { status: status_of(code), body, refusal: error.refusal }
    }
}

impl From<crate::extension::Refusal> for ApiFailure {
    fn from(crate::extension::Refusal { status, code, message, meta }: crate::extension::Refusal) -> Self {
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Self { status, body: Box::new(ErrorDetail { code, message, meta }), refusal: None }
    }
}

/// Adds diagnostics to an error's `meta`, as its member `details`.
fn with_details(meta: Option<Json>, details: Option<Vec<Detail>>) -> Option<Json> {
    let Some(details) = details else { return meta };
    let mut members = match meta {
        Some(Json::Object(members)) => members,
        _ => serde_json::Map::new(),
    };
    members.insert("details".to_owned(), json!(details));
    Some(Json::Object(members))
}

impl From<Failure> for ApiFailure {
    /// Why an operation failed, as the answer of the request that waited for it.
    fn from(failure: Failure) -> Self {
        let status = ErrorCode::parse(&failure.code).map_or(StatusCode::CONFLICT, status_of);
        Self { status, body: Box::new(failure.into()), refusal: None }
    }
}

impl ApiFailure {
    pub(crate) fn status(&self) -> StatusCode {
        self.status
    }

    /// The status and the error as a client may see it.
    pub(crate) fn into_public(self) -> (StatusCode, ErrorDetail) {
        let Self { status, mut body, .. } = self;
        if body.code == ErrorCode::InternalError.as_str() {
            // Internal details are not sent to the client. They are logged under this id.
            let id = request_context::request_id();
            tracing::error!(message = body.message, meta = ?body.meta, "internal error");
            "Internal error. The server's log has it under the request id.".clone_into(&mut body.message);
            body.meta = Some(json!({ "request_id": id }));
        }
        (status, *body)
    }
}

impl IntoResponse for ApiFailure {
    fn into_response(mut self) -> Response {
        let refusal = self.refusal.take();
        let (status, body) = self.into_public();
        let retry_after = body.meta.as_ref().and_then(|meta| meta["retry_after_seconds"].as_u64());
        let mut response = (status, axum::Json(ErrorBody { error: body })).into_response();
        // The middleware in `refusals` takes it from there and writes the audit entry.
        if let Some(refusal) = refusal {
            response.extensions_mut().insert(refusal);
        }
        match status {
            StatusCode::UNAUTHORIZED => {
                response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
            }
            StatusCode::TOO_MANY_REQUESTS => {
                if let Some(seconds) = retry_after {
                    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));
                }
            }
            StatusCode::SERVICE_UNAVAILABLE => {
                response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
            }
            _ => {}
        }
        response
    }
}

/// Converts a diagnostic to its form in a response.
pub(crate) fn detail(diagnostic: &formwork_core_model::Diagnostic) -> Detail {
    Detail::from(diagnostic)
}

/// Gives the diagnostics of a refusal the form that they have in an error.
pub(crate) fn listed_refusal(mut refusal: Failure) -> ErrorDetail {
    if let Some(meta) = refusal.meta.as_mut().and_then(Json::as_object_mut)
        && let Some(found) = meta.shift_remove(formwork_control::REFUSAL_DIAGNOSTICS)
    {
        let found: Vec<formwork_core_model::Diagnostic> = serde_json::from_value(found).unwrap_or_default();
        let details: Vec<Detail> = found.iter().map(detail).collect();
        meta.insert("details".to_owned(), json!(details));
    }
    refusal.into()
}

/// The HTTP status that an error of this code has.
pub fn status_of(code: ErrorCode) -> StatusCode {
    StatusCode::from_u16(code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_has_its_status() {
        let errors = ErrorCode::ALL.iter().filter_map(|code| ErrorCode::parse_error(code.as_str()));
        let lines: Vec<_> = errors.map(|code| format!("{} {code}", status_of(code).as_u16())).collect();
        insta::assert_snapshot!(lines.join("\n"));
    }
}
